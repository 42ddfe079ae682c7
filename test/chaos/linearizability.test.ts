// Checks that the histories of concurrent KV clients are linearizable while servers are killed, paused, partitioned or
// out of disk space. PORTOLAN_HISTORIES sets the number of histories, PORTOLAN_SEED repeats a run, and PORTOLAN_PEERS
// selects the server implementation.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Random } from '../../src/interfaces/index.ts';
import { Cluster, type Kind, type Member } from '../helpers/agents/cluster.ts';
import { type Disk, Network } from '../helpers/agents/namespaces.ts';
import { countFrom, seedOr } from '../helpers/settings.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { clusterNeeds, wantedKinds } from './support/cluster-kind.ts';
import { createSession, playHistory } from './support/kv-clients.ts';
import { kvModel, type KvOperation } from './support/kv-model.ts';
import { checkHistory } from './support/linearizability.ts';

const histories = countFrom('PORTOLAN_HISTORIES', 200);
const seed = seedOr(1 + (Date.now() % 1_000_000));
/** The number of concurrent histories, each with its own keys. */
const atOnce = 5;
const clients = 4;
const rounds = Math.ceil(histories / atOnce);
/** The timing of a round (ms): the load starts, the fault is injected and repaired, and the load ends. */
const faultAfterMs = 400;
const faultMs = 1_600;
const loadMs = 3_500;
/** The time limit for the cluster to recover after a fault (ms). */
const recoveryLimitMs = 60_000;
/**
 * The maximum attempts per round until clients get responses. On a busy machine, an election can take a whole round.
 */
const playsMax = 4;
const diskMegabytes = 64;
/** Larger than the space that the Raft log has preallocated. */
const longValueBytes = 300_000;
/** A server may exit when it cannot write. Its supervisor restarts it after this delay (ms). */
const restartMs = 500;

const needs = clusterNeeds('chaos: linearizability');

interface Scene {
  readonly cluster: Cluster;
  readonly disks: ReadonlyMap<Member, Disk>;
  readonly random: Random;
}

/** Injects a fault and returns a function that repairs it. */
type Fault = (scene: Scene) => Promise<() => Promise<void>>;

const anyServer = ({ cluster, random }: Scene): Member =>
  cluster.servers[Math.floor(random.next() * cluster.servers.length)]!;

const faults: Readonly<Record<string, Fault>> = {
  'kill -9 of the leader': async ({ cluster }) => {
    const leader = await cluster.leader();
    await leader.kill();
    return async () => leader.start();
  },
  'kill -9 of any server, restarted immediately': async (scene) => {
    const victim = anyServer(scene);
    await victim.kill();
    victim.start();
    return async () => undefined;
  },
  'a paused leader': async ({ cluster }) => {
    const leader = await cluster.leader();
    leader.pause();
    return async () => leader.resume();
  },
  'a paused server': async (scene) => {
    const victim = anyServer(scene);
    victim.pause();
    return async () => victim.resume();
  },
  'a partitioned leader': async ({ cluster }) => {
    cluster.network.isolate((await cluster.leader()).host);
    return async () => cluster.network.heal();
  },
  'a partition between all servers': async ({ cluster }) => {
    cluster.network.partition(...cluster.servers.map(({ host }) => [host]));
    return async () => cluster.network.heal();
  },
  'a leader without disk space': async (scene) => {
    const leader = await scene.cluster.leader();
    return fillDisk(scene, leader, leader);
  },
  'a follower without disk space': async (scene) => {
    const leader = await scene.cluster.leader();
    return fillDisk(
      scene,
      scene.cluster.servers.find((server) => server !== leader)!,
      leader,
    );
  },
};

function fillDisk({ disks }: Scene, victim: Member, leader: Member): () => Promise<void> {
  disks.get(victim)!.fill();
  // The clients' small writes would all fit into the log's preallocated space.
  leader.put('/v1/kv/long', 'x'.repeat(longValueBytes)).catch(() => undefined);
  return async () => disks.get(victim)!.free();
}

