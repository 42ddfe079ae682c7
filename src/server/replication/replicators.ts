import { type Clock, type Logger, type Random, sleep, type Timer } from '../../interfaces/index.ts';
/**
 * Runs the replicators on the leader of a secondary datacenter. Each replicator has its own loop, in which a round
 * waits for a change in the primary and copies it. Failed rounds are retried with exponential backoff. An outage of
 * several hours costs one request per minute for each replicator, and two log lines in total.
 */
import type { CopyState } from '../../model/index.ts';
import { RateLimit } from '../../rpc/index.ts';
import { wasSentToNobody } from '../forwarding.ts';
import type { Contact } from './primary-health.ts';

/** The rate and burst limits on the rounds of one replicator, so that constant writes do not keep both leaders busy. */
const roundLimits = { rpcRate: 1, rpcMaxBurst: 5 };
/** The delay after the first failure, in ms. It doubles with each further failure, up to the maximum. */
const pauseMsMin = 1_000;
const pauseMsMax = 64_000;
/** The interval between checks for a live primary server or a new token, in ms. These checks send no requests. */
const lookMs = 2_000;
/** The maximum jitter as a fraction of the delay, so that datacenters do not retry simultaneously. */
const pauseJitter = 0.25;

/** The number of consecutive failures after which they are logged. */
const toldFailures = 2;
/** How long logging is delayed, in ms, so that failures with the same cause share one line. */
const gatherMs = 5_000;

export interface Followed {
  /** The name of the data in log messages, such as `ACL policies`. */
  readonly what: string;
  /**
   * Runs one round.
   * @param after the primary's index that the last round reached. It is 0 at the start and after a failure, in which
   * case the round must compare everything without blocking.
   * @param signal is aborted when this server loses leadership, after which the round must not write.
   * @returns the primary's index that this datacenter has reached.
   */
  follow(after: number, signal: AbortSignal): Promise<number>;
  /** Called after every failed round. */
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
  /** The failing replicators and their error messages. */
  readonly #failing = new Map<Followed, string>();
  /** The replicators whose failure has been logged. */
  readonly #told = new Set<Followed>();
  #telling: Timer | undefined;
  /** The Unix time at which each replicator's last round ended, in ms. */
  readonly #caughtUpMs = new Map<Followed, number>();
  /** The replicators that are waiting for changes, and are therefore in sync as long as the primary responds. */
  readonly #current = new Set<Followed>();
  #reign: AbortController | undefined;

  constructor(parts: {
    /** The primary datacenter. */
    readonly from: string;
    /** Returns the replication token. */
    readonly token: () => string;
    /** Converts an error to a message for operators. */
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

  /** The status of each replicator. It is empty while this server is not the leader. */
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

  /**
   * Returns the Unix time at which a replicator was last in sync, in ms, or undefined if it has not been during this
   * leadership.
   */
  sameMs(one: Followed): number | undefined {
    const caughtUpMs = this.#caughtUpMs.get(one);
    if (caughtUpMs === undefined || !this.#current.has(one)) return caughtUpMs;
    return Math.max(caughtUpMs, this.#contact.lastMs ?? 0);
  }

  /** Starts replication when this server becomes the leader. */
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

  /** Runs rounds until the signal is aborted, then rejects. */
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
        // A single failure is normal at startup, before this server has discovered the primary's servers.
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

  /** Sleeps, but returns early if the token changes, so that the operator quickly sees whether the new token works. */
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

  /** Records that the replicator was in sync until the primary's last response and may now be stale. */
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

  /** Logs one line for each distinct error and one line for all recovered replicators. */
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
