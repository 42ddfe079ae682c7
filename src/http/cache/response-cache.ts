/**
 * Caches response bytes by the exact bytes of a GET, so that repeated requests skip the parser and the handler.
 * lib/cache-generation.ts decides how long an entry is valid. A response is cacheable only if its endpoint opts in and
 * the request uses only the query parameters listed below. The client's address is not part of the key.
 */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Clock, Logger } from '../../interfaces/index.ts';
import type { CacheGeneration } from '../../lib/index.ts';
import type { Endpoint } from '../endpoint.ts';
import type { HttpOptions } from '../options.ts';
import { isBrowser } from '../origin-policy.ts';
import { parseIndex, parseWaitMs } from '../read-options.ts';
import type { ApiRequest } from '../request.ts';
import type { RawRequest } from './raw-request.ts';
import { httpDate, type RawResponse } from './raw-response.ts';

/**
 * The query parameters that keep a response cacheable, because they only select data that the cache generation tracks.
 */
const cacheableParameters: ReadonlySet<string> = new Set([
  'dc',
  'filter',
  'index',
  'keys',
  'node-meta',
  'passing',
  'pretty',
  'raw',
  'recurse',
  'separator',
  'stale',
  'tag',
  'token',
  'wait',
]);

/** The maximum number of entries. The oldest are evicted first. */
const entriesMax = 4096;
/**
 * The size limit of a cached response in bytes, which is enough for the names of 10,000 services. Caching gains little
 * for larger responses, because most of their cost is the socket write.
 */
const responseBytesMax = 256 * 1024;
/** The total size limit of all cached requests and responses, in bytes. */
const bytesMax = 16 * 1024 * 1024;

export type HttpCacheGeneration = Pick<CacheGeneration, 'ofCluster' | 'ofAgent'>;

/** A request whose response can be reused for identical requests. */
export interface CacheableRequest {
  readonly rawRequest: RawRequest;
  readonly kind: NonNullable<Endpoint['cacheScope']>;
  /** The cache generation when the request arrived. */
  readonly generation: number;
  readonly settings: HttpOptions;
  /** The `index` of a blocking query, or 0 if the request does not block. */
  readonly index: number;
  /** The wait time of a blocking query, without jitter (ms). */
  readonly waitMs: number;
}

export interface CacheEntry {
  readonly kind: CacheableRequest['kind'];
  readonly generation: number;
  readonly settings: HttpOptions;
  readonly metric: readonly string[];
  bytes: Buffer;
  /** The offset of the `Date` value in `bytes`. */
  readonly dateOffset: number;
  /** The `Date` value in seconds since the Unix epoch. */
  second: number;
}

export class ResponseCache {
  readonly #cacheGeneration: HttpCacheGeneration;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #options: () => HttpOptions;
  readonly #byRequest = new Map<string, CacheEntry>();
  #size = 0;
  /** The generation of the newest entry of each kind. */
  #generations = { cluster: 0, agent: 0 };
  readonly #rawRequests = new WeakMap<IncomingMessage, RawRequest>();

  constructor(deps: {
    readonly cacheGeneration: HttpCacheGeneration;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly options: () => HttpOptions;
  }) {
    this.#cacheGeneration = deps.cacheGeneration;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
    this.#options = deps.options;
  }

