/** Finds out once for each container what it offers for running and killing a command. */
import { type Clock, EngineError } from '../../../base/interfaces/index.ts';
import { BoundedMap } from '../../../base/lib/index.ts';
import type { ExecApi } from './exec-api.ts';
import { probeShell } from './shell-probe.ts';
import { HostAccess } from './termination/host-access.ts';

/** The number of containers about which facts are cached. The oldest entries are evicted first. */
export const cachedContainersMax = 4096;

interface ContainerTraits {
  readonly hasShell: boolean;
  /** Whether its commands can be killed only through a terminal. */
  readonly needsTerminal: boolean;
}

export class ContainerTraitsCache {
  readonly #api: ExecApi;
  readonly #clock: Clock;
  readonly #procPath: string;
  readonly #onEarlierExecs: (containerId: string) => void;
  readonly #traits = new BoundedMap<Promise<ContainerTraits>>({ entriesMax: cachedContainersMax });

  /** @param onEarlierExecs Called for a container that has execs before this process has started one. */
  constructor(api: ExecApi, clock: Clock, procPath: string, onEarlierExecs: (containerId: string) => void) {
    this.#api = api;
    this.#clock = clock;
    this.#procPath = procPath;
    this.#onEarlierExecs = onEarlierExecs;
  }

  /**
   * If the engine refuses a request, a shell is assumed until the next call, and the command reports the reason.
   * @throws EngineError if the engine does not respond. It may do so again a moment later, when a wrong assumption would fail the command.
   */
  of(containerId: string): Promise<ContainerTraits> {
    let known = this.#traits.get(containerId);
    if (known === undefined) {
      known = this.#detect(containerId).catch((error: unknown) => {
        this.#traits.delete(containerId);
        if (error instanceof EngineError && error.isOutage) throw error;
        return { hasShell: true, needsTerminal: false };
      });
      this.#traits.set(containerId, known);
    }
    return known;
  }

  async #detect(containerId: string): Promise<ContainerTraits> {
    const container = await this.#api.inspectBeforeExec(containerId);
    const hasShell = await probeShell(this.#api, this.#clock, containerId);
    if ((container.ExecIDs ?? []).length > 0) this.#onEarlierExecs(containerId);
    return { hasShell, needsTerminal: !hasShell && !new HostAccess(this.#procPath, container).canSignal };
  }
}
