/**
 * Assigns cluster ports to containers. A cluster port is a host port that the agent's table translates to one port of
 * one container. Unlike a port that Docker chooses, it always leads to the same service.
 */
import { createHash } from 'node:crypto';
import type { HostModel } from '../host-model/index.ts';
import type { FileStore, Logger, StreamNetwork } from '../../base/interfaces/index.ts';
import { messageOf, type StateFile } from '../../base/lib/index.ts';
import { assignmentFile } from './assignment-file.ts';
import { type Assignment, PortAssignments, type PortRange } from './port-assignments.ts';
import { PortReservations } from './port-reservations.ts';

/** The number of free ports that stay reserved for outdated callers. Each takes a file descriptor. */
const reservedFreeMax = 256;
/** The number of ports that are tried for a new assignment. Other programs rarely use even one of them. */
const bindAttemptsMax = 16;
/** The number of hexadecimal digits in the digest of a service. */
const digestLength = 32;

export interface ClusterPortRequest {
  /** Identifies the request within its container, such as `80/tcp`. */
  readonly key: string;
  /** Describes everything by which a caller selects the target. Only an equal text counts as the same service. */
  readonly service: string;
  /** The cluster port with which the container is registered now. */
  readonly registeredPort?: number | undefined;
}

export type ClusterPortGrant =
  | {
      readonly port: number;
      /** The previous port, if Docker has published a container on it. */
      readonly movedFrom?: number;
    }
  | { readonly reason: string; readonly hint: string };

interface HeldPort {
  readonly port: number;
  readonly service: string;
  readonly movedFrom?: number;
}

interface ClusterPortsDeps {
  readonly range: PortRange;
  readonly files: FileStore | undefined;
  readonly network: Pick<StreamNetwork, 'listen'>;
  readonly registrations: Pick<HostModel['registrations'], 'scanned' | 'removeClusterPort'>;
  readonly logger: Logger;
  /** Returns the cluster ports of the registered services. It is called once, before the first assignment. */
  readonly registeredPorts: () => readonly number[];
  /** Called when a container has lost a port and needs another one. */
  readonly onPortLost: () => void;
}

export class ClusterPorts {
  readonly #deps: ClusterPortsDeps;
  readonly #assignments: PortAssignments;
  readonly #file: StateFile<readonly Assignment[]>;
  readonly #reservations: PortReservations;
  /** The ports of each container, by the key of their request. */
  readonly #held = new Map<string, Map<string, HeldPort>>();
  /** The container that Docker has published on each port of the range. */
  readonly #publishers = new Map<number, string>();
  /** The ports that are being bound for a new assignment. */
  readonly #binding = new Set<number>();
  /** The ports whose service is not on disk yet. */
  readonly #unsaved = new Set<number>();
  #restoring: Promise<void> | undefined;
  #isStopped = false;

  constructor(deps: ClusterPortsDeps) {
    this.#deps = deps;
    this.#assignments = new PortAssignments(deps.range);
    this.#file = assignmentFile(deps.files, deps.logger);
    this.#reservations = new PortReservations(deps.network);
  }

