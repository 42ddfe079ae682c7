/**
 * Tracks whether a recursor responds. An unresponsive recursor is tried last, and background probes detect its
 * recovery. A recursor that is slow only for some names keeps its position, because the next recursor may not serve the
 * same private zones.
 */
import type { Clock, Logger, Timer } from '../../base/interfaces/index.ts';

/** A recursor is unresponsive after this many failures without any response. Fewer may be packet loss. */
const failuresMax = 3;
/** The interval of the periodic probes, and the minimum time between two copies of client queries, in ms. */
const probeIntervalMs = 1_000;

export class RecursorHealth<Query> {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #fields: Readonly<Record<string, string>>;
  readonly #probe: (query: Query) => void;
  #failures = 0;
  #respondedMs = -Infinity;
  #copiedMs = -Infinity;
  #lastAnswered: Query | undefined;
  #timer: Timer | undefined;

  /**
   * @param fields identify the recursor in the log.
   * @param probe sends a query only to update the recursor's health.
   */
  constructor(clock: Clock, logger: Logger, fields: Readonly<Record<string, string>>, probe: (query: Query) => void) {
    this.#clock = clock;
    this.#logger = logger;
    this.#fields = fields;
    this.#probe = probe;
  }

  get isUnresponsive(): boolean {
    return this.#failures >= failuresMax;
  }

  recordResponse(query: Query): void {
    if (this.isUnresponsive) this.#logger.info('recursor is responding again', this.#fields);
    this.reset();
    this.#respondedMs = this.#clock.monotonicMs();
    this.#lastAnswered = query;
  }

  /**
   * Records a query that got no response.
   * @param sentMs The time at which the failed query was sent.
   */
  recordFailure(query: Query, sentMs: number): void {
    if (this.#respondedMs > sentMs || ++this.#failures !== failuresMax) return;
    this.#logger.warn('recursor is not responding and is tried last until it responds again', this.#fields);
    // A query that the recursor has answered before shows whether it is down or only slow for some names.
    this.#probePeriodically(this.#lastAnswered ?? query);
  }

  /** Also probes with some client queries, because the recursor may never answer the periodic query. */
  offerProbe(query: Query): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#copiedMs < probeIntervalMs) return;
    this.#copiedMs = nowMs;
    this.#probe(query);
  }

  /** Forgets the failures and stops the probes. */
  reset(): void {
    this.#failures = 0;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** The probes do not depend on client queries, so that the first query after a recovery finds the original order. */
  #probePeriodically(query: Query): void {
    this.#timer = this.#clock.after(probeIntervalMs, () => this.#probePeriodically(query));
    this.#probe(query);
  }
}
