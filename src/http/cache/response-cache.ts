/**
 * From the exact bytes of a GET to the bytes of its answer, so that what many ask alike costs neither parser nor handler.
 * How long an answer holds is said elsewhere (lib/cache-generation.ts); which may be remembered is a list: endpoints that say so of
 * themselves, asked with nothing but the parameters below, by whom it does not matter.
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

/** Parameters that choose among what an edition tells of. */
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

/** Answers kept at a time; the oldest go first. */
const answersMax = 4096;
/** Longest answer that is kept: the names of 10,000 services. With longer ones nearly all the cost is writing (bytes). */
const answerBytesMax = 256 * 1024;
/** All cached requests and responses together (bytes). */
const bytesMax = 16 * 1024 * 1024;

export type HttpValidity = Pick<Validity, 'ofCluster' | 'ofAgent'>;

/** A question whose answer is of use to others who ask the same. */
export interface Recall {
  readonly question: Question;
  readonly kind: NonNullable<Endpoint['remembered']>;
  /** In force when the question came. */
  readonly edition: number;
  readonly settings: HttpOptions;
  /** The index that the client knows; 0 = it does not wait for another. */
  readonly index: number;
  /** How long it waits for one at least (ms). */
  readonly waitMs: number;
}

export interface Remembered {
  readonly kind: Recall['kind'];
  readonly edition: number;
  readonly settings: HttpOptions;
  readonly metric: readonly string[];
  bytes: Buffer;
  /** Where the date stands. */
  readonly dateAt: number;
  /** Of that date, since 1970. */
  second: number;
}

export class RememberedAnswers {
  readonly #validity: HttpValidity;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #options: () => HttpOptions;
  readonly #byRequest = new Map<string, Remembered>();
  #size = 0;
  /** Of the newest answer of each kind. */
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

  /** The edition in force; undefined while everything is to be answered anew, as when the log has a line a request. */
  edition(kind: Recall['kind']): number | undefined {
    if (this.#logger.wants?.('debug') !== false) return undefined;
    return kind === 'cluster' ? this.#validity.ofCluster(false) : this.#validity.ofAgent();
  }

  /** @returns what is known for exactly these bytes and still holds. */
  find(request: Buffer): Remembered | undefined {
    if (this.#byRequest.size === 0) return undefined;
    const found = this.#byRequest.get(request.toString('latin1'));
    return found !== undefined && this.#holds(found) ? found : undefined;
  }

  #holds({ kind, edition, settings }: Pick<Recall, 'kind' | 'edition' | 'settings'>): boolean {
    return edition === this.edition(kind) && settings === this.#options();
  }

  /** The answer as of now. */
  bytesOf(answer: Remembered): Buffer {
    const second = Math.floor(this.#clock.wallMs() / 1000);
    if (answer.second !== second) {
      // Those before may still be on their way to slow readers.
      answer.bytes = Buffer.from(answer.bytes);
      answer.bytes.write(httpDate(second), answer.dateAt, 'latin1');
      answer.second = second;
    }
    return answer.bytes;
  }

  /** Notes by which bytes a request came. */
  note(incoming: IncomingMessage, question: Question): void {
    this.#questions.set(incoming, question);
  }

  questionOf(incoming: IncomingMessage): Question | undefined {
    return this.#questions.get(incoming);
  }

  /** Before an endpoint is asked: what its answer may be remembered for, null when it may not. */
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
      // The handler says what is wrong with it.
      return null;
    }
  }

  /** Whether an answer is worth being kept, before it is made whole. */
  wants(recall: Recall, status: number, body: Uint8Array | null): boolean {
    return status === 200 && (body?.length ?? 0) <= answerBytesMax && this.#holds(recall);
  }

  /** Keeps an answer, unless it has become another one meanwhile or says only that nothing is new. */
  keep(recall: Recall, answer: WholeAnswer, metric: readonly string[]): void {
    const { question, kind, edition, settings, index } = recall;
    if (!this.wants(recall, answer.status, answer.bytes) || (index > 0 && answer.index <= index)) return;
    if (this.#editions[kind] !== edition) {
      // Most of what is here is of no use any more; the rest is soon made again.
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
