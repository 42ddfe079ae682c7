// A clock that advances on every read, so that time-sliced work yields in a test as it does on a busy agent. Timers
// with a zero delay use the real event loop, and all other timers wait for virtual time.
import type { Timer } from '../../src/base/interfaces/index.ts';
import { VirtualClock } from './sim/virtual-clock.ts';

export class BusyClock extends VirtualClock {
  readonly #msPerRead: number;
  #elapsedMs = 0;
  /** How often the code under test has yielded to the event loop. */
  yields = 0;

  /**
   * @param msPerRead How far each read of the clock advances it, in ms. With the default, 500 reads use up one time
   * slice.
   */
  constructor(msPerRead = 0.01) {
    super();
    this.#msPerRead = msPerRead;
  }

  override monotonicMs(): number {
    return super.monotonicMs() + (this.#elapsedMs += this.#msPerRead);
  }

  override after(delayMs: number, callback: () => void): Timer {
    if (delayMs > 0) return super.after(delayMs, callback);
    this.yields++;
    const immediate = setImmediate(callback);
    return { cancel: () => clearImmediate(immediate) };
  }
}
