import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { shardOf } from '../../runner/shards.ts';

const stepsOf = (durations: readonly number[]) =>
  durations.map((expectedSeconds, index) => ({ index, suite: 'engine', expectedSeconds }));

test('each step is in one shard, and two shards differ by at most the longest step', async () => {
  const durations = fc.array(fc.integer({ min: 0, max: 1500 }));
  await fc.assert(
    fc.property(durations, fc.integer({ min: 1, max: 8 }), (seconds, count) => {
      const steps = stepsOf(seconds);
      const shards = Array.from({ length: count }, (_, at) => shardOf(steps, `${at + 1}/${count}`));
      expect(shards.flat().toSorted((a, b) => a.index - b.index)).toEqual(steps);
      const totals = shards.map((shard) => shard.reduce((sum, step) => sum + step.expectedSeconds, 0));
      expect(Math.max(...totals) - Math.min(...totals)).toBeLessThanOrEqual(Math.max(0, ...seconds));
    }),
  );
});

test('a step that runs alone counts twice', () => {
  const alone = { suite: 'engine', expectedSeconds: 100, schedule: 'alone' as const };
  expect(shardOf([...stepsOf([100, 100]), alone], '1/2')).toEqual([alone]);
});

test.each(['0/2', '3/2', '1/0', '2', '', '1/2/3', '-1/2'])('--shard=%s is an error', (shard) => {
  expect(() => shardOf([], shard)).toThrow('expected N/M');
});
