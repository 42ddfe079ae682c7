/** Collects the container ports of all engines for the table, and tells the registrators when the kernel has them. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterPortTable, ContainerPort, ContainerPortSource } from '../interfaces/index.ts';

export class ContainerPortList implements ContainerPortSource {
  readonly #byContainer = new Map<string, readonly ContainerPort[]>();
  readonly #containerOfService = new Map<string, string>();
  /** The IDs of each container's services in Swarm's routing mesh. */
  readonly #meshServices = new Map<string, readonly string[]>();
  /** The IDs of the services of each container that its engine's first scan did not wait for. */
  readonly #uncompared = new Map<string, readonly string[]>();
  readonly #listeners: (() => void)[] = [];
  /** The engines that have neither been scanned nor failed to respond. */
  readonly #awaited: Set<string>;
  #hasScannedEngine: boolean;
  readonly #completion: Promise<void>;
  #complete: () => void = () => undefined;
  #table: ClusterPortTable | undefined;

  /** @param engines The endpoints of the engines that the agent watches. */
  constructor(engines: readonly string[]) {
    this.#awaited = new Set(engines);
    this.#hasScannedEngine = engines.length === 0;
    this.#completion = new Promise((resolve) => (this.#complete = resolve));
    if (this.isComplete) this.#complete();
  }

  useTable(table: ClusterPortTable): void {
    this.#table = table;
  }

  /** Whether the table translates cluster ports. */
  get hasClusterPorts(): boolean {
    return this.#table?.hasClusterPorts === true;
  }

  /** Whether the running containers are known. Until then, the table keeps what an earlier agent process wrote. */
  get isComplete(): boolean {
    return this.#hasScannedEngine && this.#awaited.size === 0;
  }

  /** Resolves when {@link isComplete} becomes true. */
  completed(): Promise<void> {
    return this.#completion;
  }

  list(): readonly ContainerPort[] | undefined {
    return this.isComplete ? ofLatestRuns([...this.#byContainer.values()].flat()) : undefined;
  }

  uncomparedIds(): ReadonlySet<string> {
    return new Set([...this.#uncompared.values()].flat());
  }

  isRoutingMesh(serviceId: string): boolean {
    return [...this.#meshServices.values()].some((ids) => ids.includes(serviceId));
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Records the end of an engine's first scan. An engine or a container that does not respond must not delay the others.
   * @param uncompared The service IDs of each such container. The table keeps their ports until {@link confirm}.
   */
  endScan(engine: string, result: 'scanned' | 'failed', uncompared?: ReadonlyMap<string, readonly string[]>): void {
    if (this.isComplete) return;
    for (const [container, serviceIds] of uncompared ?? []) {
      if (!this.#byContainer.has(container)) this.#uncompared.set(container, serviceIds);
    }
    this.#awaited.delete(engine);
    this.#hasScannedEngine ||= result === 'scanned';
    if (!this.isComplete) return;
    this.#notify();
    this.#complete();
  }

  /** Records that the list has all current ports of a container. */
  confirm(container: string): void {
    if (this.#uncompared.delete(container)) this.#notify();
  }

  /** Replaces the ports of a container. A service ID that another container has is omitted. */
  set(container: string, wanted: readonly ContainerPort[]): void {
    const before = this.#byContainer.get(container) ?? [];
    const ports = wanted.filter(
      ({ serviceId }) => (this.#containerOfService.get(serviceId) ?? container) === container,
    );
    if (isDeepStrictEqual(before, ports)) return;
    for (const { serviceId } of before) this.#containerOfService.delete(serviceId);
    for (const { serviceId } of ports) this.#containerOfService.set(serviceId, container);
    if (ports.length === 0) this.#byContainer.delete(container);
    else this.#byContainer.set(container, ports);
    this.#notify();
  }

  setMeshServices(container: string, serviceIds: readonly string[]): void {
    if (isDeepStrictEqual(this.#meshServices.get(container) ?? [], serviceIds)) return;
    if (serviceIds.length === 0) this.#meshServices.delete(container);
    else this.#meshServices.set(container, serviceIds);
    this.#notify();
  }

  portsOf(container: string): readonly ContainerPort[] {
    return this.#byContainer.get(container) ?? [];
  }

  /** Ends the translation of a container's cluster port. A published port stays listed. */
  removeClusterPort(container: string, clusterPort: number): void {
    const remaining = this.portsOf(container).flatMap((port) => {
      if (port.clusterPort !== clusterPort) return port;
      return port.publishedOn === undefined ? [] : { ...port, clusterPort: undefined };
    });
    this.set(container, remaining);
  }

  /** Resolves when the kernel has the current list, or when that write has failed. */
  async flushed(): Promise<void> {
    await this.#table?.flushed();
  }

  #notify(): void {
    if (this.isComplete) for (const listener of this.#listeners) listener();
  }
}

/**
 * Gives each address to the container that has started last. After a restart of the engine, the container that had the
 * address before stays listed until it has been inspected again, and its calls would reach the new one.
 */
function ofLatestRuns(ports: readonly ContainerPort[]): readonly ContainerPort[] {
  const latestMs = new Map<string, number>();
  for (const { address, startedAtMs = 0 } of ports) {
    latestMs.set(address, Math.max(startedAtMs, latestMs.get(address) ?? 0));
  }
  return ports.filter(({ address, startedAtMs = 0 }) => startedAtMs >= latestMs.get(address)!);
}
