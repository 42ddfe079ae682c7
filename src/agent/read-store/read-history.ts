/**
 * The newest index that this agent has received for one result. All lookups of a service share one history, whatever
 * their token, filter or consistency mode, so that none returns an older state than another has returned.
 */
import type { Clock } from '../../interfaces/index.ts';

/** The number of stored replies that are fetched again when another lookup has superseded them. */
const copiesMax = 4;
/** The delay before they are fetched, in ms. It limits the load from a service that keeps changing. */
const refreshDelayMs = 500;

/** Fetches a stored reply again if it needs that. Never rejects. */
type Refresh = () => Promise<unknown> | undefined;

export class ReadHistory {
  index = 0;
  /** The highest index that this agent has given to a result with local corrections, or 0. */
  localIndex = 0;
  readonly #clock: Clock;
  #copies: Map<object, Refresh> | undefined;
  #isRefreshing = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records the index of a reply. */
  advance(index: number): void {
    if (index <= this.index) return;
    this.index = index;
    if (this.#copies === undefined || this.#isRefreshing) return;
    this.#isRefreshing = true;
    this.#clock.after(refreshDelayMs, () => void this.#refreshCopies());
  }

  /** Starts again at a lower index, because the cluster was restored or rebuilt. */
  restart(index: number): void {
    this.index = 0;
    this.localIndex = 0;
    this.advance(index);
  }

  /** Registers a stored reply. No server can update it during an outage, so it must not stay superseded until then. */
  addCopy(copy: object, refresh: Refresh): void {
    const copies = (this.#copies ??= new Map<object, Refresh>());
    copies.delete(copy);
    copies.set(copy, refresh);
    if (copies.size > copiesMax) copies.delete(copies.keys().next().value!);
  }

  removeCopy(copy: object): void {
    this.#copies?.delete(copy);
  }

  async #refreshCopies(): Promise<void> {
    for (const refresh of [...this.#copies!.values()]) await refresh();
    this.#isRefreshing = false;
  }
}
