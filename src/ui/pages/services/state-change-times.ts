/**
 * Tracks when each service instance entered its current state. The catalog has no timestamps, so the time is known only
 * for changes that this tab observed.
 */
import type { State } from '../../../views/index.ts';

interface Observation {
  readonly state: State;
  readonly sinceMs: number | undefined;
}

/** The maximum number of tracked instances. Beyond it, the tracker is cleared. */
export const trackedMax = 20_000;

export class StateChangeTimes {
  readonly #observations = new Map<string, Observation>();

  /**
   * Records the current state of an instance.
   * @returns the time of its last state change, or undefined if no change was observed.
   */
  record(instance: string, state: State, nowMs: number): number | undefined {
    const before = this.#observations.get(instance);
    if (before?.state === state) return before.sinceMs;
    const sinceMs = before === undefined ? undefined : nowMs;
    if (this.#observations.size >= trackedMax && before === undefined) this.#observations.clear();
    this.#observations.set(instance, { state, sinceMs });
    return sinceMs;
  }
}
