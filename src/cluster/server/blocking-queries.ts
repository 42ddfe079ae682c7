/**
 * Implements blocking queries. The client sends the index of its last response, and the server waits until the result
 * has a greater index or the timeout expires. It never returns at once with the same index, which would make clients
 * busy-loop. A query waits for long only on a state that is current, because no other state would wake it.
 * A query is evaluated and its watch is registered in the same event loop tick, so no write can happen in between. A
 * non-blocking query needs no timer and no extra tick.
 */
import type { Clock, Metrics, Random } from '../../base/interfaces/index.ts';
import { DiscardedIndexes, nsPerMs } from '../../base/lib/index.ts';
import { CallError, noClusterLeader, type QueryMeta, type QueryOptions } from '../../base/model/index.ts';
import type { StateStore } from '../state/index.ts';
import type { Consensus } from './log/command-log.ts';
import { SlicedReads, type RequiredView } from './sliced-reads.ts';

/** The wait time if the request specifies none, in ms (`default_query_time`). */
export const defaultQueryTimeMsDefault = 300_000;
/** The maximum wait time, in ms (`max_query_time`). */
export const maxQueryTimeMsDefault = 600_000;
/** The maximum jitter as a fraction of the wait time, so that clients that start together do not time out together. */
const jitterFraction = 1 / 16;
/** The maximum number of waiting queries, each of which uses about 1 kB. Further queries are rejected. */
const blockingQueriesMax = 100_000;
/**
 * The maximum wait time while the state is not current, in ms. The response then tells the client how old the state is,
 * so that it can try another server.
 */
export const outdatedWaitMsMax = 10_000;

const blockingGauge: readonly string[] = ['rpc', 'queries_blocking'];
const queryCounter: readonly string[] = ['rpc', 'query'];

/** Ends a waiting query because the server's role or state has changed. The query must be routed again. */
export class QueryInterrupted extends CallError {
  constructor() {
    super(noClusterLeader);
  }
}

type LogStatus = Pick<Consensus, 'isCurrent' | 'isLeader' | 'leaderAddress' | 'onLeadership'>;

export class BlockingQueries {
  readonly #store: StateStore;
  readonly #log: LogStatus;
  readonly #subscriptions: readonly (() => void)[];
  readonly #discarded = new DiscardedIndexes();
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #metrics: Metrics;
  readonly #defaultQueryTimeMs: number;
  readonly #maxQueryTimeMs: number;
  readonly #slicedReads: SlicedReads;
  /** The cancel function of each waiting query. */
  readonly #waiting = new Set<(reason: Error) => void>();

