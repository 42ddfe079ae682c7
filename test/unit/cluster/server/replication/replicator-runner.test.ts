import { beforeEach, expect, test } from 'vitest';
import { sleep } from '../../../../../src/base/interfaces/index.ts';
import { CallError } from '../../../../../src/base/model/index.ts';
import { type Replicator, ReplicatorRunner } from '../../../../../src/cluster/server/replication/index.ts';
import { PrimaryHealth } from '../../../../../src/cluster/server/replication/primary-health.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const second = 1000;

let clock: VirtualClock;
let lines: string[];
let replicate: Replicator['replicate'];
let probe: (signal: AbortSignal) => Promise<void>;
let runner: ReplicatorRunner;
let token: string;
/** The start time of each round in seconds, and the index that it continued from. */
let rounds: (readonly [number, number])[];
beforeEach(() => {
  clock = new VirtualClock();
  rounds = [];
  token = 'wrong';
  probe = () => Promise.resolve();
  const recording = recordingLogger();
  lines = recording.lines;
  runner = new ReplicatorRunner({
    from: 'main',
    token: () => token,
    reasonOf: (error) => (error as Error).message,
    replicators: [
      {
        name: 'policies',
        replicate: (after, signal) => {
          rounds.push([Math.floor(clock.monotonicMs() / second), after]);
          return replicate(after, signal);
        },
      },
    ],
    primaryHealth: new PrimaryHealth(clock, (signal) => probe(signal)),
    clock,
    random: new SeededRandom(1),
    logger: recording.logger,
  });
});

test('if the primary changes constantly, the replicator queries it about once per second, each time from the previous index', async () => {
  replicate = (after) => Promise.resolve(after + 1);
  runner.start();
  await clock.advance(10 * second);
  expect(rounds.map(([, after]) => after)).toEqual(rounds.map((_, at) => at));
  expect(rounds.length).toBeGreaterThan(10);
  expect(rounds.length).toBeLessThan(17);
  expect(lines).toEqual(['INFO replicating from the primary datacenter datacenter=main what=policies']);
});

test('a failing replicator retries from index 0 with backoff, and logs only its first failure and its recovery', async () => {
  let isUnreachable = true;
  replicate = (after, signal) =>
    isUnreachable ? Promise.reject(new Error('no route')) : sleep(clock, 100 * second, signal).then(() => after + 1);
  runner.start();
  await clock.advance(3600 * second);
  expect(rounds.length).toBeLessThan(70);
  expect(rounds.every(([, after]) => after === 0)).toBe(true);
  expect(rounds.slice(0, 4).map(([at]) => at)).toEqual([0, 1, 3, 7]);
  isUnreachable = false;
  await clock.advance(300 * second);
  expect(lines.slice(1)).toEqual([
    'WARN cannot replicate policies; retrying datacenter=main error=no route',
    'INFO replicating policies again datacenter=main',
  ]);
});

test('the backoff ends when the primary responds again', async () => {
  const fail = () => Promise.reject(new Error('timeout'));
  replicate = probe = fail;
  runner.start();
  await clock.advance(300 * second);
  const failed = rounds.length;
  while (rounds.length === failed) await clock.advance(second);
  await clock.advance(5 * second);
  probe = () => Promise.resolve();
  await clock.advance(6 * second);
  expect(rounds.length).toBe(failed + 2);
});

test('a replicator that waits in a blocking query is reported as up to date while health probes of the primary succeed', async () => {
  const statusAges = () =>
    runner.states.map(({ LastSuccess, Error }) => [(clock.wallMs() - Date.parse(LastSuccess)) / second, Error]);
  replicate = (after, signal) => (after === 0 ? Promise.resolve(1) : sleep(clock, 300 * second, signal).then(() => 1));
  runner.start();
  await clock.advance(61 * second);
  expect(statusAges()).toEqual([[1, '']]);
  probe = (signal) => sleep(clock, 3600 * second, signal);
  await clock.advance(4 * second);
  expect(statusAges()).toEqual([[5, 'main is not responding']]);
  await clock.advance(8 * second);
  expect(statusAges()).toEqual([[13, 'main is not responding']]);
  probe = () => Promise.resolve();
  await clock.advance(4 * second);
  expect(statusAges()[0]![1]).toBe('');
  // While the replicator itself fails, a successful probe does not advance its LastSuccess.
  replicate = () => Promise.reject(new Error('no route'));
  await clock.advance(3900 * second);
  expect(statusAges()[0]![0]).toBeGreaterThan(3600);
});

