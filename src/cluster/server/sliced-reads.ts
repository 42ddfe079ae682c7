/**
 * Prepares large reads (up to 100,000 rows) so that they do not block the event loop. A response must reflect a single
 * state, so it is built synchronously. The store's views (cached lists of rows) are therefore built beforehand, in time
 * slices. All waiting requests share that work. The synchronous step then processes only the latest changes.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import { runSliced } from '../../base/lib/index.ts';
import type { LongRead, StateStore } from '../state/index.ts';

/** Identifies a view (a cached list of store rows) that a response needs and that may be large. */
export interface RequiredView {
  readonly read: LongRead;
  readonly name?: string;
}

export class SlicedReads {
  readonly #store: StateStore;
  readonly #clock: Clock;
  readonly #inFlight = new Map<string, Promise<void>>();

  constructor(store: StateStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Builds the view.
   * @returns undefined if it is already complete.
   */
  prepare({ read, name = '' }: RequiredView): Promise<void> | undefined {
    const steps = this.#store.prebuild(read, name);
    if (steps === undefined) return undefined;
    const key = `${read}:${name}`;
    const pending = this.#inFlight.get(key);
    if (pending !== undefined) return pending;
    const result = runSliced(this.#clock, steps);
    if (!(result instanceof Promise)) return undefined;
    const tracked = result.finally(() => this.#inFlight.delete(key));
    this.#inFlight.set(key, tracked);
    return tracked;
  }
}
