// Checks that the histories of concurrent KV clients are linearizable while servers are killed, paused, partitioned or
// out of disk space. PORTOLAN_HISTORIES sets the number of histories, PORTOLAN_SEED repeats a run, and PORTOLAN_PEERS
// selects the server implementation.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Random } from '../../src/base/interfaces/index.ts';
import { Cluster, type Kind, type Member } from '../helpers/agents/cluster.ts';
import { type Disk, Network } from '../helpers/agents/namespaces.ts';
import { countFrom, runSeed as seed, sizeOf } from '../helpers/settings.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { waitUntil } from '../helpers/wait.ts';
import { clusterPrerequisites, wantedKinds } from '../helpers/agents/cluster-kind.ts';
import { createSession, recordHistory } from './support/kv-clients.ts';
import { kvModel, type KvOperation } from './support/kv-model.ts';
import { checkHistory } from './support/linearizability.ts';

const histories = countFrom('PORTOLAN_HISTORIES', sizeOf({ quick: 40, soak: 200 }));
/** The number of concurrent histories, each with its own keys. */
const concurrency = 5;
const clients = 4;
/**
 * The timing of a test round (ms): the delay before the fault, the duration of the fault, and the duration of the
 * client load.
 */
const faultAfterMs = 400;
const faultMs = 1_600;
const loadMs = 3_500;
/** The time limit for the cluster to recover after a fault (ms). */
const recoveryLimitMs = 60_000;
/**
 * A round in which the clients get no responses is repeated, up to this many attempts. On a busy machine, an election
 * can take a whole round.
 */
const attemptsMax = 4;
const diskMegabytes = 64;
/** The size of the value that is written to the full disk. It exceeds the space that the Raft log has preallocated. */
const longValueBytes = 300_000;
const diskFullMessage = 'no space left on device';
/**
 * A Consul server may exit when it cannot write, and is restarted after this delay (ms). Portolan must keep running.
 */
const restartMs = 500;

const needs = clusterPrerequisites('chaos: linearizability');

interface Scenario {
  readonly cluster: Cluster;
  readonly disks: ReadonlyMap<Member, Disk>;
  readonly random: Random;
}

/** Injects a fault and returns a function that repairs it. */
type Fault = (scenario: Scenario) => Promise<() => Promise<void>>;

const anyServer = ({ cluster, random }: Scenario): Member =>
  cluster.servers[Math.floor(random.next() * cluster.servers.length)]!;

