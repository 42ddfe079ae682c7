/**
 * Tracks which containers are paused, from the check with which the registrator reports a container's state. That check
 * keeps the services critical, so their other checks can wait and keep the status from before the pause.
 */

type PauseListener = (change: 'paused' | 'resumed') => void;

/** The view of one container. */
export interface PauseState {
  /** Reports a current pause at once, and then each change until the returned function is called. */
  watch(listener: PauseListener): () => void;
}

export class ContainerPauses {
  /** The IDs of paused containers, by the ID of the check that reports the pause. */
  readonly #reports = new Map<string, string>();
  /** The number of those checks, by container ID. Each service has one. */
  readonly #reportCounts = new Map<string, number>();
  readonly #listeners = new Map<PauseListener, string>();

  /** Records the result of a TTL check of a container's service. */
  record(checkId: string, container: string, isPaused: boolean): void {
    if (!isPaused) return this.forget(checkId);
    if (this.#reports.has(checkId)) return;
    this.#reports.set(checkId, container);
    const count = (this.#reportCounts.get(container) ?? 0) + 1;
    this.#reportCounts.set(container, count);
    if (count === 1) this.#notify(container, 'paused');
  }

  forget(checkId: string): void {
    const container = this.#reports.get(checkId);
    if (container === undefined) return;
    this.#reports.delete(checkId);
    const count = this.#reportCounts.get(container)! - 1;
    this.#reportCounts.set(container, count);
    if (count > 0) return;
    this.#reportCounts.delete(container);
    this.#notify(container, 'resumed');
  }

  of(container: string): PauseState {
    return {
      watch: (listener) => {
        this.#listeners.set(listener, container);
        if (this.#reportCounts.has(container)) listener('paused');
        return () => void this.#listeners.delete(listener);
      },
    };
  }

  #notify(container: string, change: 'paused' | 'resumed'): void {
    for (const [listener, watched] of this.#listeners) if (watched === container) listener(change);
  }
}
