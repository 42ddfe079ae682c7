/**
 * Prepares reads of up to 100,000 rows. A response must reflect one state, so it is built synchronously. The store
 * views that it needs are built beforehand in time slices, once for all waiting requests, which leaves only the latest
 * changes to process.
 */
import { type Clock, inTurns } from '../interfaces/index.ts';
import type { LongRead, StateStore } from '../state/index.ts';

/** Identifies a potentially large store view that a response needs. */
export interface Need {
  readonly read: LongRead;
  readonly name?: string;
}

export class LongReads {
  readonly #store: StateStore;
  readonly #clock: Clock;
  readonly #underWay = new Map<string, Promise<void>>();

  constructor(store: StateStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Builds the view.
   * @returns undefined if it is already complete.
   */
  prepare({ read, name = '' }: Need): Promise<void> | undefined {
    const making = this.#store.making(read, name);
    if (making === undefined) return undefined;
    const key = `${read}:${name}`;
    const underWay = this.#underWay.get(key);
    if (underWay !== undefined) return underWay;
    const made = inTurns(this.#clock, making);
    if (!(made instanceof Promise)) return undefined;
    const forgotten = made.finally(() => this.#underWay.delete(key));
    this.#underWay.set(key, forgotten);
    return forgotten;
  }
}
