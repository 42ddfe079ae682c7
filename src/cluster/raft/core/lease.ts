/**
 * The leader lease. A leader steps down if no majority has responded within the lease, which bounds how long two
 * servers can both consider themselves leader. It is not sufficient for consistent reads (leader-verification.ts).
 *
 * The lease counts from the time at which a request was sent. On an overloaded machine it can therefore expire although
 * the followers work, and an election would only add load. So the leader postpones stepping down after a pause of its
 * own, and while late responses keep arriving. That does not extend the lease, so it serves no request meanwhile.
 */
import { quorumOf } from '../configuration.ts';
import type { RaftOptions } from '../options.ts';

/** The minimum interval between lease checks, in ms. */
const checkIntervalMsMin = 10;
/** A timer that is at least this many ms late indicates a pause of the process rather than jitter. */
export const pauseMsMin = 100;

type Timing = Pick<RaftOptions, 'leaderLeaseMs' | 'heartbeatTimeoutMs'>;

/** The leader's last contact with a voter, in monotonic ms. */
export interface Contact {
  /** The send time of the latest request that the voter has responded to. */
  readonly lastContactMs: number;
  /** The arrival time of its latest response. */
  readonly lastResponseMs: number;
}

export const noContact: Contact = { lastContactMs: Number.NEGATIVE_INFINITY, lastResponseMs: Number.NEGATIVE_INFINITY };

export class Lease {
  readonly #timing: Timing;
  #endMs: number;
  #checkDueMs: number;
  /** The time before which the leader does not step down because of an expired lease, in monotonic ms. */
  #graceEndMs = Number.NEGATIVE_INFINITY;

  constructor(timing: Timing, nowMs: number) {
    this.#timing = timing;
    this.#endMs = nowMs + timing.leaderLeaseMs;
    this.#checkDueMs = this.#endMs;
  }

  /** The time at which the lease ends unless a check renews it, in monotonic ms. */
  get endMs(): number {
    return this.#endMs;
  }

  /** The time of the next {@link check}, in monotonic ms. */
  get checkDueMs(): number {
    return this.#checkDueMs;
  }

  /**
   * Records how late a timer was. A pause counts twice, because the followers apply the log entry that caused it after
   * the leader does.
   */
  recordDelay(lateMs: number): void {
    if (lateMs >= pauseMsMin) this.#postponeUntil(Math.max(this.#graceEndMs, this.#endMs) + 2 * lateMs);
  }

  /**
   * Renews the lease if a majority has responded within it.
   * @param contacts One for each other voter.
   * @param selfVotes Whether the leader is a voter itself.
   * @returns false if the leader must step down.
   */
  check(contacts: readonly Contact[], selfVotes: boolean, nowMs: number): boolean {
    const { leaderLeaseMs } = this.#timing;
    const self = selfVotes ? 1 : 0;
    const needed = quorumOf(contacts.length + self) - self;
    const within = contacts.map(({ lastContactMs }) => nowMs - lastContactMs).filter((age) => age <= leaderLeaseMs);
    if (within.length < needed) {
      const responses = contacts.map(({ lastResponseMs }) => lastResponseMs).toSorted((a, b) => b - a);
      this.#postponeUntil((responses[needed - 1] ?? Number.NEGATIVE_INFINITY) + leaderLeaseMs);
      this.#checkDueMs = nowMs + checkIntervalMsMin;
      return nowMs < this.#graceEndMs;
    }
    this.#endMs = nowMs + Math.max(checkIntervalMsMin, leaderLeaseMs - Math.max(0, ...within));
    this.#checkDueMs = this.#endMs;
    return true;
  }

  /** The delay is limited, because a leader that serves nothing for longer has been replaced, or should be. */
  #postponeUntil(timeMs: number): void {
    const limitMs = this.#endMs + 2 * this.#timing.heartbeatTimeoutMs;
    this.#graceEndMs = Math.min(Math.max(this.#graceEndMs, timeMs), limitMs);
  }
}
