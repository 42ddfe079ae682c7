import { expect, test } from 'vitest';
import { memberStatus } from '../../../../src/base/model/index.ts';
import { RpcError } from '../../../../src/cluster/rpc/index.ts';
import { StaleReadRelay } from '../../../../src/cluster/server/stale-read-relay.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const ownAgeNs = 5e9;
const request = { Datacenter: 'dc1', AllowStale: true };

/** Returns the relay of a server without a leader, after its first search for a peer. */
async function searched({ peer = {}, peerLeader = '10.0.0.3:8300' } = {}) {
  const clock = new VirtualClock();
  const server = { id: 'b', name: 'b', raftVersion: 3, status: memberStatus.alive, ...peer };
  const log = {
    leaderAddress: '',
    stateAgeNs: ownAgeNs,
    configuration: { Servers: [{ ID: 'b', Address: '10.0.0.2:8300' }] },
  };
  const remote = { respond: (): object => ({}) };
  const callServer = async (_: unknown, method: string) => (method === 'Status.Leader' ? peerLeader : remote.respond());
  const deps = { datacenter: 'dc1', log, lan: { at: () => server }, cluster: { callServer }, clock };
  const relay = new StaleReadRelay(deps as never);
  expect(relay.isAvailable()).toBe(false);
  await clock.advance(1000);
  const read = (respond: () => object) => {
    remote.respond = respond;
    return relay.read('Catalog.ListNodes', request, undefined);
  };
  return { relay, log, read };
}

test('a peer with a leader and a newer state serves the reads until this server has a leader', async () => {
  const { relay, log, read } = await searched();
  const reply = { KnownLeader: true, LastContact: ownAgeNs - 1 };
  expect(await read(() => reply)).toBe(reply);
  expect(relay.isAvailable()).toBe(true);
  log.leaderAddress = '10.0.0.3:8300';
  expect(relay.isAvailable()).toBe(false);
});

test.each([
  ['has an older state', { KnownLeader: true, LastContact: ownAgeNs + 1 }],
  ['has lost its leader', { KnownLeader: false, LastContact: 0 }],
])('the reply of a peer that %s is discarded, and the peer is no longer used', async (_, reply) => {
  const { relay, read } = await searched();
  expect(await read(() => reply)).toBeUndefined();
  expect(relay.isAvailable()).toBe(false);
});

test.each([
  ['has no leader', { peerLeader: '' }],
  ['has lost its data and has a new ID', { peer: { id: 'new' } }],
  ['has failed', { peer: { status: memberStatus.failed } }],
])('a peer that %s is not chosen', async (_, options) => {
  expect((await searched(options)).relay.isAvailable()).toBe(false);
});

test("a peer's denial reaches the caller, because this server's state could still accept the token", async () => {
  const { read } = await searched();
  const deny = (): never => {
    throw new RpcError('server', 'ACL not found');
  };
  await expect(read(deny)).rejects.toThrow('ACL not found');
});
