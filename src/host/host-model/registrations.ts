/**
 * Knows the container port of each registered service, and which registrations have not been compared with their
 * containers since the agent has started or the engine was connected. The ports of an earlier process stay until then.
 */
import { isIPv4 } from 'node:net';
import type { ContainerPort } from '../../base/interfaces/index.ts';
import { portMax } from '../../base/lib/index.ts';
import type { HostContainers } from './containers.ts';

/** The table of an earlier process does not tell the run of a container. */
export const unknownRun = '';

export interface HostChange {
  readonly kind: 'networks' | 'containers' | 'ports' | 'confirmations';
  readonly serviceIds: readonly string[];
}

/** A restored port has no container. */
interface Entry {
  readonly port: ContainerPort;
  readonly container?: string;
}

export class Registrations {
  /** The entries by service ID. */
  readonly ports = new Map<string, Entry>();
  /** The unconfirmed services. The value is the ID of the engine whose next scan compares the service, if that is known. */
  readonly unconfirmed = new Map<string, string | undefined>();
  /** Resolves when {@link isScanned} becomes true. */
  readonly scanned: Promise<void>;
  /** Resolves when each engine has been scanned or has failed to respond. */
  readonly attempted: Promise<void>;
  /** Whether one engine has been scanned, and each other one has been scanned or has failed to respond. */
  isScanned = false;
  readonly #containers: HostContainers;
  readonly #notify: (change: HostChange) => void;
  /** The IDs of each container's services in Swarm's routing mesh. */
  readonly #meshServices = new Map<string, readonly string[]>();
  readonly #awaitedEngines: Set<string>;
  #hasScannedEngine = false;
  #onScanned!: () => void;
  #onAttempted!: () => void;

  /** @param engines the endpoints of the engines that have a registrator. */
  constructor(engines: readonly string[], containers: HostContainers, notify: (change: HostChange) => void) {
    this.#containers = containers;
    this.#notify = notify;
    this.#awaitedEngines = new Set(engines);
    this.scanned = new Promise((resolve) => (this.#onScanned = resolve));
    this.attempted = new Promise((resolve) => (this.#onAttempted = resolve));
    if (engines.length === 0) this.endScan('', 'scanned');
  }

  isRoutingMesh(serviceId: string): boolean {
    return [...this.#meshServices.values()].some((ids) => ids.includes(serviceId));
  }

  restorePorts(ports: readonly ContainerPort[]): void {
    const entries = ports.filter(isValidPort).map((port) => ({ port }));
    if (!this.isScanned) this.#replace(() => false, entries);
  }

  /** Replaces the ports of a container. A port is omitted if another container has its service ID or its address. */
  setPorts(container: string, wanted: readonly ContainerPort[], meshServiceIds?: readonly string[]): void {
    const ports = wanted
      .filter(isValidPort)
      .filter(({ serviceId }) => (this.ports.get(serviceId)?.container ?? container) === container)
      .filter(({ address, run }) => (this.#containers.byAddress.get(address)?.run ?? run) === run);
    const runs = new Map(ports.map(({ address, run }) => [address, run]));
    const clusterPorts = new Set(ports.map(({ clusterPort }) => clusterPort));
    const conflictsWith = ({ address, run, clusterPort }: ContainerPort): boolean =>
      (runs.get(address) ?? run) !== run || (clusterPort !== undefined && clusterPorts.has(clusterPort));
    if (meshServiceIds?.length === 0) this.#meshServices.delete(container);
    else if (meshServiceIds !== undefined) this.#meshServices.set(container, meshServiceIds);
    this.#replace(
      (entry) => (entry.container === undefined ? conflictsWith(entry.port) : entry.container === container),
      ports.map((port) => ({ port, container })),
    );
  }

  /**
   * Removes the ports of the containers that had an address before its current owner. Their registrations are outdated
   * too, and a host port in one may belong to another container.
   */
  onOwner(address: string, run: string): void {
    const isOutdated = ({ port }: Entry): boolean =>
      port.address === address && port.run !== run && port.run !== unknownRun;
    for (const [id, entry] of this.ports) if (isOutdated(entry)) this.unconfirmed.set(id, this.unconfirmed.get(id));
    this.#replace(isOutdated);
  }

  /** Ends the translation of a cluster port. A published port stays listed. */
  removeClusterPort(clusterPort: number): void {
    const published = [...this.ports.values()]
      .filter(({ port }) => port.clusterPort === clusterPort && port.publishedOn !== undefined)
      .map((entry) => ({ ...entry, port: { ...entry.port, clusterPort: undefined } }));
    this.#replace(({ port }) => port.clusterPort === clusterPort, published);
  }

  markUnconfirmed(serviceIds: readonly string[], engineId: string | undefined): void {
    for (const id of serviceIds) this.unconfirmed.set(id, engineId);
  }

  /** Records that services have been compared with their containers, or that no container has them. */
  confirm(serviceIds: readonly string[]): void {
    const confirmed = new Set(serviceIds.filter((id) => this.unconfirmed.delete(id)));
    if (confirmed.size === 0) return;
    this.#replace(({ port, container }) => container === undefined && confirmed.has(port.serviceId));
    this.#notify({ kind: 'confirmations', serviceIds: [...confirmed] });
  }

  /** Records the end of an engine's scan. After the first scans, what no registrator has claimed is not waited for. */
  endScan(engine: string, result: 'scanned' | 'failed'): void {
    this.#awaitedEngines.delete(engine);
    this.#hasScannedEngine ||= result === 'scanned';
    if (this.#awaitedEngines.size === 0) this.#onAttempted();
    if (this.isScanned || !this.#hasScannedEngine || this.#awaitedEngines.size > 0) return;
    this.isScanned = true;
    this.confirm([...this.unconfirmed].flatMap(([id, engineId]) => (engineId === undefined ? id : [])));
    this.#replace(({ port, container }) => container === undefined && !this.unconfirmed.has(port.serviceId));
    this.#onScanned();
  }

  /** A port that has not changed stays the same object. Ports are compared as JSON, because a restored one was read as such. */
  #replace(isRemoved: (entry: Entry) => boolean, added: readonly Entry[] = []): void {
    const changed = new Set<string>();
    for (const [id, entry] of this.ports) if (isRemoved(entry)) changed.add(id);
    const addedIds = new Set(added.map(({ port }) => port.serviceId));
    for (const id of changed) if (!addedIds.has(id)) this.ports.delete(id);
    for (const entry of added) {
      const { serviceId } = entry.port;
      const known = this.ports.get(serviceId)?.port;
      const isSame = JSON.stringify(known) === JSON.stringify(entry.port);
      this.ports.set(serviceId, isSame ? { ...entry, port: known! } : entry);
      if (isSame) changed.delete(serviceId);
      else changed.add(serviceId);
    }
    if (changed.size > 0) this.#notify({ kind: 'ports', serviceIds: [...changed] });
  }
}

export const isHardwareAddress = (text: string): boolean => /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(text);

/** Returns whether a port may be written to the table. The values come from an engine or from the disk. */
export function isValidPort(containerPort: ContainerPort): boolean {
  const { address, port, hardwareAddress, clusterPort, publishedOn, privateTo } = containerPort;
  const isPort = (number: number): boolean => Number.isInteger(number) && number >= 1 && number <= portMax;
  return (
    isIPv4(address) &&
    isPort(port) &&
    isHardwareAddress(hardwareAddress) &&
    (privateTo === undefined || (Array.isArray(privateTo) && publishedOn === undefined)) &&
    (clusterPort === undefined || (isPort(clusterPort) && (publishedOn === undefined || isIPv4(publishedOn))))
  );
}
