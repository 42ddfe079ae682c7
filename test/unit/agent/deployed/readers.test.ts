// Asks every reader about the same container, and requires one answer.
import { describe, expect, test } from 'vitest';
import { findFailingServices } from '../../../../src/cli/diagnosis/failing-services.ts';
import {
  absenceFindings,
  datacenterFindings,
  failingContainersIn,
  findingsOf,
  hostFindings,
  wordRemedy,
} from '../../../../src/views/index.ts';
import { type Definition, Readers } from './readers.ts';

type Behavior = (readers: Readers) => void;

const worker = { restart: 'always' };
const published = { ports: [{ target: 80 }] };
const server = { ...worker, ...published };
const checked = { ...server, labels: { SERVICE_CHECK_EXEC: 'probe', SERVICE_CHECK_INTERVAL: '2s' } };
const reporting = { ...server, labels: { SERVICE_CHECK_TTL: '1h' } };
const clusterPort = { SERVICE_CLUSTER_PORTS: '80' };

const checkExitsWith =
  (exitCode: number): Behavior =>
  ({ host }) =>
    void (host.engine.onExec = () => ({ exitCode, output: 'output' }));

const after =
  (seconds: number, behavior: Behavior): Behavior =>
  (readers) =>
    void readers.host.clock.after(seconds * 1000, () => behavior(readers));

/** Updates the TTL check. A label's command has no exit code for a warning. */
const reports = (status: 'passing' | 'warning'): Behavior =>
  after(1, ({ host }) => void host.registry.updateTtlCheck([...host.state.checks.keys()][0]!, status, 'output'));

const exits =
  (exitCode: number): Behavior =>
  ({ host, id }) =>
    host.engine.die(id, exitCode);

/** Docker doubles its delay after each run of less than ten seconds. */
function restarts(exitCode: number, runSeconds: number, count = Infinity, delaySeconds = 0.1): Behavior {
  return after(runSeconds, (readers) => {
    readers.host.engine.dieRestarting(readers.id, exitCode);
    after(delaySeconds + 0.4, ({ host, id }) => {
      host.engine.startAgain(id);
      if (count > 1)
        restarts(exitCode, runSeconds, count - 1, runSeconds < 10 ? Math.min(60, 2 * delaySeconds) : 0.1)(readers);
    })(readers);
  });
}

const outOfMemoryAfterThreadDump: Behavior = after(10, (readers) => {
  readers.host.engine.kill(readers.id, 3);
  after(30, ({ host, id }) => host.engine.oom(id))(readers);
});

const crashesEarlyAndThenAfter =
  (runSeconds: number): Behavior =>
  (readers) => {
    restarts(1, 1, 3)(readers);
    after(5, restarts(1, runSeconds))(readers);
  };

const crashesAndPassesLate: Behavior = (readers) => {
  checkExitsWith(2)(readers);
  after(60, checkExitsWith(0))(readers);
  restarts(1, 15)(readers);
};

const forAll = (answers: object, value: unknown): object =>
  Object.fromEntries(Object.keys(answers).map((reader) => [reader, value]));

