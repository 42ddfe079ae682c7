/**
 * The agent's cache of RPC results, a policy of the read store. Concurrent readers of an entry share one fetch.
 *
 * Most entries refresh in the background through a blocking query, which stays open while the entry is in use. A read
 * therefore needs no RPC and reflects the latest write. Two RPC methods do not support blocking queries. For these
 * methods, the cache stores the last result, and the caller sets a maximum age.
 *
 * With ACLs, an entry is valid only for the permissions that it was fetched with. Every read resolves its token, and a
 * blocking read resolves it again after waiting. A prepared query can store its own token, which only the servers know,
 * so its result is fetched again after the token TTL.
 */
import type { Clock, Metrics, Timer } from '../interfaces/index.ts';
import { nsPerMs } from '../lib/index.ts';
import {
  type CacheControl,
  type CachedCall,
  type CachedCaller,
  type CachedReply,
  CallError,
  type CallName,
  type CallReply,
  type CallRequest,
  failedWith,
  type NamedCaller,
  queryNotFound,
  type QueryOptions,
} from '../model/index.ts';
import { type Authorizer, callPermissions } from '../server/index.ts';
import { ReadHistory } from './read-store/read-history.ts';
import type { ReadStore } from './read-store/read-store.ts';
import { ReadTable } from './read-store/read-table.ts';
import { agedMeta, maxStaleMsOf, StoredRead } from './read-store/stored-read.ts';
import type { WatchPolicy } from './read-store/watch-loop.ts';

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
/** A refreshed entry is watched until it is evicted, with the longest wait time that servers allow. */
const watchPolicy: WatchPolicy<Entry> = { waitMs: 600_000, afterQuery: () => 0 };
/**
 * The time that a read waits for the servers to update a cached result, in ms. It is shorter than the timeout of a DNS
 * client, so that the client still gets the cached result during an outage.
 */
const updateWaitMs = 1_000;

/** The limits from the `cache` block of the configuration. A reload may change them. */
interface AgentCacheLimits {
  /** The maximum fetches per second of one entry, or Infinity for no limit. */
  readonly entryFetchRate: number;
  readonly entryFetchMaxBurst: number;
}

export interface AgentCacheOptions {
  readonly store: ReadStore;
  /** Returns a token's current permissions, or null while the servers have ACLs disabled. Omitted without ACLs. */
  readonly resolveToken?: (secret: string) => Promise<Authorizer | null>;
  /** The time after which the servers must authorize a cached prepared query result again, in ms. */
  readonly tokenTtlMs: number;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly limits: () => AgentCacheLimits;
  /** The default and the maximum wait time of a blocking read, in ms. */
  readonly defaultQueryTimeMs: number;
  readonly maxQueryTimeMs: number;
}

/** The result of any cached call. The entry's method determines the actual type of the reply. */
type Result = CachedReply<CachedCall>;

/**
 * The permissions of a token. The value is `unresolved` if this datacenter rejects the token, for example after its
 * deletion.
 */
type Permissions = Authorizer | null | 'unresolved';

/** The error that interrupts the readers of an entry when the permissions of the entry's token have changed. */
class PermissionsChanged extends Error {}

class Entry extends StoredRead<CachedCall> {
  /** The permissions that the entry was fetched with. */
  rights: Authorizer | null = null;
  lastReadMs = 0;
  /** The time of the latest attempt to have the servers authorize the reply again, successful or not. */
  reauthorizedMs = -Infinity;
  /** The time at which the token bucket that limits the entry's fetch rate is full again. */
  bucketFullMs = -Infinity;
}

export class AgentCache implements CachedCaller {
  readonly #options: AgentCacheOptions;
  readonly #entries: ReadTable<Entry>;
  #sweep: Timer | null = null;
  #stopped = false;

