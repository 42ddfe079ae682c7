import { expect, test } from 'vitest';
import { ConnectionLimit } from '../../../../../src/base/lib/index.ts';

function setUp() {
  const limit = new ConnectionLimit({ total: 4, perAddress: 3 });
  const evicted: string[] = [];
  /** The first letter of the name is the address. */
  const open = (name: string) => limit.admit(name[0]!, () => evicted.push(name));
  return { open, evicted };
}

test('an address at its limit loses its oldest connection', () => {
  const { open, evicted } = setUp();
  for (const name of ['a1', 'a2', 'a3', 'a4']) open(name);
  expect(evicted).toEqual(['a1']);
});

test('at the total limit, the address with the most connections loses its oldest', () => {
  const { open, evicted } = setUp();
  for (const name of ['a1', 'b1', 'b2', 'b3', 'c1', 'd1']) open(name);
  expect(evicted).toEqual(['b1', 'b2']);
});

test('a connection that is released twice frees only one place', () => {
  const { open, evicted } = setUp();
  const release = open('a1');
  release();
  release();
  for (const name of ['b1', 'c1', 'd1', 'e1', 'f1']) open(name);
  expect(evicted).toEqual(['b1']);
});
