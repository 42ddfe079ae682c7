/** Provides retry backoff, request timeouts and a concurrency limit. */
import type { Clock, Random } from '../../interfaces/index.ts';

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

/**
 * Runs a request with a timeout. On timeout, the request is aborted and the promise rejects, even if the request
 * ignores the signal.
 */
export function withDeadline<T>(
  clock: Clock,
  timeoutMs: number,
  what: string,
  signal: AbortSignal,
  request: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) {
      reject(signal.reason as Error);
      return;
    }
    const controller = new AbortController();
    const abort = (reason: Error): void => {
      controller.abort(reason);
      settle();
      reject(reason);
    };
    const onAbort = (): void => abort(signal.reason as Error);
    const timer = clock.after(timeoutMs, () => abort(new Error(`${what} did not answer within ${timeoutMs / 1000} s`)));
    const settle = (): void => {
      timer.cancel();
      signal.removeEventListener('abort', onAbort);
    };
    signal.addEventListener('abort', onAbort, { once: true });
    request(controller.signal).then(
      (value) => {
        settle();
        resolve(value);
      },
      (error: unknown) => {
        settle();
        reject(error);
      },
    );
  });
}