  constructor(options: AgentCacheOptions) {
    this.#options = options;
    this.#entries = new ReadTable(options.store, {
      entriesMax: cacheEntriesMax,
      sharedFetchMs: Infinity,
      delayMs: (entry) => this.#rateLimitDelayMs(entry),
      authorize: ({ key, method, token }) => (this.#isChecked(method) ? this.#revalidate(key, token) : undefined),
    });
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
      return { reply: await this.#options.store.call(method, request, signal), hit: false, ageMs: 0 };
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
        if (!isCached(method)) return await this.#options.store.call(method, request, signal);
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
    for (const entry of this.#entries.entries()) this.#entries.drop(entry, stopped());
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
  ): Promise<Result> {
    const { Token = '', MinQueryIndex = 0 }: QueryOptions = request;
    const uncached = async (sent: CallRequest<M>): Promise<Result> => {
      const reply = (await this.#options.store.call(method, sent, signal)) as Result['reply'];
      return { reply, hit: false, ageMs: 0 };
    };
    const rights = await this.#revalidate(key, Token);
    if (rights === 'unresolved') return await uncached(request);
    const entry = this.#entryOf(key, method, request, rights);
    try {
      const result = await this.#readEntry(entry, request, control, signal);
      if (result.hit || MinQueryIndex === 0) return result;
      await this.#revalidate(key, Token);
      if (entry.dropReason === undefined) return result;
    } catch (error) {
      if (!(entry.dropReason instanceof PermissionsChanged)) throw error;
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
    else this.#entries.drop(entry, new PermissionsChanged());
    return rights;
  }

  #entryOf<M extends CachedCall>(key: string, method: M, request: CallRequest<M>, rights: Authorizer | null): Entry {
    const { store, clock } = this.#options;
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      const { MinQueryIndex: _, MaxQueryTime: __, RequireConsistent: ___, ...base } = request;
      const isKept = kinds[method] === 'kept';
      const history = isKept ? undefined : (store.historyOf(method, request) ?? new ReadHistory(clock));
      entry = new Entry(key, method, (isKept ? base : { ...base, AllowStale: true }) as never, history);
      entry.rights = rights;
      this.#sweep ??= clock.after(sweepMs, () => this.#dropUnused());
    }
    entry.lastReadMs = clock.monotonicMs();
    return this.#entries.use(entry);
  }

  #dropUnused(): void {
    const usedSinceMs = this.#options.clock.monotonicMs() - cacheUnusedMs;
    const expired = new CallError('the cache entry expired because it was not read');
    for (const entry of this.#entries.entries())
      if (entry.lastReadMs <= usedSinceMs) this.#entries.drop(entry, expired);
    this.#sweep = this.#entries.size === 0 ? null : this.#options.clock.after(sweepMs, () => this.#dropUnused());
  }

  async #readEntry(
    entry: Entry,
    request: QueryOptions,
    control: CacheControl,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    try {
      return await (kinds[entry.method] === 'kept'
        ? this.#readKept(entry, request, control)
        : this.#readRefreshed(entry, request, signal));
    } catch (error) {
      if (entry.reply === undefined) this.#entries.drop(entry, error as Error);
      throw error;
    }
  }

  async #readKept(entry: Entry, request: QueryOptions, control: CacheControl): Promise<Result> {
    const { clock, tokenTtlMs } = this.#options;
    const ageMs = clock.monotonicMs() - entry.fetchedMs;
    const maxAgeMs = Math.min(control.maxAgeMs ?? Infinity, maxStaleMsOf(request));
    if (entry.reply !== undefined && control.mustRevalidate !== true && maxAgeMs > 0 && ageMs <= maxAgeMs) {
      // The token that is stored in a prepared query may have been revoked. If the servers fail or do not respond in
      // time, the result stays valid for another token TTL.
      if (this.#isChecked(entry.method) && Math.min(ageMs, clock.monotonicMs() - entry.reauthorizedMs) > tokenTtlMs) {
        await this.#tryToUpdate(entry);
        entry.reauthorizedMs = clock.monotonicMs();
      }
      return this.#hit(entry, clock.monotonicMs() - entry.fetchedMs, true);
    }
    try {
      await this.#fetch(entry);
      return { reply: entry.reply!, hit: false, ageMs: 0 };
    } catch (error) {
      if (entry.dropReason === undefined && ageMs < (control.staleIfErrorMs ?? 0))
        return this.#hit(entry, ageMs, false);
      throw error;
    }
  }

