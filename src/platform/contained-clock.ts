/** Wraps a clock so that an exception in a timer callback is logged instead of ending the process. */
import type { Clock, Logger } from '../interfaces/index.ts';

/**
 * A periodic task must arm its next timer before work that can throw, or it stops after the first exception. Raft must
 * not use this clock: a server that has skipped a step of the protocol has to restart from its disk.
 */
export function containedClock(clock: Clock, logger: Logger): Clock {
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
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
