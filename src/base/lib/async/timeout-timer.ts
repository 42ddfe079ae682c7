/**
 * A timer for the timeout of a check or a probe. After the agent's process has stalled, Node.js runs the expired timers
 * before it reads its sockets, so a plain timer would fail a request whose response has already arrived.
 */
import type { Clock, Timer } from '../../interfaces/index.ts';

/** A timer that is this late indicates a stall, in ms. Timers of a process that runs are late by a few ms. */
const stallMsMin = 100;
/**
 * The additional time after a stall, in ms, because the agent may have yet to send its request. It is shorter
 * than the grace period of a check's run, so that its runner reports its own result first.
 */
const stallExtensionMs = 200;

/**
 * Calls `onTimeout` after `timeoutMs`, but only when the data that has arrived until then has been read.
 * @param stepMs the step in which the time counts down. A late step counts as one step, so short steps also exclude
 * the stalls that end before the timeout, at the cost of a timer for each.
 */
export function startTimeout(clock: Clock, timeoutMs: number, onTimeout: () => void, stepMs = timeoutMs): Timer {
  let timer: Timer;
  const countDown = (remainingMs: number): void => {
    const dueMs = clock.monotonicMs() + remainingMs;
    timer = clock.after(Math.min(remainingMs, stepMs), () => {
      if (remainingMs > stepMs) countDown(remainingMs - stepMs);
      // A timer without a delay runs after the event loop has polled the sockets.
      else timer = clock.after(clock.monotonicMs() - dueMs >= stallMsMin ? stallExtensionMs : 0, onTimeout);
    });
  };
  countDown(timeoutMs);
  return { cancel: () => timer.cancel() };
}
