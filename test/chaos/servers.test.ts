// Kills servers under load, replaces them, loses the quorum and mixes Portolan with Consul. Acknowledged writes must
// survive. PORTOLAN_KILLS sets the length of the kill loop, and PORTOLAN_PEERS=consul runs the same scenarios on Consul
// servers. simulation/recovery-time asserts how long the recovery takes.
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync, writeFileSync, writeSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { Cluster, type Kind, type Member, ports } from '../helpers/agents/cluster.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { countFrom, runSeed as seed, sizeOf } from '../helpers/settings.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { recordsOfServer, saveSnapshot } from '../helpers/snapshot-records.ts';
import { waitUntil } from '../helpers/wait.ts';
import { clusterPrerequisites, wantedKinds } from '../helpers/agents/cluster-kind.ts';
import { WriteLoad } from './support/write-load.ts';

const kills = countFrom('PORTOLAN_KILLS', sizeOf({ quick: 4, soak: 100 }));
/** The timeout of one attempt to read from a restarted server (ms). */
const readTimeoutMs = 10_000;
/** The time limit for a membership change (ms). Autopilot runs every 10 s, and a graceful leave takes time too. */
const changeLimitMs = 60_000;
const quorumOfThree = 3;
/** The writes before a fault. They fill most of the log, and more would make a test depend on the machine's speed. */
const writesBeforeFault = 200;
/**
 * The pause between two writes of a writer during a migration step (ms). A step mostly waits for autopilot and for the
 * leave, so a higher write rate would only use CPU time.
 */
const migrationRestMs = 100;

const needs = clusterPrerequisites('chaos: servers');

/** Settings for fast membership changes without background writes. */
const serverConfig = {
  bootstrap_expect: quorumOfThree,
  // With the default threshold of 200 ms, a new server on a busy machine is often unhealthy, which delays its promotion.
  autopilot: { server_stabilization_time: '500ms', last_contact_threshold: '10s' },
  performance: { raft_multiplier: 1, leave_drain_time: '1s' },
};

function newCluster(): Cluster {
  const config = { disable_coordinates: true };
  return new Cluster({ network: new Network(), consul: needs!.consul, config, serverConfig });
}

interface RaftServer {
  readonly ID: string;
  readonly Voter: boolean;
}

async function voters(member: Member): Promise<readonly string[]> {
  const { Servers } = await member.get<{ readonly Servers: readonly RaftServer[] }>('/v1/operator/raft/configuration');
  return Servers.filter(({ Voter }) => Voter).map(({ ID }) => ID);
}

/** Waits until every server reports exactly these voters. */
async function untilVoters(servers: readonly Member[]): Promise<void> {
  const wanted = new Set(servers.map(({ nodeId }) => nodeId));
  await waitUntil(
    () => `the voters to be ${servers.map(({ name }) => name).join(', ')}\n${servers.map((s) => s.logTail).join('\n')}`,
    async () => {
      for (const server of servers) {
        const found: readonly string[] = await voters(server).catch(() => []);
        if (found.length !== wanted.size || !found.every((id) => wanted.has(id))) return false;
      }
      return true;
    },
    changeLimitMs,
  );
}

async function raftInfo(member: Member): Promise<Readonly<Record<string, string>>> {
  const self = await member.get<{ readonly Stats: { readonly raft: Record<string, string> } }>('/v1/agent/self');
  return self.Stats.raft;
}

/** Repeats a write until it is acknowledged, because a write fails if the leader changes while it is in progress. */
async function untilWritten(server: Member, key: string, value: string): Promise<void> {
  await waitUntil(
    () => `${server.name} to accept a write\n${server.logTail}`,
    () => server.put(`/v1/kv/${key}`, value).then(Boolean, () => false),
    changeLimitMs,
  );
}

