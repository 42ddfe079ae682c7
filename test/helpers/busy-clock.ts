// A clock on which time passes by looking at it, as if what lies between two looks took long: so work lets others have
// their turn in a test as it does on a busy agent. Everything but turns waits for virtual time.
import type { Timer } from '../../src/interfaces/index.ts';
import { VirtualClock } from './sim/virtual-clock.ts';

export class BusyClock extends VirtualClock {
  readonly #lookMs: number;
  #lookedMs = 0;
  /** Turns of the event loop that others were given. */
  turns = 0;

  /** @param lookMs what each look takes; 500 of the default make a piece of long work. */
  constructor(lookMs = 0.01) {
    super();
    this.#lookMs = lookMs;
  }

  override monotonicMs(): number {
    return super.monotonicMs() + (this.#lookedMs += this.#lookMs);
  }

  override after(delayMs: number, callback: () => void): Timer {
    if (delayMs > 0) return super.after(delayMs, callback);
    this.turns++;
    const turn = setImmediate(callback);
    return { cancel: () => clearImmediate(turn) };
  }
}
