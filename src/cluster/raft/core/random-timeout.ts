import type { Random } from '../../../base/interfaces/index.ts';

/** Returns a timeout that is uniformly distributed in [T, 2T), so that servers do not time out simultaneously. */
export function randomTimeout(timeoutMs: number, random: Random): number {
  return timeoutMs * (1 + random.next());
}
