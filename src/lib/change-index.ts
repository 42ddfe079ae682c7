/** Something whose changes are counted. */
export interface Indexed {
  readonly index: number;
  /** Resolves when the index is another than the given one, at once when it already is; rejects at `signal`. */
  changed(index: number, signal: AbortSignal): Promise<void>;
}

/** An index that rises with every change, and those who wait for the next one. */
export class Changes {
  #index = 1;
  readonly #waiting = new Set<() => void>();

  get index(): number {
    return this.#index;
  }

  rise(): void {
    this.#index++;
    for (const wake of [...this.#waiting]) wake();
  }

  /** Resolves when the index is another than `index`, at once when it already is; rejects when `signal` aborts. */
  async after(index: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#index !== index) return;
    await new Promise<void>((resolve, reject) => {
      const settle = (): void => {
        this.#waiting.delete(wake);
        signal.removeEventListener('abort', abort);
      };
      const wake = (): void => {
        settle();
        resolve();
      };
      const abort = (): void => {
        settle();
        reject(signal.reason as Error);
      };
      this.#waiting.add(wake);
      signal.addEventListener('abort', abort, { once: true });
    });
  }
}
