/**
 * Builds the last known results: the stored lookup results that a client agent serves while no server responds. They
 * are first corrected with this host's current registrations (see local-instance-overlay.ts).
 */
import type { Clock } from '../../base/interfaces/index.ts';
import type { Node, PartialResult, QueryMeta, QueryOptions } from '../../base/model/index.ts';
import type { ServerHealth } from '../../cluster/router/index.ts';
import { agedMeta, maxStaleMsOf } from '../read-store/stored-read.ts';
import { type DnsEntry, type DnsReply, readableReply } from './dns-fallback-cache.ts';
import type { LocalInstanceOverlay } from './local-instance-overlay.ts';
import { type Rows, withTags } from './record-comparison.ts';
import type { TokenPermissionCache } from './token-permission-cache.ts';
import { type ServiceReply, type ServiceRequest, tagsOf, type ViewEntry } from './view-entry.ts';
import type { ViewTable } from './view-table.ts';

/** The metadata of a result that consists only of local registrations, which are always current. */
const localMeta: QueryMeta = { Index: 1, ...agedMeta(0, false) };

interface LastKnownOptions {
  readonly entries: ViewTable;
  readonly rights: TokenPermissionCache;
  readonly overlay: LocalInstanceOverlay;
  readonly health: ServerHealth;
  readonly clock: Clock;
  /** Whether the agent's first attempt to join its cluster is still running. */
  readonly isJoining: () => boolean;
  /** The maximum age of a last known result that `acl.down_policy` allows, in ms, or Infinity. */
  readonly ageMsMax: number;
}

export class LastKnown {
  readonly #options: LastKnownOptions;

  constructor(options: LastKnownOptions) {
    this.#options = options;
  }

  /** Returns whether the local registrations make a difference to the entry's result, or have made one. */
  isAffectedLocally(entry: ViewEntry): boolean {
    const { overlay, rights } = this.#options;
    const authorizer = rights.of(entry.token);
    if (entry.reply === undefined || authorizer === undefined) return entry.isCorrected;
    return entry.isCorrected || overlay.wouldCorrect(entry.reply.Nodes, entry.name, authorizer);
  }

  /** Returns the result of a fetched entry, with local corrections if the server may lack recent local changes. */
  correctIfNeeded(entry: ViewEntry, request: ServiceRequest): ServiceReply {
    const { KnownLeader, Nodes } = entry.reply!;
    const authorizer =
      KnownLeader && !this.#options.overlay.isCorrecting ? undefined : this.#options.rights.of(entry.token);
    const rows = authorizer === undefined ? Nodes : this.#options.overlay.correct(Nodes, entry.name, authorizer);
    return entry.select(tagsOf(request), rows);
  }

  /** Returns the last known instances of a service. */
  ofService(requested: ViewEntry, request: ServiceRequest): ServiceReply | undefined {
    const whole = this.#options.entries.find(requested.token, requested.name);
    const isUsable = requested.dropReason === undefined && requested.currentMs >= (whole?.currentMs ?? -Infinity);
    const entry = isUsable ? requested : whole;
    const authorizer = this.#options.rights.of(request.Token ?? '');
    if (entry?.reply === undefined || authorizer === undefined) return undefined;
    this.#options.entries.catchUp(entry);
    const meta = this.#metaIfFreshEnough(entry.currentMs, request);
    if (meta === undefined) return undefined;
    return {
      ...entry.select(tagsOf(request), this.#options.overlay.correct(entry.reply.Nodes, entry.name, authorizer)),
      ...meta,
    };
  }

  /** Returns this host's instances of a service. It is only for DNS, because HTTP clients take a list as complete. */
  ofLocalInstances(request: ServiceRequest): (ServiceReply & PartialResult) | undefined {
    const authorizer = this.#options.rights.of(request.Token ?? '');
    if (authorizer === undefined || !this.#mayServeLocally() || this.#options.isJoining()) return undefined;
    const Nodes = withTags(
      this.#options.overlay.correct([], request.ServiceName.toLowerCase(), authorizer),
      tagsOf(request),
    );
    return Nodes.length > 0 ? { ...localMeta, Nodes, isPartial: true } : undefined;
  }

  /** Returns the last known result of a DNS lookup other than a plain service lookup, for example a node lookup. */
  ofDnsLookup(entry: DnsEntry): DnsReply | undefined {
    const { request } = entry;
    const authorizer = this.#options.rights.of(request.Token ?? '');
    if (authorizer === undefined) return undefined;
    const stored = entry.dropReason === undefined && entry.reply !== undefined ? entry : undefined;
    const newer = 'Node' in request ? this.#findNode(entry.token, request.Node.toLowerCase(), stored) : undefined;
    const reply = newer ? { ...localMeta, NodeServices: { Node: newer.node, Services: new Map() } } : stored?.reply;
    const meta = this.#metaIfFreshEnough((newer ?? entry).currentMs, request);
    const correct = (rows: Rows): Rows => this.#options.overlay.correct(rows, undefined, authorizer);
    return reply && meta && { ...readableReply(reply, authorizer, correct), ...meta };
  }

  /** Returns a node's newest record if it is newer than `stored`. DNS clients look up the targets of SRV records. */
  #findNode(token: string, name: string, stored: DnsEntry | undefined): { node: Node; currentMs: number } | undefined {
    const own = this.#options.overlay.node;
    if (own.Node.toLowerCase() === name && this.#mayServeLocally()) {
      return { node: own, currentMs: this.#options.clock.monotonicMs() };
    }
    let newest: { node: Node; currentMs: number } | undefined;
    for (const { reply, currentMs } of this.#options.entries.entries(token)) {
      if (currentMs <= ((newest ?? stored)?.currentMs ?? -Infinity)) continue;
      const row = reply?.Nodes.find(({ Node }) => Node.Node.toLowerCase() === name);
      if (row !== undefined) newest = { node: row.Node, currentMs };
    }
    return newest;
  }

  /** Local registrations have no age, but `acl.down_policy` limits the age of the permissions that filter them. */
  #mayServeLocally(): boolean {
    const { clock, health, ageMsMax } = this.#options;
    return clock.monotonicMs() - health.respondedMs <= ageMsMax;
  }

  #metaIfFreshEnough(currentMs: number, request: QueryOptions): Omit<QueryMeta, 'Index'> | undefined {
    const { clock, ageMsMax } = this.#options;
    const ageMs = clock.monotonicMs() - currentMs;
    return ageMs <= Math.min(ageMsMax, maxStaleMsOf(request)) ? agedMeta(ageMs, false) : undefined;
  }
}
