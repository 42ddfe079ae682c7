/**
 * Tracks when each service instance entered its current state. The catalog has no timestamps, so the time is known only
 * for changes that this tab observed.
 */
import type { State } from '../../views/index.ts';

interface Seen {
  readonly state: State;
  readonly sinceMs: number | undefined;
}

/** The maximum number of tracked instances. Beyond it, the tracker is cleared. */
export const seenMax = 20_000;

export class Turned {
  readonly #seen = new Map<string, Seen>();

  /**
   * Records the current state of an instance.
   * @returns the time of its last state change, or undefined if no change was observed.
   */
  note(instance: string, state: State, nowMs: number): number | undefined {
    const before = this.#seen.get(instance);
    if (before?.state === state) return before.sinceMs;
    const sinceMs = before === undefined ? undefined : nowMs;
    if (this.#seen.size >= seenMax && before === undefined) this.#seen.clear();
    this.#seen.set(instance, { state, sinceMs });
    return sinceMs;
  }
}
