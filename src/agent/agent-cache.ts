/**
 * The agent's cache of RPC results. Concurrent readers of an entry share one fetch.
 *
 * Most entries refresh in the background through a blocking query, which stays open while the entry is in use. A read
 * therefore needs no RPC and reflects the latest write. Two RPC methods do not support blocking queries. For these
 * methods, the cache stores the last result, and the caller sets a maximum age.
 *
 * With ACLs, an entry is valid only for the permissions that it was fetched with. Every read resolves its token, and a
 * blocking read resolves it again after waiting. A prepared query can store its own token, which only the servers know,
 * so its result is fetched again after the token TTL.
 */
import { Backoff, type Clock, type Metrics, type Random, sleep, type Timer } from '../interfaces/index.ts';
import {
  type CacheControl,
  type CachedCall,
  type CachedCaller,
  type CachedReply,
  CallError,
  type CallName,
  type CallReply,
  type CallRequest,
  type NamedCaller,
  queryNotFound,
  type QueryOptions,
} from '../model/index.ts';
import { isServerFault } from '../router/index.ts';
import { type Authorizer, callPermissions } from '../server/index.ts';
import { isAclDenial } from './security/acl-settings.ts';

/** Whether an entry refreshes in the background or keeps the value that was last fetched. */
type Kind = 'refreshed' | 'kept';

const kinds: Readonly<Record<CachedCall, Kind>> = {
  'Catalog.ListDatacenters': 'kept',
  'Catalog.ListServices': 'refreshed',
  'Catalog.NodeServices': 'refreshed',
  'Catalog.ServiceNodes': 'refreshed',
  'ConnectCA.Roots': 'refreshed',
  'DiscoveryChain.Get': 'refreshed',
  'Health.ServiceNodes': 'refreshed',
  'Intention.Match': 'refreshed',
  'PreparedQuery.Execute': 'kept',
};

/**
 * The maximum number of entries; the least recently read one is evicted. Each refreshing entry holds a blocking query.
 */
export const cacheEntriesMax = 10_000;
/**
 * The maximum length of a cache key, in characters. Requests with a longer key are not cached, which limits the memory
 * that the keys use.
 */
const keyLengthMax = 2048;
/** An entry is evicted if it has not been read for this long, in ms. */
export const cacheUnusedMs = 72 * 3_600_000;
/** The interval of the scan for unused entries, in ms. */
const sweepMs = 3_600_000;
/** The wait time of a refresh query, in ns. It is the maximum that servers allow. */
const refreshWaitNs = 600e9;
/** The backoff after a failed refresh, in ms. It doubles with each failure, up to the maximum. */
const retryMs = 1_000;
const retryMsMax = 60_000;
/** The maximum backoff while the servers are unavailable, in ms. It is short so that their recovery is noticed soon. */
const outageRetryMsMax = 3_000;
/** The delay before the next refresh if a blocking query returned no change, in ms. It prevents a busy loop. */
const idlePauseMs = 1_000;
/**
 * The time that a read waits for the servers to authorize a cached result again, in ms. It is shorter than the timeout
 * of a DNS client, so that the client still gets the cached result during an outage.
 */
const reauthorizeWaitMs = 1_000;
const nsPerMs = 1e6;

/** The limits from the `cache` block of the configuration. A reload may change them. */
interface AgentCacheLimits {
  /** The maximum fetches per second of one entry, or Infinity for no limit. */
  readonly entryFetchRate: number;
  readonly entryFetchMaxBurst: number;
}

export interface AgentCacheOptions {
  readonly caller: NamedCaller;
  /** Returns a token's current permissions, or null while the servers have ACLs disabled. Omitted without ACLs. */
  readonly resolveToken?: (secret: string) => Promise<Authorizer | null>;
  /** The time after which the servers must authorize a cached prepared query result again, in ms. */
  readonly tokenTtlMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
  readonly limits: () => AgentCacheLimits;
  /** The default and the maximum wait time of a blocking read, in ms. */
  readonly defaultQueryTimeMs: number;
  readonly maxQueryTimeMs: number;
}

/** The reply of any cached call. The entry's method determines the actual type. */
type Reply = CallReply<CachedCall>;

/**
 * The permissions of a token. The value is `unresolved` if this datacenter rejects the token, for example after its
 * deletion.
 */
