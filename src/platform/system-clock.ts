/**
 * The real clock. Node's timers end at 2^31 ms (a longer delay fires at once) and may fire early by `performance.now`,
 * because they count whole milliseconds from the start of a turn; both are hidden here: `after` never calls back before
 * its time.
 */
import type { Clock, Timer } from '../interfaces/index.ts';

/** Longest delay `setTimeout` takes, ms. */
const timerDelayMsMax = 2 ** 31 - 1;
/**
 * Node keeps a list for every length of delay until that delay is over, also when all its timers were cancelled.
 * Blocking queries wait for minutes and a random rest, so there would soon be a list for every millisecond of them,
 * several megabytes: delays from this on (ms) end on multiples of the grain.
 */
const longDelayMs = 60_000;
const grainMs = 250;
/** By what timers commonly fire early: asked for in advance, or nearly each would wake the process twice. */
const earlyMs = 1;

export class SystemClock implements Clock {
  monotonicMs(): number {
    return performance.now();
  }

  wallMs(): number {
    return Date.now();
  }

  after(delayMs: number, callback: () => void): Timer {
    // A timer would take a millisecond, in which long work that lets others go first would do nothing.
    if (delayMs === 0) {
      const turn = setImmediate(callback);
      return { cancel: () => clearImmediate(turn) };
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
        Math.min(shared(remainingMs), timerDelayMsMax),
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

/** The delay that a timer is set to: not shorter, and equal for many. */
function shared(delayMs: number): number {
  if (delayMs <= 0) return 0;
  return delayMs < longDelayMs ? Math.ceil(delayMs) + earlyMs : Math.ceil(delayMs / grainMs) * grainMs;
}
