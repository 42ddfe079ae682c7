/** The entries of one policy in the read store. The table limits their number and size, and fetches them. */
import { sleep } from '../../base/interfaces/index.ts';
import { BoundedMap } from '../../base/lib/index.ts';
import { CallError, isAclDenial, type QueryMeta, type QueryOptions } from '../../base/model/index.ts';
import { isServerFault } from '../../cluster/router/index.ts';
import type { ReadStore } from './read-store.ts';
import { type Reply, requestKey, type StoredRead } from './stored-read.ts';

/** A superseded entry is fetched again without a reader only up to this size, in bytes, to limit the servers' load. */
const refreshedBytesMax = 64 * 1024;
/** The reason of every eviction. It is shared because creating an error for each would be expensive. */
export const evicted = new CallError('the cache entry was evicted because the cache is full');

export interface ReadPolicy<E extends StoredRead> {
  /** The entry that was stored or used longest ago is evicted first. */
  readonly entriesMax: number;
  readonly bytesMax?: number;
  /** A separate limit for empty results, so that lookups of nonexistent names cannot evict those of existing names. */
  readonly emptyEntriesMax?: number;
  /** A read reuses a request in flight if that request was sent at most this long ago, in ms. */
  readonly sharedFetchMs: number;
  /** Whether a fetch should try the leader first, because a follower may lack a recent write. */
  readonly prefersLeader?: (entry: E) => boolean;
  /** Returns how long the entry's next request must wait for a rate limit, in ms. */
  readonly delayMs?: (entry: E) => number;
  /** Runs between a reply and its storage, and may drop the entry. */
  readonly authorize?: (entry: E) => Promise<unknown> | undefined;
  /** Called when the number or size of the entries or watches may have changed. */
  readonly onResize?: () => void;
}

export class ReadTable<E extends StoredRead> {
  readonly store: ReadStore;
  readonly policy: ReadPolicy<E>;
  readonly watched = new Set<E>();
  readonly #found: BoundedMap<E>;
  readonly #empty: BoundedMap<E>;
  /** The entries by token. When the servers reject a token, its entries can be removed without scanning all entries. */
  readonly #byToken = new Map<string, Set<E>>();
  /** The latest fetch of each entry, while it is in flight. */
  readonly #fetches = new Map<E, { done: Promise<void>; sentMs: number; writes: number; index: number }>();
  /** The number of invalidations. If it increases during a fetch, the reply may not include the write. */
  #writes = 0;

  constructor(store: ReadStore, policy: ReadPolicy<E>) {
    const { entriesMax, bytesMax = Infinity, emptyEntriesMax } = policy;
    const onEvict = (entry: E): void => this.drop(entry, evicted);
    this.store = store;
    this.policy = policy;
    this.#found = new BoundedMap({ entriesMax, bytesMax, onEvict });
    this.#empty =
      emptyEntriesMax === undefined ? this.#found : new BoundedMap({ entriesMax: emptyEntriesMax, onEvict });
  }

  get size(): number {
    return this.#found.size + (this.#empty === this.#found ? 0 : this.#empty.size);
  }

  get bytes(): number {
    return this.#found.bytes;
  }

  get(key: string): E | undefined {
    return this.#found.get(key) ?? this.#empty.get(key);
  }

