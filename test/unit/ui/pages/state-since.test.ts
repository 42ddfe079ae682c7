import { expect, test } from 'vitest';
import { trackedMax, StateChangeTimes } from '../../../../src/ui/pages/services/state-change-times.ts';

test("the time of an instance's last observed state change is returned", () => {
  const tracker = new StateChangeTimes();
  expect(tracker.record('n1/web', 'passing', 1_000)).toBeUndefined();
  expect(tracker.record('n1/web', 'passing', 2_000)).toBeUndefined();
  expect(tracker.record('n1/web', 'critical', 3_000)).toBe(3_000);
  expect(tracker.record('n2/web', 'critical', 4_000)).toBeUndefined();
  expect(tracker.record('n1/web', 'critical', 9_000)).toBe(3_000);
  expect(tracker.record('n1/web', 'passing', 10_000)).toBe(10_000);
});

test('the number of tracked instances is limited', () => {
  const tracker = new StateChangeTimes();
  tracker.record('first', 'passing', 0);
  for (let i = 0; i < trackedMax; i++) tracker.record(String(i), 'passing', 0);
  expect(tracker.record('first', 'critical', 5)).toBeUndefined();
});
