/**
 * Limits what the registrator sees of an engine to the containers on the agent's own networks and those of its Compose
 * project. All lists, inspections and events pass through it, so no report or view needs a filter of its own.
 */
import type { ContainerInspect, ContainerSummary, EngineEvent } from '../../../base/interfaces/index.ts';
import { BoundedMap } from '../../../base/lib/index.ts';
import { composeLabels, labelsOf, networkOwnerOf } from '../container/container-facts.ts';
import type { ContainerReader } from '../container/identity.ts';

/** The number of containers that are remembered as being in the scope. The next list restores an evicted one. */
const knownMax = 8_192;
/** The number of events that are held for one container during its inspection. A whole run has fewer than ten. */
const heldEventsMax = 64;

export class NetworkScope implements ContainerReader {
  readonly #engine: ContainerReader;
  /** The names and IDs of the agent's networks. Until they are known, no container is in the scope. */
  #networks: ReadonlySet<string> = new Set();
  #project: string | undefined;
  /** An event names no networks, and its container may already be removed. */
  readonly #known = new BoundedMap<true>({ entriesMax: knownMax });
  readonly #heldEvents = new Map<string, EngineEvent[]>();

  /** @param engine Reads all containers of the engine. */
  constructor(engine: ContainerReader) {
    this.#engine = engine;
  }

  async setOwnContainer(own: ContainerInspect): Promise<void> {
    this.#networks = new Set(await this.#networksOf(own));
    this.#project = projectOf(labelsOf(own));
  }

  async list(which: { readonly all: boolean }): Promise<readonly ContainerSummary[]> {
    const included: ContainerSummary[] = [];
    for (const summary of await this.#engine.list(which)) {
      const { Id, Labels, HostConfig, NetworkSettings } = summary;
      // Podman 5 omits the network mode from its list.
      const container = HostConfig?.NetworkMode
        ? { Id, Config: { Labels: Labels ?? {} }, HostConfig, NetworkSettings: NetworkSettings ?? {} }
        : await this.#engine.inspect(Id);
      if (container === undefined || !(await this.#includes(container))) continue;
      this.#known.set(Id, true);
      included.push(summary);
    }
    return included;
  }

  /** Returns undefined for a container outside the scope, as for one that does not exist. */
  async inspect(id: string): Promise<ContainerInspect | undefined> {
    const container = await this.#engine.inspect(id);
    if (container === undefined) return undefined;
    if (await this.#includes(container)) {
      this.#known.set(container.Id, true);
      return container;
    }
    this.#known.delete(container.Id);
    return undefined;
  }

  /** Calls `deliver` for the events of the containers in the scope, in the order of each container's events. */
  filterEvent(id: string, event: EngineEvent, deliver: (event: EngineEvent) => void): void {
    const held = this.#heldEvents.get(id);
    if (held !== undefined) {
      if (held.length < heldEventsMax) held.push(event);
      return;
    }
    if (this.#isShownBy(event)) this.#known.set(id, true);
    if (this.#known.has(id)) deliver(event);
    // A container that joins another one's network namespace causes no network event.
    else if (event.Action === 'start') void this.#deliverAfterInspection(id, event, deliver);
  }

  async #deliverAfterInspection(id: string, first: EngineEvent, deliver: (event: EngineEvent) => void): Promise<void> {
    const events = [first];
    this.#heldEvents.set(id, events);
    // After a failure, the next full reconciliation finds the container.
    const container = await this.inspect(id).catch(() => undefined);
    this.#heldEvents.delete(id);
    if (container !== undefined) deliver(first);
    for (const event of events.slice(1)) this.filterEvent(id, event, deliver);
  }

  #isShownBy({ Type, Action, Actor: { Attributes } }: EngineEvent): boolean {
    if (Type !== 'network') return this.#isOwnProject(Attributes);
    return Action === 'connect' && this.#networks.has(Attributes['name'] ?? '');
  }

  async #includes(container: ContainerInspect): Promise<boolean> {
    if (this.#isOwnProject(labelsOf(container))) return true;
    return (await this.#networksOf(container)).some((network) => this.#networks.has(network));
  }

  #isOwnProject(labels: Readonly<Record<string, string>>): boolean {
    return this.#project !== undefined && projectOf(labels) === this.#project;
  }

  /** A stopped container keeps its networks. One that has never run may name a network by its ID. */
  async #networksOf(container: ContainerInspect): Promise<readonly string[]> {
    const ownerRef = networkOwnerOf(container);
    const owner = ownerRef === undefined ? container : await this.#engine.inspect(ownerRef);
    return Object.entries(owner?.NetworkSettings?.Networks ?? {}).flatMap(([name, endpoint]) =>
      endpoint?.NetworkID ? [name, endpoint.NetworkID] : [name],
    );
  }
}

/** Compose also writes the project's label into the images that it builds, but the other one only into containers. */
function projectOf(labels: Readonly<Record<string, string>>): string | undefined {
  return composeLabels.oneOff in labels ? labels[composeLabels.project] : undefined;
}
