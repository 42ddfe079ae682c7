/** Limits the number of concurrent tasks. Waiting tasks start in FIFO order, urgent ones before all others. */
export class ConcurrencyLimiter {
  readonly #runsMax: number;
  readonly #urgent: (() => void)[] = [];
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(runsMax: number) {
    this.#runsMax = runsMax;
  }

  /** Whether a further task would have to wait. */
  get isFull(): boolean {
    return this.#running >= this.#runsMax;
  }

  /** Runs `task` when a slot is free. */
  async run<T>(task: () => Promise<T>, { urgent = false } = {}): Promise<T> {
    const queue = urgent ? this.#urgent : this.#waiting;
    if (this.isFull) await new Promise<void>((resolve) => queue.push(resolve));
    else this.#running++;
    try {
      return await task();
    } finally {
      // The slot passes directly to the next waiter, so that a later caller cannot take it first.
      const next = this.#urgent.shift() ?? this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
