/**
 * Caches encoded responses by the bytes of their query, so that a repeated query costs little more than sending.
 * lib/cache-generation.ts determines how long a response is valid, and the zone marks which responses are cacheable
 * (response.ts).
 *
 * Clients balance load through the random order of records. The cache therefore holds several independently built
 * responses per query. It picks one at random and replaces each after a number of uses.
 */
import type { Clock, Logger, Random } from '../interfaces/index.ts';
import type { CacheGeneration } from '../lib/index.ts';
import { type DnsOptions, defaultDnsOptions } from './options.ts';

/** The number of responses cached for a query whose response has records. */
const repliesPerQuery = 16;
/** How often each of those responses is used before it is replaced. */
const usesMax = 64;
/** The maximum number of cached queries. The oldest is evicted first. */
const queriesMax = 4096;
/** The longest query whose response is cached: the longest name with EDNS cookie, subnet and padding (bytes). */
const queryBytesMax = 512;
/** The total size limit of all cached queries and responses, in bytes. */
const bytesMax = 16 * 1024 * 1024;
/** The size of the query ID, which each client chooses, in bytes. */
const idBytes = 2;

interface CachedReply {
  /**
   * The response as a string with one character per byte. A Buffer would keep Node's whole shared pool in memory or
   * need its own allocation.
   */
  readonly text: string;
  usesLeft: number;
}

interface CacheEntry {
  readonly replies: CachedReply[];
  /** The number of response variants that must be cached for this query before the cache serves any of them. */
  readonly targetCount: number;
  /**
   * If the responses contain a timestamp (the SOA serial), this is the only Unix second in which they are valid.
   * Otherwise it is null.
   */
  readonly second: number | null;
}

/** The cache generation and time, captured before a response is built. */
export interface CacheStamp {
  readonly generation: number;
  readonly second: number;
}

export interface DnsResponseCacheDependencies {
  /** If this is omitted, caching is disabled. */
  readonly cacheGeneration?: Pick<CacheGeneration, 'ofCluster'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class DnsResponseCache {
  readonly #cacheGeneration: Pick<CacheGeneration, 'ofCluster'> | undefined;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #allowStale: boolean;
  readonly #byQuery = new Map<string, CacheEntry>();
  /** The generation of all cached entries. */
  #generation = -1;
  #size = 0;

  constructor(dependencies: DnsResponseCacheDependencies, options: DnsOptions) {
    // Response caching is disabled with `useCache`, because entries of the agent's cache expire without changing the
    // cache generation.
    this.#cacheGeneration = options.useCache ? undefined : dependencies.cacheGeneration;
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
    // If `max_stale` is below its default, responses are cached only on the leader, because no other agent can
    // guarantee that they meet the limit.
    this.#allowStale = options.allowStale && options.maxStaleMs >= defaultDnsOptions.maxStaleMs;
  }

  /** Returns a cached response with the query's ID, or undefined on a miss. */
  find(query: Buffer): Buffer | undefined {
    if (query.length > queryBytesMax) return undefined;
    if (this.#byQuery.size === 0 || this.#currentGeneration() !== this.#generation) return undefined;
    const found = this.#byQuery.get(keyOf(query));
    if (found === undefined || found.replies.length < found.targetCount) return undefined;
    if (found.second !== null && found.second !== this.#currentSecond()) return undefined;
    const { replies } = found;
    const at = Math.floor(this.#random.next() * replies.length);
    const reply = replies[at]!;
    if (reply.usesLeft === 0) {
      replies[at] = replies.at(-1)!;
      replies.pop();
      this.#size -= reply.text.length;
      return undefined;
    }
    reply.usesLeft--;
    const bytes = Buffer.from(reply.text, 'latin1');
    bytes[0] = query[0]!;
    bytes[1] = query[1]!;
    return bytes;
  }

  /** Call this before reading any data for a response. Returns undefined if the response will not be cached. */
  begin(): CacheStamp | undefined {
    const generation = this.#currentGeneration();
    return generation === undefined ? undefined : { generation, second: this.#currentSecond() };
  }

  /**
   * Caches a response, unless it has become outdated while it was built.
   * @param details.since the result of {@link begin}.
   * @param details.hasVariants whether another response to the same query may differ.
   * @param details.hasTimestamp whether the response is valid only in the second in which it was built.
   */
  store(
    query: Buffer,
    reply: Buffer,
    details: { readonly since: CacheStamp; readonly hasVariants: boolean; readonly hasTimestamp: boolean },
  ): void {
    if (query.length > queryBytesMax) return;
    const { generation, second } = details.since;
    if (generation !== this.#currentGeneration() || (details.hasTimestamp && second !== this.#currentSecond())) return;
    if (generation !== this.#generation) {
      this.#byQuery.clear();
      this.#size = 0;
      this.#generation = generation;
    }
    const key = keyOf(query);
    let entry = this.#byQuery.get(key);
    if (entry === undefined || (entry.second !== null && entry.second !== second)) {
      this.#remove(key);
      const targetCount = details.hasVariants ? repliesPerQuery : 1;
      entry = { replies: [], targetCount, second: details.hasTimestamp ? second : null };
      this.#byQuery.set(key, entry);
      this.#size += key.length;
    }
    // The entry can already be full, because several responses may have been built concurrently.
    if (entry.replies.length >= entry.targetCount) return;
    entry.replies.push({ text: reply.toString('latin1'), usesLeft: details.hasVariants ? usesMax : Infinity });
    this.#size += reply.length;
    while (this.#size > bytesMax || this.#byQuery.size > queriesMax) {
      const [oldest = ''] = this.#byQuery.keys();
      this.#remove(oldest);
    }
  }

  /**
   * Returns the current cache generation, or undefined while caching is disabled. Debug logging disables it, because
   * every query must then be logged.
   */
  #currentGeneration(): number | undefined {
    return this.#cacheGeneration === undefined || this.#logger.wants?.('debug') !== false
      ? undefined
      : this.#cacheGeneration.ofCluster(this.#allowStale);
  }

  #currentSecond(): number {
    return Math.floor(this.#clock.wallMs() / 1000);
  }

  #remove(key: string): void {
    const entry = this.#byQuery.get(key);
    if (entry === undefined) return;
    this.#size -= key.length;
    for (const { text } of entry.replies) this.#size -= text.length;
    this.#byQuery.delete(key);
  }
}

/**
 * Returns the cache key, which is the query without its ID. It includes the flags, the name in its exact case, the type
 * and EDNS.
 */
function keyOf(query: Buffer): string {
  return query.toString('latin1', idBytes);
}
