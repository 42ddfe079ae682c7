/**
 * Reads of a hundred thousand rows. An answer is one state's, so it is made at once; what it is made of is made before,
 * in turns of the event loop and once for all who wait. Then little is left to do: what has changed meanwhile.
 */
import { type Clock, inTurns } from '../interfaces/index.ts';
import type { LongRead, StateStore } from '../state/index.ts';

/** What an answer needs that may be long, and of what. */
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

  /** @returns undefined when there is nothing to wait for. */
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
