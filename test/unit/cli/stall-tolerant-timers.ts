import { vi } from 'vitest';

/**
 * Replaces the timers and the monotonic clock. They advance in steps of 20 ms of real time, and a stall of the process
 * counts as one step. It therefore cannot expire a command's request timeout of a few seconds.
 * @returns A function that restores the real timers. Vitest calls it after the test if a hook returns it.
 */
export function useStallTolerantTimers(): () => void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'], shouldAdvanceTime: true });
  return () => void vi.useRealTimers();
}
