/**
 * Knows which container has an address. Every inspection passes through it, whether the registrator makes it after an
 * event or a search makes it for a query, which can arrive before any event. Docker gives the address of a stopped
 * container to the next one, so an inspection is valid only until the next interface appears.
 */
import { withProbeTimeout } from '../environment/index.ts';
import {
  type Clock,
  type ContainerInspect,
  type ContainerSummary,
  type DockerEngine,
  isUnknownContainer,
} from '../../base/interfaces/index.ts';
import { BoundedMap, waitAtMost } from '../../base/lib/index.ts';
import { isCreatedByCompose } from '../../base/model/index.ts';

/** The timeout of one request of a search, in ms. No query waits longer. */
const requestTimeoutMs = 3500;
/** The pauses of a search, in ms. Docker lists a container late. Their sum leaves a query the time to be forwarded. */
const searchPausesMs = [10, 20, 40, 80, 160, 320, 640, 640, 640, 0];
/** How long the inspection of the last owner runs alone, in ms. It is cheaper than a list of all containers. */
const lastOwnerWaitMs = 200;
/** How long an address that belongs to no container is remembered, in ms. */
const unknownLifetimeMs = 5000;
/** The number of addresses that are remembered. Without a registrator, no event reports a stopped container. */
const addressesMax = 4096;
const projectLabel = 'com.docker.compose.project';

export interface HostContainer {
  readonly id: string;
  readonly engine: DockerEngine;
  /** It differs between two runs of a container, even if they have the same addresses. */
  readonly run: string;
  readonly startedAtMs: number;
  readonly project: string | undefined;
  /** The container's IPv4 address and hardware address on each of its networks, by the network's name. */
  readonly networks: ReadonlyMap<string, { readonly address: string; readonly hardwareAddress: string }>;
  /** The generation of the host's interfaces before the inspection. */
  readonly generation: number;
}

interface HostContainersDeps {
  readonly clock: Clock;
  readonly engines: readonly DockerEngine[];
  /** Returns the current generation of the host's interfaces. */
  readonly generation: () => number;
  /** Called when an inspection has shown the owner of an address, or that its last owner does not have it. */
  readonly onOwner: (address: string, owner: HostContainer | undefined) => void;
}

export class HostContainers {
  readonly byAddress = new BoundedMap<HostContainer>({ entriesMax: addressesMax });
  /** The engines whose networks are not this host's, because they are remote or rootless. */
  readonly foreignEngines = new Set<DockerEngine>();
  readonly #deps: HostContainersDeps;
  readonly #misses = new BoundedMap<{ generation: number; untilMs: number }>({ entriesMax: addressesMax });
  readonly #requests = new Map<string, Promise<unknown>>();

  constructor(deps: HostContainersDeps) {
    this.#deps = deps;
  }

  /** Inspects a container and records the result. @throws EngineError */
  async inspect(engine: DockerEngine, id: string, signal: AbortSignal): Promise<ContainerInspect> {
    const generation = this.#deps.generation();
    const inspect = await engine.inspectContainer(id, signal).catch((error: unknown) => {
      if (isUnknownContainer(error)) this.#record(engine, { Id: id }, generation);
      throw error;
    });
    if (!this.foreignEngines.has(engine)) this.#record(engine, inspect, generation);
    return inspect;
  }