/** Waits until the snapshots of all servers contain the same records. */
async function untilEqual(servers: readonly Member[]): Promise<void> {
  // Write a key first, because the comparison reads snapshots, and Consul takes none while its last log entry is a Raft
  // configuration change.
  await untilWritten(servers[0]!, 'equal', 'now');
  let states: (readonly string[])[] = [];
  const describeDiff = (): string => {
    const [first = [], ...others] = states;
    return others
      .map((other, at) => {
        const only = first.filter((line) => !other.includes(line)).slice(0, 5);
        const extra = other.filter((line) => !first.includes(line)).slice(0, 5);
        return `${servers[0]!.name} only:\n${only.join('\n')}\n${servers[at + 1]!.name} only:\n${extra.join('\n')}`;
      })
      .join('\n')
      .slice(0, 5_000);
  };
  await waitUntil(
    () => `all servers to have the same state\n${describeDiff()}`,
    async () => {
      states = await Promise.all(servers.map(recordsOfServer)).catch((error: unknown) => [[String(error)], []]);
      return states.every((state) => state.join('\n') === states[0]!.join('\n'));
    },
  );
}

/** Waits until a server responds to a consistent read. */
async function untilResponds(server: Member): Promise<void> {
  await waitUntil(
    () => `${server.name} to respond\n${server.logTail}`,
    async () => {
      if (!server.running) throw new Error(`${server.name} exited unexpectedly\n${server.logTail}`);
      const response = await server
        .request('GET', '/v1/kv/any?consistent', { timeoutMs: readTimeoutMs })
        .catch(() => undefined);
      return response?.status === 200 || response?.status === 404;
    },
    changeLimitMs,
  );
}

describe.skipIf(needs === undefined).each(wantedKinds())('a cluster of three %s servers', (kind: Kind) => {
  let cluster: Cluster;

  beforeEach(async () => {
    cluster = newCluster();
    for (const name of ['s1', 's2', 's3']) cluster.add({ name, kind, server: true });
    await cluster.startAll();
  });

  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') cluster?.keepLogs();
    await cluster?.close();
  });

  test(
    `no acknowledged write is lost in ${kills} kills (seed ${seed})`,
    { timeout: 60_000 + kills * 20_000 },
    async () => {
      const random = new SeededRandom(seed);
      const load = new WriteLoad({ targets: () => cluster.servers.filter(({ running }) => running), prefix: 'load' });
      for (let kill = 0; kill < kills; kill++) {
        await new Promise((resolve) => setTimeout(resolve, random.next() * 500));
        const victim = cluster.servers[Math.floor(random.next() * cluster.servers.length)]!;
        await victim.kill();
        victim.start();
        await untilResponds(victim);
      }
      await load.stop();
      expect(load.acknowledged).toBeGreaterThan(kills);
      await untilEqual(cluster.servers);
      for (const server of cluster.servers) expect(await load.missingAt(server)).toEqual([]);
    },
  );

  test('a server at another address replaces a permanently failed server', { timeout: 180_000 }, async () => {
    const [s1, s2, gone] = cluster.servers as [Member, Member, Member];
    await untilWritten(s1, 'before', 'kept');
    await gone.kill();
    // Both statuses are accepted, because autopilot can change the status from failed to left between two polls.
    await waitUntil(
      'the failure to be detected',
      async () => ['failed', 'left'].includes((await memberStatus(s1, gone.name)) ?? ''),
      changeLimitMs,
    );
    const forced = await cluster.cli(s1, kind, ['force-leave', gone.name]);
    expect(forced).toMatchObject({ code: 0, stderr: '' });
    await waitUntil(
      'the server to have left',
      async () => (await memberStatus(s1, gone.name)) === 'left',
      changeLimitMs,
    );
    await untilVoters([s1, s2]);
    const replacement = cluster.add({ name: 's4', kind, server: true });
    replacement.start();
    const now = [s1, s2, replacement];
    await untilVoters(now);
    const infos = await waitUntil(
      'all servers to report the same Raft state',
      async () => {
        const found = await Promise.all(now.map(raftInfo));
        return new Set(found.map((info) => `${info['num_peers']} ${info['last_log_index']}`)).size === 1 && found;
      },
      changeLimitMs,
    );
    expect(infos[0]!['num_peers']).toBe('2');
    const info = await cluster.cli(replacement, kind, ['info']);
    expect(info.stdout).toMatch(/^raft:$/m);
    expect(info.stdout).toMatch(/^\tnum_peers = 2$/m);
    expect(await replacement.get('/v1/kv/before?raw&stale').catch(String)).toContain('kept');
    await untilEqual(now);
  });

  test('peers.json recovers the cluster from a lost quorum', { timeout: 180_000 }, async () => {
    const [s1, s2, s3] = cluster.servers as [Member, Member, Member];
    const load = new WriteLoad({ targets: () => cluster.servers, prefix: 'load' });
    await waitUntil('some writes', () => load.acknowledged > writesBeforeFault);
    await load.stop();
    await untilEqual(cluster.servers);
    for (const server of cluster.servers) await server.kill();
    const peers = [{ id: s1.nodeId, address: `${s1.address}:${ports.server}`, non_voter: false }];
    writeFileSync(join(s1.dataDir, 'raft/peers.json'), JSON.stringify(peers));
    s1.start();
    await untilResponds(s1);
    expect(await voters(s1)).toEqual([s1.nodeId]);
    expect(await load.missingAt(s1)).toEqual([]);
    expect(readdirSync(join(s1.dataDir, 'raft'))).not.toContain('peers.json');
    await s1.put('/v1/kv/after', 'written');
    // The other servers' disks are lost, so servers with new names replace them.
    const others = ['s4', 's5'].map((name) => cluster.add({ name, kind, server: true }));
    for (const other of others) other.start();
    await untilVoters([s1, ...others]);
    await untilEqual([s1, ...others]);
    for (const other of others) expect(await load.missingAt(other)).toEqual([]);
    expect([s2.running, s3.running]).toEqual([false, false]);
  });

  test.skipIf(kind === 'consul')(
    'a server reports a flipped bit in its log and never serves the corrupt data',
    { timeout: 120_000 },
    async () => {
      const load = new WriteLoad({ targets: () => cluster.servers, prefix: 'load', restMs: 0 });
      await waitUntil('some writes', () => load.acknowledged > writesBeforeFault);
      await load.stop();
      const victim = cluster.servers[0]!;
      await victim.kill();
      const { file, offset } = flipBit(join(victim.dataDir, 'raft'));
      victim.start();
      await waitUntil(
        () => `${victim.name} to exit\n${victim.logTail}`,
        () => !victim.running,
      );
      expect(victim.log).toContain(relative(victim.dataDir, file));
      expect(victim.log).toMatch(/damaged/);
      expect(offset).toBeGreaterThan(0);
      // If the victim was the leader, the remaining servers commit its last entries only after an election. The new
      // follower applies them later than the new leader, so the test also waits until their states are equal.
      const others = cluster.servers.filter((server) => server !== victim);
      for (const other of others) await untilResponds(other);
      await untilEqual(others);
      for (const other of others) expect(await load.missingAt(other)).toEqual([]);
    },
  );
});