  constructor(options: {
    readonly store: StateStore;
    readonly log: LogStatus;
    readonly clock: Clock;
    readonly random: Random;
    readonly metrics: Metrics;
    readonly defaultQueryTimeMs: number;
    readonly maxQueryTimeMs: number;
  }) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#slicedReads = new SlicedReads(options.store, options.clock);
    this.#random = options.random;
    this.#metrics = options.metrics;
    this.#defaultQueryTimeMs = options.defaultQueryTimeMs;
    this.#maxQueryTimeMs = options.maxQueryTimeMs;
    const { log, store, clock } = options;
    this.#log = log;
    let { isCurrent, leaderAddress } = log;
    const onLeadership = (): void => {
      if (isCurrent === log.isCurrent && leaderAddress === log.leaderAddress) return;
      ({ isCurrent, leaderAddress } = log);
      this.#endAll(new QueryInterrupted());
    };
    this.#subscriptions = [
      log.onLeadership(onLeadership),
      store.onReplace((restored, former) => this.#discarded.record(restored, former, clock.monotonicMs())),
    ];
  }

  /** The number of waiting queries. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /**
   * Returns the result of `evaluate`, immediately or once its index exceeds the request's `MinQueryIndex`.
   * @param evaluate reads the store and adds the watch keys of its result to the array that it receives.
   * @param view the cached list of rows that `evaluate` reads. If it is large, it is built in time slices before each
   * evaluation.
   * @throws the error of `evaluate`, the signal's reason, {@link QueryInterrupted}, or CallError if the server stops or
   * too many queries are waiting.
   */
  run<R extends QueryMeta>(
    options: QueryOptions,
    evaluate: (watch?: string[]) => R,
    signal: AbortSignal | undefined,
    view?: RequiredView,
  ): Promise<R> {
    this.#metrics.count(queryCounter);
    const preparing = view && this.prepare(view);
    if (preparing === undefined) return this.#evaluateOrWait(options, evaluate, signal, view);
    return preparing.then(() => this.#evaluateOrWait(options, evaluate, signal, view));
  }

  #evaluateOrWait<R extends QueryMeta>(
    options: QueryOptions,
    evaluate: (watch?: string[]) => R,
    signal: AbortSignal | undefined,
    view: RequiredView | undefined,
  ): Promise<R> {
    const minIndex = options.MinQueryIndex ?? 0;
    if (minIndex <= 0) return Promise.resolve(evaluate());
    // Leadership may have been lost since the query was routed, for example while its token was being resolved.
    if (options.AllowStale !== true && !this.#log.isLeader) return Promise.reject(new QueryInterrupted());
    const watch: string[] = [];
    const reply = evaluate(watch);
    if (reply.Index > minIndex) return Promise.resolve(reply);
    if (signal?.aborted) return Promise.reject(signal.reason as Error);
    if (this.#waiting.size >= blockingQueriesMax) {
      return Promise.reject(
        new CallError(`too many blocking queries: ${blockingQueriesMax} are already waiting; retry without an index`),
      );
    }
    return this.#wait(minIndex, this.#waitMs(options), watch, evaluate, signal, view);
  }

  /** Builds an additional cached list of store rows (a view) that a response needs. See {@link SlicedReads.prepare}. */
  prepare(view: RequiredView): Promise<void> | undefined {
    return this.#slicedReads.prepare(view);
  }

  /** Returns the wait time that the request asks for, within the configured limit and without jitter, in ms. */
  requestedWaitMs({ MaxQueryTime = 0 }: QueryOptions): number {
    return Math.min(MaxQueryTime <= 0 ? this.#defaultQueryTimeMs : MaxQueryTime / nsPerMs, this.#maxQueryTimeMs);
  }

  /** Rejects every waiting query with `reason`. */
  stop(reason: Error): void {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    this.#endAll(reason);
  }

  #endAll(reason: Error): void {
    for (const end of this.#waiting) end(reason);
  }

  #wait<R extends QueryMeta>(
    minIndex: number,
    waitMs: number,
    firstWatch: readonly string[],
    evaluate: (watch?: string[]) => R,
    signal: AbortSignal | undefined,
    view: RequiredView | undefined,
  ): Promise<R> {
    return new Promise<R>((resolve, reject) => {
      const settle = (outcome: () => void): void => {
        cancelWatch();
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        this.#waiting.delete(end);
        this.#metrics.gauge(blockingGauge, this.#waiting.size);
        outcome();
      };
      const { replacements } = this.#store;
      const end = (reason: Error): void => settle(() => reject(reason));
      const onAbort = (): void => end(signal!.reason as Error);
      const onWake = (): void => {
        const preparing = view && this.prepare(view);
        if (preparing === undefined) reevaluate();
        else preparing.then(reevaluate, end);
      };
      const reevaluate = (): void => {
        // The query may have timed out while `prepare` was building the rows that it reads.
        if (!this.#waiting.has(end)) return;
        try {
          const watch: string[] = [];
          const reply = evaluate(watch);
          // After a snapshot restore, the client's index refers to a different history, so the query returns
          // immediately.
          const hasChanged = reply.Index > minIndex || this.#store.replacements !== replacements;
          if (hasChanged) settle(() => resolve(reply));
          else cancelWatch = this.#store.watch(watch, onWake);
        } catch (error) {
          end(error as Error);
        }
      };
      const onTimeout = (): void => {
        try {
          const reply = evaluate();
          settle(() => resolve(reply));
        } catch (error) {
          end(error as Error);
        }
      };
      let cancelWatch = this.#store.watch(firstWatch, onWake);
      const timer = this.#clock.after(waitMs, onTimeout);
      signal?.addEventListener('abort', onAbort, { once: true });
      this.#waiting.add(end);
      this.#metrics.gauge(blockingGauge, this.#waiting.size);
    });
  }

  #waitMs(options: QueryOptions): number {
    const requestedMs = this.requestedWaitMs(options);
    const waitMs = this.#log.isCurrent ? requestedMs : Math.min(requestedMs, outdatedWaitMsMax);
    const limitMs = this.#discarded.waitMsMax(options.MinQueryIndex ?? 0, this.#clock.monotonicMs());
    return Math.min(waitMs + this.#random.next() * waitMs * jitterFraction, limitMs);
  }
}
