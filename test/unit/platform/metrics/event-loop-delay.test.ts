import { expect, test } from 'vitest';
import { samplingIntervalMs } from '../../../../src/platform/metrics/event-loop-delay.ts';

test.each([
  ['an idle agent', 0.02, 3, 500],
  ['a busy agent', 0.3, 3, 100],
  ['an idle agent on an overloaded host', 0.02, 80, 100],
])('the sampling interval of the event loop delay fits %s', (_, utilization, maxDelayMs, intervalMs) => {
  expect(samplingIntervalMs(utilization, maxDelayMs)).toBe(intervalMs);
});
