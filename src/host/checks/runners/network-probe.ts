/** Runs one network probe until its first result, its timeout or an abort, and then cleans up. */
import type { Clock } from '../../../base/interfaces/index.ts';
import { messageOf, startTimeout } from '../../../base/lib/index.ts';
import type { CheckResult } from '../runner.ts';

/** The default timeout of network checks, in ms. */
export const networkTimeoutMsDefault = 10_000;

export interface ProbeOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Returns the result to report on a timeout. */
  readonly onTimeout: () => CheckResult;
  readonly report: (result: CheckResult) => void;
  readonly signal: AbortSignal;
}

/**
 * Runs a probe and reports its first result.
 * @param start starts the probe, calls `end` with the result, and returns a cleanup function.
 * @returns a promise that resolves after the report, or rejects if `signal` aborts.
 */
export function runProbe(
  options: ProbeOptions,
  start: (end: (result: CheckResult) => void) => () => void,
): Promise<void> {
  const { clock, timeoutMs, onTimeout, report, signal } = options;
  return new Promise((resolve, reject) => {
    let isFinished = false;
    let close = (): void => undefined;
    const finish = (result: CheckResult | undefined): void => {
      if (isFinished) return;
      isFinished = true;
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
    const timer = startTimeout(clock, timeoutMs, () => finish(onTimeout()));
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      close = start(finish);
    } catch (error) {
      finish({ status: 'critical', output: messageOf(error) });
    }
    // If the probe finished synchronously, `finish` ran before `close` was assigned, so the cleanup runs here.
    if (isFinished) close();
  });
}
