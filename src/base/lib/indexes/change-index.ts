/** An object with an index that counts its changes. */
export interface Indexed {
  readonly index: number;
  /** Resolves as soon as the index differs from `index`. Rejects when `signal` aborts. */
  changed(index: number, signal: AbortSignal): Promise<void>;
}

/** An index that increases with every change, and that callers can wait on. */
export class ChangeIndex implements Indexed {
  #index = 1;
  readonly #waiters = new Set<() => void>();

  get index(): number {
    return this.#index;
  }

  increment(): void {
    this.#index++;
    for (const wake of [...this.#waiters]) wake();
  }

  async changed(index: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#index !== index) return;
    await new Promise<void>((resolve, reject) => {
      const settle = (): void => {
        this.#waiters.delete(wake);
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
      this.#waiters.add(wake);
      signal.addEventListener('abort', abort, { once: true });
    });
  }
}
