import { expect, test } from 'vitest';
import { CacheBudget } from '../../../../../src/base/lib/index.ts';

const keysOf = (count: number): object[] => Array.from({ length: count }, () => ({}));
const lengthOf = ({ length }: { readonly length: number }): number => length;

test('caches that share a budget keep at most its size in total, and evict the entries that were not used', () => {
  const budget = new CacheBudget(1000);
  const caches = [0, 1].map(() => budget.createCache<object, string>(lengthOf));
  const [used, ...others] = keysOf(100);
  caches[0]!.set(used!, 'u'.repeat(100));
  for (const [at, key] of others.entries()) {
    caches[at % 2]!.set(key, 'x'.repeat(100));
    expect(caches[0]!.get(used!)).toBeDefined();
  }
  expect(caches[0]!.get(others.at(-1)!)).toBeDefined();
  const kept = others.filter((key, at) => caches[at % 2]!.get(key) !== undefined);
  expect(kept.length).toBeLessThan(10);
});

test('an oversized value replaces the value of its key and displaces no other entry', () => {
  const cache = new CacheBudget(1000).createCache<object, Uint8Array>(lengthOf);
  const [small, ...large] = keysOf(5);
  cache.set(small!, new Uint8Array(10));
  for (const key of large) {
    cache.set(key, new Uint8Array(1));
    cache.set(key, new Uint8Array(900));
  }
  expect([small!, ...large].map((key) => cache.get(key)?.length)).toEqual([10, 900, 900, 900, 900]);
});
