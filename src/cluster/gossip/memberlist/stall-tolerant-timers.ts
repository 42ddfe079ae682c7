/**
 * Timers that tolerate process stalls. After a pause, such as a stopped process or a long garbage collection, timers
 * fire before the packets queued in the socket are read, so the node would wrongly declare other members dead. A timer
 * that fires late therefore waits briefly for those packets to be handled.
 */
import type { Clock, Random, Timer } from '../../../base/interfaces/index.ts';

/** A timer that is later than this many ms indicates a stall rather than jitter. */
const stallThresholdMs = 100;
/** The time allowed for reading and handling queued packets, in ms. */
const graceMs = 50;

export function afterWithStallGrace(clock: Clock, delayMs: number, callback: () => void): Timer {
  const dueMs = clock.monotonicMs() + delayMs;
  let timer = clock.after(delayMs, () => {
    if (clock.monotonicMs() - dueMs <= stallThresholdMs) callback();
    else timer = clock.after(graceMs, callback);
  });
  return { cancel: () => timer.cancel() };
}

/** Runs a periodic task. While the task is not needed, no timer is set, so an idle process is not woken. */
export class Ticker {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #task: TickerTask;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(clock: Clock, random: Random, task: TickerTask) {
    this.#clock = clock;
    this.#random = random;
    this.#task = task;
  }

  /**
   * Starts or resumes at a random offset in the interval, so that members that started together do not tick together.
   */
  wake(): void {
    if (this.#timer !== undefined || this.#isStopped || this.#task.intervalMs() <= 0) return;
    this.#timer = this.#clock.after(this.#random.next() * this.#task.intervalMs(), () => this.#fire());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #fire(): void {
    this.#timer = undefined;
    if (!this.#task.isNeeded()) return;
    // The next timer is set before the task runs, so that the task can cancel it by calling `stop`.
    this.#timer = this.#clock.after(this.#task.intervalMs(), () => this.#fire());
    this.#task.tick();
  }
}

export interface TickerTask {
  /** Returns the length of the next interval, in ms. As in memberlist, 0 or less disables the task. */
  readonly intervalMs: () => number;
  /** If this returns false, the ticker pauses until `wake` is called. */
  readonly isNeeded: () => boolean;
  readonly tick: () => void;
}