  /** Releases the listeners. The assignments stay on disk. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#updateReservations();
  }

  /**
   * Records the TCP ports that Docker has published for a container, and takes them from the containers that had them
   * as cluster ports. That can happen while the agent is not running.
   * @returns Whether the table may still translate one of the ports to another container.
   */
  async setPublished(container: string, hostPorts: readonly number[]): Promise<boolean> {
    await this.#restore();
    const { min, max } = this.#deps.range;
    const ports = new Set(hostPorts.filter((port) => port >= min && port <= max));
    for (const [port, publisher] of this.#publishers) {
      if (publisher === container && !ports.has(port)) this.#publishers.delete(port);
    }
    const added = [...ports].filter((port) => this.#publishers.get(port) !== container);
    for (const port of added) this.#publishers.set(port, container);
    const taken = added.filter((port) => this.#assignments.isAssigned(port));
    for (const port of taken) this.#takeFromHolder(port);
    if (taken.length > 0) await this.#updateReservations();
    return taken.length > 0;
  }

  /** Gives a container exactly the requested ports. Each granted port is durable. Calls for one container must not overlap. */
  async assign(container: string, requests: readonly ClusterPortRequest[]): Promise<Map<string, ClusterPortGrant>> {
    await this.#restore();
    const wanted = new Map(requests.map((request) => [request.key, { ...request, service: digestOf(request) }]));
    const held = this.#held.get(container) ?? new Map<string, HeldPort>();
    this.#held.set(container, held);
    let hasChanged = false;
    for (const [key, { port, service }] of held) {
      if (wanted.get(key)?.service === service) continue;
      held.delete(key);
      this.#assignments.free(port);
      hasChanged = true;
    }
    for (const request of wanted.values()) {
      if (held.has(request.key)) continue;
      await this.#takePort(request, held);
      hasChanged = true;
    }
    if (held.size === 0) this.#held.delete(container);
    if (hasChanged) await this.#updateReservations();
    // A port that could not be bound stays assigned, and the bind is repeated here.
    else if (!this.#isStopped)
      await Promise.all([...held.values()].map(({ port }) => this.#reservations.reserve(port)));
    const failure = [...held.values()].some(({ port }) => this.#unsaved.has(port)) ? await this.#save() : undefined;
    return new Map([...wanted.keys()].map((key) => [key, this.#grantOf(held.get(key), failure)]));
  }

  #grantOf(held: HeldPort | undefined, writeFailure: string | undefined): ClusterPortGrant {
    if (held === undefined) {
      const { min, max } = this.#deps.range;
      return { reason: `no cluster port from ${min} to ${max} is free`, hint: 'widen cluster_ports.range' };
    }
    const { service: _, ...grant } = held;
    if (!this.#unsaved.has(held.port)) return grant;
    return {
      reason: `its cluster port cannot be stored in the data directory (${writeFailure})`,
      hint: 'free space on the volume, or check it and the kernel log',
    };
  }

  #restore(): Promise<void> {
    this.#restoring ??= this.#file.read().then(async (stored) => {
      this.#assignments.restore(stored.value ?? [], this.#deps.registeredPorts());
      void this.#deps.registrations.scanned.then(() => this.#assignments.endRestore());
      await this.#updateReservations();
    });
    return this.#restoring;
  }

  /** Adds a port for the request to `held`, unless none is free. */
  async #takePort({ key, service, registeredPort }: ClusterPortRequest, held: Map<string, HeldPort>): Promise<void> {
    const unusable = new Set<number>();
    const isBlocked = (port: number): boolean =>
      this.#publishers.has(port) || this.#binding.has(port) || unusable.has(port);
    let port = this.#assignments.previousPort(service, registeredPort, isBlocked);
    while (port === undefined && unusable.size < bindAttemptsMax && !this.#isStopped) {
      const candidate = this.#assignments.newPort(service, isBlocked);
      if (candidate === undefined) return;
      // The table would take the connections of a program that listens on the port, so a new port must be unused.
      this.#binding.add(candidate);
      const isBound = await this.#reservations.reserve(candidate);
      this.#binding.delete(candidate);
      if (isBound && !isBlocked(candidate)) port = candidate;
      else unusable.add(candidate);
    }
    if (port === undefined) return;
    if (this.#assignments.serviceOf(port) !== service) this.#unsaved.add(port);
    this.#assignments.take(port, service);
    const isMoved = registeredPort !== undefined && this.#publishers.has(registeredPort);
    held.set(key, { port, service, ...(isMoved && { movedFrom: registeredPort }) });
  }

  #takeFromHolder(port: number): void {
    this.#deps.registrations.removeClusterPort(port);
    for (const held of this.#held.values()) {
      const key = [...held].find(([, each]) => each.port === port)?.[0];
      if (key === undefined) continue;
      held.delete(key);
      this.#assignments.free(port);
      this.#deps.onPortLost();
    }
  }

  /** Returns the error message if the write fails. */
  async #save(): Promise<string | undefined> {
    const saving = [...this.#unsaved].map((port) => [port, this.#assignments.serviceOf(port)] as const);
    try {
      await this.#file.write(() => ({ ports: this.#assignments.list() }));
    } catch (error) {
      return messageOf(error);
    }
    for (const [port, service] of saving) if (this.#assignments.serviceOf(port) === service) this.#unsaved.delete(port);
    return undefined;
  }

  #updateReservations(): Promise<void> {
    const ports = this.#isStopped ? [] : [...this.#assignments.recentPorts(reservedFreeMax), ...this.#binding];
    return this.#reservations.replace(new Set(ports.filter((port) => !this.#publishers.has(port))));
  }
}

function digestOf({ service }: ClusterPortRequest): string {
  return createHash('sha256').update(service).digest('hex').slice(0, digestLength);
}
