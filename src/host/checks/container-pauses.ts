/**
 * Tracks which containers are paused, from the check with which the registrator reports a container's state. That check
 * keeps the services critical, so their other checks can wait and keep the status from before the pause.
 */
import { stateNotePrefixes } from '../../base/lib/index.ts';

/** The view of one container. */
export interface PauseState {
  isPaused(): boolean;
  /** Calls `listener` at the end of each pause, until the returned function is called. */
  onResume(listener: () => void): () => void;
}

export class ContainerPauses {
  /** The IDs of paused containers, by the ID of the check that reports the pause. */
  readonly #reports = new Map<string, string>();
  /** The number of those checks, by container ID. Each service has one. */
  readonly #reportCounts = new Map<string, number>();
  readonly #listeners = new Map<() => void, string>();

  /** Records the result of a TTL check of a container's service. */
  record(checkId: string, container: string, status: string, output: string): void {
    if (status !== 'critical' || !output.startsWith(stateNotePrefixes.paused)) return this.forget(checkId);
    if (this.#reports.has(checkId)) return;
    this.#reports.set(checkId, container);
    this.#reportCounts.set(container, (this.#reportCounts.get(container) ?? 0) + 1);
  }

  forget(checkId: string): void {
    const container = this.#reports.get(checkId);
    if (container === undefined) return;
    this.#reports.delete(checkId);
    const count = this.#reportCounts.get(container)! - 1;
    this.#reportCounts.set(container, count);
    if (count > 0) return;
    this.#reportCounts.delete(container);
    for (const [listener, watched] of this.#listeners) if (watched === container) listener();
  }

  of(container: string): PauseState {
    return {
      isPaused: () => this.#reportCounts.has(container),
      onResume: (listener) => {
        this.#listeners.set(listener, container);
        return () => void this.#listeners.delete(listener);
      },
    };
  }
}
