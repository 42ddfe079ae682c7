/**
 * A timer for the timeout of a check. After the agent's process has stalled, Node.js runs the expired timers before it
 * reads its sockets, so a plain timer would fail a check whose response has already arrived.
 */
import type { Clock, Timer } from '../../interfaces/index.ts';

/** A timer that is this late indicates a stall, in ms. Timers of a process that runs are late by a few ms. */
const stallMsMin = 100;
/**
 * The time that a check gets after a stall, in ms, because the agent may have yet to send its request. It is shorter
 * than the grace period of a check's run, so that its runner reports its own result first.
 */
const stallExtensionMs = 200;

/** Calls `onTimeout` after `timeoutMs`, but only when the data that has arrived until then has been read. */
export function startTimeout(clock: Clock, timeoutMs: number, onTimeout: () => void): Timer {
  const dueMs = clock.monotonicMs() + timeoutMs;
  let timer = clock.after(timeoutMs, () => {
    // A timer without a delay runs after the event loop has polled the sockets.
    timer = clock.after(clock.monotonicMs() - dueMs >= stallMsMin ? stallExtensionMs : 0, onTimeout);
  });
  return { cancel: () => timer.cancel() };
}
