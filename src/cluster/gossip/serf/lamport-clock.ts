/**
 * A Lamport clock, which orders events without synchronized time. Every message carries a counter, and receivers
 * advance their clock past it. Serf keeps separate clocks for intents, user events and queries.
 */
import type { Clock } from '../../../base/interfaces/index.ts';

/** The highest Lamport time that is plausible at the Unix epoch. A pool needs 35 years for it at one message per ms. */
const timeMaxAtEpoch = 2 ** 40;

/**
 * Returns the highest Lamport time that is accepted from a peer or from the snapshot file. It rises by one per ms, so
 * there is always a later time for the next message. With a fixed limit, one message could stop the clock. With a limit
 * relative to the local Lamport time, repeated messages could move members so far apart that they ignore each other.
 */
export function lamportTimeMax(clock: Clock): number {
  return timeMaxAtEpoch + Math.max(0, clock.wallMs());
}

export class LamportClock {
  readonly #clock: Clock;
  readonly #onAdvanced: (() => void) | undefined;
  #time = 1;

  constructor(clock: Clock, onAdvanced?: () => void) {
    this.#clock = clock;
    this.#onAdvanced = onAdvanced;
  }

  /** The time that the next message carries. */
  get time(): number {
    return this.#time;
  }

  /** Returns the current time and increments the clock. */
  increment(): number {
    const time = this.#time++;
    this.#onAdvanced?.();
    return time;
  }

  /**
   * Advances the clock past a time received from another member.
   * @returns false if the time is implausible, in which case the message must be ignored.
   */
  witness(time: number): boolean {
    if (time < this.#time) return true;
    if (time > lamportTimeMax(this.#clock)) return false;
    this.#time = time + 1;
    this.#onAdvanced?.();
    return true;
  }
}