  /**
   * Returns the current cache generation, or undefined while caching is disabled. For example, caching is disabled at
   * debug level, where every request must be logged.
   */
  generation(kind: CacheableRequest['kind']): number | undefined {
    if (this.#logger.wants?.('debug') !== false) return undefined;
    return kind === 'cluster' ? this.#cacheGeneration.ofCluster(false) : this.#cacheGeneration.ofAgent();
  }

  /** Returns the valid entry for exactly these request bytes, if there is one. */
  find(request: Buffer): CacheEntry | undefined {
    if (this.#byRequest.size === 0) return undefined;
    const found = this.#byRequest.get(request.toString('latin1'));
    return found !== undefined && this.#isValid(found) ? found : undefined;
  }

  #isValid({ kind, generation, settings }: Pick<CacheableRequest, 'kind' | 'generation' | 'settings'>): boolean {
    return generation === this.generation(kind) && settings === this.#options();
  }

  /** Returns the response bytes with a current `Date` header. */
  bytesOf(answer: CacheEntry): Buffer {
    const second = Math.floor(this.#clock.wallMs() / 1000);
    if (answer.second !== second) {
      // Copy the buffer, because the old one may still be queued for slow clients.
      answer.bytes = Buffer.from(answer.bytes);
      answer.bytes.write(httpDate(second), answer.dateOffset, 'latin1');
      answer.second = second;
    }
    return answer.bytes;
  }

  /** Associates a parsed request with its raw bytes. */
  setRawRequest(incoming: IncomingMessage, rawRequest: RawRequest): void {
    this.#rawRequests.set(incoming, rawRequest);
  }

  rawRequestOf(incoming: IncomingMessage): RawRequest | undefined {
    return this.#rawRequests.get(incoming);
  }

  /** Called before the handler runs. Returns null if the request is not cacheable. */
  begin(
    rawRequest: RawRequest,
    kind: CacheableRequest['kind'],
    request: ApiRequest,
    headers: IncomingHttpHeaders,
  ): CacheableRequest | null {
    const generation = this.generation(kind);
    if (generation === undefined || isBrowser(headers)) return null;
    const { connection } = headers;
    if (connection !== undefined && connection.toLowerCase() !== 'keep-alive') return null;
    const { query } = request;
    const settings = this.#options();
    const { datacenter, defaultQueryTimeMs, maxQueryTimeMs } = settings;
    const noWait = { rawRequest, kind, generation, settings, index: 0, waitMs: 0 };
    if (query.isEmpty) return noWait;
    if (!query.names.every((name) => cacheableParameters.has(name))) return null;
    if (query.has('dc') && query.get('dc') !== datacenter) return null;
    if (!query.has('index')) return noWait;
    try {
      const index = Number(parseIndex(query.get('index')));
      return { ...noWait, index, waitMs: Math.min(parseWaitMs(request) || defaultQueryTimeMs, maxQueryTimeMs) };
    } catch {
      // A request with an invalid `index` or `wait` is not cacheable. Its handler returns the error to the client.
      return null;
    }
  }

  /** Returns whether a response would be cached. Callers check this before they serialize it. */
  shouldStore(request: CacheableRequest, status: number, body: Uint8Array | null): boolean {
    return status === 200 && (body?.length ?? 0) <= responseBytesMax && this.#isValid(request);
  }

  /** Stores a response, unless it is already stale or is the timeout response of a blocking query. */
  store(request: CacheableRequest, answer: RawResponse, metric: readonly string[]): void {
    const { rawRequest, kind, generation, settings, index } = request;
    if (!this.shouldStore(request, answer.status, answer.bytes) || (index > 0 && answer.index <= index)) return;
    if (this.#generations[kind] !== generation) {
      // The generation has changed, so most entries are stale. The rest are cheap to rebuild, so the whole cache is
      // cleared.
      this.clear();
      this.#generations[kind] = generation;
    }
    const { bytes, dateOffset, second } = answer;
    this.#remove(rawRequest.text);
    this.#byRequest.set(rawRequest.text, { kind, generation, settings, metric, bytes, dateOffset, second });
    this.#size += rawRequest.text.length + bytes.length;
    while (this.#size > bytesMax || this.#byRequest.size > entriesMax) {
      const [oldest = ''] = this.#byRequest.keys();
      this.#remove(oldest);
    }
  }

  clear(): void {
    this.#byRequest.clear();
    this.#size = 0;
  }

  #remove(text: string): void {
    const entry = this.#byRequest.get(text);
    if (entry === undefined) return;
    this.#byRequest.delete(text);
    this.#size -= text.length + entry.bytes.length;
  }
}
