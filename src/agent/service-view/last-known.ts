/**
 * Builds the last known results: the stored lookup results that a client agent serves while no server responds. They
 * are first corrected with this host's current registrations (see local-instance-overlay.ts).
 */
import type { Clock } from '../../interfaces/index.ts';
import type { CheckServiceNode, Node, PartialResult, QueryMeta, QueryOptions } from '../../model/index.ts';
import type { ClusterHealth } from '../../router/index.ts';
import type { Authorizer } from '../../server/index.ts';
import { agedMeta, maxStaleMsOf } from '../read-store/stored-read.ts';
import { type DnsEntry, type DnsReply, readableReply } from './dns-fallback-cache.ts';
import { type LocalHost, LocalInstanceOverlay } from './local-instance-overlay.ts';
import { withTags } from './record-comparison.ts';
import type { TokenPermissionCache } from './token-permission-cache.ts';
import { type ServiceReply, type ServiceRequest, tagsOf, type ViewEntry } from './view-entry.ts';
import type { ViewTable } from './view-table.ts';

/** The metadata of a result that consists only of local registrations, which are always current. */
const localMeta: QueryMeta = { Index: 1, ...agedMeta(0, false) };

interface LastKnownOptions {
  readonly entries: ViewTable;
  readonly rights: TokenPermissionCache;
  readonly health: ClusterHealth;
  readonly clock: Clock;
  /** Whether the agent's first attempt to join its cluster is still running. */
  readonly isJoining: () => boolean;
  /** The maximum age of a last known result that `acl.down_policy` allows, in ms, or Infinity. */
  readonly ageMsMax: number;
}

export class LastKnown {
  readonly #options: LastKnownOptions;
  #local: LocalInstanceOverlay | undefined;
  /** Whether a result with local corrections has been served, and the catalog may still lack those changes. */
  #isCorrecting = false;

  constructor(options: LastKnownOptions) {
    this.#options = options;
  }

  setLocalHost(host: LocalHost): void {
    this.#local = new LocalInstanceOverlay(host, this.#options.rights);
  }

  /**
   * Whether replies from the servers must still be corrected with this host's registrations. After an outage this
   * remains true until anti-entropy has synced the local changes, so that a stopped container does not reappear in the
   * meantime.
   */
  get isCorrecting(): boolean {
    this.#isCorrecting &&= this.#local?.hasUnsyncedChanges === true;
    return this.#isCorrecting;
  }

  /**
   * Returns the result of an entry that was just fetched. If the server may lack recent changes on this host, the result
   * is corrected with the local registrations.
   */
  correctIfNeeded(entry: ViewEntry, request: ServiceRequest): ServiceReply {
    const { KnownLeader, Nodes } = entry.reply!;
    const authorizer = KnownLeader && !this.isCorrecting ? undefined : this.#authorizerOf(request);
    return entry.select(
      tagsOf(request),
      authorizer === undefined ? Nodes : this.#correct(Nodes, entry.name, authorizer),
    );
  }

  /** Returns the last known instances of a service. */
  ofService(requested: ViewEntry, request: ServiceRequest): ServiceReply | undefined {
    const whole = this.#options.entries.find(requested.token, requested.name);
    const isUsable = requested.dropReason === undefined && requested.currentMs >= (whole?.currentMs ?? -Infinity);
    const entry = isUsable ? requested : whole;
    const authorizer = this.#authorizerOf(request);
    if (entry?.reply === undefined || authorizer === undefined) return undefined;
    const meta = this.#metaIfFreshEnough(entry.currentMs, request);
    return (
      meta && { ...entry.select(tagsOf(request), this.#correct(entry.reply.Nodes, entry.name, authorizer)), ...meta }
    );
  }

  /**
   * Returns this host's instances of a service whose other instances are unknown. The result is only for DNS, because an
   * HTTP client would take it for the complete list.
   */
  ofLocalInstances(request: ServiceRequest): (ServiceReply & PartialResult) | undefined {
    const authorizer = this.#authorizerOf(request);
    if (authorizer === undefined || !this.#mayServeLocally() || this.#options.isJoining()) return undefined;
    const Nodes = withTags(this.#correct([], request.ServiceName.toLowerCase(), authorizer), tagsOf(request));
    return Nodes.length > 0 ? { ...localMeta, Nodes, isPartial: true } : undefined;
  }

  /** Returns the last known result of a DNS lookup other than a plain service lookup, for example a node lookup. */
  ofDnsLookup(entry: DnsEntry): DnsReply | undefined {
    const { request } = entry;
    const authorizer = this.#authorizerOf(request);
    if (authorizer === undefined) return undefined;
    let reply = entry.dropReason === undefined ? entry.reply : undefined;
    let currentMs = reply === undefined ? -Infinity : entry.currentMs;
    if ('Node' in request) {
      const newer = this.#findNode(entry.token, request.Node.toLowerCase(), currentMs);
      if (newer !== undefined) reply = { ...localMeta, NodeServices: { Node: newer.node, Services: new Map() } };
      currentMs = newer?.currentMs ?? currentMs;
    }
    const meta = reply && this.#metaIfFreshEnough(currentMs, request);
    return (
      meta && { ...readableReply(reply!, authorizer, (rows) => this.#correct(rows, undefined, authorizer)), ...meta }
    );
  }

  /**
   * Returns the newest record of a node that is newer than `sinceMs`. An SRV response can name any node of a stored
   * service, and the DNS client then looks up that node.
   */
  #findNode(token: string, name: string, sinceMs: number): { node: Node; currentMs: number } | undefined {
    const own = this.#local?.node;
    if (own?.Node.toLowerCase() === name && this.#mayServeLocally()) {
      return { node: own, currentMs: this.#options.clock.monotonicMs() };
    }
    let newest: { node: Node; currentMs: number } | undefined;
    for (const { reply, currentMs } of this.#options.entries.entries(token)) {
      if (currentMs <= (newest?.currentMs ?? sinceMs)) continue;
      const row = reply?.Nodes.find(({ Node }) => Node.Node.toLowerCase() === name);
      if (row !== undefined) newest = { node: row.Node, currentMs };
    }
    return newest;
  }

  #authorizerOf({ Token = '' }: QueryOptions): Authorizer | null | undefined {
    return this.#options.rights.of(Token);
  }

  #correct(
    rows: readonly CheckServiceNode[],
    service: string | undefined,
    authorizer: Authorizer | null,
  ): readonly CheckServiceNode[] {
    this.#isCorrecting = true;
    return this.#local?.correct(rows, service, authorizer) ?? rows;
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
