/**
 * Repeats a blocking query to keep one entry up to date. After a failure or a reply without a change, the entry is
 * first fetched without an index. The cluster may have been rebuilt or restored with lower indexes, and a query with the
 * old index would then block although the result has changed.
 */
import { Backoff, sleep } from '../../interfaces/index.ts';
import { nsPerMs } from '../../lib/index.ts';
import { isAclDenial, type QueryMeta } from '../../model/index.ts';
import { isServerFault, type OpenQuery } from '../../router/index.ts';
import type { ReadTable } from './read-table.ts';
import type { StoredRead } from './stored-read.ts';

/** The backoff after a failure, in ms. It doubles with each failure, up to the maximum. */
const retryMs = 1_000;
const retryMsMax = 60_000;
/** The maximum backoff while the servers are unavailable, in ms. It is short so that their recovery is noticed soon. */
const outageRetryMsMax = 3_000;
/** The pause after a reply without a change, in ms. It prevents a busy loop if a server does not block. */
const unchangedPauseMs = 1_000;
/** A watch starts with the index of a reply only if that reply is at most this old, in ms. */
const startAgeMsMax = 1_000;
/** A read probes the watch's server if the entry is older than this, in ms. Idle entries cause no probes. */
const confirmAfterMs = 2_000;
/** The abort reason of every query. It is shared because creating an error for each would be expensive. */
const queryEnded = new Error('the watch no longer needs this query');

export type QueryOutcome = 'changed' | 'unchanged' | 'failed';

export interface WatchPolicy<E> {
  /** The wait time of each blocking query, in ms. */
  readonly waitMs: number;
  /**
   * Called after each blocking query and each failure. Returns the pause before the next request in ms, or undefined to
   * end the watch.
   */
  afterQuery(entry: E, outcome: QueryOutcome, hadSubscribers: boolean): number | undefined;
}

/** A running watch as its entry sees it. */
export type Watch = Omit<WatchLoop<StoredRead>, 'start'>;

export class WatchLoop<E extends StoredRead> {
  readonly #table: ReadTable<E>;
  readonly #entry: E;
  readonly #policy: WatchPolicy<E>;
  readonly #onEnd: () => void;
  readonly #ended = new AbortController();
  /** The latest query. */
  #query: OpenQuery<unknown> | undefined;
  /** Aborts the latest query while it is open. */
  #open: AbortController | undefined;
  #isBroken = false;
  #isConfirming = false;

  constructor(table: ReadTable<E>, entry: E, policy: WatchPolicy<E>, onEnd: () => void) {
    this.#table = table;
    this.#entry = entry;
    this.#policy = policy;
    this.#onEnd = onEnd;
  }

  /** Whether the latest request succeeded, and its server responds and is current. */
  get isHealthy(): boolean {
    return !this.#isBroken && this.#query?.isHealthy() !== false;
  }

  /** The latest time at which the open query would have reported a change (monotonic ms). */
  get currentMs(): number {
    return this.#open === undefined ? -Infinity : this.#query!.currentMs();
  }

  start(): void {
    const ageMs = this.#table.store.options.clock.monotonicMs() - this.#entry.fetchedMs;
    this.#isBroken = ageMs > startAgeMsMax;
    void this.#run();
  }

  /** Probes the server of the open query, so that `currentMs` advances. */
  async confirm(): Promise<void> {
    if (this.#open !== undefined) await this.#query!.confirm();
  }

  /** Confirms the entry in the background before it gets too old. Returns whether this call has started to do so. */
  confirmIfDue(nowMs: number): boolean {
    if (this.#isConfirming || this.#open === undefined || nowMs - this.#entry.currentMs < confirmAfterMs) return false;
    this.#isConfirming = true;
    void this.confirm().then(() => (this.#isConfirming = false));
    return true;
  }

  /** Replaces the open query with one that has the entry's current index. */
  restart(): void {
    const open = this.#open;
    this.#open = undefined;
    open?.abort(queryEnded);
  }

  /** Ends the watch. The entry keeps its last reply. */
  end(): void {
    if (this.#ended.signal.aborted) return;
    this.#entry.confirm(this.currentMs);
    this.#entry.watch = undefined;
    this.#ended.abort(queryEnded);
    this.restart();
    this.#onEnd();
    this.#entry.notify();
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const { clock, random } = this.#table.store.options;
    const { signal } = this.#ended;
    const entry = this.#entry;
    const backoff = new Backoff(random, retryMs, retryMsMax);
    let mayBlock = !this.#isBroken;
    while (!signal.aborted) {
      let outcome: QueryOutcome = 'unchanged';
      let pauseMs = unchangedPauseMs;
      let hadSubscribers = false;
      try {
        if (!mayBlock) await this.#table.fetch(entry, { MinQueryIndex: 0 });
        this.#isBroken = false;
        const delayMs = this.#table.policy.delayMs?.(entry) ?? 0;
        if (delayMs > 0) await sleep(clock, delayMs, signal);
        signal.throwIfAborted();
        const reply = await this.#block();
        await this.#table.policy.authorize?.(entry);
        if (signal.aborted) return;
        backoff.reset();
        hadSubscribers = entry.hasSubscribers;
        mayBlock = true;
        if (reply === undefined) continue;
        if (this.#apply(reply)) [outcome, pauseMs] = ['changed', 0];
      } catch (error) {
        if (signal.aborted) return;
        if (isAclDenial(error)) return this.#table.drop(entry, error as Error);
        this.#isBroken = true;
        [outcome, pauseMs, hadSubscribers] = ['failed', backoff.next(), entry.hasSubscribers];
        if (isServerFault(error)) pauseMs = Math.min(pauseMs, outageRetryMsMax * (0.5 + random.next() / 2));
      }
      mayBlock = outcome === 'changed';
      const policyPauseMs = this.#policy.afterQuery(entry, outcome, hadSubscribers);
      if (policyPauseMs === undefined) return this.end();
      pauseMs = Math.max(pauseMs, policyPauseMs);
      if (pauseMs > 0) await sleep(clock, pauseMs, signal).catch(() => undefined);
    }
  }

  /** Sends one blocking query. Returns undefined if it was restarted. */
  async #block(): Promise<NonNullable<E['reply']> | undefined> {
    const { source, onError } = this.#table.store.options;
    const entry = this.#entry;
    const open = new AbortController();
    const wait = { MinQueryIndex: Math.max(1, entry.index), MaxQueryTime: this.#policy.waitMs * nsPerMs };
    const request = { ...entry.request, ...wait };
    try {
      this.#query = source.watch(entry.method, request, open.signal);
      this.#open = open;
      const reply = (await this.#query.reply) as NonNullable<E['reply']>;
      return open.signal.aborted ? undefined : reply;
    } catch (error) {
      if (open.signal.aborted) return undefined;
      onError?.(entry.method, request, error);
      throw error;
    } finally {
      entry.confirm(this.currentMs);
      this.#open = undefined;
    }
  }

  /** Returns whether the reply contains a change. */
  #apply(reply: NonNullable<E['reply']>): boolean {
    const entry = this.#entry;
    const { Index } = reply as QueryMeta;
    if (Index > Math.max(1, entry.index)) {
      entry.history?.advance(Index);
      this.#table.update(entry, reply, this.#table.store.options.clock.monotonicMs());
      return true;
    }
    // The reply may be obsolete. When a query times out or a snapshot is restored, Consul returns the result from the
    // start of the query.
    entry.markOutdated();
    entry.notify();
    return false;
  }
}
