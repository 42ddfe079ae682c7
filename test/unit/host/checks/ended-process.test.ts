// While Docker gives no result, only the end of the container's process fails a command.
import { expect, test, vi } from 'vitest';
import { type DockerEngine, EngineError, type ProcessState, sleep } from '../../../../src/base/interfaces/index.ts';
import { CheckManager } from '../../../../src/host/checks/index.ts';
import { recordingLogger, recordingMetrics } from '../../../helpers/components/checks.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const success = { exitCode: 0, output: Buffer.alloc(0), outputBytesTotal: 0, timedOut: false };
const noResponse = new EngineError('no response', undefined);

/** Returns a check that has passed once. Its next run is at 5 s, and the later ones follow every 10 s. */
async function setUp(container = 'c'.repeat(64), state: ProcessState = 'running') {
  const clock = new VirtualClock({ drain: () => new Promise((resolve) => setImmediate(resolve)) });
  const engine = {
    exec: vi.fn(async () => success),
    version: vi.fn().mockResolvedValue({}),
    processStateOf: vi.fn(async () => state),
  };
  const last = { status: '', output: '', basis: '', caveat: undefined as unknown };
  const checks = new CheckManager({
    clock,
    random: Object.assign(new SeededRandom(1), { next: () => 0.5 }),
    logger: recordingLogger().logger,
    metrics: recordingMetrics().metrics,
    processRunner: undefined as never,
    aliasSource: undefined as never,
    engines: [engine as Partial<DockerEngine> as DockerEngine],
    onStatus: (_id, status, output, basis, { caveat }) => Object.assign(last, { status, output, basis, caveat }),
  });
  const definition = { dockerContainerId: container, scriptArgs: ['x'], intervalMs: 10_000, failuresBeforeCritical: 5 };
  checks.add('command', definition, { status: 'passing', output: '', firstRun: { reason: 'restored' } });
  await clock.advance(1);
  const docker = {
    down: (): void => [engine.exec, engine.version].forEach((request) => request.mockRejectedValue(noResponse)),
    locked: (): void =>
      void engine.exec.mockImplementation(() => sleep(clock, 30_000).then(() => Promise.reject(noResponse))),
  };
  return { clock, engine, docker, last };
}

test.each(['down', 'locked'] as const)(
  'the end of the process fails a command at once if Docker is %s',
  async (how) => {
    const { clock, engine, docker, last } = await setUp();
    docker[how]();
    engine.processStateOf.mockResolvedValue('ended');
    await clock.advance(11_000);
    expect(last).toEqual({ status: 'critical', output: expect.stringContaining('process has ended'), basis: 'result' });
  },
);

test.each([
  ['down', 'running'],
  ['down', 'unknown'],
  ['locked', 'running'],
  ['locked', 'unknown'],
] as const)('a command says since when it is unverified if Docker is %s and the process is %s', async (how, state) => {
  const { clock, engine, docker, last } = await setUp(undefined, state);
  const sinceMs = clock.wallMs() - 1 + 5000;
  docker[how]();
  await clock.advance(120_000);
  expect([last.status, last.caveat]).toEqual(['passing', { kind: 'unverified', sinceMs }]);
  engine.exec.mockResolvedValue(success);
  await clock.advance(45_000);
  expect(last).toEqual({ status: 'passing', output: '', basis: 'result' });
});

test("the ended process of an earlier container with the same name does not fail the new one's command", async () => {
  const { clock, docker, last } = await setUp('web', 'ended');
  docker.down();
  await clock.advance(60_000);
  expect(last.status).toBe('passing');
});

test('a version request that takes three seconds does not delay the limit of blocked runs', async () => {
  const { clock, engine, docker, last } = await setUp();
  docker.locked();
  engine.version.mockImplementation(() => sleep(clock, 3000));
  await clock.advance(630_000);
  expect(last.status).toBe('passing');
  await clock.advance(30_000);
  expect(last).toMatchObject({ status: 'critical', output: expect.stringContaining('for 10 minutes') });
});
