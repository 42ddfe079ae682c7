/**
 * Caches response bytes by the exact bytes of a GET, so that repeated requests skip the parser and the handler.
 * lib/cache-generation.ts decides how long an entry is valid. A response is cacheable only if its endpoint opts in and
 * the request uses only the query parameters listed below. The client's address is not part of the key.
 */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Clock, Logger } from '../../interfaces/index.ts';
import type { Validity } from '../../lib/index.ts';
import type { Endpoint } from '../endpoint.ts';
import type { HttpOptions } from '../options.ts';
import { isBrowser } from '../origin-policy.ts';
import { parseIndex, parseWaitMs } from '../read-options.ts';
import type { ApiRequest } from '../request.ts';
import type { Question } from './raw-request.ts';
import { httpDate, type WholeAnswer } from './raw-response.ts';

/** Query parameters that only select from the state that a cache generation covers. */
const parameters: ReadonlySet<string> = new Set([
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
const answersMax = 4096;
/**
 * The largest cached response (bytes), enough for the names of 10,000 services. For larger ones, writing dominates the
 * cost.
 */
const answerBytesMax = 256 * 1024;
/** All cached requests and responses together (bytes). */
const bytesMax = 16 * 1024 * 1024;

export type HttpValidity = Pick<Validity, 'ofCluster' | 'ofAgent'>;

/** A request whose response can be reused for identical requests. */
export interface Recall {
  readonly question: Question;
  readonly kind: NonNullable<Endpoint['remembered']>;
  /** The cache generation when the request arrived. */
  readonly edition: number;
  readonly settings: HttpOptions;
  /** The `index` of a blocking query, or 0 if the request does not block. */
  readonly index: number;
  /** The wait time of a blocking query, without jitter (ms). */
  readonly waitMs: number;
}

export interface Remembered {
  readonly kind: Recall['kind'];
  readonly edition: number;
  readonly settings: HttpOptions;
  readonly metric: readonly string[];
  bytes: Buffer;
  /** The offset of the `Date` value in `bytes`. */
  readonly dateAt: number;
  /** The `Date` value in seconds since the Unix epoch. */
  second: number;
}

export class RememberedAnswers {
  readonly #validity: HttpValidity;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #options: () => HttpOptions;
  readonly #byRequest = new Map<string, Remembered>();
  #size = 0;
  /** The generation of the newest entry of each kind. */
  #editions = { cluster: 0, agent: 0 };
  readonly #questions = new WeakMap<IncomingMessage, Question>();

  constructor(parts: {
    readonly validity: HttpValidity;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly options: () => HttpOptions;
  }) {
    this.#validity = parts.validity;
    this.#clock = parts.clock;
    this.#logger = parts.logger;
    this.#options = parts.options;
  }

  /**
   * Returns the current generation, or undefined while caching is disabled, for example when every request is logged.
   */
  edition(kind: Recall['kind']): number | undefined {
    if (this.#logger.wants?.('debug') !== false) return undefined;
    return kind === 'cluster' ? this.#validity.ofCluster(false) : this.#validity.ofAgent();
  }

  /** Returns the valid entry for exactly these request bytes, if there is one. */
  find(request: Buffer): Remembered | undefined {
    if (this.#byRequest.size === 0) return undefined;
    const found = this.#byRequest.get(request.toString('latin1'));
    return found !== undefined && this.#holds(found) ? found : undefined;
  }

  #holds({ kind, edition, settings }: Pick<Recall, 'kind' | 'edition' | 'settings'>): boolean {
    return edition === this.edition(kind) && settings === this.#options();
  }

  /** Returns the response bytes with a current `Date` header. */
  bytesOf(answer: Remembered): Buffer {
    const second = Math.floor(this.#clock.wallMs() / 1000);
    if (answer.second !== second) {
      // Copy the buffer, because the old one may still be queued for slow clients.
      answer.bytes = Buffer.from(answer.bytes);
      answer.bytes.write(httpDate(second), answer.dateAt, 'latin1');
      answer.second = second;
    }
    return answer.bytes;
  }

  /** Associates a parsed request with its raw bytes. */
  note(incoming: IncomingMessage, question: Question): void {
    this.#questions.set(incoming, question);
  }

  questionOf(incoming: IncomingMessage): Question | undefined {
    return this.#questions.get(incoming);
  }

  /** Called before the handler runs. Returns null if the request is not cacheable. */
  begin(question: Question, kind: Recall['kind'], asked: ApiRequest, headers: IncomingHttpHeaders): Recall | null {
    const edition = this.edition(kind);
    if (edition === undefined || isBrowser(headers)) return null;
    const { connection } = headers;
    if (connection !== undefined && connection.toLowerCase() !== 'keep-alive') return null;
    const { query } = asked;
    const settings = this.#options();
    const { datacenter, defaultQueryTimeMs, maxQueryTimeMs } = settings;
    const noWait = { question, kind, edition, settings, index: 0, waitMs: 0 };
    if (query.isEmpty) return noWait;
    if (!query.names.every((name) => parameters.has(name))) return null;
    if (query.has('dc') && query.get('dc') !== datacenter) return null;
    if (!query.has('index')) return noWait;
    try {
      const index = Number(parseIndex(query.get('index')));
      return { ...noWait, index, waitMs: Math.min(parseWaitMs(asked) || defaultQueryTimeMs, maxQueryTimeMs) };
    } catch {
      // The handler reports the invalid parameter.
      return null;
    }
  }

  /** Returns whether a response would be cached. Callers check this before they serialize it. */
  wants(recall: Recall, status: number, body: Uint8Array | null): boolean {
    return status === 200 && (body?.length ?? 0) <= answerBytesMax && this.#holds(recall);
  }

  /** Stores a response, unless it is already stale or is the timeout response of a blocking query. */
  keep(recall: Recall, answer: WholeAnswer, metric: readonly string[]): void {
    const { question, kind, edition, settings, index } = recall;
    if (!this.wants(recall, answer.status, answer.bytes) || (index > 0 && answer.index <= index)) return;
    if (this.#editions[kind] !== edition) {
      // Most entries are stale now, and the rest are cheap to rebuild.
      this.clear();
      this.#editions[kind] = edition;
    }
    const { bytes, dateAt, second } = answer;
    this.#remove(question.text);
    this.#byRequest.set(question.text, { kind, edition, settings, metric, bytes, dateAt, second });
    this.#size += question.text.length + bytes.length;
    while (this.#size > bytesMax || this.#byRequest.size > answersMax) {
      const [oldest = ''] = this.#byRequest.keys();
      this.#remove(oldest);
    }
  }

  clear(): void {
    this.#byRequest.clear();
    this.#size = 0;
  }

  #remove(text: string): void {
    const known = this.#byRequest.get(text);
    if (known === undefined) return;
    this.#byRequest.delete(text);
    this.#size -= text.length + known.bytes.length;
  }
}