test.each<[string, 'works' | 'fails', Definition, Behavior, states: string]>([
  ['a server that passes its check', 'works', checked, checkExitsWith(0), 'running'],
  ['a server that fails its check', 'fails', checked, checkExitsWith(2), 'unhealthy'],
  ['a server that crashes every 20 s', 'fails', server, restarts(1, 20), 'restarting'],
  ['a server that crashes every 62 s', 'fails', server, restarts(1, 62), 'restarting'],
  ['a worker that crashes every 20 s', 'fails', worker, restarts(1, 20), 'restarting'],
  ['a worker that crashes at each start', 'fails', worker, restarts(1, 1), 'restarting'],
  ['a worker that prints its usage', 'fails', worker, restarts(0, 1), 'restarting'],
  ['a worker that has recovered from its crashes', 'works', worker, restarts(1, 1, 6), 'running'],
  ['a worker with batches of 4 s', 'works', worker, restarts(0, 4), 'restarting running'],
  ['a registered worker with batches of 8 s', 'works', server, restarts(0, 8), 'restarting running'],
  ['a server that runs out of memory after a thread dump', 'fails', published, outOfMemoryAfterThreadDump, 'exited'],
  ['an ended server with its port in a label', 'fails', { labels: clusterPort }, after(40, exits(0)), 'exited'],
  ['an ended server with its port in a variable', 'fails', { environment: clusterPort }, after(40, exits(0)), 'exited'],
  ['a job that no service waits for', 'works', {}, after(2, exits(0)), 'completed'],
])('%s %s for every reader', { tags: 'ci' }, async (_, verdict, definition, behavior, expectedStates) => {
  const readers = await Readers.create(definition);
  behavior(readers);
  await readers.host.clock.advance(190_000);
  const seen = new Set<string>();
  for (let sample = 0; sample < 25; sample++) {
    await readers.host.clock.advance(3_000);
    const { states, fails } = await readers.ask();
    expect(states).toEqual(forAll(states, states.ps));
    expect(fails).toEqual(forAll(fails, verdict === 'fails'));
    seen.add(states.ps);
  }
  expect([...seen].sort().join(' ')).toBe(expectedStates);
  expect((await readers.deploy()).word === 'ready', "the deployment's wait").toBe(verdict === 'works');
});

test.each<[string, boolean, Definition, Behavior]>([
  ['a check in the state warning', false, reporting, reports('warning')],
  ['a crash after every 4 s', false, server, restarts(1, 4)],
  ['batches of 4 s', true, worker, restarts(0, 4)],
  ['batches of 4 s and a port', true, server, restarts(0, 4)],
  ['three crashes at its start', true, server, restarts(1, 1, 3)],
  ['three crashes at its start, and then one after every 12 s', false, worker, crashesEarlyAndThenAfter(12)],
  ['a crash after every 15 s, and a check that passes late', false, checked, crashesAndPassesLate],
])(
  'a deployment and its retry agree on a service with %s',
  { tags: 'ci' },
  async (_, succeeds, definition, behavior) => {
    const readers = await Readers.create(definition);
    behavior(readers);
    expect((await readers.deploy()).word === 'ready').toBe(succeeds);
    expect(await readers.deployAgain()).toMatchObject({ succeeds });
  },
);

describe('an unchanged container that recycles itself with a nonzero code', () => {
  const warning = expect.stringContaining('shop-app-1 is in a restart loop');

  test.each<[string, runSeconds: number, Definition]>([
    ['a worker', 45, worker],
    ['a worker', 11, worker],
    ['a worker', 590, worker],
    ['a registered worker', 45, server],
    ['a worker with a check', 20, checked],
  ])(
    'only warns at any moment, and keeps its alert: %s with runs of %i s',
    { tags: 'ci' },
    async (_, runSeconds, definition) => {
      const readers = await Readers.create(definition);
      const { clock } = readers.host;
      checkExitsWith(0)(readers);
      restarts(12, runSeconds)(readers);
      expect((await readers.deploy()).word).toBe('ready');
      await clock.advance(runSeconds * 3_500);
      for (let sample = 0; sample < 20; sample++) {
        await clock.advance(7_000);
        const startMs = clock.monotonicMs();
        expect(await readers.deployAgain()).toEqual({ succeeds: true, warning });
        expect(clock.monotonicMs() - startMs).toBeLessThan(15_000);
        expect((await readers.ask()).fails).toMatchObject({ metric: true, doctor: true });
      }
    },
  );

  test.each([false, true])('only warns if no deployment has watched it (older than the agent: %s)', async (isOlder) => {
    const readers = await Readers.create(worker);
    restarts(124, 11)(readers);
    await readers.host.clock.advance(1_000);
    if (isOlder) await readers.restartAgent();
    await readers.host.clock.advance(130_000);
    expect(await readers.deployAgain()).toEqual({ succeeds: true, warning });
  });

  test.each<[string, Behavior]>([
    ['fails at each start', restarts(1, 2)],
    [
      'fails its check',
      (readers) => {
        checkExitsWith(2)(readers);
        restarts(12, 20)(readers);
      },
    ],
  ])('fails the deployment once it %s', { tags: 'ci' }, async (_, breakage) => {
    const readers = await Readers.create(checked);
    checkExitsWith(0)(readers);
    restarts(12, 20, 4)(readers);
    after(90, breakage)(readers);
    await readers.host.clock.advance(130_000);
    expect(await readers.deployAgain()).toMatchObject({ succeeds: false });
  });
});

