import { type Clock, type Logger, type Random, sleep, type Timer } from '../../interfaces/index.ts';
/**
 * What the leader of a secondary datacenter keeps as the primary has it. Each thing is followed by rounds of its own:
 * a round waits until the primary has something new, and takes it over. One that fails is tried again, later each
 * time; a primary that is away for hours costs a question a minute and two lines in the log, however much is copied.
 */
import type { CopyState } from '../../model/index.ts';
import { RateLimit } from '../../rpc/index.ts';
import { wasSentToNobody } from '../forwarding.ts';
import type { Contact } from './primary-health.ts';

/** Rounds of one thing, a second and at once: whoever writes all the time must not keep both leaders busy with it. */
const roundLimits = { rpcRate: 1, rpcMaxBurst: 5 };
/** Pause after the first failure, ms; it doubles with each further one, up to the longest. */
const pauseMsMin = 1_000;
const pauseMsMax = 64_000;
/** How often it is looked whether there is a server of the primary again, or another token, ms: that asks nobody. */
const lookMs = 2_000;
/** A random part of the pause up to this one comes on top, so that datacenters do not ask all at once. */
const pauseJitter = 0.25;

/** Failures in a row from which on they are told of. */
const toldFailures = 2;
/** From the first news to the line in the log, ms: what has the same cause follows within this time. */
const gatherMs = 5_000;

export interface Followed {
  /** In the words of the log: `ACL policies`. */
  readonly what: string;
  /**
   * One round.
   * @param after the primary's index that the last round came to; 0 at the start and after a failure: then it is to ask
   * without waiting and to compare everything.
   * @param signal aborted when this server does not lead any more: nothing may be written from then on.
   * @returns the primary's index that this datacenter has come to.
   */
  follow(after: number, signal: AbortSignal): Promise<number>;
  /** Hears of every failure. */
  failed?(error: unknown): void;
}

export class Followers {
  readonly #from: string;
  readonly #token: () => string;
  readonly #reasonOf: (error: unknown) => string;
  readonly #followed: readonly Followed[];
  readonly #contact: Contact;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  /** What fails at present, and why. */
  readonly #failing = new Map<Followed, string>();
  /** What the log says of that. */
  readonly #told = new Set<Followed>();
  #telling: Timer | undefined;
  /** When the last round of each ended, wall time, ms. */
  readonly #caughtUpMs = new Map<Followed, number>();
  /** What is as the primary has it for as long as that answers: the next round waits for news. */
  readonly #current = new Set<Followed>();
  #reign: AbortController | undefined;

  constructor(parts: {
    /** The primary datacenter. */
    readonly from: string;
    /** What the primary is asked with. */
    readonly token: () => string;
    /** A failure in words for people. */
    readonly reasonOf: (error: unknown) => string;
    readonly followed: readonly Followed[];
    readonly contact: Contact;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
  }) {
    this.#from = parts.from;
    this.#token = parts.token;
    this.#reasonOf = parts.reasonOf;
    this.#followed = parts.followed;
    this.#contact = parts.contact;
    this.#clock = parts.clock;
    this.#random = parts.random;
    this.#logger = parts.logger;
  }

  get isRunning(): boolean {
    return this.#reign !== undefined;
  }

