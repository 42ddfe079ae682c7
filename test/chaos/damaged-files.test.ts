// Runs histories of simulation/damaged-files on three real servers, also beside Consul, and resets a server's host while
// it receives a snapshot.
import { randomUUID } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFailed, test } from 'vitest';
import { type HttpTarget, saveSnapshot } from '../helpers/agents/bulk-keys.ts';
import { clusterPrerequisites } from '../helpers/agents/cluster-kind.ts';
import { Cluster, type Kind, type Member, ports } from '../helpers/agents/cluster.ts';
import {
  acceptLoss,
  countKeys,
  emptyLogFiles,
  listProblems,
  waitForProblem,
  writeNumberedKeys,
} from '../helpers/agents/damaged-files.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { waitUntil } from '../helpers/wait.ts';

const needs = clusterPrerequisites('chaos: damaged files');
/** The time after which a server counts as never catching up, in ms. The timeout of the transfer is ten times that. */
const catchUpLimitMs = 120_000;
const largeValue = 'x'.repeat(500_000);

let cluster: Cluster;

type Servers = readonly [Member, Member, Member];

async function startServers(kinds: readonly [Kind, Kind, Kind], serverConfig: object = {}): Promise<Servers> {
  cluster = new Cluster({
    network: new Network(),
    consul: needs!.consul,
    config: { log_level: 'INFO', disable_coordinates: true },
    serverConfig: { bootstrap_expect: 3, autopilot: { cleanup_dead_servers: false }, ...serverConfig },
  });
  onTestFailed(() => console.log(cluster.members.map(({ logTail }) => logTail).join('\n')));
  for (const [i, kind] of kinds.entries()) cluster.add({ name: `s${i + 1}`, kind, server: true });
  await cluster.startAll();
  await writeNumberedKeys(http(cluster.servers[0]!), 'early', 5);
  for (const server of cluster.servers) await waitForKey(server, 'early/4');
  return cluster.servers as Servers;
}

const http = ({ address }: Member): HttpTarget => ({ host: address, port: ports.http });

/** Waits until the server itself has applied a key. A stale read does not show that, because it may be forwarded. */
async function waitForKey(server: Member, key: string): Promise<void> {
  const hasApplied = async (): Promise<boolean> => {
    const [entry] = await server.get<[{ ModifyIndex: number }]>(`/v1/kv/${key}`);
    const { Stats } = await server.get<{ Stats: { raft: Record<string, string> } }>('/v1/agent/self');
    return Number(Stats.raft['applied_index']) >= entry.ModifyIndex;
  };
  await waitUntil(`${server.name} to apply ${key}`, () => hasApplied().catch(() => false), catchUpLimitMs);
}

/** Leaves the only copy of 30 acknowledged keys on a stopped server, and starts the other two. */
async function loseSecondCopy([holder, damaged, lagging]: Servers): Promise<void> {
  await lagging.kill();
  await writeNumberedKeys(http(holder), 'acknowledged', 30);
  await waitForKey(damaged, 'acknowledged/29');
  await damaged.stop();
  await holder.kill();
  const segment = join(damaged.dataDir, 'raft/log', readdirSync(join(damaged.dataDir, 'raft/log')).at(-1)!);
  truncateSync(segment, readFileSync(segment).indexOf('acknowledged/0'));
  damaged.start();
  lagging.start();
}

afterEach(() => cluster?.close());