test('a changed replication token is tried without waiting for the backoff', async () => {
  replicate = (after, signal) =>
    token === 'right' ? sleep(clock, 300 * second, signal).then(() => after + 1) : Promise.reject(new Error('refused'));
  runner.start();
  await clock.advance(3600 * second);
  const before = rounds.length;
  token = 'right';
  await clock.advance(2 * second);
  expect(rounds.length).toBe(before + 1);
});

test('failures with the same cause share one log line, and so do recoveries', async () => {
  let isUnreachable = true;
  const failsLike = (what: string, reason: string): Replicator => ({
    name: what,
    replicate: (after, signal) =>
      isUnreachable ? Promise.reject(new Error(reason)) : sleep(clock, 100 * second, signal).then(() => after + 1),
  });
  const recording = recordingLogger();
  const several = new ReplicatorRunner({
    from: 'main',
    token: () => token,
    reasonOf: (error) => (error as Error).message,
    replicators: [failsLike('policies', 'no rights'), failsLike('roots', 'no root'), failsLike('roles', 'no rights')],
    primaryHealth: new PrimaryHealth(clock, probe),
    clock,
    random: new SeededRandom(1),
    logger: recording.logger,
  });
  several.start();
  await clock.advance(3600 * second);
  isUnreachable = false;
  await clock.advance(300 * second);
  several.stop();
  expect(recording.lines.slice(1, 3)).toEqual([
    'WARN cannot replicate policies, roles; retrying datacenter=main error=no rights',
    'WARN cannot replicate roots; retrying datacenter=main error=no root',
  ]);
  expect(recording.lines.slice(3).join()).toMatch(/^INFO replicating [a-z, ]+ again datacenter=main/);
});

test('replication resumes quickly when gossip rediscovers the primary after a long outage', async () => {
  let isKnown = false;
  replicate = (_, signal) =>
    isKnown
      ? sleep(clock, 300 * second, signal).then(() => 1)
      : Promise.reject(new CallError('Remote DC has no server currently reachable'));
  runner.start();
  await clock.advance(3600 * second);
  isKnown = true;
  const before = rounds.length;
  await clock.advance(2 * second);
  expect(rounds.length).toBe(before + 1);
});

test('replication stops when leadership is lost, and restarts from index 0 when it is regained', async () => {
  let ended = false;
  replicate = (after, signal) =>
    sleep(clock, 300 * second, signal).then(
      () => after + 5,
      (error: unknown) => {
        ended = true;
        throw error;
      },
    );
  runner.start();
  await clock.advance(400 * second);
  runner.stop();
  await clock.advance(0);
  expect(ended).toBe(true);
  await clock.advance(3600 * second);
  expect(rounds.map(([, after]) => after)).toEqual([0, 5]);
  runner.start();
  await clock.advance(0);
  expect(rounds.at(-1)?.[1]).toBe(0);
});

test('the leader reports the last success and the error of each replicator', async () => {
  expect(runner.states).toEqual([]);
  let isUnreachable = false;
  replicate = (after, signal) => {
    if (isUnreachable) return Promise.reject(new Error('no route'));
    return after === 0
      ? Promise.resolve(7)
      : sleep(clock, 300 * second, signal).then(() => Promise.reject(new Error('EOF')));
  };
  runner.start();
  expect(runner.states).toEqual([{ What: 'policies', LastSuccess: '', Error: 'not attempted yet' }]);
  await clock.advance(second);
  const LastSuccess = new Date(clock.wallMs() - second).toISOString();
  expect(runner.states).toEqual([{ What: 'policies', LastSuccess, Error: '' }]);
  isUnreachable = true;
  probe = () => Promise.reject(new Error('no route'));
  await clock.advance(310 * second);
  expect(runner.states).toEqual([{ What: 'policies', LastSuccess, Error: 'no route' }]);
  runner.stop();
  expect(runner.states).toEqual([]);
});
