/** A pending timer; cancelling one that has fired or was cancelled does nothing. */
export interface Timer {
  cancel(): void;
}

/** The source of time. It has both a monotonic and a wall clock, because wall time can jump. */
export interface Clock {
  /** Milliseconds from an arbitrary start; never goes back. For intervals and timeouts. */
  monotonicMs(): number;
  /** Milliseconds since 1970 UTC. Use it only for times that users or other programs see. */
  wallMs(): number;
  /** The CPU time that this process has used, in ms. A simulated clock has none. */
  cpuMs?(): number;
  /**
   * Calls `callback` once, no earlier than `delayMs` (>= 0) from now. A delay of minutes may fire up to 250 ms late. A
   * real timer does not keep the process alive.
   */
  after(delayMs: number, callback: () => void): Timer;
}

/** Waits on `clock`; rejects with the signal's reason when it is aborted first. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason as Error);
      return;
    }
    const onAbort = (): void => {
      timer.cancel();
      reject(signal!.reason as Error);
    };
    const timer = clock.after(delayMs, () => {
      signal?.removeEventListener('abort', onAbort);
      resolve();
    });
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}