describe.skipIf(needs === undefined)('three servers', { timeout: 300_000 }, () => {
  test.each<readonly [Kind, Kind]>([
    ['portolan', 'portolan'],
    ['portolan', 'consul'],
    ['consul', 'portolan'],
  ])('a server with a cut log waits for the %s server with its keys beside a lagging %s server', async (...kinds) => {
    const servers = await startServers([kinds[0], 'portolan', kinds[1]]);
    const [holder, damaged] = servers;
    await loseSecondCopy(servers);
    expect((await waitForProblem(http(damaged), 'raft_entries_lost')).cause).toContain(holder.address);
    expect(await damaged.get('/v1/status/leader')).toBe('');
    holder.start();
    for (const server of servers) expect(await countKeys(http(server), 'acknowledged')).toBe(30);
    await waitForKey(damaged, 'acknowledged/29');
    expect((await listProblems(http(damaged))).map(({ code }) => code)).not.toContain('raft_entries_lost');
  });

  test('the printed command accepts the loss if the only copy is gone, beside a Consul server', async () => {
    const servers = await startServers(['portolan', 'portolan', 'consul']);
    const [, damaged] = servers;
    await loseSecondCopy(servers);
    await acceptLoss(http(damaged), await waitForProblem(http(damaged), 'raft_entries_lost'));
    await writeNumberedKeys(http(damaged), 'later', 5);
    await damaged.kill();
    damaged.start();
    expect(await countKeys(http(damaged), 'early')).toBe(5);
    expect(await countKeys(http(damaged), 'later')).toBe(5);
    expect((await listProblems(http(damaged))).map(({ code }) => code)).not.toContain('raft_entries_lost');
  });

  test('servers that have all lost their log wait, and the files of one repair the others', async () => {
    const servers = await startServers(['portolan', 'portolan', 'portolan']);
    await Promise.all(servers.map((server) => server.kill()));
    await cluster.startAll();
    for (const server of servers) await waitForKey(server, 'early/4');
    await Promise.all(servers.map((server) => server.stop()));
    const [first] = servers;
    const [log, copy] = [join(first.dataDir, 'raft/log'), join(cluster.network.directory, 'copy')];
    cpSync(log, copy, { recursive: true });
    emptyLogFiles(...servers.map(({ dataDir }) => dataDir));
    for (const server of servers) server.start();
    for (const server of servers) {
      const readCause = async (): Promise<string> => (await waitForProblem(http(server), 'raft_entries_lost')).cause;
      await expect.poll(readCause, { timeout: catchUpLimitMs }).toContain('No other voter has them');
      expect(await server.get('/v1/status/leader')).toBe('');
    }
    await first.stop();
    cpSync(copy, log, { recursive: true });
    first.start();
    for (const server of servers) await waitForKey(server, 'early/4');
    expect(await countKeys(http(first), 'early')).toBe(5);
  });

  test('empty servers bootstrap no new cluster with a server that has lost its whole log', async () => {
    const [damaged, ...replaced] = await startServers(['portolan', 'portolan', 'portolan']);
    await Promise.all(cluster.servers.map((server) => server.stop()));
    emptyLogFiles(damaged.dataDir);
    damaged.start();
    for (const server of replaced) {
      rmSync(server.dataDir, { recursive: true });
      writeFileSync(server.logFile, '');
      server.start({ node_id: randomUUID() });
    }
    for (const server of replaced) {
      await expect.poll(() => server.log, { timeout: catchUpLimitMs }).toMatch(/existing cluster|bootstrapping/);
      expect(server.log).toContain('found an existing cluster');
    }
    await waitForProblem(http(damaged), 'raft_entries_lost');
    expect(await damaged.get('/v1/status/leader')).toBe('');
  });

  test('a clean-up of *.log files on all running servers loses nothing', async () => {
    const servers = await startServers(['portolan', 'portolan', 'portolan']);
    const target = http(servers[0]);
    const writing = writeNumberedKeys(target, 'all/during', 300);
    await writeNumberedKeys(target, 'all/before', 30);
    emptyLogFiles(...servers.map(({ dataDir }) => dataDir));
    await writing;
    for (const server of servers) await waitForProblem(http(server), 'raft_log_damaged');
    await writeNumberedKeys(target, 'all/after', 30);
    await Promise.all(servers.map((server) => server.kill()));
    await cluster.startAll();
    for (const server of servers) {
      expect(await countKeys(http(server), 'all')).toBe(360);
      expect((await listProblems(http(server))).map(({ code }) => code)).not.toContain('raft_entries_lost');
    }
  });

  test("a changed index in a snapshot's meta.json does not make a server skip entries", async () => {
    const [server] = await startServers(['portolan', 'portolan', 'portolan']);
    await writeNumberedKeys(http(server), 'all/before', 20);
    await server.request('GET', '/v1/snapshot?stale');
    await writeNumberedKeys(http(server), 'all/after', 30);
    await waitForKey(server, 'all/after/29');
    await server.stop();
    const snapshots = join(server.dataDir, 'raft/snapshots');
    const file = join(snapshots, readdirSync(snapshots)[0]!, 'meta.json');
    const meta = JSON.parse(readFileSync(file, 'utf8')) as { Index: number };
    writeFileSync(file, JSON.stringify({ ...meta, Index: meta.Index + 10 }));
    server.start();
    await waitForKey(server, 'all/after/29');
    expect(await server.get('/v1/kv/all/?keys&stale')).toHaveLength(50);
  });

  test.each([
    ['during the transfer', /\.tmp$/],
    ['after the last byte', /\d$/],
  ])('a server whose host is reset %s of a snapshot catches up', async (_, directoryName) => {
    await startServers(['portolan', 'portolan', 'portolan'], { raft_trailing_logs: 1 });
    const first = await cluster.leader();
    const follower = cluster.servers.find((server) => server !== first)!;
    await follower.kill();
    await writeNumberedKeys(http(first), 'large', 64, largeValue);
    await saveSnapshot(http(first), join(cluster.network.directory, 'backup.snap'));

    const watcher = watch(join(follower.dataDir, 'raft/snapshots'));
    const reached = new Promise<void>((resolve) =>
      watcher.on('change', (_event, name) => {
        if (!directoryName.test(String(name))) return;
        follower.pause();
        watcher.close();
        resolve();
      }),
    );
    follower.start();
    await reached;
    await cluster.network.resetHost(follower.host, () => follower.kill());
    expect(follower.log).not.toContain('installed a snapshot');
    follower.start();
    await writeNumberedKeys(http(first), 'later', 1);
    await waitForKey(follower, 'later/0');
  });
});
