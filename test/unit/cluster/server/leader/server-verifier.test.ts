// Tests the verification of servers that do not state their identity, as Consul servers do not.
import { beforeEach, expect, test } from 'vitest';
import { memberStatus, noClusterLeader } from '../../../../../src/base/model/index.ts';
import { type CallServer, RpcError, type RpcServerAddress } from '../../../../../src/cluster/rpc/index.ts';
import type { CommandLog } from '../../../../../src/cluster/server/index.ts';
import { LanServers } from '../../../../../src/cluster/server/lan-servers.ts';
import { ServerVerifier } from '../../../../../src/cluster/server/leader/server-verifier.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { idOf, serverMember } from '../members.ts';

const address = '10.0.0.2:8300';
let clock: VirtualClock;
let lan: LanServers;
let verifier: ServerVerifier;
let calls: string[];
let changed: string[];
/** The error with which the server at `address` rejects reads. */
let readError: string;

beforeEach(async () => {
  clock = new VirtualClock();
  lan = new LanServers('dc1');
  lan.replace([serverMember(1), serverMember(2)]);
  [calls, changed, readError] = [[], [], 'ACL not found'];
  const callServer = (to: RpcServerAddress, method: string): Promise<object> => {
    calls.push(method);
    if (to.address !== '10.0.0.2') return new Promise(() => undefined);
    return method === 'Status.RaftStats' ? Promise.resolve({}) : Promise.reject(new RpcError('server', readError));
  };
  const Servers = [1, 2].map((number) => ({ Suffrage: 0, ID: idOf(number), Address: `10.0.0.${number}:8300` }));
  verifier = new ServerVerifier({
    datacenter: 'dc1',
    identity: () => ({ ID: idOf(1), Address: '10.0.0.1:8300', Leaving: false }),
    log: { configuration: { Servers } } as unknown as CommandLog,
    lan,
    callServer: callServer as CallServer,
    clock,
    logger: silentLogger,
    onChange: (names) => changed.push(...names),
  });
  verifier.start();
  await clock.advance(1);
  changed = [];
});

async function status(): Promise<string> {
  await clock.advance(2_000);
  return verifier.statusOf(idOf(2), address);
}

test('a server is probed only once while gossip agrees with the Raft configuration', async () => {
  expect(await status()).toBe('running');
  expect(calls).toEqual(['Status.RaftStats']);
});

test('a server that has left the gossip pool is running until it rejects reads because it is leaving', async () => {
  lan.update(serverMember(2, { Status: memberStatus.left }));
  expect(await status()).toBe('running');
  expect(changed).toEqual([]);
  readError = noClusterLeader;
  expect(await status()).toBe('absent');
  expect(changed).toContain('s2');
});

test('a server is replaced by another one at its address only after gossip has stopped listing it', async () => {
  lan.update(serverMember(7, { Addr: '10.0.0.2' }));
  expect(await status()).toBe('running');
  changed = [];
  lan.update(serverMember(2, { Status: memberStatus.failed }));
  expect(await status()).toBe('absent');
  expect(changed).toContain('s7');
});

test('at most 16 members outside the Raft configuration are probed at a time', async () => {
  for (let number = 10; number < 200; number++) lan.update(serverMember(number));
  calls = [];
  await status();
  expect(calls).toHaveLength(16);
});
