// The rules for the services of a container that has exited or keeps restarting.
import { expect, test } from 'vitest';
import type { ContainerInspect } from '../../../../../src/base/interfaces/index.ts';
import { RunSeries } from '../../../../../src/host/containers/index.ts';
import { ContainerLifecycle, type Verdict } from '../../../../../src/host/registrator/reconcile/container-lifecycle.ts';
import { optionsOf } from '../../../../helpers/components/registrator.ts';

const epochMs = Date.parse('2026-01-01T00:00:00Z');
const timeOf = (seconds: number): string => new Date(epochMs + seconds * 1000).toISOString();

const inspectWith = (State: NonNullable<ContainerInspect['State']>, RestartCount = 0) =>
  ({ Id: 'id', Name: '/web', State, RestartCount }) as ContainerInspect;
const running = (startedAt: number, restarts = 0): ContainerInspect =>
  inspectWith({ Status: 'running', Running: true, StartedAt: timeOf(startedAt) }, restarts);
const exited = (finishedAt: number): ContainerInspect =>
  inspectWith({ Status: 'exited', Running: false, ExitCode: 137, OOMKilled: true, FinishedAt: timeOf(finishedAt) });

/** Shows a new lifecycle each inspect response at its time in seconds, and returns the last verdict. */
function verdictAfter(...observations: readonly (readonly [number, ContainerInspect | undefined])[]): Verdict {
  const policy = optionsOf({
    flapCount: 3,
    flapWindowMs: 60_000,
    deregister: { kind: 'keep-critical', keepMs: 30_000 },
  });
  const lifecycle = new ContainerLifecycle();
  const verdicts = observations.map(([seconds, inspect]) => {
    const times = [seconds * 1000, epochMs + seconds * 1000] as const;
    lifecycle.observe(inspect, policy, ...times);
    return lifecycle.decide(inspect, policy, ...times);
  });
  return verdicts.at(-1)!;
}

test.each([
  [
    'three automatic starts within the window are',
    [
      [0, 0],
      [1, 1],
      [2, 2],
    ],
    true,
  ],
  [
    'starts that only the restart count shows are',
    [
      [0, 0],
      [2, 2],
    ],
    true,
  ],
  [
    'three manual starts are not',
    [
      [0, 0],
      [1, 0],
      [2, 0],
    ],
    false,
  ],
  [
    'a manual start after a restart loop is not',
    [
      [0, 0],
      [1, 1],
      [2, 2],
      [3, 0],
    ],
    false,
  ],
  [
    'three starts that span the whole window are not',
    [
      [0, 0],
      [30, 1],
      [60, 2],
    ],
    false,
  ],
] as const)('%s a restart loop', (_, starts, isLoop) => {
  const verdict = verdictAfter(...starts.map(([seconds, count]) => [seconds, running(seconds, count)] as const));
  expect('note' in verdict).toBe(isLoop);
});

test('the services of a container that exited in a restart loop are not kept beyond the window', () => {
  const loop = [0, 1, 2].map((count) => [count, running(count, count)] as const);
  expect(verdictAfter(...loop, [59, exited(3)]).kind).toBe('kept');
  expect(verdictAfter(...loop, [60, exited(3)]).kind).toBe('absent');
});

test('keep-critical counts from the exit, even if the registrator started later', () => {
  const note = 'the container has exited: exit code 137, out of memory';
  expect(verdictAfter([20, exited(0)])).toEqual({ kind: 'kept', note, recheckMs: 10_000 });
  expect(verdictAfter([30, exited(0)]).kind).toBe('absent');
});

test('keep-critical counts from the last exit of a removed container', () => {
  const verdict = verdictAfter([0, running(0)], [1, exited(1)], [2, running(2)], [100, undefined]);
  expect(verdict).toMatchObject({ kind: 'kept', recheckMs: 30_000 });
});

test('keep-critical does not keep a container that was never seen running', () => {
  expect(verdictAfter([0, undefined]).kind).toBe('absent');
  expect(verdictAfter([0, inspectWith({ Status: 'created', Running: false })]).kind).toBe('absent');
});

test('keep-critical ends for a removed container, whose exit time Docker no longer reports', () => {
  expect(verdictAfter([0, running(0)], [1, undefined], [30, undefined]).kind).toBe('kept');
  expect(verdictAfter([0, running(0)], [1, undefined], [31, undefined]).kind).toBe('absent');
});

const restarting = (startedAt: number, restarts: number): ContainerInspect =>
  inspectWith(
    {
      Status: 'restarting',
      Running: true,
      Restarting: true,
      ExitCode: 3,
      StartedAt: timeOf(startedAt),
      FinishedAt: timeOf(startedAt),
    },
    restarts,
  );

test.each([
  [9, true],
  [10, false],
])('after a run of %i s, whether the third start continues a restart loop is %s', (seconds, isLoop) => {
  const end = timeOf(1 + seconds);
  const third = inspectWith({ Status: 'running', Running: true, StartedAt: end, FinishedAt: end }, 2);
  expect('inferred' in verdictAfter([0, running(0)], [1, running(1, 1)], [1 + seconds, third])).toBe(isLoop);
});

test('while a restart is pending, the window of the loop counts from the last start', () => {
  expect(verdictAfter([0, running(0)], [5, running(5, 1)], [9, running(9, 2)], [61, restarting(9, 3)])).toEqual({
    kind: 'kept',
    note: expect.stringContaining('last exit code 3'),
    recheckMs: 8000,
  });
});

