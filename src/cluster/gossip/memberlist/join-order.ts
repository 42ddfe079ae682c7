/** Orders the entries of a join, so that a name whose lookup hangs does not block the entries after it. */
import type { Clock } from '../../../base/interfaces/index.ts';
import { waitAtMost } from '../../../base/lib/index.ts';

/** How long the configured order applies although a lookup is pending, in ms. Most DNS responses arrive sooner. */
const orderedMs = 250;

/** Yields each entry when its lookup has settled. Of those that have settled, the earliest in the list comes first. */
export async function* inJoinOrder<T extends { readonly lookup: Promise<unknown> }>(
  clock: Clock,
  entries: readonly T[],
): AsyncGenerator<T> {
  const remaining = new Map(entries.map((entry) => [entry, Promise.allSettled([entry.lookup]).then(() => entry)]));
  if (entries.length > 1) await waitAtMost(clock, orderedMs, Promise.all(remaining.values()));
  while (remaining.size > 0) {
    const next = await Promise.race(remaining.values());
    remaining.delete(next);
    yield next;
  }
}