type Permissions = Authorizer | null | 'unresolved';

/** The error that interrupts the readers of an entry when the permissions of the entry's token have changed. */
class PermissionsChanged extends Error {}

interface Entry {
  readonly key: string;
  readonly kind: Kind;
  /** The token whose permissions are checked, or null if the entry needs no check. */
  readonly token: string | null;
  rights: Authorizer | null;
  readonly fetch: (options: QueryOptions, signal: AbortSignal) => Promise<Reply>;
  /** Aborted when the entry is removed from the cache, which cancels the entry's fetches. */
  readonly dropped: AbortController;
  readonly waiters: Set<() => void>;
  value: { readonly reply: Reply; readonly index: number; readonly fetchedMs: number } | null;
  /** The fetch in flight. */
  fetching: Promise<void> | null;
  /** The time at which the entry lost contact with the servers, or null while its refresh query is open. */
  lostContactMs: number | null;
  lastReadMs: number;
  /** The time at which the servers last returned the value, or failed to respond when asked to authorize it again. */
  authorizedMs: number;
  /** The time at which the token bucket that limits the entry's fetch rate is full again. */
  bucketFullMs: number;
}

export class AgentCache implements CachedCaller {
  readonly #options: AgentCacheOptions;
  /** The entries by key, with the most recently read one last. */
  readonly #entries = new Map<string, Entry>();
  #sweep: Timer | null = null;
  #stopped = false;

  constructor(options: AgentCacheOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#entries.size;
  }

