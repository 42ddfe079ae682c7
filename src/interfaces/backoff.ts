import type { Random } from './random.ts';

/** Exponential backoff with jitter. Each delay is between 50% and 100% of the current step. */
export class Backoff {
  readonly #random: Random;
  readonly #firstMs: number;
  readonly #maxMs: number;
  #stepMs: number;

  constructor(random: Random, firstMs: number, maxMs: number) {
    this.#random = random;
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
    this.#stepMs = firstMs;
  }

  /** Returns the delay before the next attempt, in ms. */
  next(): number {
    const step = this.#stepMs;
    this.#stepMs = Math.min(step * 2, this.#maxMs);
    return step * (0.5 + this.#random.next() / 2);
  }

  reset(): void {
    this.#stepMs = this.#firstMs;
  }
}