describe('a check in the state warning', () => {
  test.each([
    ['has never passed', 'warning', false, false],
    ['has passed earlier', 'passing', false, true],
    ['is older than the agent', 'warning', true, true],
  ] as const)('of a container that %s', async (_, firstStatus, restartsAgent, succeeds) => {
    const readers = await Readers.create(reporting);
    reports(firstStatus)(readers);
    await readers.deploy();
    reports('warning')(readers);
    if (restartsAgent) await readers.restartAgent();
    await readers.host.clock.advance(30_000);
    expect(await readers.deployAgain()).toEqual({ succeeds, warning: expect.stringContaining('state "warning"') });
    // `ps` is documented to exit with 1 for any service that is not passing.
    expect((await readers.ask()).fails).toEqual({
      ps: true,
      psSummary: false,
      doctor: false,
      ui: false,
      metric: false,
      planner: !succeeds,
    });
  });
});

test('a container is healthy for every reader after a pause, although Docker says otherwise', async () => {
  const readers = await Readers.create(worker, { healthcheck: { Test: ['CMD', 'true'] } });
  const {
    host: { engine, clock },
    id,
  } = readers;
  for (const change of [() => engine.setHealth(id, 'healthy'), () => engine.pause(id), () => engine.unpause(id)]) {
    change();
    await clock.advance(1_000);
  }
  const { states, fails } = await readers.ask();
  expect(engine.inspectNow(id).State?.Health?.Status).toBe('unhealthy');
  expect([states, fails]).toEqual([forAll(states, 'healthy'), forAll(fails, false)]);
});

test.each([
  ['project=own', 1],
  ['project=other', 0],
])(
  'with the label selector %s, an unhealthy container of the project "own" is %i failures in lists, and one for doctor',
  async (selector, count) => {
    const spec = { labels: { project: 'own' }, healthcheck: { Test: ['CMD', 'false'] } };
    const readers = await Readers.create(worker, spec, [selector]);
    const { engine, clock } = readers.host;
    engine.setHealth(readers.id, 'unhealthy');
    await clock.advance(10_000);
    const report = await readers.report();
    expect(report.containers).toMatchObject([{ verdict: { fault: 'unhealthy' } }]);
    expect(hostFindings(report, clock.wallMs())).toHaveLength(count);
    expect(failingContainersIn([report], clock.wallMs())).toHaveLength(count);
    expect(datacenterFindings([], [report], clock.wallMs())).toMatchObject([{ container: 'shop-app-1' }]);
    expect(findFailingServices(await readers.fetchHost(), clock.wallMs())).toMatchObject({
      summary: expect.stringMatching(
        count === 0 ? /^1 container .*is unhealthy outside the label selector$/ : /^1 container .*is failing$/,
      ),
      failures: [{ cause: expect.stringContaining('shop-app-1') }],
    });
  },
);

test(
  'a server that exits with code 0 and has never passed fails for every reader between its runs',
  { tags: 'ci' },
  async () => {
    const readers = await Readers.create(checked);
    checkExitsWith(2)(readers);
    restarts(0, 4)(readers);
    expect((await readers.deploy()).word).not.toBe('ready');
    await readers.host.clock.advance(40_000);
    const { states, fails } = await readers.ask();
    expect([states, fails]).toEqual([forAll(states, 'restarting'), forAll(fails, true)]);
  },
);

test.each<[string, Definition, Behavior, notes: string[], remedy: string]>([
  ['a completed job', {}, after(2, exits(0)), [], 'It is a job that has completed'],
  ['a batch worker', worker, restarts(0, 4), ['between batches'], 'It is between two runs'],
  ['a lack of memory', published, outOfMemoryAfterThreadDump, ['ran out of memory'], 'Start it'],
])('app ps and doctor NAME recognize %s', async (_, definition, behavior, notes, remedy) => {
  const readers = await Readers.create(definition);
  behavior(readers);
  await readers.host.clock.advance(130_000);
  expect((await readers.ask()).notes.slice(-2, -1)).toEqual(notes);
  expect(wordRemedy(absenceFindings('shop-app', [await readers.report()], [], 0)[0]!).remedy).toContain(remedy);
});