  async read<M extends CachedCall>(
    method: M,
    request: CallRequest<M>,
    control: CacheControl = {},
    signal?: AbortSignal,
  ): Promise<CachedReply<M>> {
    if (this.#stopped) throw stopped();
    const key = keyOf(method, request);
    if (key.length > keyLengthMax) {
      return { reply: await this.#options.caller.call(method, request, signal), hit: false, ageMs: 0 };
    }
    const result = this.#isChecked(method)
      ? await this.#readAuthorized(key, method, request, control, signal)
      : await this.#readEntry(this.#entryOf(key, method, request, null), request, control, signal);
    this.#options.metrics.count(['cache', method, result.hit ? 'hit' : 'miss']);
    // The reply has the type of this method's reply, because the method name is part of the cache key.
    return { ...result, reply: result.reply };
  }

  /**
   * Returns a caller that serves cacheable methods from the cache and forwards all others.
   * @param maxAgeMs the maximum age of entries that do not refresh in the background, or 0 for no limit.
   */
  asCaller(maxAgeMs: () => number): NamedCaller {
    return {
      call: async <M extends CallName>(
        method: M,
        request: CallRequest<M>,
        signal?: AbortSignal,
      ): Promise<CallReply<M>> => {
        if (!isCached(method)) return await this.#options.caller.call(method, request, signal);
        const limit = maxAgeMs();
        const { reply } = await this.read(
          method,
          request as CallRequest<never>,
          limit > 0 ? { maxAgeMs: limit } : {},
          signal,
        );
        return reply;
      },
    };
  }

  /** Aborts all open queries and rejects the waiting readers. */
  stop(): void {
    this.#stopped = true;
    this.#sweep?.cancel();
    for (const entry of this.#entries.values()) this.#drop(entry, stopped());
  }

  /**
   * Reads an entry with the permissions of the request's token. The request bypasses the cache if those permissions
   * change during the read. It also bypasses the cache if this datacenter cannot resolve the token, because the token
   * may be valid in another datacenter.
   */
  async #readAuthorized<M extends CachedCall>(
    key: string,
    method: M,
    request: CallRequest<M>,
    control: CacheControl,
    signal: AbortSignal | undefined,
  ): Promise<CachedReply<CachedCall>> {
    const { Token = '', MinQueryIndex = 0 }: QueryOptions = request;
    const uncached = async (sent: CallRequest<M>): Promise<CachedReply<CachedCall>> => {
      const reply = (await this.#options.caller.call(method, sent, signal)) as Reply;
      return { reply, hit: false, ageMs: 0 };
    };
    const rights = await this.#revalidate(key, Token);
    if (rights === 'unresolved') return await uncached(request);
    const entry = this.#entryOf(key, method, request, rights);
    try {
      const result = await this.#readEntry(entry, request, control, signal);
      if (result.hit || MinQueryIndex === 0) return result;
      await this.#revalidate(key, Token);
      if (!entry.dropped.signal.aborted) return result;
    } catch (error) {
      if (!(entry.dropped.signal.reason instanceof PermissionsChanged)) throw error;
    }
    return await uncached({ ...request, MinQueryIndex: undefined });
  }

  #isChecked(method: CachedCall): boolean {
    return this.#options.resolveToken !== undefined && callPermissions[method].kind !== 'public';
  }

  /**
   * Resolves the token again and evicts the cache entry if the token's permissions have changed. The permissions are
   * compared by identity, because the resolver returns the same object while they are unchanged.
   */
  async #revalidate(key: string, token: string): Promise<Permissions> {
    const rights = (await this.#options.resolveToken?.(token).catch((): Permissions => 'unresolved')) ?? null;
    if (this.#stopped) throw stopped();
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.rights === rights) return rights;
    if (rights !== 'unresolved' && isUnrestricted(rights)) entry.rights = rights;
    else this.#drop(entry, new PermissionsChanged());
    return rights;
  }

  #readEntry(
    entry: Entry,
    request: QueryOptions,
    control: CacheControl,
    signal: AbortSignal | undefined,
  ): Promise<CachedReply<CachedCall>> {
    return entry.kind === 'refreshed' ? this.#readRefreshed(entry, request, signal) : this.#readStored(entry, control);
  }

  #entryOf<M extends CachedCall>(key: string, method: M, request: CallRequest<M>, rights: Authorizer | null): Entry {
    const nowMs = this.#options.clock.monotonicMs();
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      const { caller } = this.#options;
      const { MinQueryIndex: _, MaxQueryTime: __, RequireConsistent: ___, ...baseRequest } = request;
      entry = {
        key,
        kind: kinds[method],
        token: this.#isChecked(method) ? (request.Token ?? '') : null,
        rights,
        fetch: (options, signal) => caller.call(method, { ...baseRequest, ...options }, signal) as Promise<Reply>,
        dropped: new AbortController(),
        waiters: new Set(),
        value: null,
        fetching: null,
        lostContactMs: null,
        lastReadMs: nowMs,
        authorizedMs: nowMs,
        bucketFullMs: nowMs,
      };
      for (const oldest of this.#entries.values()) {
        if (this.#entries.size < cacheEntriesMax) break;
        this.#drop(oldest, new CallError('the cache entry was evicted because the agent cache is full'));
      }
      this.#sweep ??= this.#options.clock.after(sweepMs, () => this.#dropUnused());
    } else this.#entries.delete(key);
    this.#entries.set(key, entry);
    entry.lastReadMs = nowMs;
    return entry;
  }

  #drop(entry: Entry, reason: Error): void {
    if (this.#entries.get(entry.key) === entry) this.#entries.delete(entry.key);
    entry.dropped.abort(reason);
    wake(entry);
  }

