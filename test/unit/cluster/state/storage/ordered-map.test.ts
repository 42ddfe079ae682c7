import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { OrderedMap } from '../../../../../src/cluster/state/storage/ordered-map.ts';

const keys = ['', 'a', 'ab', 'b'];
const sorted = (model: Map<string, number>) => [...model].toSorted(([a], [b]) => (a < b ? -1 : 1));

function expectEqual(map: OrderedMap<number>, model: Map<string, number>): void {
  const pairs = sorted(model);
  const values = pairs.map(([, value]) => value);
  const visited: unknown[] = [];
  map.forEach((value, key) => visited.push([key, value]));
  expect([[...map], visited, map.size]).toEqual([pairs, pairs, model.size]);
  expect([map.values(), [...map.snapshotValues()]]).toEqual([values, values]);
  for (const key of keys) expect([map.has(key), map.get(key)]).toEqual([model.has(key), model.get(key)]);
}

test(
  'OrderedMap behaves as a sorted map with zero, one or more keys, and its clones are independent',
  { tags: 'ci' },
  async () => {
    const step = fc.tuple(fc.constantFrom('set', 'delete', 'range'), fc.constantFrom(...keys));
    await fc.assert(
      fc.property(fc.array(step), (steps) => {
        const map = new OrderedMap<number>();
        const model = new Map<string, number>();
        for (const [at, [what, key]] of steps.entries()) {
          const before = [map.clone(), new Map(model)] as const;
          if (what === 'set') for (const either of [map, model]) either.set(key, at);
          if (what === 'delete') expect(map.delete(key)).toBe(model.delete(key));
          if (what === 'range') {
            const under = sorted(model).flatMap(([name, value]) => (name.startsWith(key) ? [value] : []));
            expect([map.prefixView(key).values(), map.firstOfPrefix(key, 1)]).toEqual([under, under.slice(0, 1)]);
          }
          expectEqual(map, model);
          expectEqual(...before);
        }
      }),
      { seed: 1, numRuns: 300 },
    );
  },
);
