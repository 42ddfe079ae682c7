/** A lazy Fisher-Yates shuffle, which draws only as many items as the caller reads. */
import type { Random } from '../../base/interfaces/index.ts';

/**
 * The longest list that is copied for shuffling. For a longer list only the swapped positions are stored, because
 * callers read few of its items.
 */
const copiedMax = 2000;

export function* inRandomOrder<T>(items: readonly T[], random: Random): Generator<T> {
  if (items.length > copiedMax) return yield* shuffleWithoutCopy(items, random);
  const pool = items.slice();
  for (let i = 0; i < pool.length; i++) {
    const j = i + Math.floor(random.next() * (pool.length - i));
    const drawn = pool[j]!;
    pool[j] = pool[i]!;
    pool[i] = drawn;
    yield drawn;
  }
}

function* shuffleWithoutCopy<T>(items: readonly T[], random: Random): Generator<T> {
  const moved = new Map<number, T>();
  for (let i = 0; i < items.length; i++) {
    const j = i + Math.floor(random.next() * (items.length - i));
    const drawn = moved.get(j) ?? items[j]!;
    moved.set(j, moved.get(i) ?? items[i]!);
    moved.delete(i);
    yield drawn;
  }
}

/** The minimum number of orders that {@link rotations} yields, so that the order varies for short lists too. */
export const ordersMin = 16;

/**
 * Yields every rotation of one or more random orders. Each item is therefore in each position equally often, which a
 * small number of independent shuffles would not achieve.
 */
export function* rotations<T>(shuffle: () => Iterable<T> | null): Generator<Iterable<T>, undefined> {
  for (let count = 0; count < ordersMin;) {
    const source = (shuffle() ?? [])[Symbol.iterator]();
    const drawn: T[] = [];
    const has = (at: number): boolean => {
      const next = at < drawn.length ? undefined : source.next();
      if (next?.done === false) drawn.push(next.value);
      return at < drawn.length;
    };
    function* from(first: number): Generator<T> {
      for (let at = first; has(at); at++) yield drawn[at]!;
      for (let at = 0; at < first; at++) yield drawn[at]!;
    }
    if (!has(0)) return;
    for (let first = 0; has(first); first++, count++) yield from(first);
  }
}