  #dropUnused(): void {
    const usedSinceMs = this.#options.clock.monotonicMs() - cacheUnusedMs;
    for (const entry of this.#entries.values()) {
      if (entry.lastReadMs > usedSinceMs) break;
      this.#drop(entry, new CallError('the cache entry expired because it was not read'));
    }
    this.#sweep = this.#entries.size === 0 ? null : this.#options.clock.after(sweepMs, () => this.#dropUnused());
  }

  async #readStored(entry: Entry, control: CacheControl): Promise<CachedReply<CachedCall>> {
    const { value } = entry;
    const ageMs = value === null ? Infinity : this.#options.clock.monotonicMs() - value.fetchedMs;
    const revalidate = control.mustRevalidate === true || control.maxAgeMs === 0;
    if (value !== null && !revalidate && ageMs <= (control.maxAgeMs ?? Infinity)) {
      const isDue = this.#options.clock.monotonicMs() - entry.authorizedMs > this.#options.tokenTtlMs;
      return entry.token !== null && isDue ? await this.#reauthorize(entry) : { reply: value.reply, hit: true, ageMs };
    }
    try {
      await this.#fetch(entry, {});
      return { reply: entry.value!.reply, hit: false, ageMs: 0 };
    } catch (error) {
      if (value === null || isAclDenial(error as Error)) this.#drop(entry, error as Error);
      else if (ageMs < (control.staleIfErrorMs ?? 0)) return { reply: value.reply, hit: true, ageMs };
      throw error;
    }
  }

  /**
   * Fetches a cached prepared query result again, because the token that is stored in the query may have been revoked.
   * If the servers fail or do not respond in time, the cached result stays valid for another token TTL.
   * @throws if the servers reject the token or the query no longer exists.
   */
  async #reauthorize(entry: Entry): Promise<CachedReply<CachedCall>> {
    const { clock } = this.#options;
    const fetched = this.#fetch(entry, {}).catch((error: Error) => {
      if (isAclDenial(error) || error.message.includes(queryNotFound)) this.#drop(entry, error);
    });
    await new Promise<void>((resolve) => {
      const timer = clock.after(reauthorizeWaitMs, resolve);
      void fetched.then(() => {
        timer.cancel();
        resolve();
      });
    });
    entry.dropped.signal.throwIfAborted();
    entry.authorizedMs = clock.monotonicMs();
    return { reply: entry.value!.reply, hit: true, ageMs: entry.authorizedMs - entry.value!.fetchedMs };
  }

  async #readRefreshed(
    entry: Entry,
    { MinQueryIndex = 0, MaxQueryTime = 0 }: QueryOptions,
    signal: AbortSignal | undefined,
  ): Promise<CachedReply<CachedCall>> {
    const known = entry.value;
    if (known !== null && known.index > MinQueryIndex) {
      const { clock } = this.#options;
      const ageMs = entry.lostContactMs === null ? 0 : clock.monotonicMs() - entry.lostContactMs;
      return { reply: known.reply, hit: true, ageMs };
    }
    if (known === null) {
      try {
        await this.#fetch(entry, { AllowStale: true });
      } catch (error) {
        this.#drop(entry, error as Error);
        throw error;
      }
    }
    if (entry.value!.index <= MinQueryIndex) await this.#waitForIndex(entry, MinQueryIndex, MaxQueryTime, signal);
    return { reply: entry.value!.reply, hit: false, ageMs: 0 };
  }

  /**
   * Waits until the entry's index exceeds `index` or decreases, or the wait times out.
   * @throws if the entry is evicted meanwhile.
   */
  async #waitForIndex(
    entry: Entry,
    index: number,
    maxQueryTimeNs: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { clock, defaultQueryTimeMs, maxQueryTimeMs } = this.#options;
    const requestedWaitMs = maxQueryTimeNs <= 0 ? defaultQueryTimeMs : maxQueryTimeNs / nsPerMs;
    signal?.throwIfAborted();
    const startIndex = entry.value!.index;
    await new Promise<void>((resolve, reject) => {
      const checkIndex = (): void => {
        if (entry.dropped.signal.aborted) settle(() => reject(entry.dropped.signal.reason as Error));
        else if (entry.value!.index > index || entry.value!.index < startIndex) settle(resolve);
      };
      const onAbort = (): void => settle(() => reject(signal!.reason as Error));
      const settle = (outcome: () => void): void => {
        timer.cancel();
        entry.waiters.delete(checkIndex);
        signal?.removeEventListener('abort', onAbort);
        outcome();
      };
      const timer = clock.after(Math.min(requestedWaitMs, maxQueryTimeMs), () => settle(resolve));
      signal?.addEventListener('abort', onAbort, { once: true });
      entry.waiters.add(checkIndex);
      checkIndex();
    });
  }

  /**
   * Starts a fetch, or waits for the one in flight. If the entry refreshes in the background, its first successful
   * fetch starts the refresh loop.
   */
  #fetch(entry: Entry, options: QueryOptions): Promise<void> {
    entry.fetching ??= this.#fetchOnce(entry, options).finally(() => {
      entry.fetching = null;
    });
    return entry.fetching;
  }

  async #fetchOnce(entry: Entry, options: QueryOptions): Promise<void> {
    const { signal } = entry.dropped;
    await this.#waitForRateLimit(entry);
    this.#store(entry, await entry.fetch(options, signal));
    if (entry.kind === 'refreshed' && !signal.aborted) void this.#refresh(entry, options);
  }

  #store(entry: Entry, reply: Reply): void {
    const index = 'Index' in reply ? Math.max(1, reply.Index) : 0;
    entry.value = { reply, index, fetchedMs: this.#options.clock.monotonicMs() };
    entry.authorizedMs = entry.value.fetchedMs;
    entry.lostContactMs = null;
    wake(entry);
  }

  /**
   * Refreshes the entry until it is evicted. Never rejects.
   *
   * After a failure or a reply without a change, the next query is sent with index 0, so that it returns immediately.
   * The cluster may have been rebuilt or restored with lower indexes, and a query with the old index would then block
   * although the result has changed.
   */
  async #refresh(entry: Entry, options: QueryOptions): Promise<void> {
    const { clock, random } = this.#options;
    const { signal } = entry.dropped;
    const backoff = new Backoff(random, retryMs, retryMsMax);
    let mayBlock = true;
    while (!signal.aborted) {
      const MinQueryIndex: number = mayBlock ? entry.value!.index : 0;
      let pauseMs = 0;
      try {
        await this.#waitForRateLimit(entry);
        const reply = await entry.fetch({ ...options, MinQueryIndex, MaxQueryTime: refreshWaitNs }, signal);
        if (entry.token !== null) await this.#revalidate(entry.key, entry.token);
        if (signal.aborted) return;
        backoff.reset();
        this.#store(entry, reply);
        mayBlock = entry.value!.index > MinQueryIndex;
        if (!mayBlock) pauseMs = idlePauseMs;
      } catch (error) {
        if (signal.aborted) return;
        // If the servers reject the token, the entry is dropped, so that the token cannot read the cached value either.
        if (isAclDenial(error as Error)) return this.#drop(entry, error as Error);
        entry.lostContactMs ??= clock.monotonicMs();
        mayBlock = false;
        pauseMs = backoff.next();
        if (isServerFault(error)) pauseMs = Math.min(pauseMs, outageRetryMsMax * (0.5 + random.next() / 2));
      }
      if (pauseMs > 0) await sleep(clock, pauseMs, signal).catch(() => undefined);
    }
  }

  /** Limits the entry's fetch rate with a token bucket. @throws if the entry is evicted meanwhile. */
  async #waitForRateLimit(entry: Entry): Promise<void> {
    const { clock, limits } = this.#options;
    const { entryFetchRate, entryFetchMaxBurst } = limits();
    if (!(entryFetchRate > 0) || entryFetchRate === Infinity) return;
    const nowMs = clock.monotonicMs();
    const fetchMs = 1000 / entryFetchRate;
    const delayMs = entry.bucketFullMs - nowMs - (Math.max(1, entryFetchMaxBurst) - 1) * fetchMs;
    entry.bucketFullMs = Math.max(nowMs, entry.bucketFullMs) + fetchMs;
    if (delayMs > 0) await sleep(clock, delayMs, entry.dropped.signal);
  }
}

