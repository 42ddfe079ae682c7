/**
 * The system clock. Its `after` method never fires early, although Node.js timers do in two cases:
 * - A timer with a delay above 2^31 ms fires immediately.
 * - A timer counts whole milliseconds from the start of the event loop tick, so it can fire early relative to
 *   `performance.now`.
 */
import type { Clock, Timer } from '../base/interfaces/index.ts';

/** The longest delay that `setTimeout` accepts, in ms. */
const timerDelayMsMax = 2 ** 31 - 1;
/**
 * Delays of at least this many ms are rounded up to a multiple of `grainMs` to save memory. Node.js keeps one timer
 * list per distinct delay until that delay elapses, even if the timers were cancelled. Blocking queries wait for
 * minutes plus random jitter, so without rounding their lists would take several megabytes.
 */
const longDelayMs = 60_000;
const grainMs = 250;
/**
 * The margin that is added to each delay, in ms. Node.js timers typically fire this much too early, so without the
 * margin most of them would have to be set a second time.
 */
const earlyMs = 1;

export class SystemClock implements Clock {
  monotonicMs(): number {
    return performance.now();
  }

  wallMs(): number {
    return Date.now();
  }

  cpuMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  }

  after(delayMs: number, callback: () => void): Timer {
    // A delay of 0 uses `setImmediate`, because `setTimeout` waits at least 1 ms. Time-sliced work would lose that 1 ms
    // each time it yields.
    if (delayMs === 0) {
      const immediate = setImmediate(callback);
      return { cancel: () => clearImmediate(immediate) };
    }
    const dueMs = performance.now() + delayMs;
    let handle: NodeJS.Timeout;
    const arm = (remainingMs: number): void => {
      handle = setTimeout(
        () => {
          const leftMs = dueMs - performance.now();
          if (leftMs > 0) arm(leftMs);
          else callback();
        },
        Math.min(roundUpDelay(remainingMs), timerDelayMsMax),
      );
      handle.unref();
    };
    arm(delayMs);
    return {
      cancel() {
        clearTimeout(handle);
      },
    };
  }
}

/** Rounds a delay up, so that many timers have the same delay and share one timer list in Node.js. */
function roundUpDelay(delayMs: number): number {
  if (delayMs <= 0) return 0;
  return delayMs < longDelayMs ? Math.ceil(delayMs) + earlyMs : Math.ceil(delayMs / grainMs) * grainMs;
}
