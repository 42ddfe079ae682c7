import { expect, test } from 'vitest';
import { boundedKey } from '../../../../src/cluster/server/index.ts';

test('boundedKey maps long texts to short keys that are stable and distinct', () => {
  const long = 'x'.repeat(100_000);
  expect(boundedKey('short')).toBe('short');
  expect(boundedKey(long).length).toBeLessThan(300);
  expect(boundedKey(long)).toBe(boundedKey(long));
  expect(boundedKey(`${long}a`)).not.toBe(boundedKey(`${long}b`));
  expect(boundedKey(boundedKey(long))).not.toBe(boundedKey(long));
});
