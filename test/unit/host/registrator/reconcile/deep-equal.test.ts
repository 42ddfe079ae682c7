import { expect, test } from 'vitest';
import { runSync } from '../../../../../src/base/lib/index.ts';
import { deepEqualSliced } from '../../../../../src/host/registrator/reconcile/deep-equal.ts';

test.each([
  [{ a: [1, { b: null }], c: 'x' }, { c: 'x', a: [1, { b: null }] }, true],
  [new Map([['a', { b: 1 }]]), new Map([['a', { b: 1 }]]), true],
  [new Map([['a', { b: 1 }]]), new Map([['a', { b: 2 }]]), false],
  [{ a: 1 }, { a: 1, b: 2 }, false],
  [{ a: undefined }, { b: undefined }, false],
  [{ a: null }, { a: {} }, false],
  [[], {}, false],
  [{}, undefined, false],
  [new Map(), {}, false],
  [{}, new Map(), false],
  [undefined, new Map(), false],
])('the deep equality of %o and %o is %s', (a, b, expected) => {
  expect(runSync(deepEqualSliced(a, b))).toBe(expected);
});

test('the comparison of a large port range can be interrupted after each port', () => {
  const ports = () => Object.fromEntries(Array.from({ length: 100 }, (_, port) => [`${port}/tcp`, null]));
  expect([...deepEqualSliced(ports(), ports())].length).toBeGreaterThanOrEqual(100);
});
