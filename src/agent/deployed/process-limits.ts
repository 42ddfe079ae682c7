/** Finds the containers that stay at their `pids_limit`. Such a container keeps running, but can start no process or thread. */
import type { ContainerExplanation } from '../../host/registrator/index.ts';

/** The number of consecutive samples at the limit, because a pool of workers may reach it for a moment. */
const samplesMin = 2;

export class ProcessLimits {
  readonly #countProcesses: (containerId: string) => Promise<number>;
  /** The consecutive samples at the limit, by the container's short ID. */
  #samples = new Map<string, number>();

  /** @param countProcesses Returns 0 if the engine does not tell. */
  constructor(countProcesses: (containerId: string) => Promise<number>) {
    this.#countProcesses = countProcesses;
  }

  isReached(id: string): boolean {
    return (this.#samples.get(id) ?? 0) >= samplesMin;
  }

  /** Sends one request for each running deployed container that has a limit. */
  async sample(containers: readonly ContainerExplanation[]): Promise<void> {
    const samples = new Map<string, number>();
    for (const { id, state, deployment } of containers) {
      if (state !== 'running' || deployment?.processLimit === undefined) continue;
      if ((await this.#countProcesses(id)) >= deployment.processLimit)
        samples.set(id, (this.#samples.get(id) ?? 0) + 1);
    }
    this.#samples = samples;
  }
}