const faults: Readonly<Record<string, Fault>> = {
  'kill -9 of the leader': async ({ cluster }) => {
    const leader = await cluster.leader();
    await leader.kill();
    return async () => leader.start();
  },
  'kill -9 of any server, restarted immediately': async (scenario) => {
    const victim = anyServer(scenario);
    await victim.kill();
    victim.start();
    return async () => undefined;
  },
  'a paused leader': async ({ cluster }) => {
    const leader = await cluster.leader();
    leader.pause();
    return async () => leader.resume();
  },
  'a paused server': async (scenario) => {
    const victim = anyServer(scenario);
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
  'a leader without disk space': async (scenario) => {
    const leader = await scenario.cluster.leader();
    return fillDisk(scenario, leader, leader);
  },
  'a follower without disk space': async (scenario) => {
    const leader = await scenario.cluster.leader();
    return fillDisk(
      scenario,
      scenario.cluster.servers.find((server) => server !== leader)!,
      leader,
    );
  },
};

function fillDisk({ disks }: Scenario, victim: Member, leader: Member): () => Promise<void> {
  const logStart = victim.log.length;
  disks.get(victim)!.fill();
  // A long value is needed, because the clients' small writes would all fit into the log's preallocated space.
  const writeLongValue = (): Promise<unknown> =>
    leader.put('/v1/kv/long', 'x'.repeat(longValueBytes)).catch(() => undefined);
  let written = writeLongValue();
  return async () => {
    // Wait until the affected server logs the disk error before freeing the disk. On a busy machine, the write may not
    // have reached that server yet. A Consul server may never log the error, because its database may have room for the
    // value.
    const hasFailed = async (): Promise<boolean> => {
      if (victim.kind === 'consul' || victim.log.includes(diskFullMessage, logStart)) return true;
      if ((await written) === undefined) written = writeLongValue();
      return false;
    };
    try {
      await waitUntil(() => `${victim.name} to run out of disk space\n${victim.logTail}`, hasFailed, recoveryLimitMs);
    } finally {
      disks.get(victim)!.free();
    }
    if (victim.kind === 'consul') return;
    // The server retries its write once per second, and logs another disk error only after it has recovered.
    await waitUntil(
      () => `${victim.name} to write its log again\n${victim.logTail}`,
      async () => !(await victim.request('GET', '/v1/agent/problems')).text.includes('cannot write its Raft log'),
      recoveryLimitMs,
    );
  };
}

describe.skipIf(needs === undefined).each(wantedKinds())('histories of three %s servers', (kind: Kind) => {
  let scenario: Scenario;

  beforeEach(({ onTestFailed }) => onTestFailed(() => scenario?.cluster.keepLogs()));

  beforeAll(async () => {
    const network = new Network();
    // The log level is INFO because DEBUG logs every request, which disables the response cache.
    const serverConfig = { bootstrap_expect: 3, log_level: 'INFO' };
    const cluster = new Cluster({ network, consul: needs!.consul, serverConfig });
    const disks = new Map<Member, Disk>();
    for (const name of ['s1', 's2', 's3']) {
      const server = cluster.add({ name, kind, server: true, ...(kind === 'consul' && { restartMs }) });
      disks.set(server, network.mountDisk(server.dataDir, diskMegabytes));
    }
    scenario = { cluster, disks, random: new SeededRandom(seed) };
    await cluster.startAll();
  });

  afterAll(async () => {
    await scenario?.cluster.close();
  });

  const names = Object.keys(faults);
  // Each fault occurs at least once.
  const rounds = Math.max(names.length, Math.ceil(histories / concurrency));
  const schedule = Array.from({ length: rounds }, (_, round) => ({ round, fault: names[round % names.length]! }));

  /**
   * Runs a round and checks its histories.
   * @returns the average number of responses per client.
   */
  async function runRound(round: number, fault: string, attempt: number): Promise<number> {
    const { cluster } = scenario;
    const count = Math.min(concurrency, histories - round * concurrency);
    // Create the sessions while the servers are healthy.
    const sessions = await Promise.all(
      Array.from({ length: count * clients }, (_, at) => createSession(cluster.servers[at % cluster.servers.length]!)),
    );
    const running = Array.from({ length: count }, (_, at) =>
      recordHistory({
        servers: cluster.servers,
        prefix: `history/${round}/${attempt}/${at}`,
        keys: 2,
        sessions: sessions.slice(at * clients, (at + 1) * clients),
        operations: 60,
        limitMs: loadMs,
        random: new SeededRandom(seed + round * concurrency + at),
      }),
    );
    await pause(faultAfterMs);
    const repair = await faults[fault]!(scenario);
    await pause(faultMs);
    await repair();
    const results = await Promise.all(running);
    for (const history of results) {
      for (const [key, operations] of byKey(history)) {
        const verdict = checkHistory(kvModel, operations);
        expect(verdict, `${key}\n${formatHistory(operations)}`).toEqual({ kind: 'linearizable' });
      }
    }
    await cluster.waitUntilFormed(cluster.servers, recoveryLimitMs);
    await cluster.leader();
    return results.flat().filter(({ output }) => output !== undefined).length / sessions.length;
  }

  const timeout = attemptsMax * recoveryLimitMs;
  test.each(schedule)(
    `round $round: histories are linearizable despite $fault (seed ${seed})`,
    { timeout },
    async ({ round, fault }) => {
      // Repeat the round if the clients got almost no responses, because an empty history is trivially linearizable.
      let responses = 0;
      for (let attempt = 0; attempt < attemptsMax && responses <= 1; attempt++)
        responses = await runRound(round, fault, attempt);
      expect(responses).toBeGreaterThan(1);
    },
  );

  test('at least one server ran out of disk space', () => {
    expect(scenario.cluster.servers.some(({ log }) => log.includes(diskFullMessage))).toBe(true);
  });
});

function byKey(history: readonly KvOperation[]): ReadonlyMap<string, readonly KvOperation[]> {
  const found = new Map<string, KvOperation[]>();
  for (const operation of history) found.set(operation.key, [...(found.get(operation.key) ?? []), operation]);
  return found;
}

function formatHistory(operations: readonly KvOperation[]): string {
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
