/**
 * Timers for a process that may stall. After a pause (a stopped process, a long garbage collection) timers fire before
 * the packets that wait in the socket are read, and whoever acts on them declares others dead for its own absence.
 * A patient timer that notices that it is late lets the packets have their say first.
 */
import type { Clock, Random, Timer } from '../../interfaces/index.ts';

/** Later than this is no jitter any more, ms. */
const lateMs = 100;
/** Time to read what waits in the socket and handle it, ms. */
const graceMs = 50;

export function afterPatiently(clock: Clock, delayMs: number, callback: () => void): Timer {
  const dueMs = clock.monotonicMs() + delayMs;
  let timer = clock.after(delayMs, () => {
    if (clock.monotonicMs() - dueMs <= lateMs) callback();
    else timer = clock.after(graceMs, callback);
  });
  return { cancel: () => timer.cancel() };
}

/** What a member does again and again, unless there is nobody to do it with: then no timer wakes the process. */
export class Ticker {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #work: TickerWork;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(clock: Clock, random: Random, work: TickerWork) {
    this.#clock = clock;
    this.#random = random;
    this.#work = work;
  }

  /** Goes on from a random moment of the interval, so that members that began together do not tick in step. */
  wake(): void {
    if (this.#timer !== undefined || this.#isStopped) return;
    this.#timer = this.#clock.after(this.#random.next() * this.#work.intervalMs(), () => this.#fire());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #fire(): void {
    this.#timer = undefined;
    if (!this.#work.isNeeded()) return;
    // Armed first: the tick may stop it.
    this.#timer = this.#clock.after(this.#work.intervalMs(), () => this.#fire());
    this.#work.tick();
  }
}

export interface TickerWork {
  /** Asked anew each time. */
  readonly intervalMs: () => number;
  /** Whether to go on; after a false the ticker rests until it is woken. */
  readonly isNeeded: () => boolean;
  readonly tick: () => void;
}