  /** How each thing stands; nothing while this server does not lead. */
  get states(): readonly CopyState[] {
    if (this.#reign === undefined) return [];
    const silence = this.#contact.silentMs !== undefined ? `${this.#from} does not answer` : '';
    return this.#followed.map((one) => {
      const atMs = this.sameMs(one);
      const LastSuccess = atMs === undefined ? '' : new Date(atMs).toISOString();
      const Error = this.#failing.get(one) ?? (atMs === undefined ? 'not asked yet' : silence);
      return { What: one.what, LastSuccess, Error };
    });
  }

  /** When it last was as the primary has it, wall time, ms; undefined for never since this server leads. */
  sameMs(one: Followed): number | undefined {
    const caughtUpMs = this.#caughtUpMs.get(one);
    if (caughtUpMs === undefined || !this.#current.has(one)) return caughtUpMs;
    return Math.max(caughtUpMs, this.#contact.lastMs ?? 0);
  }

  /** This server leads: follows from now on. */
  start(): void {
    if (this.#reign !== undefined || this.#followed.length === 0) return;
    const reign = new AbortController();
    this.#reign = reign;
    this.#logger.info('replicating from the primary datacenter', {
      datacenter: this.#from,
      what: listOf(this.#followed),
    });
    for (const one of this.#followed) void this.#follow(one, reign.signal).catch(() => undefined);
    void this.#contact.keep(() => this.#current.size > 0, reign.signal).catch(() => undefined);
  }

  stop(): void {
    this.#reign?.abort(new Error('leadership lost'));
    this.#reign = undefined;
    this.#telling?.cancel();
    this.#telling = undefined;
    this.#told.clear();
    this.#failing.clear();
    this.#caughtUpMs.clear();
    this.#current.clear();
  }

  /** Goes on until the signal; rejects then. */
  async #follow(one: Followed, signal: AbortSignal): Promise<never> {
    const limit = new RateLimit(this.#clock, () => roundLimits);
    let after = 0;
    let pauseMs = pauseMsMin;
    let failures = 0;
    for (;;) {
      while (!limit.take()) await sleep(this.#clock, 1000 / roundLimits.rpcRate, signal);
      try {
        after = await one.follow(after, signal);
        signal.throwIfAborted();
        pauseMs = pauseMsMin;
        failures = 0;
        this.#works(one);
      } catch (error) {
        signal.throwIfAborted();
        after = 0;
        failures++;
        this.#falls(one);
        one.failed?.(error);
        // A single one is nothing: a server that starts has yet to meet those of the primary.
        if (failures >= toldFailures) this.#fails(one, error);
        if (wasSentToNobody(error)) {
          await sleep(this.#clock, lookMs, signal);
          continue;
        }
        await this.#pause(pauseMs * (1 + this.#random.next() * pauseJitter), signal);
        pauseMs = Math.min(pauseMs * 2, pauseMsMax);
      }
    }
  }

  /** Ends early with another token: whoever has given it is waiting to see whether it works. */
  async #pause(ms: number, signal: AbortSignal): Promise<void> {
    const token = this.#token();
    for (let left = ms; left > 0 && this.#token() === token; left -= lookMs) {
      await sleep(this.#clock, Math.min(left, lookMs), signal);
    }
  }

  #fails(one: Followed, error: unknown): void {
    this.#failing.set(one, this.#reasonOf(error));
    this.#tellSoon();
  }

  /** It was as the primary has it until that last answered, and may be older from now on. */
  #falls(one: Followed): void {
    const sameMs = this.sameMs(one);
    if (sameMs !== undefined) this.#caughtUpMs.set(one, sameMs);
    this.#current.delete(one);
  }

  #works(one: Followed): void {
    this.#caughtUpMs.set(one, this.#clock.wallMs());
    this.#current.add(one);
    if (this.#failing.delete(one)) this.#tellSoon();
  }

  #tellSoon(): void {
    this.#telling ??= this.#clock.after(gatherMs, () => {
      this.#telling = undefined;
      this.#tell();
    });
  }

  /** One line for all that fails for the same reason, and one for all that works again. */
  #tell(): void {
    const datacenter = this.#from;
    const newlyFailing = this.#followed.filter((one) => this.#failing.has(one) && !this.#told.has(one));
    for (const error of new Set(newlyFailing.map((one) => this.#failing.get(one)!))) {
      const what = newlyFailing.filter((one) => this.#failing.get(one) === error);
      this.#logger.warn(`cannot replicate ${listOf(what)}; trying again until it works`, { datacenter, error });
    }
    const recovered = this.#followed.filter((one) => this.#told.has(one) && !this.#failing.has(one));
    if (recovered.length > 0) this.#logger.info(`replicating ${listOf(recovered)} again`, { datacenter });
    for (const one of newlyFailing) this.#told.add(one);
    for (const one of recovered) this.#told.delete(one);
  }
}

function listOf(followed: readonly Followed[]): string {
  return followed.map(({ what }) => what).join(', ');
}
