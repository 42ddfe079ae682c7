/**
 * Gives the host report an engine's containers. A list of all of them is expensive for an engine that has thousands of
 * stopped ones, so it is reused for a few seconds. The containers that the registrator tracks are always current.
 */
import { type Clock, EngineError } from '../../base/interfaces/index.ts';
import type { ContainerExplanation, Registrator } from '../../host/registrator/index.ts';

/** How long a list is reused, in ms. A container that has never run, or was removed after its stop, is this late. */
const reuseMs = 5000;
/** If more containers than this have ended since the last report, a new list is cheaper than their inspection. */
const inspectionsMax = 3;

type Source = Pick<Registrator, 'status' | 'explain' | 'trackedContainers'>;

export class ContainerList {
  readonly #registrator: Source;
  readonly #clock: Clock;
  #containers = new Map<string, ContainerExplanation>();
  #tracked: readonly ContainerExplanation[] = [];
  #listedAtMs = Number.NEGATIVE_INFINITY;
  #wasReused = false;
  #renewals = 0;

  constructor(registrator: Source, clock: Clock) {
    this.#registrator = registrator;
    this.#clock = clock;
  }

  /** Increases when a list that was reused expires, because the report may then lack a change. */
  get index(): number {
    return this.#renewals + Number(this.#wasReused && this.#hasExpired());
  }

  get engine(): ReturnType<Source['status']>['engine'] {
    return this.#registrator.status().engine;
  }

  /** Returns the containers, sorted by name. @throws EngineError if the engine does not respond. */
  async read(): Promise<readonly ContainerExplanation[]> {
    const tracked = this.#registrator.trackedContainers();
    const trackedIds = new Set(tracked.map(({ id }) => id));
    const ended = this.#tracked.filter(({ id }) => !trackedIds.has(id));
    if (this.#hasExpired() || ended.length > inspectionsMax) await this.#list();
    else {
      this.#wasReused = true;
      for (const container of tracked) this.#containers.set(container.id, container);
      for (const container of ended) await this.#inspect(container);
    }
    this.#tracked = tracked;
    return [...this.#containers.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  #hasExpired(): boolean {
    return this.#clock.monotonicMs() - this.#listedAtMs >= reuseMs;
  }

  async #list(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    const { containers } = await this.#registrator.explain();
    this.#renewals = this.index;
    this.#containers = new Map(containers.map((container) => [container.id, container]));
    this.#listedAtMs = startMs;
    this.#wasReused = false;
  }

  /** An ECS task does not find a container by its short ID. The name may now be that of a replacement. */
  async #inspect({ id, name }: ContainerExplanation): Promise<void> {
    this.#containers.delete(id);
    try {
      for (const container of (await this.#registrator.explain(name)).containers)
        this.#containers.set(container.id, container);
    } catch (error) {
      if (!(error instanceof EngineError) || error.statusCode !== 404) throw error;
    }
  }
}
