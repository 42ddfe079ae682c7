import type { Clock, Logger, Random } from '../interfaces/index.ts';
/**
 * Replies by the bytes of their questions, so that what many ask alike costs no more than sending it. How long a reply
 * holds is said elsewhere (lib/cache-generation.ts); which may be remembered is said by who makes it (response.ts).
 *
 * Clients share load by the order of records, which is random. So a question has several replies, each made anew; one is
 * drawn at random, and after some uses another takes its place.
 */
import type { Validity } from '../lib/index.ts';
import { type DnsOptions, defaultDnsOptions } from './options.ts';

/** Replies kept for a question whose answer has records. */
const repliesPerQuestion = 16;
/** Uses of each of them. */
const usesMax = 64;
/** Questions kept at a time; the oldest go first. */
const questionsMax = 4096;
/** The longest query whose response is cached: the longest name with EDNS cookie, subnet and padding (bytes). */
const queryBytesMax = 512;
/** All queries and replies together (bytes). */
const bytesMax = 16 * 1024 * 1024;
/** The ID, which each client chooses for itself (bytes). */
const idBytes = 2;

interface Reply {
  /** A character a byte. A buffer would hold on to the block that it shares with others, or need one of its own. */
  readonly text: string;
  usesLeft: number;
}

interface Remembered {
  readonly replies: Reply[];
  /** How many there are to be before one is given. */
  readonly wanted: number;
  /** Since 1970, for replies that tell the time; null for others. */
  readonly second: number | null;
}

/** Taken before a reply is made. */
export interface Moment {
  readonly edition: number;
  readonly second: number;
}

export interface RememberedRepliesDependencies {
  /** Without it every reply is made anew. */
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
  /** Of all that is kept. */
  #edition = -1;
  #size = 0;

  constructor(dependencies: RememberedRepliesDependencies, options: DnsOptions) {
    // The agent's cache has a time of its own for what it tells.
    this.#validity = options.useCache ? undefined : dependencies.validity;
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
    // Where staleness has a limit, only who leads knows that it is kept.
    this.#allowStale = options.allowStale && options.maxStaleMs >= defaultDnsOptions.maxStaleMs;
  }

  /** A reply to the question, with its ID. */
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

  /** Call it before a reply is made, or even looked up; undefined when the reply need not be kept. */
  begin(): Moment | undefined {
    const edition = this.#editionNow();
    return edition === undefined ? undefined : { edition, second: this.#secondNow() };
  }

  /**
   * Keeps a reply, unless it may be another one by now.
   * @param made.since when it was begun.
   * @param made.hasChoice whether another reply to the same question may look otherwise.
   * @param made.tellsTime whether it holds for its second only.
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
    // Several may have been made at the same time.
    if (kept.replies.length >= kept.wanted) return;
    kept.replies.push({ text: reply.toString('latin1'), usesLeft: made.hasChoice ? usesMax : Infinity });
    this.#size += reply.length;
    while (this.#size > bytesMax || this.#byQuestion.size > questionsMax) {
      const [oldest = ''] = this.#byQuestion.keys();
      this.#remove(oldest);
    }
  }

  /** Undefined while everything is to be answered anew, as when the log has a line a question. */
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

/** All of the question but its ID: flags, name in its spelling, type, and what EDNS says. */
function keyOf(question: Buffer): string {
  return question.toString('latin1', idBytes);
}
