import type { Random } from '../../interfaces/index.ts';

/** Returns the delay after the given number of consecutive failures: `firstMs`, doubled for each further failure. */
export function backoffMs(failures: number, firstMs: number, maxMs = Infinity): number {
  return Math.min(firstMs * 2 ** (failures - 1), maxMs);
}

/** Exponential backoff with jitter. Each delay is between 50% and 100% of the current step. */
export class Backoff {
  readonly #random: Random;
  readonly #firstMs: number;
  readonly #maxMs: number;
  #failures = 0;

  constructor(random: Random, firstMs: number, maxMs: number) {
    this.#random = random;
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
  }

  /** Returns the delay before the next attempt, in ms. */
  next(): number {
    return backoffMs(++this.#failures, this.#firstMs, this.#maxMs) * (0.5 + this.#random.next() / 2);
  }

  reset(): void {
    this.#failures = 0;
  }
}
