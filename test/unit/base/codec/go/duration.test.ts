import { describe, expect, test } from 'vitest';
import { GoDurationError, parseGoDuration } from '../../../../../src/base/codec/index.ts';

test('a duration can have at most 32 terms', () => {
  expect(parseGoDuration('1s'.repeat(32))).toBe(32e9);
  expect(() => parseGoDuration('1s'.repeat(33))).toThrow('invalid duration');
});

describe('units', () => {
  test.each(['constructor', 'toString', '__proto__', 'hasOwnProperty'])(
    'the inherited object property %s is not a unit',
    (unit) => {
      expect(() => parseGoDuration(`5${unit}`)).toThrow(
        new GoDurationError(`time: unknown unit "${unit}" in duration "5${unit}"`),
      );
    },
  );
});

test.each([
  ['0.29h', 1044e9],
  ['0.57m', 34.2e9],
  ['1.000000015s', 1_000_000_015],
  ['1.s', 1e9],
  ['0.3333333333333333333h', 1200e9],
])('the fraction in %s is converted as in Go', (text, nanoseconds) => {
  expect(parseGoDuration(text)).toBe(nanoseconds);
});
