/**
 * Divides concurrent check runs fairly between containers. Each container has one slot of its own, and its further runs
 * use slots that all containers share. Hanging checks therefore never use the last slot of another container.
 */

interface ContainerRuns {
  running: number;
  readonly waiting: (() => void)[];
}

export class ContainerSlots {
  readonly #sharedSlots: number;
  /** The containers that have a run in progress, by container ID. */
  readonly #containers = new Map<string, ContainerRuns>();
  #running = 0;

  constructor(sharedSlots: number) {
    this.#sharedSlots = sharedSlots;
  }

  /** Runs `task` when the container's own slot or a shared slot is free. */
  async run<T>(container: string, task: () => Promise<T>): Promise<T> {
    const runs = this.#containers.get(container) ?? { running: 0, waiting: [] };
    this.#containers.set(container, runs);
    if (this.#hasFreeSlot()) this.#acquire(runs);
    else await new Promise<void>((resolve) => runs.waiting.push(resolve));
    try {
      return await task();
    } finally {
      runs.running--;
      this.#running--;
      if (runs.running === 0 && runs.waiting.length === 0) this.#containers.delete(container);
      else this.#startNext();
    }
  }

  #hasFreeSlot(): boolean {
    return this.#running < this.#containers.size + this.#sharedSlots;
  }

  #acquire(runs: ContainerRuns): void {
    runs.running++;
    this.#running++;
  }

  /** Gives a released slot to the waiting container that has the fewest runs in progress. */
  #startNext(): void {
    let next: ContainerRuns | undefined;
    for (const runs of this.#containers.values()) {
      if (runs.waiting.length > 0 && runs.running < (next?.running ?? Infinity)) next = runs;
    }
    if (next === undefined) return;
    this.#acquire(next);
    next.waiting.shift()!();
  }
}
