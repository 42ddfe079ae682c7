/**
 * Limits concurrent runs with a FIFO queue, so that 200 containers that start together do not cause 200 simultaneous
 * execs. Each check type has its own limiter, so that hung checks of one type do not starve the others.
 */
export class Limiter {
  readonly #runsMax: number;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(runsMax: number) {
    this.#runsMax = runsMax;
  }

  /** Runs `task` when a slot is free. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#running >= this.#runsMax) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#running++;
    try {
      return await task();
    } finally {
      // The slot passes directly to the next waiter, so that a later caller cannot take it first.
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
