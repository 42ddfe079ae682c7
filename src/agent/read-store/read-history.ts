/**
 * The newest index that this agent has received for one result. All lookups of a service share one history, whatever
 * their token, filter or consistency mode, so that none returns an older state than another has returned.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import type { DiscardedIndexes } from '../../base/lib/index.ts';

/** The number of entries that are updated when another lookup has superseded them. */
const copiesMax = 4;
/** The delay before they are fetched, in ms. It limits the load from a service that keeps changing. */
const refreshDelayMs = 500;

export class ReadHistory<E> {
  index = 0;
  /** The highest index that this agent has given to a result with local corrections, or 0. */
  localIndex = 0;
  /** Set after a restore or a rebuild has lowered the index. */
  discarded: DiscardedIndexes | undefined;
  /** The entries that were stored last. They must not stay superseded, because an outage would then expose them. */
  copies: readonly { readonly entry: E; readonly refresh: () => Promise<unknown> }[] = [];
  #isRefreshing = false;

  /** Records the index of a reply. */
  advance(index: number, clock: Clock): void {
    if (index <= this.index) return;
    this.index = index;
    if (this.copies.length === 0 || this.#isRefreshing) return;
    this.#isRefreshing = true;
    const refresh = (): Promise<unknown> => Promise.allSettled(this.copies.map((copy) => copy.refresh()));
    clock.after(refreshDelayMs, () => void refresh().then(() => (this.#isRefreshing = false)));
  }

  /** Registers an entry as the newest copy, or removes it if `refresh` is omitted. */
  setCopy(entry: E, refresh?: () => Promise<unknown>): void {
    const others = this.copies.filter((copy) => copy.entry !== entry);
    this.copies = refresh === undefined ? others : [{ entry, refresh }, ...others.slice(0, copiesMax - 1)];
  }
}