describe.skipIf(needs === undefined).each(wantedKinds())('histories of three %s servers', (kind: Kind) => {
  let scene: Scene;

  beforeEach(({ onTestFailed }) => onTestFailed(() => scene?.cluster.keepLogs()));

  beforeAll(async () => {
    const network = new Network();
    // At DEBUG level every request is logged, which disables the response cache.
    const serverConfig = { bootstrap_expect: 3, log_level: 'INFO' };
    const cluster = new Cluster({ network, consul: needs!.consul, serverConfig });
    const disks = new Map<Member, Disk>();
    for (const name of ['s1', 's2', 's3']) {
      const server = cluster.add({ name, kind, server: true, restartMs });
      disks.set(server, network.mountDisk(server.dataDir, diskMegabytes));
    }
    scene = { cluster, disks, random: new SeededRandom(seed) };
    await cluster.startAll();
  });

  afterAll(async () => {
    await scene?.cluster.close();
  });

  const names = Object.keys(faults);
  const schedule = Array.from({ length: rounds }, (_, round) => ({ round, fault: names[round % names.length]! }));

  /**
   * Runs a round and checks its histories.
   * @returns the average number of responses per client.
   */
  async function play(round: number, fault: string, attempt: number): Promise<number> {
    const { cluster } = scene;
    const count = Math.min(atOnce, histories - round * atOnce);
    // Create the sessions while the servers are healthy.
    const sessions = await Promise.all(
      Array.from({ length: count * clients }, (_, at) => createSession(cluster.servers[at % cluster.servers.length]!)),
    );
    const played = Array.from({ length: count }, (_, at) =>
      playHistory({
        servers: cluster.servers,
        prefix: `history/${round}/${attempt}/${at}`,
        keys: 2,
        sessions: sessions.slice(at * clients, (at + 1) * clients),
        operations: 60,
        limitMs: loadMs,
        random: new SeededRandom(seed + round * atOnce + at),
      }),
    );
    await pause(faultAfterMs);
    const mend = await faults[fault]!(scene);
    await pause(faultMs);
    await mend();
    const told = await Promise.all(played);
    for (const history of told) {
      for (const [key, operations] of byKey(history)) {
        const verdict = checkHistory(kvModel, operations);
        expect(verdict, `${key}\n${tell(operations)}`).toEqual({ kind: 'linearizable' });
      }
    }
    await cluster.formed(cluster.servers, recoveryLimitMs);
    await cluster.leader();
    return told.flat().filter(({ output }) => output !== undefined).length / sessions.length;
  }

  const timeout = playsMax * recoveryLimitMs;
  test.each(schedule)(`round $round: $fault (seed ${seed})`, { timeout }, async ({ round, fault }) => {
    // A round without responses proves nothing.
    let answers = 0;
    for (let attempt = 0; attempt < playsMax && answers <= 1; attempt++) answers = await play(round, fault, attempt);
    expect(answers).toBeGreaterThan(1);
  });

  test.runIf(rounds >= names.length)('at least one server ran out of disk space', () => {
    expect(scene.cluster.servers.some(({ log }) => log.includes('no space left on device'))).toBe(true);
  });
});

function byKey(history: readonly KvOperation[]): ReadonlyMap<string, readonly KvOperation[]> {
  const found = new Map<string, KvOperation[]>();
  for (const operation of history) found.set(operation.key, [...(found.get(operation.key) ?? []), operation]);
  return found;
}

function tell(operations: readonly KvOperation[]): string {
  const first = Math.min(...operations.map(({ startMs }) => startMs));
  return operations
    .toSorted((a, b) => a.startMs - b.startMs)
    .map(({ startMs, endMs, client, input, output }) =>
      [
        (startMs - first).toFixed(1),
        (endMs - first).toFixed(1),
        client,
        JSON.stringify(input),
        JSON.stringify(output),
      ].join(' '),
    )
    .join('\n');
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
