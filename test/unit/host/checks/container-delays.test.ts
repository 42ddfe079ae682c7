// Neither a pause of a container nor a delay of its engine is a failure of its service.
import { expect, test, vi } from 'vitest';
import { type DockerEngine, EngineError, type ExecResult, sleep } from '../../../../src/base/interfaces/index.ts';
import { stateNotePrefixes } from '../../../../src/base/model/index.ts';
import { CheckManager } from '../../../../src/host/checks/index.ts';
import { recordingLogger, recordingMetrics } from '../../../helpers/components/checks.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const intervalMs = 60_000;
const exitWith = (exitCode: number): ExecResult => ({
  exitCode,
  output: Buffer.alloc(0),
  outputBytesTotal: 0,
  timedOut: false,
});

/** Returns a check that has passed once. `statuses` has its later results. */
async function setUp(isFromLabels = true) {
  const clock = new VirtualClock({ drain: () => new Promise((resolve) => setImmediate(resolve)) });
  const exec = vi.fn(async () => exitWith(0));
  const engine: Partial<DockerEngine> = { exec, version: vi.fn().mockResolvedValue({}) };
  const statuses: string[] = [];
  const checks = new CheckManager({
    clock,
    random: new SeededRandom(1),
    logger: recordingLogger().logger,
    metrics: recordingMetrics().metrics,
    processRunner: undefined as never,
    aliasSource: undefined as never,
    engines: [engine as DockerEngine],
    onStatus: (id, status) => {
      if (id === 'command') statuses.push(status);
    },
  });
  const initial = {
    status: 'critical',
    output: '',
    container: 'c1',
    isFromLabels,
    firstRun: { reason: 'container' } as const,
  };
  checks.add('command', { dockerContainerId: 'c1', scriptArgs: ['true'], intervalMs, timeoutMs: 1000 }, initial);
  await clock.advance(1);
  expect(statuses.splice(0)).toEqual(['passing']);
  const pause = (): void => {
    checks.add('state', { ttlMs: 100 * intervalMs }, initial);
    checks.updateTtl('state', 'critical', stateNotePrefixes.paused);
  };
  return { clock, exec, statuses, pause, unpause: () => checks.remove('state') };
}

test.each([
  [0, 'passing'],
  [2, 'critical'],
])('a check waits during a pause, and then at once reports the exit code %i as %s', async (code, status) => {
  const { clock, exec, statuses, pause, unpause } = await setUp();
  pause();
  await clock.advance(3 * intervalMs);
  expect(exec).toHaveBeenCalledOnce();
  exec.mockResolvedValue(exitWith(code));
  unpause();
  await clock.advance(1);
  expect(statuses).toEqual([status]);
});

test.each([500, 1500])('a run that fails because of a pause of %i ms is repeated', async (pauseMs) => {
  const { clock, exec, statuses, pause, unpause } = await setUp();
  exec.mockImplementationOnce(() => sleep(clock, 1000).then(() => exitWith(2)));
  await clock.advanceUntil(() => exec.mock.calls.length === 2, intervalMs);
  pause();
  clock.after(pauseMs, unpause);
  await clock.advance(1501);
  expect(statuses).toEqual(['passing']);
});

test.each([
  [true, ['passing', 'critical']],
  [false, ['critical', 'critical']],
])('if isFromLabels is %s, a pause that the registrator does not report gives %j', async (isFromLabels, expected) => {
  const { clock, exec, statuses } = await setUp(isFromLabels);
  exec.mockRejectedValue(new EngineError('create exec failed', 409, { cause: new Error('Container c1 is paused') }));
  await clock.advance(2 * intervalMs);
  expect(statuses).toEqual(expected);
});

test.each([
  ['starts the command late', () => exitWith(0), 'passing'],
  ['responds to other requests only', () => Promise.reject(new EngineError('no response', undefined)), 'passing'],
  ['refuses the exec late', () => Promise.reject(new EngineError('denied', 403)), 'critical'],
])('only a refusal fails the check: the engine %s', async (_, outcome, status) => {
  const { clock, exec, statuses } = await setUp();
  exec.mockImplementation(() => sleep(clock, 20_000).then<ExecResult>(outcome));
  await clock.advanceUntil(() => statuses.length > 0, 2 * intervalMs);
  expect(statuses).toEqual([status]);
});
