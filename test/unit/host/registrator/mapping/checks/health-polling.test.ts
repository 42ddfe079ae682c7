// Tests when the health of a container is read again although the engine sends no event.
import { expect, test } from 'vitest';
import { nsPerMs } from '../../../../../../src/base/lib/index.ts';
import { withRestoredHealth } from '../../../../../../src/host/registrator/index.ts';
import { nextHealthOutputMs } from '../../../../../../src/host/registrator/mapping/checks/health-mirror.ts';

const StartedAt = '2026-01-01T00:00:00Z';
/** Docker reports a container as unhealthy after a pause, although no probe has failed. */
const afterPause = { Status: 'unhealthy', FailingStreak: 0 };
const failing = { Status: 'unhealthy', FailingStreak: 3 };

test.each<[string, typeof failing, intervalMs: number, sinceMs: number, delayMs: number]>([
  ['the first probe is expected one interval after the start', failing, 60_000, 20_000, 40_000],
  ['a failing container is read at most every five seconds', failing, 2000, 1500, 5000],
  ['a container that was paused is read when its next probe ends', afterPause, 60_000, 20_000, 40_000],
  ['with a short interval, such a container is read at most every second', afterPause, 4999, 4500, 1000],
  ['with an interval of five seconds, the usual limit applies to it', afterPause, 5000, 4500, 5000],
])('%s', (_title, Health, intervalMs, sinceMs, delayMs) => {
  const State = { Running: true, StartedAt, Health };
  const inspect = { Id: 'id', State, Config: { Healthcheck: { Interval: intervalMs * nsPerMs } } };
  const restored = withRestoredHealth(inspect, { ...State, Health: { Status: 'healthy' } });
  expect(nextHealthOutputMs(restored, Date.parse(StartedAt) + sinceMs)).toBe(delayMs);
});

test('without a start time, the whole interval is awaited', () => {
  const inspect = { Id: 'id', State: { Running: true, Health: failing } };
  expect(nextHealthOutputMs(inspect, Date.parse(StartedAt))).toBe(30_000);
});