  /**
   * Returns the container at an address. All searches share their requests, and a request that hangs delays no other.
   * @throws Error if no container is found and an engine does not respond.
   */
  async find(address: string): Promise<HostContainer | undefined> {
    const { clock, engines } = this.#deps;
    const generation = this.#deps.generation();
    const owner = (): HostContainer | undefined => {
      const known = this.byAddress.get(address);
      return known !== undefined && known.generation >= generation ? known : undefined;
    };
    const miss = this.#misses.get(address);
    if (owner() || (miss?.generation === generation && clock.monotonicMs() < miss.untilMs)) return owner();
    const last = this.byAddress.get(address);
    if (last !== undefined) await waitAtMost(clock, lastOwnerWaitMs, this.verify(last.engine, last.id));
    let onFound!: () => void;
    const found = new Promise<void>((resolve) => (onFound = resolve));
    const hasAddress = (addresses: readonly string[]): boolean => addresses.includes(address);
    let searches: readonly Promise<void>[] = [];
    for (const pauseMs of searchPausesMs) {
      if (owner()) return owner();
      searches = engines.map((engine) => this.#search(engine, hasAddress).then(() => owner() && onFound()));
      // An engine that fails matters only if no other has the container.
      const foundOrFailed = Promise.any(searches).then(() => found);
      await Promise.race([foundOrFailed, waitAtMost(clock, pauseMs, found)]).catch(() => Promise.all(searches));
    }
    const failure = (await Promise.allSettled(searches)).find((result) => result.status === 'rejected');
    if (failure !== undefined && !owner()) throw failure.reason;
    this.#misses.set(address, { generation, untilMs: clock.monotonicMs() + unknownLifetimeMs });
    return owner();
  }

  /** Inspects all containers that have several networks. @throws Error if an engine does not respond. */
  async findWithSeveralNetworks(): Promise<void> {
    await Promise.all(this.#deps.engines.map((engine) => this.#search(engine, (addresses) => addresses.length > 1)));
  }

  /** The list may still show a container that has released its address. An inspection waits until such a change is complete. */
  async #search(engine: DockerEngine, isWanted: (addresses: readonly string[]) => boolean): Promise<void> {
    if (this.foreignEngines.has(engine) || (await engine.remoteAddress?.()) !== undefined) return;
    const listed = await this.#request(engine, 'list', (signal) => engine.listContainers({ all: false }, signal));
    const candidates = listed.filter((each) => isWanted(endpointsOf(each).map(({ IPAddress }) => IPAddress)));
    await Promise.all(candidates.map(({ Id }) => this.verify(engine, Id)));
  }

  /** Inspects a container again, unless that is already in progress. @throws Error if the engine does not respond. */
  async verify(engine: DockerEngine, id: string): Promise<void> {
    const inspection = this.#request(engine, id, (signal) => this.inspect(engine, id, signal));
    await inspection.catch((error: unknown) => {
      if (!isUnknownContainer(error)) throw error;
    });
  }

  #request<T>(engine: DockerEngine, subject: string, send: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock, engines } = this.#deps;
    const key = `${engines.indexOf(engine)} ${subject}`;
    const response =
      this.#requests.get(key) ??
      withProbeTimeout(clock, requestTimeoutMs, new AbortController().signal, send).finally(() =>
        this.#requests.delete(key),
      );
    this.#requests.set(key, response);
    return response as Promise<T>;
  }

  /** Of two inspections that show the same address, the one after more new interfaces wins, and then the later start. */
  #record(engine: DockerEngine, inspect: ContainerInspect, generation: number): void {
    const { Id: id, State, Config } = inspect;
    const endpoints = State?.Running === true ? endpointsOf(inspect) : [];
    const labels = Config?.Labels ?? {};
    const container: HostContainer = {
      id,
      engine,
      generation,
      run: runOf(inspect),
      startedAtMs: Date.parse(State?.StartedAt ?? '') || 0,
      project: (isCreatedByCompose(labels) && labels[projectLabel]) || undefined,
      networks: new Map(
        endpoints.map(({ network, IPAddress, MacAddress = '' }) => [
          network,
          { address: IPAddress, hardwareAddress: MacAddress.toLowerCase() },
        ]),
      ),
    };
    // An overlay network has no gateway, and its addresses may be those of a bridge too.
    const addresses = endpoints.filter(({ Gateway }) => Gateway !== '').map(({ IPAddress }) => IPAddress);
    const former = this.byAddress.entries().flatMap(([address, owner]) => (owner.id === id ? address : []));
    for (const address of new Set([...former, ...addresses])) {
      const known = this.byAddress.get(address) ?? container;
      const isTie = known.generation === generation && known.id !== id;
      if (known.generation > generation || (isTie && known.startedAtMs > container.startedAtMs)) continue;
      if (addresses.includes(address)) this.byAddress.set(address, container);
      else this.byAddress.delete(address);
      this.#deps.onOwner(address, this.byAddress.get(address));
    }
  }
}

export const runOf = ({ Id, State }: ContainerInspect): string => `${Id} ${State?.StartedAt ?? ''}`;

const endpointsOf = ({ NetworkSettings }: ContainerInspect | ContainerSummary) =>
  Object.entries(NetworkSettings?.Networks ?? {}).flatMap(([network, endpoint]) =>
    endpoint?.IPAddress ? { ...endpoint, network, IPAddress: endpoint.IPAddress } : [],
  );
