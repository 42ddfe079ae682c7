/** Tests `ListCache`, which caches the values of a map as a list. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ListCache, longListMin } from '../../../../../src/cluster/state/storage/list-cache.ts';
import { OrderedMap } from '../../../../../src/cluster/state/storage/ordered-map.ts';

interface Row {
  readonly key: string;
  readonly value: number;
}
const keyOf = ({ key }: Row): string => key;
const keyAt = (at: number): string => `k${String(at).padStart(6, '0')}`;

function createCache(count: number) {
  const map = new OrderedMap<Row>();
  let made = 0;
  const listing = new ListCache<Row, Row>(map, {
    rowOf: (row) => {
      made++;
      return row;
    },
    keyOf,
  });
  const put = (at: number, value: number | null): void => {
    const key = keyAt(at);
    if (value === null) map.delete(key);
    else map.set(key, { key, value });
    listing.touch(key);
  };
  for (let at = 0; at < count; at++) put(2 * at, 0);
  return { map, listing, put, made: () => made };
}

const changes = fc.array(fc.tuple(fc.nat(3 * longListMin), fc.option(fc.nat(9))), { maxLength: 20 });

describe.each([10, longListMin, 2 * longListMin])('a list of %i rows', (count) => {
  test(
    'the cached list equals the values of its map, and stays the same array until the map changes',
    { tags: 'ci' },
    async () => {
      await fc.assert(
        fc.property(fc.array(changes, { maxLength: 5 }), (rounds) => {
          const { map, listing, put } = createCache(count);
          for (const round of rounds) {
            expect(listing.rows).toEqual(map.values());
            expect(listing.rows).toBe(listing.rows);
            for (const [at, value] of round) put(at, value);
          }
          expect(listing.rows).toEqual(map.values());
        }),
        { numRuns: 30 },
      );
    },
  );
});

test('one change to a long list rebuilds only that row', () => {
  const { listing, put, made } = createCache(2 * longListMin);
  const { rows } = listing;
  const before = made();
  put(7, 1);
  expect(listing.rows).toHaveLength(rows.length + 1);
  expect(made()).toBe(before + 1);
});

test('after a few changes to a long list, prebuild() builds the changed rows in advance, so the next read builds none', () => {
  const { map, listing, put, made } = createCache(longListMin);
  expect(listing.rows).toHaveLength(longListMin);
  put(7, 1);
  const steps = [...listing.prebuild()!];
  const before = made();
  expect(listing.rows).toEqual(map.values());
  expect(made()).toBe(before);
  expect(steps.length).toBeGreaterThan(1);
});

test('many changes to a long list are merged in small steps, and concurrent readers share that work', () => {
  const { map, listing, put, made } = createCache(4 * longListMin);
  const { rows } = listing;
  for (let at = 0; at < longListMin / 2; at++) put(3 * at, 1);
  const before = made();
  const [first, second] = [listing.prebuild()!, listing.prebuild()!];
  for (let step = 0; first.next().done !== true; step++) {
    if (step % 7 === 0) put(step, null);
    const beforeStep = made();
    second.next();
    expect(made() - beforeStep).toBeLessThanOrEqual(1);
  }
  expect(made() - before).toBeLessThanOrEqual(longListMin / 2);
  expect(listing.rows).toEqual(map.values());
  expect(listing.rows).not.toBe(rows);
});

test('a custom prebuild callback prepares each large row in steps before the list is read', { tags: 'ci' }, () => {
  const parts = new OrderedMap<readonly Row[]>();
  let made = 0;
  const listing = new ListCache<readonly Row[], { readonly key: string }>(parts, {
    rowOf: ([first]) => first!,
    keyOf: ({ key }) => key,
    *prebuild(rows) {
      for (const _ of rows) {
        made++;
        yield;
      }
    },
  });
  const put = (at: number): void => {
    parts.set(
      keyAt(at),
      Array.from({ length: longListMin }, () => ({ key: keyAt(at), value: 0 })),
    );
    listing.touch(keyAt(at));
  };
  for (const many of [2, longListMin]) {
    for (let at = 0; at < many; at++) put(at);
    for (const _ of listing.prebuild()!);
    expect(listing.rows).toHaveLength(many);
    expect(made).toBe(many * longListMin);
    // After one row changes, the callback runs again for every row of a short list. In a long list, it runs only for
    // the changed row.
    made = 0;
    put(1);
    for (const _ of listing.prebuild()!);
    expect(made).toBe(many < longListMin ? many * longListMin : longListMin);
    made = 0;
  }
});

test('a list that is built in steps includes the changes made between the steps', { tags: 'ci' }, async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(2 * longListMin), changes), { maxLength: 5 }),
      fc.boolean(),
      (rounds, isRead) => {
        const { map, listing, put } = createCache(2 * longListMin);
        const at = new Map(rounds);
        let step = 0;
        for (const _ of listing.prebuild()!) {
          for (const [key, value] of at.get(step) ?? []) put(key, value);
          // A synchronous read in the middle of the build must already return the complete list.
          if (isRead && step === longListMin) expect(listing.rows).toEqual(map.values());
          step++;
        }
        expect(listing.rows).toEqual(map.values());
        expect(listing.prebuild()).toBeUndefined();
      },
    ),
    { numRuns: 30 },
  );
});
