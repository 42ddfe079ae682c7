/**
 * The one place where a client decides which servers are usable. It orders the servers by their status
 * (server-status.ts), moves waiting reads away from a server when a better one exists, and declares an outage only if
 * no server responds.
 *
 * A healthy client probes only the servers that it uses, so it keeps one connection. The others are probed as soon as
 * the preferred one is slow or not current.
 */
import type { ConsulServer } from '../gossip/index.ts';
import type { Random, Timer } from '../interfaces/index.ts';
import { OutageReport, type OutageReportOptions } from './outage-report.ts';
import { rebalanceDelayMs, ServerList } from './server-list.ts';
import { rank, ServerStatus, type ServerStatusOptions } from './server-status.ts';

/** The interval between periodic probes in a small cluster, in ms. */
const probeIntervalMs = 5_000;
/** The interval while no server is current, in ms. It is shorter so that the recovery is noticed promptly. */
const outageProbeIntervalMs = 1_000;
/** In a large cluster the interval grows, so that all clients together start at most this many rounds per second. */
const clusterProbesPerSecondMax = 100;

export interface ServerHealthOptions
  extends OutageReportOptions, Omit<ServerStatusOptions, 'onUpdate' | 'onSlowProbe'> {
  readonly random: Random;
  /** Returns the size of the LAN pool. */
  readonly memberCount: () => number;
  /** Called whenever a server reports a leader. */
  readonly onLeader?: () => void;
}

/** The health of the datacenter's servers as a whole. */
export type ClusterHealth = Pick<
  ServerHealth,
  'isOutage' | 'hasLeader' | 'isCurrent' | 'respondedMs' | 'checkAll' | 'onChange'
>;

export class ServerHealth {
  readonly #options: ServerHealthOptions;
  readonly #list: ServerList;
  readonly #report: OutageReport;
  readonly #statuses = new Map<string, ServerStatus>();
  readonly #listeners = new Set<() => void>();
  /** The rank of the preferred server. */
  #bestRank: number = rank.unresponsive;
  /** The latest response of a server that has since been removed (monotonic ms). */
  #removedRespondedMs = -Infinity;
  /** The timers of the periodic tasks, while they run. */
  #timers: { probe?: Timer; rebalance?: Timer } | undefined;

  constructor(options: ServerHealthOptions) {
    this.#options = options;
    this.#list = new ServerList(options.random);
    this.#report = new OutageReport(options);
  }

  /** The known servers in order of preference. */
  get servers(): readonly ConsulServer[] {
    return this.#list.all;
  }

  /** Whether no server responds to reads. */
  get isOutage(): boolean {
    return this.#bestRank === rank.unresponsive;
  }

  /** Whether a responding server has reported a leader. */
  get hasLeader(): boolean {
    return this.#all.some(({ hasLeader }) => hasLeader);
  }

  /** Whether a server is current or has not been probed yet, so that a call to the leader can succeed. */
  get isCurrent(): boolean {
    return this.#bestRank === rank.current;
  }

  /** The time of the latest response from any server (monotonic ms), or -Infinity. */
  get respondedMs(): number {
    return Math.max(this.#removedRespondedMs, ...this.#all.map(({ respondedMs }) => respondedMs));
  }

  get #all(): ServerStatus[] {
    return this.#list.all.map(({ name }) => this.#statuses.get(name)!);
  }

  /** Calls `listener` whenever the state of the best server changes, for example when an outage begins or ends. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Returns the best server that is not in `tried`. */
  next(tried?: ReadonlySet<string>): ServerStatus | undefined {
    const server = this.#list.next(tried);
    return server && this.#statuses.get(server.name);
  }

