/**
 * Remembers which service each cluster port was last assigned to, and chooses ports. A caller that is cut off keeps its
 * targets without a time limit, so a port goes to another service only if no unused one is left.
 */
import { createHash } from 'node:crypto';

/** A port and the digest of the service that it was last assigned to. */
export type Assignment = readonly [port: number, service: string];

export interface PortRange {
  readonly min: number;
  readonly max: number;
}

/** The service of a port that a registration names but the stored assignments do not. */
const unknownService = '';

export class PortAssignments {
  readonly #range: PortRange;
  /** The service of each port. The port that has been free for the longest time is first. */
  readonly #services = new Map<number, string>();
  readonly #inUse = new Set<number>();
  /** The ports of restored registrations, whose containers may still be running. */
  readonly #restored = new Set<number>();

  constructor(range: PortRange) {
    this.#range = range;
  }

  /** @param registered The cluster ports of the registrations that the agent has restored. */
  restore(stored: readonly Assignment[], registered: readonly number[]): void {
    for (const [port, service] of stored) this.#services.set(port, service);
    for (const port of registered) {
      this.#moveToEnd(port, this.#services.get(port) ?? unknownService);
      this.#restored.add(port);
    }
  }

  /** Frees the restored ports that no container has taken. */
  endRestore(): void {
    this.#restored.clear();
  }

  /** Returns all assignments. The port that has been free for the longest time is first, and those in use are last. */
  list(): Assignment[] {
    const all = [...this.#services];
    return [...all.filter(([port]) => !this.#inUse.has(port)), ...all.filter(([port]) => this.#inUse.has(port))];
  }

  isAssigned(port: number): boolean {
    return this.#services.has(port);
  }

  serviceOf(port: number): string | undefined {
    return this.#services.get(port);
  }

  /**
   * Returns a free port that the service has had before.
   * @param registered The port with which the container is registered. It is preferred, so that a restart of the agent
   * moves nothing.
   */
  previousPort(
    service: string,
    registered: number | undefined,
    isBlocked: (port: number) => boolean,
  ): number | undefined {
    const isFree = (port: number): boolean => this.#isFree(port) && !isBlocked(port);
    if (registered !== undefined && isFree(registered)) {
      if ([service, unknownService].includes(this.#services.get(registered) ?? unknownService)) return registered;
    }
    return [...this.#services].findLast(
      ([port, owner]) => owner === service && isFree(port) && !this.#restored.has(port),
    )?.[0];
  }

  /**
   * Returns a port that was never assigned, or else the one that has been free for the longest time.
   *
   * The search starts at a port that derives from the service. If the stored assignments are lost, most services
   * therefore get their ports again. It also scatters the ports, which matters because Docker fails to start a container
   * after it has found ten consecutive ports in use.
   */
  newPort(service: string, isBlocked: (port: number) => boolean): number | undefined {
    const { min, max } = this.#range;
    const size = max - min + 1;
    const start = createHash('sha256').update(service).digest().readUInt32BE();
    const isFree = (port: number): boolean => this.#isFree(port) && !isBlocked(port);
    for (let offset = 0; offset < size; offset++) {
      const port = min + ((start + offset) % size);
      if (!this.#services.has(port) && isFree(port)) return port;
    }
    return [...this.#services.keys()].find((port) => isFree(port) && !this.#restored.has(port));
  }

  take(port: number, service: string): void {
    this.#inUse.add(port);
    this.#moveToEnd(port, service);
  }

  free(port: number): void {
    this.#inUse.delete(port);
    this.#moveToEnd(port, this.#services.get(port)!);
  }

  /** Returns the ports in use, and the `freeCount` ports that were freed last. */
  recentPorts(freeCount: number): number[] {
    const free = [...this.#services.keys()].filter((port) => this.#isFree(port));
    return [...this.#inUse, ...free.slice(-freeCount)];
  }

  #isFree(port: number): boolean {
    return port >= this.#range.min && port <= this.#range.max && !this.#inUse.has(port);
  }

  #moveToEnd(port: number, service: string): void {
    this.#services.delete(port);
    this.#services.set(port, service);
  }
}