test.skipIf(needs === undefined).each<Kind>(['consul', 'portolan'])(
  'a %s follower that leaves is removed before it exits, so that the only other server keeps its quorum',
  { timeout: 180_000 },
  async (kind) => {
    const cluster = newCluster();
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') cluster.keepLogs();
      return cluster.close();
    });
    // The default Raft timing keeps a busy machine from causing an election during the leave.
    const performance = { raft_multiplier: 5, leave_drain_time: '1s' };
    const leader = cluster.add({
      name: 's1',
      kind: 'portolan',
      server: true,
      config: { bootstrap_expect: 1, performance },
    });
    const follower = cluster.add({
      name: 's2',
      kind,
      server: true,
      config: { bootstrap_expect: 0, leave_on_terminate: true, performance },
    });
    await cluster.startAll();
    await untilVoters([leader, follower]);
    await follower.stop();
    await untilVoters([leader]);
    await untilWritten(leader, 'after', 'the leave');
  },
);

async function memberStatus(member: Member, name: string): Promise<string | undefined> {
  const names = ['none', 'alive', 'leaving', 'left', 'failed'];
  const members = await member.get<{ readonly Name: string; readonly Status: number }[]>('/v1/agent/members');
  const status = members.find((other) => other.Name === name)?.Status;
  return status === undefined ? undefined : names[status];
}

/** Flips one bit in the middle of the largest file of the log. */
function flipBit(directory: string): { readonly file: string; readonly offset: number } {
  const header = 'portolan raft';
  const segments = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => join(directory, name))
    .filter((path) => statSync(path).isFile() && readFileSync(path).subarray(0, header.length).toString() === header)
    .toSorted((a, b) => statSync(b).size - statSync(a).size);
  const file = segments[0]!;
  // The trailing zeros are preallocated space, so they are excluded when the middle of the file is computed.
  const offset = Math.floor(readFileSync(file).findLastIndex((byte) => byte !== 0) / 2);
  const descriptor = openSync(file, 'r+');
  const byte = Buffer.alloc(1);
  readSync(descriptor, byte, 0, 1, offset);
  byte[0]! ^= 0x10;
  writeSync(descriptor, byte, 0, 1, offset);
  closeSync(descriptor);
  return { file, offset };
}

