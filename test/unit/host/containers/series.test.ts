// Tests that exits and inspections share one series in any order, and that the series keeps what both thresholds need.
import { expect, test } from 'vitest';
import { RunSeries, trafficLoopOf } from '../../../../src/host/containers/index.ts';

const threshold = { flapCount: 3, flapWindowMs: 60_000 };

/** Plays steps such as `see 2`, `fail 2` and `finish 2`. Run 2 starts at 2 s, after two restarts, and ends at 2.5 s. */
function seriesOf(steps: readonly string[], flapCount = threshold.flapCount): RunSeries {
  const series = new RunSeries().beginInspections(flapCount);
  for (const [action, number] of steps.map((step) => step.split(' '))) {
    const [restarts, startedMs] = [Number(number), Number(number) * 1000];
    const at = startedMs + 500;
    if (action === 'see') {
      series.addSighting(number!, {
        ...{ createdMs: 0, startedMs, exitedMs: startedMs - 500, exitCode: 0, restarts, wasOutOfMemory: false },
        ...{
          restartsAlways: true,
          stopSignal: 15,
          state: 'running',
          now: { monotonicMs: startedMs, wallMs: startedMs },
        },
      });
    } else {
      const failure = action === 'fail' ? { since: 0, exits: 1, workload: {} } : undefined;
      series.addExit({ exitCode: failure ? 1 : 0, ending: 'crashed', at, engineMs: at, seenMs: at, failure });
    }
  }
  return series;
}

const runs = (from: number, count: number, ...actions: string[]): string[] =>
  Array.from({ length: count }, (_, index) => actions.map((action) => `${action} ${from + index}`)).flat();

test.each([
  ['in order', 'see 0, fail 0, see 1, fail 1, see 2, fail 2'],
  ['after the inspections', 'see 0, see 1, see 2, fail 0, fail 1, fail 2'],
  ['before the inspections', 'fail 0, fail 1, fail 2, see 0, see 1, see 2'],
  ['for a run without an inspection', 'see 0, see 2, fail 0, fail 1, fail 2'],
])('exits that arrive %s count for both thresholds', (_, steps) => {
  const series = seriesOf(steps.split(', '));
  expect(series.failures.map(({ at }) => at)).toEqual([500, 1_500, 2_500]);
  expect(trafficLoopOf(series.inspected, threshold, false).endMs).toBe(60_000);
});

test('a long loop keeps its failures, but only its last inspections', () => {
  const { failures, inspected } = seriesOf(runs(0, 30, 'see', 'fail'));
  expect([failures.length, inspected.length]).toEqual([30, 16]);
});

test('a high threshold of traffic gets all the starts that it counts', () => {
  const { inspected } = seriesOf(runs(0, 20, 'see'), 20);
  expect(trafficLoopOf(inspected, { ...threshold, flapCount: 20 }, false).endMs).toBe(60_000);
});

test('the failures before a successful run do not count again when that run is dropped', () => {
  expect(seriesOf([...runs(0, 3, 'fail'), 'finish 3', ...runs(4, 20, 'fail')]).failures).toHaveLength(20);
});

test('the last exit is kept although many later runs have had no event', () => {
  expect(seriesOf(['finish 0', ...runs(1, 20, 'see')]).lastExit).toMatchObject({ at: 500 });
});