  /** Adds a server or updates its record. Returns false if the server is already known at that address. */
  add(server: ConsulServer): boolean {
    const known = this.#statuses.get(server.name);
    const old = this.#list.add(server);
    if (known !== undefined && old?.address === server.address && old.port === server.port && old.id === server.id) {
      known.server = server;
      return false;
    }
    if (old !== undefined) this.#options.pool.forget(old);
    const status = new ServerStatus(server, {
      ...this.#options,
      onUpdate: (updated) => this.#onUpdate(updated),
      onSlowProbe: () => this.checkAll(),
    });
    this.#statuses.set(server.name, status);
    this.#sort();
    if (this.#timers !== undefined && this.next() === status) void status.probe();
    return true;
  }

  /** @returns The removed server. */
  remove(name: string): ConsulServer | undefined {
    const server = this.#list.remove(name);
    if (server === undefined) return undefined;
    this.#removedRespondedMs = Math.max(this.#removedRespondedMs, this.#statuses.get(name)!.respondedMs);
    this.#statuses.delete(name);
    this.#options.pool.forget(server);
    this.#sort();
    return server;
  }

  /** Moves a server behind the others of its rank, because a call to it has failed. */
  demote({ server }: ServerStatus): void {
    this.#list.failed(server.name);
    this.#sort();
  }

  /** Moves a server before the others of its rank. */
  prefer({ server }: ServerStatus, order = this.#list.all): void {
    this.#list.reorder(order, server.name);
    this.#sort();
  }

  /** Probes every server, at a limited rate. */
  checkAll(): void {
    for (const status of this.#statuses.values()) void status.check();
  }

  /** Starts the periodic probes and the rebalancing. */
  start(): void {
    this.#timers = {};
    this.#probePeriodically();
    this.#scheduleRebalance();
  }

  /** Stops the periodic tasks and the problem reports. */
  stop(): void {
    this.#timers?.probe?.cancel();
    this.#timers?.rebalance?.cancel();
    this.#timers = undefined;
  }

  /** Forgets all servers. */
  clear(): void {
    this.#list.clear();
    this.#statuses.clear();
  }

  #onUpdate(status: ServerStatus): void {
    if (this.#statuses.get(status.server.name) !== status) return;
    this.#sort();
    const all = this.#all;
    for (const worse of all) {
      if (worse.rank === rank.current || worse.isUndecided) continue;
      // A rank from an earlier probe proves nothing, because all servers lose their leader at about the same time.
      const better = all.filter((other) => other.rank < worse.rank);
      if (better.some(({ probedMs }) => probedMs >= worse.rankedMs)) for (const move of worse.waitingReads) move();
      else for (const other of better) void other.check();
    }
    if (status.hasLeader) this.#options.onLeader?.();
    if (this.#timers !== undefined) this.#report.update(all);
  }

  #sort(): void {
    const order = this.#all.toSorted((a, b) => a.rank - b.rank);
    this.#list.reorder(order.map(({ server }) => server));
    const bestRank = order[0]?.rank ?? rank.unresponsive;
    if (bestRank === this.#bestRank) return;
    this.#bestRank = bestRank;
    if (!this.isCurrent) this.#scheduleProbes();
    for (const listener of this.#listeners) listener();
  }

  #probePeriodically(): void {
    const all = this.#all;
    for (const status of all) {
      if (status === all[0] || status.rank !== rank.current || status.waitingReads.size > 0) void status.probe();
    }
    this.#report.update(all);
    this.#scheduleProbes();
  }

  #scheduleProbes(): void {
    if (this.#timers === undefined) return;
    const { clock, memberCount } = this.#options;
    const intervalMs = this.isCurrent ? probeIntervalMs : outageProbeIntervalMs;
    const delayMs = Math.max(intervalMs, (1000 * memberCount()) / clusterProbesPerSecondMax);
    this.#timers.probe?.cancel();
    this.#timers.probe = clock.after(delayMs, () => this.#probePeriodically());
  }

  #scheduleRebalance(): void {
    if (this.#timers === undefined) return;
    const { clock, random, memberCount } = this.#options;
    const delayMs = rebalanceDelayMs(memberCount(), this.#list.size, random);
    this.#timers.rebalance = clock.after(delayMs, () => void this.#rebalance().then(() => this.#scheduleRebalance()));
  }

  /** Switches to a random server that is current. */
  async #rebalance(): Promise<void> {
    const { logger } = this.#options;
    const order = this.#list.shuffled();
    for (const { name } of order) {
      const status = this.#statuses.get(name);
      await status?.probe();
      if (status?.rank !== rank.current) continue;
      this.prefer(status, order);
      logger.debug('Rebalanced servers, new active server', { number_of_servers: order.length, active_server: name });
      return;
    }
    if (order.length > 0) logger.debug('No healthy servers during rebalance, aborting');
  }
}
