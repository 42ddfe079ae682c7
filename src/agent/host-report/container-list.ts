/**
 * The agent's list of an engine's containers, for the host report, the assessment and the HTTP API. A list of all of them
 * is expensive for an engine that has thousands of stopped ones, so it is reused. The containers that the registrator
 * tracks are always current.
 */
import { type Clock, EngineError, isProbeContainerName } from '../../base/interfaces/index.ts';
import type { ContainerExplanation, Registrator } from '../../host/registrator/index.ts';

/** How long a list is reused, in ms. A container that has never run, or was removed after its stop, is this late. */
const reuseMs = 5000;
/** How long a poll accepts the list of an unchanged engine, in ms. The host report renews it a little sooner. */
const unchangedReuseMs = 35_000;
/** If more containers than this have ended since the last report, a new list is cheaper than their inspection. */
const inspectionsMax = 3;

type Source = Pick<Registrator, 'index' | 'status' | 'explain' | 'trackedContainers'>;

const withoutProbes = (containers: readonly ContainerExplanation[]): readonly ContainerExplanation[] =>
  containers.filter(({ name }) => !isProbeContainerName(name));

export class ContainerList {
  readonly #registrator: Source;
  readonly #clock: Clock;
  #containers = new Map<string, ContainerExplanation>();
  #tracked: readonly ContainerExplanation[] = [];
  #listedAtMs = Number.NEGATIVE_INFINITY;
  /** The registrator's index when the list was requested. */
  #listedIndex: number | undefined;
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
    const tracked = withoutProbes(this.#registrator.trackedContainers());
    const trackedIds = new Set(tracked.map(({ id }) => id));
    const ended = this.#tracked.filter(({ id }) => !trackedIds.has(id));
    if (this.#hasExpired() || ended.length > inspectionsMax) return await this.renew();
    this.#wasReused = true;
    for (const container of tracked) this.#containers.set(container.id, container);
    for (const container of ended) await this.#inspect(container);
    this.#tracked = tracked;
    return this.#sorted();
  }

  /** Like {@link read}, for a periodic reader. It accepts an older list if the registrator has seen no change. */
  async poll(): Promise<readonly ContainerExplanation[]> {
    const isUnchanged = this.#listedIndex === this.#registrator.index && this.engine.state === 'up';
    return isUnchanged && !this.#hasExpired(unchangedReuseMs) ? this.#sorted() : await this.read();
  }

  /** Like {@link read}, but always asks the engine. */
  async renew(): Promise<readonly ContainerExplanation[]> {
    const startMs = this.#clock.monotonicMs();
    const { index } = this.#registrator;
    const tracked = withoutProbes(this.#registrator.trackedContainers());
    const containers = withoutProbes((await this.#registrator.explain()).containers);
    // The response to a later request may have arrived first.
    if (startMs < this.#listedAtMs) return this.#sorted();
    this.#renewals += Number(this.#wasReused);
    this.#containers = new Map(containers.map((container) => [container.id, container]));
    this.#tracked = tracked;
    this.#listedAtMs = startMs;
    this.#listedIndex = index;
    this.#wasReused = false;
    return containers;
  }

  #sorted(): readonly ContainerExplanation[] {
    return [...this.#containers.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  #hasExpired(ageMsMax = reuseMs): boolean {
    return this.#clock.monotonicMs() - this.#listedAtMs >= ageMsMax;
  }

  /** An ECS task does not find a container by its short ID. The name may now be that of a replacement. */
  async #inspect({ id, name }: ContainerExplanation): Promise<void> {
    let found: readonly ContainerExplanation[] = [];
    try {
      found = (await this.#registrator.explain(name)).containers;
    } catch (error) {
      if (!(error instanceof EngineError) || error.statusCode !== 404) throw error;
    }
    // The old entry stays during the request, because another reader would take a missing container for a removed one.
    this.#containers.delete(id);
    for (const container of found) this.#containers.set(container.id, container);
  }
}