test('a long wait for a restart shows a loop only if the engine has counted enough restarts', () => {
  expect(verdictAfter([10, restarting(0, 2)])).toMatchObject({ note: 'the container is restarting: exit code 3' });
  expect(verdictAfter([10, restarting(0, 3)])).toMatchObject({ note: expect.stringContaining('3 starts within') });
});

test('a container that is being removed is inspected again without an event', () => {
  expect(new ContainerLifecycle().decide(inspectWith({ Status: 'removing' }), optionsOf(), 0, 0)).toEqual({
    kind: 'absent',
    recheckMs: 1000,
  });
});

test('a threshold of 0 disables the detection of restart loops', () => {
  const lifecycle = new ContainerLifecycle();
  const args = [restarting(0, 9), optionsOf({ flapCount: 0 }), 10_000, epochMs + 10_000] as const;
  lifecycle.observe(...args);
  expect(lifecycle.decide(...args)).toEqual({ kind: 'absent' });
});

test('a container that waits for a restart is inspected again only if it may be in a loop', () => {
  const recheckMs = (restarts: number): number | undefined =>
    new ContainerLifecycle().decide(restarting(0, restarts), optionsOf({ flapCount: 3 }), 0, epochMs).recheckMs;
  expect([recheckMs(2), recheckMs(3)]).toEqual([undefined, 1000]);
});

test.each([
  [10, 999, '1m10s after the signal', 200],
  [10, 1000, '1m10s after the signal', 1000],
  [-1, 1000, 'when the container exits', 1000],
])(
  'with a stop timeout of %i s, a stop after %i ms ends %s, and is reviewed in %i ms',
  (StopTimeout, sinceMs, end, recheckMs) => {
    const lifecycle = new ContainerLifecycle();
    lifecycle.signals.record('15', epochMs + 5000, 5000);
    const inspect = { ...running(0), Config: { StopTimeout } };
    expect(lifecycle.decide(inspect, optionsOf(), 5000 + sinceMs, epochMs + 5000 + sinceMs)).toMatchObject({
      note: expect.stringContaining(`; this state ends ${end}, or with "portolan drain -undo web"`),
      recheckMs,
    });
  },
);

test('the stop of an ECS task is final, so its note has no advice on how to clear it', () => {
  const lifecycle = new ContainerLifecycle();
  lifecycle.signals.recordTaskStop();
  expect(lifecycle.decide(running(0), optionsOf(), 0, epochMs)).toEqual({
    kind: 'present',
    onStop: 'critical',
    note: expect.stringMatching(/\(ECS is stopping its task\)$/),
    recheckMs: 1000,
  });
});

test('the note of a running container in a loop has the last exit code only if an exit was seen', () => {
  const third = inspectWith({ Status: 'running', Running: true, ExitCode: 0, StartedAt: timeOf(2) }, 2);
  expect([
    verdictAfter([0, running(0)], [1, restarting(0, 1)], [2, third]),
    verdictAfter([0, running(0)], [2, third]),
  ]).toMatchObject([
    { note: expect.stringContaining('within 1m0s, last exit code 3;') },
    { note: expect.stringContaining('within 1m0s;') },
  ]);
});

test('a container that is removed in a restart loop is no longer described as looping', () => {
  const verdict = verdictAfter([0, running(0)], [2, running(2, 2)], [3, restarting(2, 3)], [4, undefined]);
  expect(verdict).toMatchObject({ note: 'the container has exited: exit code 3' });
});

test('keep-critical counts from the removal of a container that was waiting for its restart', () => {
  expect(verdictAfter([0, restarting(0, 1)], [20, undefined])).toMatchObject({ recheckMs: 30_000 });
});

test('a batch job that waits for its restart is neither in a loop nor inspected again', () => {
  const State = { Status: 'restarting', Running: true, Restarting: true, StartedAt: timeOf(2), FinishedAt: timeOf(7) };
  const batch = inspectWith({ ...State, ExitCode: 0 }, 9);
  const args = [batch, optionsOf({ flapCount: 3 }), 20_000, epochMs + 20_000] as const;
  const lifecycle = new ContainerLifecycle();
  lifecycle.observe(...args);
  expect(lifecycle.decide(...args)).toEqual({ kind: 'absent' });
});

test('keep-critical keeps the services of an exited container whose exit time is unknown', () => {
  const ended = inspectWith({ Status: 'exited', Running: false, ExitCode: 1 });
  expect(verdictAfter([0, ended], [10, ended])).toMatchObject({ kind: 'kept', recheckMs: 20_000 });
});

test("a new lifecycle continues the ledger's series, but does not count the starts that an earlier one has seen", () => {
  const [series, policy] = [new RunSeries(), optionsOf({ flapCount: 3, flapWindowMs: 60_000 })];
  const verdictOfNew = (...seconds: number[]): Verdict => {
    const lifecycle = new ContainerLifecycle(() => series);
    for (const at of seconds) lifecycle.observe(running(at, at), policy, at * 1000, epochMs + at * 1000);
    return lifecycle.decide(running(3, 3), policy, 3_000, epochMs + 3_000);
  };
  expect(verdictOfNew(0, 1, 2)).toMatchObject({ inferred: 'restart loop' });
  expect(series.inspected).toHaveLength(3);
  expect(verdictOfNew(3)).toEqual({ kind: 'present' });
});

test('the run of a container that is first seen as stopped does not count as a start', () => {
  const stopped = inspectWith({ Status: 'exited', Running: false, StartedAt: timeOf(0), FinishedAt: timeOf(1) });
  expect(verdictAfter([1, stopped], [2, running(2, 2)])).toEqual({ kind: 'present' });
});
