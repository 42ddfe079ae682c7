/**
 * Since when an instance is as it is. The catalog has no times, so this is what the open pages have seen: of what has
 * not turned since they first showed it nothing is known.
 */
import type { State } from '../../views/index.ts';

interface Seen {
  readonly state: State;
  readonly sinceMs: number | undefined;
}

/** Instances that are remembered; with more all are seen anew. */
export const seenMax = 20_000;

export class Turned {
  readonly #seen = new Map<string, Seen>();

  /** Notes how an instance is now. @returns when it became so, undefined when that was before it was first seen. */
  note(instance: string, state: State, nowMs: number): number | undefined {
    const before = this.#seen.get(instance);
    if (before?.state === state) return before.sinceMs;
    const sinceMs = before === undefined ? undefined : nowMs;
    if (this.#seen.size >= seenMax && before === undefined) this.#seen.clear();
    this.#seen.set(instance, { state, sinceMs });
    return sinceMs;
  }
}
