/**
 * Expires sessions that are not renewed. The leader keeps a timer for each session with a TTL and destroys the session
 * after twice the TTL. The extra time is a grace period for slow networks and for a leader change, which restarts all
 * timers.
 */
import { GoDurationError, parseGoDurationMs } from '../../../base/codec/index.ts';
import type { Clock, Logger, Metrics, Timer } from '../../../base/interfaces/index.ts';
import { backoffMs } from '../../../base/lib/index.ts';
import type { Session } from '../../../base/model/index.ts';
import type { SessionChange, StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';

/** A session expires this many TTLs after its last renewal. */
const ttlMultiplier = 2;
/** The maximum number of attempts to destroy an expired session. */
const destroyAttemptsMax = 6;
/** The delay after the first failed attempt, in ms. It doubles with each further failure. */
const destroyRetryMs = 10_000;

const activeGauge: readonly string[] = ['session_ttl', 'active'];
const invalidateSample: readonly string[] = ['session_ttl', 'invalidate'];

export class SessionTimers {
  readonly #store: StateStore;
  readonly #log: CommandLog;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #datacenter: string;
  /** One timer for each session with a TTL, keyed by lower-case session ID. */
  readonly #timers = new Map<string, Timer>();
  #unsubscribe: (() => void) | undefined;

  constructor(options: {
    readonly store: StateStore;
    readonly log: CommandLog;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly metrics: Metrics;
    readonly datacenter: string;
  }) {
    this.#store = options.store;
    this.#log = options.log;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
    this.#datacenter = options.datacenter;
  }

  /** Starts a timer for every session that has a TTL, as if the session had just been renewed. */
  start(): void {
    this.#unsubscribe ??= this.#store.onSessionChange((change) => this.#onSessionChange(change));
    for (const session of this.#store.sessions().result) this.renew(session);
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
    this.#updateGauge();
  }

  /** Restarts the session's timer. */
  renew(session: Session): void {
    // Only the leader runs timers.
    if (this.#unsubscribe === undefined) return;
    const ttlMs = ttlMsOf(session);
    if (ttlMs > 0) this.#set(session.ID, ttlMultiplier * ttlMs, () => this.#expire(session.ID, 1));
  }

  #onSessionChange(change: SessionChange): void {
    if (change.kind === 'created') {
      this.renew(change.session);
      return;
    }
    const id = change.session.ID.toLowerCase();
    this.#timers.get(id)?.cancel();
    this.#timers.delete(id);
    this.#updateGauge();
  }

  #set(id: string, delayMs: number, then: () => Promise<void>): void {
    this.#timers.get(id.toLowerCase())?.cancel();
    this.#timers.set(
      id.toLowerCase(),
      this.#clock.after(delayMs, () => void then()),
    );
    this.#updateGauge();
  }

  /** Destroys an expired session. On success, the resulting session change event clears the timer. */
  async #expire(id: string, attempt: number): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    try {
      const request = { Datacenter: this.#datacenter, Op: 'destroy', Session: { ID: id } } as const;
      await this.#log.propose({ type: 'Session', request });
      this.#logger.debug('session TTL expired', { session: id });
    } catch (error) {
      if (this.#unsubscribe === undefined) return;
      if (attempt >= destroyAttemptsMax) {
        this.#logger.error('failed to destroy an expired session and will not retry; destroy it manually', {
          session: id,
          error,
        });
        return;
      }
      this.#logger.warn('failed to destroy an expired session, will retry', { session: id, error });
      this.#set(id, backoffMs(attempt, destroyRetryMs), () => this.#expire(id, attempt + 1));
    } finally {
      this.#metrics.sample(invalidateSample, this.#clock.monotonicMs() - startMs);
    }
  }

  #updateGauge(): void {
    this.#metrics.gauge(activeGauge, this.#timers.size);
  }
}

/** The longest TTL that a session can have, in ms. */
const ttlMsMax = 24 * 3_600_000;

/** Returns the session's TTL in ms, or 0 if it has none. */
function ttlMsOf({ TTL }: Session): number {
  try {
    return TTL === '' ? 0 : parseGoDurationMs(TTL);
  } catch (error) {
    if (!(error instanceof GoDurationError)) throw error;
    // A TTL that cannot be parsed counts as the longest TTL. Another version may have stored a duration with more parts
    // (such as `1h` and `30m`) than this version accepts.
    return ttlMsMax;
  }
}
