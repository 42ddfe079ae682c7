/**
 * The service view is a client agent's local copy of the services that its host looks up. It is a policy of the read
 * store, and serves the service reads that allow stale results:
 *
 * - A frequently read service is watched: a blocking query keeps it up to date, so reads need no RPC (watch-credit.ts).
 * - Other services are fetched for each read, and their last result is kept for an outage (outage-fallback.ts,
 *   last-known.ts).
 * - After a write by this agent, the next read of each affected service goes to a server (own-writes.ts).
 *
 * Reads with default or strong consistency always go to a server. If an instance in such a reply is unchanged, the view
 * returns its stored object instead, so that the object's cached encoding is reused.
 */
import type { Clock, Metrics, ProblemReporter, Random } from '../../interfaces/index.ts';
import { type Generation, nsPerMs, type ViewRead } from '../../lib/index.ts';
import {
  aclNotFound,
  CallError,
  type CallName,
  type CallReply,
  type CallRequest,
  type DCRequest,
  failedWith,
  isAclDenial,
  type NamedCaller,
} from '../../model/index.ts';
import type { ClusterHealth } from '../../router/index.ts';
import { cacheUnusedMs } from '../agent-cache.ts';
import type { ReadStore } from '../read-store/read-store.ts';
import { agedMeta, maxStaleMsOf } from '../read-store/stored-read.ts';
import { DnsFallbackCache, type DnsMethod, type DnsReply, isDnsMethod } from './dns-fallback-cache.ts';
import { LastKnown } from './last-known.ts';
import type { LocalHost } from './local-instance-overlay.ts';
import { OutageFallback } from './outage-fallback.ts';
import { type Changes, changesOf, OwnWrites } from './own-writes.ts';
import { type ResolvedToken, TokenPermissionCache } from './token-permission-cache.ts';
import { type ServiceReply, type ServiceRequest, serviceMethod, tagsOf, type ViewEntry } from './view-entry.ts';
import { ViewTable } from './view-table.ts';
import { WatchCredit } from './watch-credit.ts';

/**
 * The time after which a read fetches a watched entry again, in ms. `acl.token_ttl` is used instead if it is shorter.
 * The watch alone is not enough, because a blocking query does not return when ACLs change. On Consul's servers, it
 * also misses some catalog changes.
 */
const refreshMs = 30_000;
/** A watched entry is served without a request up to this age, in ms. */
const ageMsMax = 5000;
/** The same limit for the result of a blocking read, in ms. Template renderers reject results that are 2 s old. */
const blockingAgeMsMax = 1000;
/** A cached response repeats its `X-Consul-LastContact` until the entry's age exceeds that by this much, in ms. */
const cachedAgeErrorMsMax = 1000;
/**
 * A read with a smaller `max_stale` than this always goes to a server, in ms. A watch would often be too old for it,
 * because the age of an entry includes the lag of its server.
 */
const maxStaleMsMin = 15_000;
/** The maximum total length of the token, name and tags of a read, in characters. Longer reads bypass the view. */
const keyLengthMax = 1024;
/** The maximum jitter of a blocking read as a fraction of its wait time. It is the same as on the servers. */
const waitJitterFraction = 1 / 16;
/**
 * Matches the RPCs for which the error `ACL not found` always refers to the caller's token. In other RPCs, the error
 * can refer to a different token.
 */
const singleTokenMethods = /^(?:Catalog|Health|KVS|Session|Txn)\./;

const hitCounter: readonly string[] = ['service_view', 'hit'];
const missCounter: readonly string[] = ['service_view', 'miss'];
const watchesGauge: readonly string[] = ['service_view', 'watches'];
const entriesGauge: readonly string[] = ['service_view', 'entries'];
const bytesGauge: readonly string[] = ['service_view', 'bytes'];

