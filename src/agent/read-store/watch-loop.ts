/**
 * Repeats a blocking query to keep one entry up to date. After a failure or a reply without a change, the entry is
 * first fetched without an index. The cluster may have been rebuilt or restored with lower indexes, and a query with
 * the old index would then block although the result has changed.
 */
import { sleep } from '../../base/interfaces/index.ts';
import { Backoff, nsPerMs } from '../../base/lib/index.ts';
import { isAclDenial, type QueryMeta } from '../../base/model/index.ts';
import { isServerFault, type OpenQuery } from '../../cluster/router/index.ts';
import type { ReadTable } from './read-table.ts';
import type { Reply, StoredRead, Watch } from './stored-read.ts';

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
  /** Returns the minimum pause before the next request in ms, or undefined to end the watch. */
  afterQuery(entry: E, outcome: QueryOutcome): number | undefined;
}

/** Keeps an entry that has a reply up to date, until `policy` ends the watch or the entry is dropped. */
export function startWatch<E extends StoredRead>(table: ReadTable<E>, entry: E, policy: WatchPolicy<E>): void {
  if (entry.watch !== undefined || entry.dropReason !== undefined) return;
  const watch = new WatchLoop(table, entry, policy);
  entry.watch = watch;
  table.watched.add(entry);
  table.policy.onResize?.();
  void watch.run();
}

class WatchLoop<E extends StoredRead> implements Watch {
  readonly #table: ReadTable<E>;
  readonly #entry: E;
  readonly #policy: WatchPolicy<E>;
  readonly #ended = new AbortController();
  /** The latest query, and its abort controller while it is open. */
  #query: OpenQuery<Reply> | undefined;
  #open: AbortController | undefined;
  #isBroken: boolean;
  #confirming: Promise<unknown> | undefined;

  constructor(table: ReadTable<E>, entry: E, policy: WatchPolicy<E>) {
    this.#table = table;
    this.#entry = entry;
    this.#policy = policy;
    this.#isBroken = table.store.options.clock.monotonicMs() - entry.fetchedMs > startAgeMsMax;
  }

  get isHealthy(): boolean {
    return !this.#isBroken && this.#query?.isHealthy() !== false;
  }

  get currentMs(): number {
    return this.#open === undefined ? -Infinity : this.#query!.currentMs();
  }

  confirm(): Promise<unknown> | undefined {
    if (this.#confirming === undefined && this.#open !== undefined) {
      this.#confirming = this.#query!.confirm().then(() => {
        this.#confirming = undefined;
      });
    }
    return this.#confirming;
  }

  confirmIfDue(nowMs: number): boolean {
    const isDue = nowMs - this.#entry.currentMs >= confirmAfterMs;
    if (!isDue || this.#confirming !== undefined) return false;
    return this.confirm() !== undefined;
  }

  restart(): void {
    this.#open?.abort(queryEnded);
    this.#open = undefined;
  }

  end(): void {
    const entry = this.#entry;
    entry.confirmedMs = entry.currentMs;
    entry.watch = undefined;
    this.#ended.abort(queryEnded);
    this.restart();
    this.#table.watched.delete(entry);
    this.#table.policy.onResize?.();
    entry.notify();
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const { clock, random } = this.#table.store.options;
    const { signal } = this.#ended;
    const backoff = new Backoff(random, retryMs, retryMsMax);
    for (let outcome: QueryOutcome = this.#isBroken ? 'failed' : 'changed'; !signal.aborted;) {
      let pauseMs: number;
      try {
        if (outcome !== 'changed') await this.#table.fetch(this.#entry, { MinQueryIndex: 0 });
        this.#isBroken = false;
        const delayMs = this.#table.policy.delayMs?.(this.#entry) ?? 0;
        if (delayMs > 0) await sleep(clock, delayMs, signal);
        outcome = await this.#block();
        pauseMs = outcome === 'changed' ? 0 : unchangedPauseMs;
        backoff.reset();
      } catch (error) {
        if (isAclDenial(error)) this.#table.drop(this.#entry, error as Error);
        this.#isBroken = true;
        outcome = 'failed';
        pauseMs = Math.min(
          backoff.next(),
          isServerFault(error) ? outageRetryMsMax * (0.5 + random.next() / 2) : Infinity,
        );
      }
      if (signal.aborted) return;
      const pauseMsMin = this.#policy.afterQuery(this.#entry, outcome);
      if (pauseMsMin === undefined) return this.end();
      if (pauseMs + pauseMsMin > 0) await sleep(clock, Math.max(pauseMs, pauseMsMin), signal).catch(() => undefined);
    }
  }

  /** Sends one blocking query and stores its reply. */
  async #block(): Promise<QueryOutcome> {
    const { source, clock, onError } = this.#table.store.options;
    const entry = this.#entry;
    this.#ended.signal.throwIfAborted();
    const open = new AbortController();
    const wait = { MinQueryIndex: Math.max(1, entry.index), MaxQueryTime: this.#policy.waitMs * nsPerMs };
    this.#query = source.watch(entry.method, { ...entry.request, ...wait }, open.signal);
    this.#open = open;
    const reply = await this.#query.reply.catch((error: Error) => error);
    entry.confirmedMs = entry.currentMs;
    this.#open = undefined;
    if (open.signal.aborted) return await this.#block();
    if (reply instanceof Error) {
      onError?.(entry.method, entry.request, reply);
      throw reply;
    }
    await this.#table.policy.authorize?.(entry);
    const { Index } = reply as QueryMeta;
    if (Index > wait.MinQueryIndex && this.#query.wasInterrupted?.() !== true) {
      entry.history.advance(Index, clock);
      this.#table.update(entry, reply, clock.monotonicMs());
      return 'changed';
    }
    // The reply may be obsolete. After a timeout or a restore, Consul returns the result from the start of the query.
    // An interruption may have delayed the reply by any time.
    entry.markOutdated();
    entry.notify();
    return 'unchanged';
  }
}