  async #readRefreshed(entry: Entry, request: QueryOptions, signal: AbortSignal | undefined): Promise<Result> {
    const { clock, store, defaultQueryTimeMs, maxQueryTimeMs } = this.#options;
    const { MinQueryIndex = 0, MaxQueryTime = 0 } = request;
    const startMs = clock.monotonicMs();
    const isMissing = entry.reply === undefined || startMs - entry.currentMs > maxStaleMsOf(request);
    if (isMissing) await this.#fetch(entry);
    this.#entries.watch(entry, watchPolicy);
    const deadlineMs =
      startMs + Math.min(MaxQueryTime > 0 ? MaxQueryTime / nsPerMs : defaultQueryTimeMs, maxQueryTimeMs);
    const startIndex = entry.index;
    const mustWait = (): boolean => Math.max(1, entry.index) <= MinQueryIndex && entry.index >= startIndex;
    const hit = !isMissing && !mustWait();
    while (mustWait() && entry.dropReason === undefined && clock.monotonicMs() < deadlineMs) {
      await entry.waitForChange(clock, deadlineMs - clock.monotonicMs(), signal);
    }
    if (entry.isSuperseded && store.options.source.isCurrent()) await this.#tryToUpdate(entry);
    if (entry.dropReason !== undefined) throw entry.dropReason;
    if (isMissing && MinQueryIndex === 0) return { reply: entry.reply!, hit, ageMs: 0 };
    const nowMs = clock.monotonicMs();
    const { isHealthy } = entry.watch!;
    entry.watch!.confirmIfDue(nowMs);
    return { ...this.#hit(entry, isHealthy ? 0 : nowMs - entry.currentMs, isHealthy), hit };
  }

  /** Returns the stored reply with its true age in the metadata. */
  #hit({ reply, currentMs }: Entry, ageMs: number, hasContact: boolean): Result {
    if (!('LastContact' in reply!)) return { reply: reply!, hit: true, ageMs };
    const { LastContact } = agedMeta(this.#options.clock.monotonicMs() - currentMs, hasContact);
    return { reply: { ...reply, KnownLeader: reply.KnownLeader && hasContact, LastContact }, hit: true, ageMs };
  }

  /** @throws also if the entry was dropped during the fetch. */
  async #fetch(entry: Entry): Promise<void> {
    await this.#entries.fetch(entry);
    if (entry.dropReason !== undefined) throw entry.dropReason;
  }

  /**
   * Fetches an entry, but keeps its reply if the servers fail or are slow.
   * @throws if they reject the token or the prepared query no longer exists.
   */
  async #tryToUpdate(entry: Entry): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.after(updateWaitMs, resolve);
      void this.#entries
        .fetch(entry)
        .catch((error: Error) => failedWith(error, queryNotFound) && this.#entries.drop(entry, error))
        .then(() => {
          timer.cancel();
          resolve();
        });
    });
    if (entry.dropReason !== undefined) throw entry.dropReason;
  }

  /** Takes a token from the bucket that limits the entry's fetch rate. Returns how long the fetch must wait for it. */
  #rateLimitDelayMs(entry: Entry): number {
    const { clock, limits } = this.#options;
    const { entryFetchRate, entryFetchMaxBurst } = limits();
    if (!(entryFetchRate > 0) || entryFetchRate === Infinity) return 0;
    const nowMs = clock.monotonicMs();
    const fetchMs = 1000 / entryFetchRate;
    const delayMs = entry.bucketFullMs - nowMs - (Math.max(1, entryFetchMaxBurst) - 1) * fetchMs;
    entry.bucketFullMs = Math.max(nowMs, entry.bucketFullMs) + fetchMs;
    return delayMs;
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