interface ServiceViewOptions {
  readonly store: ReadStore;
  readonly health: ClusterHealth;
  readonly isJoining: () => boolean;
  readonly isEnabled: () => boolean;
  readonly datacenter: string;
  readonly nodeName: string;
  readonly acl: {
    /** Omitted if ACLs are disabled on this agent. */
    readonly resolve?: ((token: string) => Promise<ResolvedToken>) | undefined;
    readonly tokenTtlMs: number;
    /** Whether `acl.down_policy` denies access once the TTL has passed during an outage. */
    readonly deniesWhenDown: boolean;
  };
  /** The default and the maximum wait time of a blocking read, in ms. */
  readonly defaultQueryTimeMs: number;
  readonly maxQueryTimeMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
  readonly problems: ProblemReporter;
}

export class ServiceView implements NamedCaller {
  readonly #options: ServiceViewOptions;
  readonly #clock: Clock;
  readonly #refreshMs: number;
  readonly #entries: ViewTable;
  readonly #dnsResults: DnsFallbackCache;
  readonly #credit: WatchCredit;
  readonly #rights: TokenPermissionCache;
  readonly #ownWrites: OwnWrites;
  readonly #outage: OutageFallback;
  readonly #lastKnown: LastKnown;

  constructor(options: ServiceViewOptions) {
    const { store, health, clock, random, nodeName, acl } = options;
    this.#options = options;
    this.#clock = clock;
    this.#refreshMs = Math.min(refreshMs, acl.tokenTtlMs);
    this.#ownWrites = new OwnWrites(clock, nodeName);
    this.#entries = new ViewTable(store, nodeName, {
      prefersLeader: (entry) => this.#ownWrites.needsLeader(entry, clock.monotonicMs()),
      // The permissions are checked with every reply, because a service that keeps changing is updated only by its watch.
      authorize: ({ token }) => this.#rights.check(token),
      onResize: () => this.#reportSize(),
    });
    this.#dnsResults = new DnsFallbackCache(store, { authorize: ({ token }) => this.#rights.check(token) });
    this.#credit = new WatchCredit(this.#entries, clock, random);
    this.#rights = new TokenPermissionCache({
      resolve: acl.resolve,
      ttlMs: acl.tokenTtlMs,
      clock,
      onChange: (token) => {
        for (const entry of this.#entries.watched) if (entry.token === token) entry.markOutdated();
      },
    });
    this.#outage = new OutageFallback(options);
    this.#lastKnown = new LastKnown({
      ...options,
      entries: this.#entries,
      rights: this.#rights,
      ageMsMax: acl.resolve !== undefined && acl.deniesWhenDown ? acl.tokenTtlMs : Infinity,
    });
    // The local corrections of a result start and end with the health of the servers.
    health.onChange(() => {
      for (const entry of this.#entries.watched) entry.notify();
    });
  }

  call<M extends CallName>(method: M, request: CallRequest<M>, signal?: AbortSignal): Promise<CallReply<M>> {
    const { store, isEnabled } = this.#options;
    if (!isEnabled()) return store.call(method, request, signal);
    if (method === serviceMethod && this.#isPlainRead(request as ServiceRequest)) {
      return this.#read(request as ServiceRequest, signal);
    }
    const changes = changesOf(method, request);
    return changes === undefined ? store.call(method, request, signal) : this.#write(method, request, changes, signal);
  }

  /**
   * Returns an RPC caller for the DNS server. This view serves the service lookups that it supports.
   * @param agentCache is set for `dns_config.use_cache`. The view then watches a service from its first lookup, and the
   * agent cache serves all other lookups. Without it, those lookups go to the servers, and the results of node lookups
   * and similar reads are stored for use during an outage.
   */
  dnsCaller(agentCache?: NamedCaller): NamedCaller {
    return {
      call: <M extends CallName>(method: M, request: CallRequest<M>, signal?: AbortSignal): Promise<CallReply<M>> => {
        const { store, isEnabled, datacenter } = this.#options;
        const { AllowStale, Datacenter } = request as DCRequest;
        const usesView = isEnabled() && AllowStale === true && Datacenter === datacenter;
        if (usesView && method === serviceMethod && this.#isPlainRead(request as ServiceRequest)) {
          const entry = this.#entries.entryFor(request as ServiceRequest);
          if (agentCache === undefined) return this.#readStale(entry, request as ServiceRequest, 'dns');
          if (this.#credit.hasRoomFor(entry)) return this.#readAndKeep(entry, request as ServiceRequest);
        }
        if (agentCache !== undefined) return agentCache.call(method, request, signal);
        if (!usesView || !isDnsMethod(method)) return store.call(method, request, signal);
        return this.#readForDns(method, request as CallRequest<DnsMethod>);
      },
    };
  }

  /**
   * Returns the cache generation that tells the HTTP and DNS response caches how long a response about the service
   * stays valid. Returns undefined if a read of the service would need a server.
   */
  generationOf({ service, token, maxStaleMs }: ViewRead): Generation | undefined {
    const entry = maxStaleMs < maxStaleMsMin ? undefined : this.#entries.find(token, service);
    if (entry === undefined || !this.#isServable(entry, ageMsMax)) return undefined;
    const { version } = entry;
    const limitMs = Math.min(ageMsMax, this.#clock.monotonicMs() - entry.currentMs + cachedAgeErrorMsMax);
    return {
      isCurrent: () => entry.version === version && this.#isServable(entry, limitMs),
      onHit: () => this.#hit(entry, this.#clock.monotonicMs()),
    };
  }

  /**
   * Gives the view access to this agent's own registrations. It is a setter because they are created after the view.
   */
  setLocalHost(host: LocalHost): void {
    const { state } = host;
    this.#lastKnown.setLocalHost(host);
    // A local change invalidates the affected entries immediately. Waiting for its sync to the catalog would not work
    // during an outage.
    state.onChange((serviceId, needsSync) => {
      if (!needsSync) return;
      const service = state.services.get(serviceId)?.service.Service;
      this.#entries.invalidate(this.#ownWrites.affectedBy([{ node: this.#options.nodeName, serviceId, service }]));
      if (this.#options.health.isCurrent && !this.#lastKnown.isCorrecting) return;
      // The stored reply does not show whether a corrected result contains the changed instance.
      for (const entry of this.#entries.watched) entry.notify();
    });
  }

  /** Marks all watched entries as outdated. Call this after a snapshot was restored through this agent. */
  stateReplaced(): void {
    this.#ownWrites.recordCommitted('all');
    this.#entries.invalidate(() => true);
  }

  /** Ends all watches and discards all results. Call this when the view is disabled or the agent stops. */
  clear(): void {
    this.#drop(undefined, new CallError('the service view was cleared'));
    this.#outage.clearProblem();
  }

  /** Discards the results stored for a token if `error` shows that the servers have rejected it. */
  dropIfRefused(token: string, error: unknown): void {
    if (!isAclDenial(error)) return;
    this.#rights.forget(token);
    this.#drop(token, error as Error);
  }

  /** Discards the results stored for a token if an RPC to this datacenter fails because the token does not exist. */
  dropIfTokenUnknown(method: CallName, request: Partial<DCRequest>, error: unknown): void {
    if (!singleTokenMethods.test(method) || !failedWith(error, aclNotFound)) return;
    if (request.Datacenter === this.#options.datacenter) this.dropIfRefused(request.Token ?? '', error);
  }

  /** Returns whether the view can serve a request: it must be for this datacenter and use no filter other than tags. */
  #isPlainRead(request: ServiceRequest): boolean {
    const { Datacenter, Token = '', ServiceName, Connect, Ingress, Filter, NodeMetaFilters, Source } = request;
    if (Datacenter !== this.#options.datacenter || Connect || Ingress) return false;
    if (Filter || NodeMetaFilters || Source || request.HealthFilterType) return false;
    return tagsOf(request).reduce((sum, tag) => sum + tag.length, Token.length + ServiceName.length) <= keyLengthMax;
  }

  #read(request: ServiceRequest, signal: AbortSignal | undefined): Promise<ServiceReply> {
    if (request.AllowStale !== true) return this.#readFromServer(request, signal);
    if ((request.MinQueryIndex ?? 0) <= 0) return this.#readStale(this.#entries.entryFor(request), request, 'plain');
    if (maxStaleMsOf(request) < maxStaleMsMin) return this.#readFromServer(request, signal);
    return this.#readBlocking(request, signal);
  }

  /** Sends a read to a server with its own consistency mode and wait time. */
  async #readFromServer(request: ServiceRequest, signal: AbortSignal | undefined): Promise<ServiceReply> {
    const { MinQueryIndex = 0 } = request;
    const lookup = { ...request, AllowStale: false };
    const known = this.#entries.entryFor(lookup);
    const sent = MinQueryIndex > 0 ? { ...request, MinQueryIndex: known.serverIndexOf(MinQueryIndex) } : request;
    const sentMs = this.#clock.monotonicMs();
    const reply = await this.#options.store.call(serviceMethod, sent, signal, known.history);
    const entry = known.dropReason === undefined ? known : this.#entries.entryFor(lookup);
    this.#entries.update(entry, reply, sentMs);
    return { ...entry.select([]), KnownLeader: reply.KnownLeader, LastContact: reply.LastContact };
  }

  #readStale(entry: ViewEntry, request: ServiceRequest, kind: 'plain' | 'blocking' | 'dns'): Promise<ServiceReply> {
    const acceptsWatched = maxStaleMsOf(request) >= maxStaleMsMin;
    const limitMs = kind === 'blocking' ? blockingAgeMsMax : ageMsMax;
    if (acceptsWatched && this.#isServable(entry, limitMs)) return Promise.resolve(this.#serveWatched(entry, request));
    return this.#outage.read(
      async () => {
        // If only its age keeps the entry from being served, a probe is cheaper than fetching the entry again.
        if (acceptsWatched && this.#isServable(entry, Infinity)) {
          await entry.watch!.confirm();
          if (this.#isServable(entry, limitMs)) return this.#serveWatched(entry, request);
        }
        await this.#fetch(entry, acceptsWatched);
        return this.#lastKnown.correctIfNeeded(entry, request);
      },
      () =>
        this.#lastKnown.ofService(entry, request) ??
        (kind === 'dns' ? this.#lastKnown.ofLocalInstances(request) : undefined),
    );
  }

  /** Serves a DNS lookup, and keeps the service watched for as long as the agent cache would. */
  async #readAndKeep(entry: ViewEntry, request: ServiceRequest): Promise<ServiceReply> {
    const reply = await this.#readStale(entry, request, 'dns');
    entry.usage.keptUntilMs = this.#clock.monotonicMs() + cacheUnusedMs;
    if (entry.reply !== undefined) this.#credit.start(entry);
    return reply;
  }

  /**
   * Serves a blocking read by waiting in this agent for the entry to change. All blocking reads of a service thus share
   * one query on the servers, and they see local changes during an outage.
   */
  async #readBlocking(request: ServiceRequest, signal: AbortSignal | undefined): Promise<ServiceReply> {
    const { isEnabled, random, defaultQueryTimeMs, maxQueryTimeMs } = this.#options;
    const { MinQueryIndex = 0, MaxQueryTime = 0 } = request;
    const waitMs = Math.min(MaxQueryTime > 0 ? MaxQueryTime / nsPerMs : defaultQueryTimeMs, maxQueryTimeMs);
    const deadlineMs = this.#clock.monotonicMs() + waitMs * (1 + random.next() * waitJitterFraction);
    for (let previousIndex = 0; ;) {
      const entry = this.#entries.entryFor(request);
      const reply = await this.#readStale(entry, request, previousIndex === 0 ? 'plain' : 'blocking');
      signal?.throwIfAborted();
      const remainingMs = deadlineMs - this.#clock.monotonicMs();
      // The reply is also returned if the index has decreased. The servers' state was then replaced, for example by a
      // snapshot restore, so waiting for the client's index is pointless.
      if (reply.Index > MinQueryIndex || reply.Index < previousIndex || remainingMs <= 0) return reply;
      previousIndex = reply.Index;
      if (!isEnabled() || entry.dropReason !== undefined) {
        return await this.#readFromServer({ ...request, MaxQueryTime: Math.ceil(remainingMs) * nsPerMs }, signal);
      }
      const changed = entry.hasUnreadReply ? undefined : entry.waitForChange(this.#clock, remainingMs, signal);
      this.#credit.start(entry);
      await changed;
    }
  }

  #readForDns(method: DnsMethod, request: CallRequest<DnsMethod>): Promise<DnsReply> {
    const entry = this.#dnsResults.entryFor(method, request);
    return this.#outage.read(
      () => this.#dnsResults.fetch(entry).then(() => entry.reply!),
      () => this.#lastKnown.ofDnsLookup(entry),
    );
  }

  async #write<M extends CallName>(
    method: M,
    request: CallRequest<M>,
    changes: Changes,
    signal: AbortSignal | undefined,
  ): Promise<CallReply<M>> {
    try {
      const reply = await this.#options.store.call(method, request, signal);
      this.#ownWrites.recordCommitted(changes);
      const { Node, Token = '', Service } = request as CallRequest<'Catalog.Register'>;
      // This caches the token's permissions while the servers are reachable. During a later outage, lookups return a
      // new local instance only if its token has permission to register it.
      if (method === 'Catalog.Register' && Node === this.#options.nodeName && Service) void this.#rights.check(Token);
      return reply;
    } finally {
      // The entries are also invalidated after an error, because the servers may have applied the write anyway.
      this.#entries.invalidate(this.#ownWrites.affectedBy(changes));
      this.#dnsResults.invalidate(() => true);
    }
  }

  /** Returns whether an entry may be served without contacting a server. */
  #isServable(entry: ViewEntry, limitMs: number): boolean {
    if (entry.watch?.isHealthy !== true || entry.isOutdated || entry.isSuperseded) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - entry.fetchedMs >= this.#refreshMs || nowMs - entry.currentMs >= limitMs) return false;
    return !this.#lastKnown.isCorrecting && this.#rights.of(entry.token) !== undefined;
  }

  #serveWatched(entry: ViewEntry, request: ServiceRequest): ServiceReply {
    const nowMs = this.#clock.monotonicMs();
    const meta = agedMeta(nowMs - entry.currentMs, true);
    this.#hit(entry, nowMs);
    return Object.assign(entry.select(tagsOf(request)), meta);
  }

  #hit(entry: ViewEntry, nowMs: number): void {
    this.#options.metrics.count(hitCounter);
    this.#credit.recordHit(entry, nowMs);
  }

  async #fetch(entry: ViewEntry, earnsCredit: boolean): Promise<void> {
    this.#options.metrics.count(missCounter);
    const { index, fetchedMs } = entry;
    const intervalMs = this.#clock.monotonicMs() - fetchedMs;
    const isShared = await this.#entries.fetch(entry);
    if (!entry.reply!.KnownLeader) this.#credit.abandon(entry);
    else if (earnsCredit && !isShared && !this.#lastKnown.isCorrecting) {
      const outcome = entry.index === index ? 'unchanged' : 'changed';
      this.#credit.recordMiss(entry, intervalMs >= this.#refreshMs ? 'expired' : outcome, intervalMs);
    }
  }

  /** Removes the results that were read with `token`, or all results. */
  #drop(token: string | undefined, reason: Error): void {
    for (const entry of this.#entries.entries(token)) this.#entries.drop(entry, reason);
    for (const entry of this.#dnsResults.entries(token)) this.#dnsResults.drop(entry, reason);
  }

  #reportSize(): void {
    const { metrics } = this.#options;
    metrics.gauge(watchesGauge, this.#entries.watched.size);
    metrics.gauge(entriesGauge, this.#entries.size);
    metrics.gauge(bytesGauge, this.#entries.bytes);
  }
}
