/** Finds out which containers have a shell for the wrapper of their check commands. */
import { type ContainerInspect, type DockerEngine, EngineError } from '../../../base/interfaces/index.ts';
import { BoundedMap } from '../../../base/lib/index.ts';
import { isRunning } from '../container/container-facts.ts';

/** The number of containers whose result is kept. The oldest is dropped first, and is then tested again. */
const containersMax = 4_096;

export class ContainerShells {
  readonly #engine: DockerEngine;
  readonly #hasShell = new BoundedMap<boolean>({ entriesMax: containersMax });

  constructor(engine: DockerEngine) {
    this.#engine = engine;
  }

  known(containerId: string): boolean | undefined {
    return this.#hasShell.get(containerId);
  }

  /**
   * Returns undefined if the container cannot run an exec now, or a proxy forbids it.
   * @throws EngineError if the engine does not respond, so that the registered commands stay as they are.
   */
  async test(inspect: ContainerInspect): Promise<boolean | undefined> {
    if (!isRunning(inspect) || inspect.State?.Paused === true) return undefined;
    const hasShell = await this.#engine.hasShell?.(inspect.Id).catch((error: unknown) => {
      if (error instanceof EngineError && error.isOutage) throw error;
      return undefined;
    });
    if (hasShell !== undefined) this.#hasShell.set(inspect.Id, hasShell);
    return hasShell;
  }
}
