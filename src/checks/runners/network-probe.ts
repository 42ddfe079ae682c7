/** One look at something on the network: it ends with the first result, the timeout or an abort, and then cleans up. */
import type { Clock } from '../../interfaces/index.ts';
import type { CheckResult } from '../runner.ts';

/** `timeout` of a network check that names none, ms. */
export const networkTimeoutMsDefault = 10_000;

export interface LookOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** What is reported when nothing came of it in time. */
  readonly onTimeout: () => CheckResult;
  readonly report: (result: CheckResult) => void;
  readonly signal: AbortSignal;
}

/**
 * @param start begins, calls `end` with what it found, and returns what closes everything again.
 * @returns settles after the report; rejects when `signal` aborts.
 */
export function look(options: LookOptions, start: (end: (result: CheckResult) => void) => () => void): Promise<void> {
  const { clock, timeoutMs, onTimeout, report, signal } = options;
  return new Promise((resolve, reject) => {
    let isOver = false;
    let close = (): void => undefined;
    const finish = (result: CheckResult | undefined): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      signal.removeEventListener('abort', onAbort);
      close();
      if (result === undefined) reject(signal.reason as Error);
      else {
        report(result);
        resolve();
      }
    };
    const onAbort = (): void => finish(undefined);
    const timer = clock.after(timeoutMs, () => finish(onTimeout()));
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      close = start(finish);
    } catch (error) {
      finish({ status: 'critical', output: (error as Error).message });
    }
    // It may have ended at once.
    if (isOver) close();
  });
}
