import { expect, test } from 'vitest';
import { frozenList } from '../../../../../src/base/lib/index.ts';

test('frozenList freezes a short list and returns a long list unfrozen', () => {
  expect(Object.isFrozen(frozenList([1, 2]))).toBe(true);
  const long = Array.from({ length: 5_000 }, (_, at) => at);
  expect(frozenList(long)).toBe(long);
  expect(Object.isFrozen(long)).toBe(false);
});
