import type { Random } from '../../interfaces/index.ts';

/** Every "random timeout T" is uniform in [T, 2T), so that servers do not act at once. */
export function randomTimeout(timeoutMs: number, random: Random): number {
  return timeoutMs * (1 + random.next());
}