test('the restart loop of a worker that was not deployed is a warning, which changes no exit code', async () => {
  const readers = await Readers.create(worker, { labels: {} });
  restarts(1, 1)(readers);
  await readers.host.clock.advance(130_000);
  expect(hostFindings(await readers.report(), 0)).toMatchObject([{ code: 'restart_loop', severity: 'warning' }]);
});

test('a loop that a user has stopped is no longer called a loop, although its service is still registered', async () => {
  const readers = await Readers.create(server, { labels: {} });
  const { host, id } = readers;
  restarts(2, 1, 6)(readers);
  await host.clock.advance(16_000);
  host.engine.dieRestarting(id, 2);
  await host.clock.advance(4_000);
  host.engine.stop(id, 2);
  await host.clock.advance(10_000);
  const [instance] = readers.instances();
  expect(instance!.Checks).toMatchObject([{ Status: 'critical', Output: expect.stringMatching(/^restart loop/) }]);
  const findings = findingsOf([instance!], [await readers.report()], host.clock.wallMs());
  expect(findings.map(({ code }) => code)).toEqual(['container_stopped']);
});

test('a restart loop is reported also outside the label selector', async () => {
  const readers = await Readers.create(worker, { labels: {} }, ['project=other']);
  restarts(1, 1)(readers);
  await readers.host.clock.advance(130_000);
  const report = await readers.report();
  expect(report.containers).toMatchObject([{ verdict: { fault: 'restart-loop' } }]);
  expect(hostFindings(report, readers.host.clock.wallMs())).toMatchObject([{ code: 'restart_loop' }]);
  expect(failingContainersIn([report], readers.host.clock.wallMs())).toHaveLength(1);
});

test('the wait sees an exit whose event has not arrived', async () => {
  const readers = await Readers.create(published);
  await readers.host.clock.advance(1_000);
  readers.host.engine.silently(() => exits(3)(readers));
  expect(await readers.deploy()).toEqual({ word: 'failed', reason: 'shop-app-1 is exited with code 3, 0 restarts' });
});

test.each<[string, Definition, Behavior, string | undefined]>([
  ['a restart loop', server, restarts(1, 20), 'restart-loop'],
  ['a crash', published, after(9, exits(1)), 'crashed'],
  ['batches', server, restarts(0, 4), undefined],
  ['a stop', server, after(9, ({ host, id }) => host.engine.stop(id)), undefined],
])('the report has the fault of a container of docker run after %s', async (_, definition, behavior, fault) => {
  const readers = await Readers.create(definition, { labels: {} });
  behavior(readers);
  await readers.host.clock.advance(130_000);
  const { containers, deployed } = await readers.report();
  expect([containers[0]!.verdict!.fault, deployed]).toEqual([fault, undefined]);
});

describe.each([1, 0, 143])('a worker that exits with %i at each start', (exitCode) => {
  test.each([
    [1, 0],
    [1_500, 0],
    [4_000, 300],
    [8_000, 0],
    [500, 4_000],
  ])(
    'fails in 200 scrapes if Docker takes %i ms for a request and %i ms for an event',
    { tags: 'ci' },
    async (latencyMs, eventLatencyMs) => {
      const readers = await Readers.create(worker);
      const { engine, clock } = readers.host;
      await readers.deploy();
      Object.assign(engine, { latencyMs, eventLatencyMs });
      restarts(exitCode, 0.3)(readers);
      await clock.advance(15_000);
      const scrapes = [];
      while (scrapes.length < 200) {
        await readers.report();
        scrapes.push(Object.fromEntries(readers.gauges));
        await clock.advance(700);
      }
      expect(scrapes.filter(({ failing, stopped }) => failing !== 1 || stopped !== 0)).toEqual([]);
    },
  );
});
