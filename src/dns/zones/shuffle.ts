/** A lazy Fisher-Yates shuffle, which draws only as many items as the caller reads. */
import type { Random } from '../../interfaces/index.ts';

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
