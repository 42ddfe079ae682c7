/**
 * Prepares reads of up to 100,000 rows. A response must reflect one state, so it is built synchronously. The store
 * views that it needs are built beforehand in time slices, once for all waiting requests, which leaves only the latest
 * changes to process.
 */
import { type Clock, runSliced } from '../interfaces/index.ts';
import type { LongRead, StateStore } from '../state/index.ts';

/** Identifies a potentially large store view that a response needs. */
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
