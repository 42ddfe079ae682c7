import { expect, test } from 'vitest';
import { seenMax, Turned } from '../../../../src/ui/data/state-since.ts';

test("the time of an instance's last observed state change is returned", () => {
  const turned = new Turned();
  expect(turned.note('n1/web', 'passing', 1_000)).toBeUndefined();
  expect(turned.note('n1/web', 'passing', 2_000)).toBeUndefined();
  expect(turned.note('n1/web', 'critical', 3_000)).toBe(3_000);
  expect(turned.note('n2/web', 'critical', 4_000)).toBeUndefined();
  expect(turned.note('n1/web', 'critical', 9_000)).toBe(3_000);
  expect(turned.note('n1/web', 'passing', 10_000)).toBe(10_000);
});

test('the number of tracked instances is limited', () => {
  const turned = new Turned();
  turned.note('first', 'passing', 0);
  for (let i = 0; i < seenMax; i++) turned.note(String(i), 'passing', 0);
  expect(turned.note('first', 'critical', 5)).toBeUndefined();
});