/**
 * Returns whether the permissions cover all nodes, services and intentions. A change to such permissions does not evict
 * a cache entry. Otherwise an outage would evict the entries, because `down_policy = "allow"` then makes every token
 * unrestricted.
 */
function isUnrestricted(rights: Authorizer | null): boolean {
  return (
    rights === null ||
    (['node:write', 'service:write', 'intention:write'] as const).every((right) => rights.mayAll(right))
  );
}

function wake({ waiters }: Entry): void {
  for (const checkIndex of waiters) checkIndex();
}

function isCached(method: CallName): method is CachedCall {
  return Object.hasOwn(kinds, method);
}

/**
 * Builds the cache key from every field that affects the result. The consistency mode, the wait options and the agent
 * that executes a prepared query are excluded.
 */
function keyOf(method: CachedCall, request: CallRequest<CachedCall>): string {
  const excluded = new Set([
    'MinQueryIndex',
    'MaxQueryTime',
    'MaxStaleDuration',
    'AllowStale',
    'RequireConsistent',
    'Agent',
  ]);
  const { Source, ...rest } = request as { readonly Source?: { readonly Node: string } };
  const fields = Object.entries(rest)
    .filter(([name, value]) => value !== undefined && value !== '' && value !== false && !excluded.has(name))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify([method, Source?.Node ?? '', ...fields]);
}

function stopped(): CallError {
  return new CallError('the agent is shutting down');
}