/** The migrations to test, each in both directions. */
const migrations: readonly { readonly from: Kind; readonly to: Kind }[] = wantedKinds().map((to) => ({
  from: 'consul',
  to,
}));

describe.skipIf(needs === undefined).each(migrations)(
  'migrating from $from servers to $to servers and back',
  ({ from, to }) => {
    let cluster: Cluster;
    let current: Member[] = [];

    beforeEach(({ onTestFailed }) => onTestFailed(() => cluster?.keepLogs()));

    beforeAll(async () => {
      cluster = newCluster();
      current = ['a1', 'a2', 'a3'].map((name) => cluster.add({ name, kind: from, server: true }));
      await cluster.startAll();
      cluster.add({ name: 'c1', kind: from, server: false });
      await cluster.startAll([...current, cluster.member('c1')]);
    });

    afterAll(async () => {
      await cluster?.close();
    });

    const steps = [to, from].flatMap((kind, way) =>
      [1, 2, 3].map((number) => ({ kind, old: `${'ab'[way]!}${number}`, name: `${'bc'[way]!}${number}s` })),
    );

    test.each(steps)(
      'the new server $name replaces the server $old',
      { timeout: 180_000 },
      async ({ kind, old, name }) => {
        const client = cluster.member('c1');
        const load = new WriteLoad({
          targets: () => [client, ...current],
          prefix: `load-${name}`,
          restMs: migrationRestMs,
        });
        const leaves = current.find((server) => server.name.startsWith(old))!;
        const joins = cluster.add({ name, kind, server: true });
        joins.start();
        await untilVoters([...current, joins]);
        current = [...current.filter((server) => server !== leaves), joins];
        expect(await cluster.cli(leaves, leaves.kind, ['leave'])).toMatchObject({ code: 0 });
        await leaves.kill();
        await untilVoters(current);
        const writesMin = Math.max(100, load.acknowledged + 10);
        await waitUntil(
          () => `writes after the leave\n${load.errors.join('\n')}`,
          () => load.acknowledged > writesMin,
        );
        await load.stop();
        await untilEqual(current);
        for (const server of current) expect(await load.missingAt(server)).toEqual([]);
      },
    );

    test('snapshots can be restored across implementations in both directions', { timeout: 180_000 }, async () => {
      const other = newCluster();
      try {
        // These servers use the default Raft timing. On a busy machine, a restore can outlast a leader lease of 500 ms.
        const config = { performance: { raft_multiplier: 5 } };
        for (const name of ['o1', 'o2', 'o3']) other.add({ name, kind: to, server: true, config });
        await other.startAll();
        await untilWritten(current[0]!, 'snapshot/here', 'from here');
        await restore(current[0]!, other.servers);
        expect(await other.servers[2]!.get('/v1/kv/snapshot/here?consistent')).toHaveLength(1);
        await untilWritten(other.servers[1]!, 'snapshot/there', 'from there');
        await restore(other.servers[0]!, current);
        for (const server of current) expect(await server.get('/v1/kv/snapshot/there?consistent')).toHaveLength(1);
      } catch (error) {
        other.keepLogs();
        throw error;
      } finally {
        await other.close();
      }
    });
  },
);

/** Saves a snapshot from `source`, restores it on `servers`, and waits until they converge. */
async function restore(source: Member, servers: readonly Member[]): Promise<void> {
  const archive = await saveSnapshot(source);
  const target = servers[0]!;
  // The restore is repeated if a Consul leader loses its short lease in the meantime. Portolan gets one attempt.
  const { status, text } = await waitUntil(
    () => `a restore without a leader change\n${target.logTail}`,
    async () => {
      const response = await target.request('PUT', '/v1/snapshot', { body: archive, timeoutMs: 60_000 });
      return target.kind === 'consul' && /leadership lost|not the leader/.test(response.text) ? undefined : response;
    },
    changeLimitMs,
  );
  expect([status, text]).toEqual([200, '']);
  await untilEqual(servers);
}
