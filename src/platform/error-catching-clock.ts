/** Wraps a clock so that an exception in a timer callback is logged instead of ending the process. */
import type { Clock, Logger } from '../base/interfaces/index.ts';

/**
 * Returns a clock that logs exceptions from timer callbacks. A periodic task must set its next timer before any work
 * that can throw, or it stops after the first exception. Raft must not use this clock. An exception can interrupt a
 * Raft protocol step, and the server must then restart from the state on its disk.
 */
export function containedClock(clock: Clock, logger: Logger): Clock {
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    ...(clock.cpuMs && { cpuMs: () => clock.cpuMs!() }),
    after: (delayMs, callback) =>
      clock.after(delayMs, () => {
        try {
          callback();
        } catch (error) {
          logger.error('A timer failed; the agent continues', {
            error,
            ...(error instanceof Error && { stack: error.stack }),
          });
        }
      }),
  };
}
