// Tests for how long the inspections of a container take it out of traffic.
import { expect, test } from 'vitest';
import { RunSeries, trafficLoopOf } from '../../../../src/host/containers/index.ts';

const threshold = { flapCount: 3, flapWindowMs: 60_000 };

/** An inspection with its times in seconds. With `exitCode`, the container waits for its restart. */
interface Sighting {
  readonly at: number;
  readonly restarts: number;
  readonly started?: number;
  readonly exited?: number;
  readonly exitCode?: number;
}

function seriesOf(sightings: readonly Sighting[]): RunSeries {
  const series = new RunSeries().beginInspections(threshold.flapCount);
  for (const { at, restarts, started = at, exited = at, exitCode } of sightings) {
    series.addSighting(String(started), {
      ...{ createdMs: 0, startedMs: started * 1000, exitedMs: exited * 1000, exitCode: exitCode ?? 0, restarts },
      ...{ wasOutOfMemory: false, restartsAlways: true, stopSignal: 15 },
      state: exitCode === undefined ? 'running' : 'restarting',
      now: { monotonicMs: at * 1000, wallMs: at * 1000 },
    });
  }
  return series;
}

const loopOf = ({ inspected }: RunSeries, isRestarting = false) => trafficLoopOf(inspected, threshold, isRestarting);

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
  [
    'a completed batch, and starts whose exits no inspection has shown',
    [batch, { at: 8, restarts: 3 }, { at: 9, restarts: 5 }],
    0,
  ],
  ['two starts, while Docker already counts the third', [...starts(0), { at: 1, restarts: 2, exitCode: 1 }], 0],
  [
    'a completed batch, a long delay, and a run that fails',
    [batch, { at: 17, restarts: 3, exited: 7 }, { at: 18, restarts: 4, started: 17, exitCode: 1 }],
    0,
  ],
  [
    'a completed batch, a long delay, a run, and a failed run that no inspection has shown as running',
    [batch, { at: 17, restarts: 3, exited: 7 }, { at: 18, restarts: 5, exitCode: 1 }],
    0,
  ],
  [
    'a long wait after a completed batch, and a run that fails',
    [
      { ...batch, at: 20, exited: 7 },
      { at: 21, restarts: 4, exitCode: 1 },
    ],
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
  const { endMs } = loopOf(seriesOf(sightings), exitCode !== undefined);
  expect(Math.max(0, endMs - at * 1000)).toBe(remainingSeconds * 1000);
});

test('a run is stable at once only if its checks pass, or the one run before it was long', () => {
  const series = seriesOf([
    { at: 0, restarts: 0 },
    { at: 20, restarts: 2 },
  ]);
  expect(loopOf(series).stableMs).toBe(30_000);
  series.inspected.at(-1)!.isConfirmed = true;
  expect(loopOf(series).stableMs).toBe(-Infinity);
});

test('the starts are remembered until the last one has left the window', () => {
  expect(loopOf(seriesOf(starts(0, 30))).expiryMs).toBe(90_000);
});
