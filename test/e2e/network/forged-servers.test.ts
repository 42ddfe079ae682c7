// Tests that a holder of the gossip key cannot change the servers of a cluster from `cluster init`. The tests share one
// cluster.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { userMessage } from '../../../src/cluster/gossip/memberlist/wire/messages.ts';
import { encodeMessage, leaveIntent, messageType } from '../../../src/cluster/gossip/serf/messages.ts';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { freePorts } from '../../helpers/free-ports.mjs';
import { waitUntil } from '../../helpers/wait.ts';
import { aliveMessage, deadMessage, GossipSender, type ListedMember, membersOf } from '../support/gossip-sender.ts';
import { type ClusterSecrets, createSecureServer, initCluster } from '../support/secure-server.ts';

/** The time that the leader gets to react to forged messages, in ms. It covers two rounds of probes. */
const reactionMs = 2_500;
const directory = mkdtempSync(join(tmpdir(), 'portolan-secrets-'));
const servers: TestAgent[] = [];
let secrets: ClusterSecrets;
let gossip: GossipSender;
let leader: TestAgent;
let followers: readonly ListedMember[];
let unusedPort: number;
let original: unknown;

/** Returns the Raft configuration and the instances of the `consul` service, with the indexes of their last changes. */
async function knownServers(): Promise<{ readonly raft: unknown; readonly catalog: readonly string[] }> {
  const { json: raft } = await leader.get('/v1/operator/raft/configuration?stale', secrets.adminToken);
  const { json = [] } = await leader.get('/v1/catalog/service/consul?stale', secrets.adminToken);
  const instances = json as { Node: string; ServicePort: number; CreateIndex: number }[];
  // A busy machine can cause an election, which is not a change of the configuration.
  const configuration = JSON.stringify(raft, (key, value: unknown) => (key === 'Leader' ? undefined : value));
  return {
    raft: configuration,
    catalog: instances.map((each) => `${each.Node} ${each.ServicePort} ${each.CreateIndex}`),
  };
}

beforeAll(async () => {
  secrets = await initCluster(directory, 3);
  gossip = new GossipSender(secrets.server.gossipKey);
  unusedPort = (await freePorts(1))[0]!;
  for (let count = 0; count < 3; count++) {
    const retry_join = servers.map(({ ports }) => `127.0.0.1:${ports.serf_lan}`);
    servers.push(await createSecureServer(secrets, { config: { retry_join, retry_interval: '1s' } }));
  }
  await Promise.all(servers.map((server) => server.start()));
  const address = String((await servers[0]!.get('/v1/status/leader')).json);
  leader = servers.find(({ ports }) => address.endsWith(`:${ports.server}`))!;
  await waitUntil('three servers in the catalog', async () => (await knownServers()).catalog.length === 3);
  followers = (await membersOf(leader, secrets.adminToken)).filter(({ Port }) => Port !== leader.ports.serf_lan);
  original = await knownServers();
});
afterAll(async () => {
  await Promise.all(servers.map((server) => server.close()));
  rmSync(directory, { recursive: true, force: true });
});

function forgedServer(tags: Record<string, string>): Uint8Array {
  const id = randomUUID();
  return aliveMessage({ Name: id, Port: unusedPort, Tags: { ...followers[0]!.Tags, id, ...tags } });
}

/** Opens a port that forwards connections to a follower's RPC port, where they pass the TLS handshake. */
async function openProxy({ Tags }: ListedMember): Promise<string> {
  const proxy = createServer((socket) =>
    pipeline(socket, connect(Number(Tags['port']), '127.0.0.1'), socket, () => {}),
  );
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  return String((proxy.address() as AddressInfo).port);
}

async function expectUnchangedCluster(): Promise<void> {
  await sleep(reactionMs);
  expect(await knownServers()).toEqual(original);
  await expect.poll(async () => (await leader.put('/v1/kv/key', 'value', secrets.adminToken)).text).toBe('true');
}

test('members that claim to be servers are not added, and replace no server', async () => {
  await gossip.sendPackets(leader, [
    forgedServer({ port: String(unusedPort), raft_vsn: '2' }),
    forgedServer({ port: String(unusedPort) }),
    forgedServer({ port: await openProxy(followers[0]!) }),
    ...followers.map(({ Tags }) => forgedServer({ port: Tags['port']! })),
  ]);
  await waitUntil('the forged members', async () => (await membersOf(leader, secrets.adminToken)).length === 8);
  await expectUnchangedCluster();
});

test('running servers are not removed by leave messages, nor moved by alive messages', async () => {
  const leaves = followers.flatMap(({ Name }) => [
    userMessage(encodeMessage(messageType.leave, leaveIntent, { LTime: 1_000, Node: Name, Prune: false })),
    deadMessage(Name, 1_000),
  ]);
  await gossip.sendPackets(leader, leaves);
  await waitUntil('the forged leaves', () =>
    followers.every(({ Name }) => leader.log.includes(`EventMemberLeave: ${Name}`)),
  );
  const ports = [String(unusedPort), await openProxy(followers[1]!)];
  const moves = followers.map((member, at) => ({
    ...member,
    Port: unusedPort,
    Tags: { ...member.Tags, port: ports[at]! },
  }));
  // The members may have refuted the first messages, and gossip moves only a member that has left.
  await gossip.sendPackets(
    leader,
    followers.map(({ Name }) => deadMessage(Name, 2_000)),
  );
  await gossip.sendPackets(
    leader,
    moves.map((member) => aliveMessage(member, 3_000)),
  );
  await expectUnchangedCluster();
});