  /** Returns the entries that were read with `token`, or all entries. */
  entries(token?: string): E[] {
    const sets = token === undefined ? [...this.#byToken.values()] : [this.#byToken.get(token) ?? []];
    return sets.flatMap((entries) => [...entries]);
  }

  /** Adds an entry, or marks it as the most recently used one. */
  use(entry: E): E {
    if (entry.dropReason !== undefined) return entry;
    this.#byToken.set(entry.token, (this.#byToken.get(entry.token) ?? new Set<E>()).add(entry));
    const [into, from] = entry.isEmpty ? [this.#empty, this.#found] : [this.#found, this.#empty];
    from.delete(entry.key);
    into.set(entry.key, entry, entry.key.length + entry.bytes);
    return entry;
  }

  drop(entry: E, reason: Error): void {
    if (entry.dropReason !== undefined) return;
    entry.dropReason = reason;
    this.#found.delete(entry.key);
    this.#empty.delete(entry.key);
    const ofToken = this.#byToken.get(entry.token);
    if (ofToken?.delete(entry) === true && ofToken.size === 0) this.#byToken.delete(entry.token);
    entry.history.setCopy(entry);
    entry.watch?.end();
    entry.notify();
    this.policy.onResize?.();
  }

  /** Records a write. The watched entries that it affects, and all entries with a fetch in flight, become outdated. */
  invalidate(isAffected: (entry: E) => boolean): void {
    this.#writes++;
    for (const entry of this.watched) if (!entry.isOutdated && isAffected(entry)) entry.markOutdated();
  }

  /**
   * Fetches an entry. It waits for a recent request instead, unless a write or a newer reply has come since.
   * @returns whether it has shared an earlier request.
   */
  async fetch(entry: E, options?: QueryOptions): Promise<boolean> {
    const sentMs = this.store.options.clock.monotonicMs();
    const writes = this.#writes;
    const { index } = entry.history;
    const shared = this.#fetches.get(entry);
    const isRecent = shared !== undefined && sentMs - shared.sentMs <= this.policy.sharedFetchMs;
    if (isRecent && shared.writes === writes && shared.index === index) {
      await shared.done;
      return true;
    }
    const done = this.#fetch(entry, { ...entry.request, ...options });
    this.#fetches.set(entry, { done, sentMs, writes, index });
    try {
      await done;
    } finally {
      if (this.#fetches.get(entry)?.done === done) this.#fetches.delete(entry);
    }
    return false;
  }

  /** Updates a superseded entry without a request, if another table has the newest reply to the same request. */
  catchUp(entry: E): void {
    if (!entry.isSuperseded) return;
    const keyOf = ({ method, request }: StoredRead): string => requestKey(method, { ...request, ServiceName: '' });
    for (const { entry: copy } of entry.history.copies) {
      if (!copy.isSuperseded && keyOf(copy) === keyOf(entry)) this.update(entry, copy.reply!, copy.fetchedMs);
    }
  }

  /** Stores a reply that has passed the entry's history. */
  update(entry: E, reply: Reply, fetchedMs: number): void {
    const { history, index } = entry;
    const { Index = 0 } = reply as Partial<QueryMeta>;
    // A concurrent request has delivered a newer reply.
    if (Index > 0 && Index < index && Index < history.index) return;
    entry.store(reply, fetchedMs);
    // After a lower index, the open query would miss all changes up to its own index. After a higher one, it has missed
    // a change or is about to return.
    if (Index !== index) entry.watch?.restart();
    if (entry.dropReason === undefined) history.setCopy(entry, () => this.#refresh(entry));
    this.use(entry);
    this.policy.onResize?.();
  }

  async #fetch(entry: E, request: E['request']): Promise<void> {
    const { clock, source } = this.store.options;
    const delayMs = this.policy.delayMs?.(entry) ?? 0;
    if (delayMs > 0) await sleep(clock, delayMs);
    const sentMs = clock.monotonicMs();
    const writes = this.#writes;
    const send = (sent = request): Promise<Reply> => this.store.call(entry.method, sent, undefined, entry.history);
    const prefersLeader = this.policy.prefersLeader?.(entry) === true && source.isCurrent();
    const orFollower = (error: Error): Promise<Reply> => (isServerFault(error) ? send() : Promise.reject(error));
    try {
      const reply = await (prefersLeader ? send({ ...request, AllowStale: false }).catch(orFollower) : send());
      await this.policy.authorize?.(entry);
      this.update(entry, reply, sentMs);
    } catch (error) {
      // A token that the servers reject must not read the stored reply either.
      if (isAclDenial(error)) this.drop(entry, error as Error);
      throw error;
    }
    if (writes === this.#writes) entry.isOutdated = false;
    else entry.markOutdated();
  }

  async #refresh(entry: E): Promise<void> {
    if (entry.watch?.isHealthy === true) return;
    this.catchUp(entry);
    if (entry.isSuperseded && entry.bytes <= refreshedBytesMax) await this.fetch(entry);
  }
}
