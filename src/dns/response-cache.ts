import type { Clock, Logger, Random } from '../interfaces/index.ts';
/**
 * Caches encoded responses by the bytes of their query, so that a repeated query costs little more than sending.
 * lib/cache-generation.ts determines how long a response is valid, and the zone marks which responses are cacheable
 * (response.ts).
 *
 * Clients balance load through the random order of records. The cache therefore holds several independently built
 * responses per query. It picks one at random and replaces each after a number of uses.
 */
import type { Validity } from '../lib/index.ts';
import { type DnsOptions, defaultDnsOptions } from './options.ts';

/** The number of responses cached for a query whose response has records. */
const repliesPerQuestion = 16;
/** How often each of those responses is used before it is replaced. */
const usesMax = 64;
/** The maximum number of cached queries. The oldest is evicted first. */
const questionsMax = 4096;
/** The longest query whose response is cached: the longest name with EDNS cookie, subnet and padding (bytes). */
const queryBytesMax = 512;
/** The total size limit of all cached queries and responses, in bytes. */
const bytesMax = 16 * 1024 * 1024;
/** The size of the query ID, which each client chooses, in bytes. */
const idBytes = 2;

interface Reply {
  /** The response with one character per byte. A Buffer would retain its shared pool or need its own allocation. */
  readonly text: string;
  usesLeft: number;
}

interface Remembered {
  readonly replies: Reply[];
  /** The number of responses that must be cached before any is served. */
  readonly wanted: number;
  /** The Unix second in which the responses are valid if they contain a timestamp, otherwise null. */
  readonly second: number | null;
}

/** The cache generation and time, captured before a response is built. */
export interface Moment {
  readonly edition: number;
  readonly second: number;
}

export interface RememberedRepliesDependencies {
  /** If this is omitted, caching is disabled. */
  readonly validity?: Pick<Validity, 'ofCluster'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class RememberedReplies {
  readonly #validity: Pick<Validity, 'ofCluster'> | undefined;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #allowStale: boolean;
  readonly #byQuestion = new Map<string, Remembered>();
  /** The generation of all cached entries. */
  #edition = -1;
  #size = 0;

  constructor(dependencies: RememberedRepliesDependencies, options: DnsOptions) {
    // The agent's cache has its own expiry, which the generation does not track.
    this.#validity = options.useCache ? undefined : dependencies.validity;
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
    // If staleness is limited, only the leader can guarantee that a cached response meets the limit.
    this.#allowStale = options.allowStale && options.maxStaleMs >= defaultDnsOptions.maxStaleMs;
  }

  /** Returns a cached response with the query's ID, or undefined on a miss. */
  find(question: Buffer): Buffer | undefined {
    if (question.length > queryBytesMax) return undefined;
    if (this.#byQuestion.size === 0 || this.#editionNow() !== this.#edition) return undefined;
    const found = this.#byQuestion.get(keyOf(question));
    if (found === undefined || found.replies.length < found.wanted) return undefined;
    if (found.second !== null && found.second !== this.#secondNow()) return undefined;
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
    bytes[0] = question[0]!;
    bytes[1] = question[1]!;
    return bytes;
  }

  /** Call this before reading any data for a response. Returns undefined if the response will not be cached. */
  begin(): Moment | undefined {
    const edition = this.#editionNow();
    return edition === undefined ? undefined : { edition, second: this.#secondNow() };
  }

  /**
   * Caches a response, unless it has become outdated while it was built.
   * @param details.since the result of {@link begin}.
   * @param details.hasVariants whether another response to the same query may differ.
   * @param details.hasTimestamp whether the response is valid only in the second in which it was built.
   */
  keep(
    question: Buffer,
    reply: Buffer,
    made: { readonly since: Moment; readonly hasChoice: boolean; readonly tellsTime: boolean },
  ): void {
    if (question.length > queryBytesMax) return;
    const { edition, second } = made.since;
    if (edition !== this.#editionNow() || (made.tellsTime && second !== this.#secondNow())) return;
    if (edition !== this.#edition) {
      this.#byQuestion.clear();
      this.#size = 0;
      this.#edition = edition;
    }
    const key = keyOf(question);
    let kept = this.#byQuestion.get(key);
    if (kept === undefined || (kept.second !== null && kept.second !== second)) {
      this.#remove(key);
      const wanted = made.hasChoice ? repliesPerQuestion : 1;
      kept = { replies: [], wanted, second: made.tellsTime ? second : null };
      this.#byQuestion.set(key, kept);
      this.#size += key.length;
    }
    // Several responses may have been built concurrently.
    if (kept.replies.length >= kept.wanted) return;
    kept.replies.push({ text: reply.toString('latin1'), usesLeft: made.hasChoice ? usesMax : Infinity });
    this.#size += reply.length;
    while (this.#size > bytesMax || this.#byQuestion.size > questionsMax) {
      const [oldest = ''] = this.#byQuestion.keys();
      this.#remove(oldest);
    }
  }

  /** Returns undefined while caching is disabled, for example when debug logging must record every query. */
  #editionNow(): number | undefined {
    return this.#validity === undefined || this.#logger.wants?.('debug') !== false
      ? undefined
      : this.#validity.ofCluster(this.#allowStale);
  }

  #secondNow(): number {
    return Math.floor(this.#clock.wallMs() / 1000);
  }

  #remove(key: string): void {
    const kept = this.#byQuestion.get(key);
    if (kept === undefined) return;
    this.#size -= key.length;
    for (const { text } of kept.replies) this.#size -= text.length;
    this.#byQuestion.delete(key);
  }
}

/** The key is the query without its ID. It includes the flags, the name in its exact case, the type and EDNS. */
function keyOf(question: Buffer): string {
  return question.toString('latin1', idBytes);
}
