/**
 * Checks the leader lease. A leader steps down if no majority has responded within the lease, which bounds how long two
 * servers can both consider themselves leader. The lease is not sufficient for consistent reads (see leader-verification.ts).
 */
import { quorumOf } from '../configuration.ts';

/** The minimum interval between lease checks, in ms. */
const checkIntervalMsMin = 10;

export interface LeaseState {
  readonly held: boolean;
  /** The time until the next check, in ms. */
  readonly checkInMs: number;
}

/**
 * @param ages The time since each other voter last responded, in ms.
 * @param selfVotes Whether the leader is a voter itself.
 */
export function leaseState(ages: readonly number[], selfVotes: boolean, leaseMs: number): LeaseState {
  const voters = ages.length + (selfVotes ? 1 : 0);
  const within = ages.filter((age) => age <= leaseMs);
  const contacted = within.length + (selfVotes ? 1 : 0);
  const longest = within.reduce((max, age) => Math.max(max, age), 0);
  return {
    held: contacted >= quorumOf(voters),
    checkInMs: Math.max(checkIntervalMsMin, leaseMs - longest),
  };
}
