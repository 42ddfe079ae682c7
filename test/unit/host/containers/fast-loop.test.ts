// Tests for how long the inspections of a container take it out of traffic.
import { expect, test } from 'vitest';
import type { ContainerInspect } from '../../../../src/base/interfaces/index.ts';
import { FastLoop, type RunFacts } from '../../../../src/host/containers/index.ts';

const threshold = { flapCount: 3, flapWindowMs: 60_000 };

/** An inspection with its times in seconds. With `exitCode`, the container waits for its restart. */
interface Sighting {
  readonly at: number;
  readonly restarts: number;
  readonly started?: number;
  readonly exited?: number;
  readonly exitCode?: number;
}

function loopAfter(sightings: readonly Sighting[]): FastLoop {
  const loop = new FastLoop();
  for (const { at, restarts, started = at, exited = at, exitCode } of sightings) {
    const [startedMs, exitedMs] = [started * 1000, exited * 1000];
    const [StartedAt, FinishedAt] = [startedMs, exitedMs].map((ms) => new Date(ms).toISOString());
    const State = { Running: true, Restarting: exitCode !== undefined, StartedAt, FinishedAt };
    const ended = exitCode === undefined ? undefined : ({ exitCode, startedMs, exitedMs } as RunFacts);
    const now = { monotonicMs: at * 1000, wallMs: at * 1000 };
    loop.observe({ State, RestartCount: restarts } as ContainerInspect, ended, threshold, now);
  }
  return loop;
}

const starts = (...times: number[]): Sighting[] => times.map((at, restarts) => ({ at, restarts }));
const batch = { at: 7, restarts: 3, started: 2, exitCode: 0 };

test.each<[string, Sighting[], remainingSeconds: number]>([
  ['three starts', starts(0, 1, 2), 58],
  [
    'three starts, if the last run is inspected again',
    [...starts(0, 1, 2), { at: 3, restarts: 2, started: 2, exited: 2 }],
    57,
  ],
  ['three starts long after an earlier one', starts(0, 100, 101, 102), 58],
  [
    'three starts that span the window, while a restart is pending',
    [...starts(0, 30, 60), { at: 61, restarts: 3, started: 60, exitCode: 1 }],
    0,
  ],
  ['three starts and a completed batch', [...starts(0, 1, 2), batch], 0],
  [
    'a completed batch, and the next run that fails',
    [...starts(0, 1, 2), batch, { at: 8, restarts: 3 }, { at: 9, restarts: 3, started: 8, exitCode: 1 }],
    0,
  ],
  [
    'three starts, if the first run has ended before its inspection',
    [{ at: 0, restarts: 0, exitCode: 1 }, ...starts(0, 1, 2).slice(1)],
    58,
  ],
  ['two starts, while Docker already counts the third', [...starts(0), { at: 1, restarts: 2, exitCode: 1 }], 0],
  [
    'a completed batch, a long delay, and a run that fails',
    [batch, { at: 17, restarts: 3, exited: 7 }, { at: 18, restarts: 4, started: 17, exitCode: 1 }],
    0,
  ],
  ['two delayed restarts before the first inspection', [{ at: 102, restarts: 2, started: 100, exited: 90 }], 38],
  ['many restarts without a delay before the first inspection', [{ at: 0, restarts: 9 }], 0],
  ['a delay of 10 s before the first inspection', [{ at: 102, restarts: 9, started: 100, exited: 90 }], 38],
  [
    'a wait for a restart that lasts',
    [1, 10].map((at) => ({ at, restarts: 9, started: 0, exited: 0, exitCode: 1 })),
    50,
  ],
])('after %s', (_, sightings, remainingSeconds) => {
  const { at, exitCode } = sightings.at(-1)!;
  expect(loopAfter(sightings).remainingMs(threshold, exitCode !== undefined, at * 1000)).toBe(remainingSeconds * 1000);
});

test('a run is stable at once only if its checks pass, or the one run before it was long', () => {
  const loop = loopAfter([
    { at: 0, restarts: 0 },
    { at: 20, restarts: 2 },
  ]);
  expect(loop.untilStableMs(21_000)).toBe(9_000);
  loop.markRunStable();
  expect(loop.untilStableMs(21_000)).toBe(0);
});

test('the starts are remembered until the last one has left the window', () => {
  const loop = loopAfter(starts(0, 30));
  expect([loop.hasExpired(threshold, 89_999), loop.hasExpired(threshold, 90_000)]).toEqual([false, true]);
});
