/** Asks Docker about the ports and sockets of containers. The checks of one container share the requests. */
import {
  type Clock,
  type ContainerInspect,
  type ContainerSummary,
  type DockerEngine,
  isRootlessEngine,
} from '../../../base/interfaces/index.ts';
import { BoundedMap, type Listener, listenersIn } from '../../../base/lib/index.ts';
import { findTableObstacle, networkOwnerOf, readOwnSocketTables } from '../../registrator/index.ts';
import { findEngine } from '../runners/docker.ts';
import { type CheckTarget, findPublishedPort, mayChangeFirewall, type PublishedPort } from './published-port.ts';

/** The number of containers whose last socket table is kept. */
const containersMax = 4_096;
/** The requests are shared, so no single check may abort them. The engine gives each a timeout. */
const neverAborted = new AbortController().signal;

export interface SocketTable {
  /** The monotonic time at which it was requested, in ms. */
  readonly requestedMs: number;
  /** It resolves to undefined if the table cannot be read, and never rejects. */
  readonly listeners: Promise<readonly Listener[] | undefined>;
  /** Returns whether another container in the owner's network namespace may redirect ports, as a mesh's sidecar does. */
  readonly mayBeRedirected: (networkOwner: string) => Promise<boolean>;
}

interface ContainerSocketsDeps {
  readonly clock: Clock;
  readonly engines: readonly DockerEngine[];
  /** Runs a task within the concurrency limit of commands. */
  readonly runLimited: <T>(container: string, task: () => Promise<T>) => Promise<T>;
}

export class ContainerSockets {
  readonly #deps: ContainerSocketsDeps;
  readonly #inspecting = new Map<string, Promise<ContainerInspect>>();
  readonly #listing = new Map<DockerEngine, Promise<readonly ContainerSummary[]>>();
  readonly #proxyingEngines = new Map<DockerEngine, Promise<boolean>>();
  readonly #tables = new BoundedMap<SocketTable>({ entriesMax: containersMax });
  readonly #reading = new Set<string>();

  constructor(deps: ContainerSocketsDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the published port if a connection to the target may reach a proxy instead of the container.
   * @param bypassesNat Whether the connection misses the NAT rule of a published port, because of its source or target.
   * @throws EngineError
   */
  async findProxiedPort(
    container: string,
    target: CheckTarget,
    bypassesNat: boolean,
  ): Promise<PublishedPort | undefined> {
    if (this.#deps.engines.length === 0) return undefined;
    const engine = await findEngine(this.#deps.engines, container, neverAborted);
    if (engine.ecsTask !== undefined || !(bypassesNat || (await this.#alwaysProxies(engine)))) return undefined;
    const inspect = await this.#inspect(engine, container);
    const owner = networkOwnerOf(inspect);
    return findPublishedPort(target, inspect, owner === undefined ? inspect : await this.#inspect(engine, owner));
  }

  /** Returns the container's last socket table, unless that was requested before `sinceMs`. Two reads never overlap. */
  tableOf(container: string, sinceMs: number): SocketTable {
    const last = this.#tables.get(container);
    if (last !== undefined && (last.requestedMs >= sinceMs || this.#reading.has(container))) return last;
    this.#reading.add(container);
    const listeners = this.#readListeners(container)
      .catch(() => undefined)
      .finally(() => this.#reading.delete(container));
    let redirection: Promise<boolean> | undefined;
    const table: SocketTable = {
      requestedMs: this.#deps.clock.monotonicMs(),
      listeners,
      mayBeRedirected: (owner) => (redirection ??= this.#hasFirewallSidecar(owner).catch(() => true)),
    };
    this.#tables.set(container, table);
    return table;
  }

  async #readListeners(container: string): Promise<readonly Listener[] | undefined> {
    const { engines, runLimited } = this.#deps;
    const engine = await findEngine(engines, container, neverAborted);
    const inspect = await this.#inspect(engine, container);
    if ((await findTableObstacle(engine, inspect, neverAborted)) !== undefined) return undefined;
    const { tables, isTruncated } = await runLimited(container, () =>
      readOwnSocketTables(engine, container, neverAborted),
    );
    return tables === undefined || isTruncated ? undefined : listenersIn(tables);
  }

  /** The rules of a sidecar stay after it has exited. */
  async #hasFirewallSidecar(owner: string): Promise<boolean> {
    const engine = await findEngine(this.#deps.engines, owner, neverAborted);
    const containers = await this.#list(engine);
    const sidecars = containers.filter(({ HostConfig }) => HostConfig?.NetworkMode === `container:${owner}`);
    for (const { Id } of sidecars) if (mayChangeFirewall(await this.#inspect(engine, Id))) return true;
    return false;
  }

  #list(engine: DockerEngine): Promise<readonly ContainerSummary[]> {
    let pending = this.#listing.get(engine);
    if (pending === undefined) {
      pending = engine.listContainers({ all: true }).finally(() => this.#listing.delete(engine));
      this.#listing.set(engine, pending);
    }
    return pending;
  }

  /** A rootless engine and Docker Desktop have no NAT rules on the host. */
  #alwaysProxies(engine: DockerEngine): Promise<boolean> {
    let known = this.#proxyingEngines.get(engine);
    if (known === undefined) {
      known = engine.info().then((info) => isRootlessEngine(info) || info.OperatingSystem === 'Docker Desktop');
      this.#proxyingEngines.set(engine, known);
      known.catch(() => this.#proxyingEngines.delete(engine));
    }
    return known;
  }

  #inspect(engine: DockerEngine, container: string): Promise<ContainerInspect> {
    let pending = this.#inspecting.get(container);
    if (pending === undefined) {
      pending = engine.inspectContainer(container).finally(() => this.#inspecting.delete(container));
      this.#inspecting.set(container, pending);
    }
    return pending;
  }
}
