/**
 * The leader lease. A leader steps down if no majority has responded within the lease, which bounds how long two
 * servers can both consider themselves leader. It is not sufficient for consistent reads (leader-verification.ts).
 *
 * A leader does not count its own pauses against its followers. After a pause it postpones stepping down, but the lease
 * itself is not extended, so the leader serves no request until a majority has responded again.
 */
import { quorumOf } from '../configuration.ts';
import type { RaftOptions } from '../options.ts';

/** The minimum interval between lease checks, in ms. */
const checkIntervalMsMin = 10;
/** A timer that is at least this many ms late indicates a pause of the process rather than jitter. */
export const pauseMsMin = 100;

type Timing = Pick<RaftOptions, 'leaderLeaseMs' | 'heartbeatTimeoutMs'>;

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
   * the leader does. The total is limited, because a longer silence has probably caused an election.
   */
  recordDelay(lateMs: number): void {
    if (lateMs < pauseMsMin) return;
    const limitMs = this.#endMs + 2 * this.#timing.heartbeatTimeoutMs;
    this.#graceEndMs = Math.min(Math.max(this.#graceEndMs, this.#endMs) + 2 * lateMs, limitMs);
  }

  /**
   * Renews the lease if a majority has responded within it.
   * @param ages The time since each other voter last responded, in ms.
   * @param selfVotes Whether the leader is a voter itself.
   * @returns false if the leader must step down.
   */
  check(ages: readonly number[], selfVotes: boolean, nowMs: number): boolean {
    const { leaderLeaseMs } = this.#timing;
    const self = selfVotes ? 1 : 0;
    const within = ages.filter((age) => age <= leaderLeaseMs);
    if (within.length + self < quorumOf(ages.length + self)) {
      this.#checkDueMs = nowMs + checkIntervalMsMin;
      return nowMs < this.#graceEndMs;
    }
    this.#endMs = nowMs + Math.max(checkIntervalMsMin, leaderLeaseMs - Math.max(0, ...within));
    this.#checkDueMs = this.#endMs;
    return true;
  }
}
