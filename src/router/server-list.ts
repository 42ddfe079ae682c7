/**
 * Keeps a client's servers in order of preference. All calls go to the first server, and a failed server moves to the
 * end. The list is shuffled periodically so that clients also use servers that have recovered. Each shuffle opens a
 * connection, so the interval is longer in a large cluster.
 */
import type { ConsulServer } from '../gossip/index.ts';
import { type Random, shuffled } from '../interfaces/index.ts';

/** The minimum time that a client stays with one server, in ms. Up to 50% jitter is added. */
const connectionUseMsMin = 120_000;
/**
 * The maximum number of new connections per second that one server should receive from all rebalancing clients
 * together.
 */
const rebalancesPerSecond = 64;

export class ServerList {
  readonly #random: Random;
  #servers: ConsulServer[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  get all(): readonly ConsulServer[] {
    return this.#servers;
  }

  get size(): number {
    return this.#servers.length;
  }

  /** Returns the first server that is not in `tried`. */
  next(tried?: ReadonlySet<string>): ConsulServer | undefined {
    return this.#servers.find(({ name }) => tried?.has(name) !== true);
  }

  /** Appends a server, or replaces the entry with the same name. @returns The replaced entry. */
  add(server: ConsulServer): ConsulServer | undefined {
    const at = this.#servers.findIndex(({ name }) => name === server.name);
    if (at < 0) {
      this.#servers.push(server);
      return undefined;
    }
    const known = this.#servers[at];
    this.#servers[at] = server;
    return known;
  }

  /** @returns The removed entry. */
  remove(name: string): ConsulServer | undefined {
    const at = this.#servers.findIndex((server) => server.name === name);
    return at < 0 ? undefined : this.#servers.splice(at, 1)[0];
  }

  /**
   * Moves a failed server to the end of the list, but only if it is at the front. Several concurrent failures of one
   * server therefore rotate the list only once.
   */
  failed(name: string): void {
    if (this.#servers[0]?.name === name) this.#servers.push(this.#servers.shift()!);
  }

  /** All servers in random order. */
  shuffled(): ConsulServer[] {
    return shuffled(this.#servers, this.#random);
  }

  /**
   * Sorts the list by `order`, and moves the server named `first` to the front. Servers that `order` lacks go to the
   * end, and removed servers stay removed.
   */
  reorder(order: readonly ConsulServer[], first?: string): void {
    const positions = new Map(order.map(({ name }, at) => [name, name === first ? -1 : at]));
    const position = ({ name }: ConsulServer): number => positions.get(name) ?? order.length;
    this.#servers = this.#servers.toSorted((a, b) => position(a) - position(b));
  }

  clear(): void {
    this.#servers = [];
  }
}

/** Returns the time until the next rebalance, in ms. It grows with the cluster size to limit the connection rate. */
export function rebalanceDelayMs(members: number, servers: number, random: Random): number {
  const useMs = connectionUseMsMin * (1 + random.next() / 2);
  return Math.max(useMs, (members / (rebalancesPerSecond * Math.max(1, servers))) * 1000);
}
