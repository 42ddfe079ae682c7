import type { ProblemCode } from '../interfaces/index.ts';
import { commandLine } from '../lib/index.ts';

/** A current problem of an agent, as `/v1/agent/problems` reports it. */
export interface AgentProblem {
  /** Identifies the kind of problem, such as `no_leader`. An agent of a later version may send other codes. */
  readonly code: ProblemCode;
  /** `critical` means that requests fail or return outdated data now; `warning` means that they may soon. */
  readonly severity: 'critical' | 'warning';
  readonly title: string;
  /** What the problem concerns, such as a server or a file. It is "" for a problem of the whole agent. */
  readonly subject: string;
  readonly cause: string;
  readonly remedy: string;
  /** The time at which the problem began, in RFC 3339 format. */
  readonly since: string;
}

const promotionRemedy =
  'Enough servers run, but some do not vote. A server that has just joined gets its vote once it has caught up, so wait. ' +
  '"portolan operator raft list-peers" shows which servers vote.';

/**
 * Describes the problem `voters_missing`, which servers report and which `doctor` also derives from the member list.
 * @param voters the Raft addresses of the voters.
 * @param running the Raft addresses of the servers that run, whether they vote or not.
 * @param stopped the names of servers that no longer run.
 */
export function missingVotersTexts(
  voters: readonly string[],
  running: readonly string[],
  expected: number,
  stopped: readonly string[] = [],
): Pick<AgentProblem, 'title' | 'cause' | 'remedy'> {
  const available = voters.filter((address) => running.includes(address));
  const failed = voters.filter((address) => !running.includes(address));
  const cause =
    `The cluster has ${available.length} of the ${expected} expected voters (${available.join(', ')}), so it tolerates ` +
    `fewer failures than intended.${failed.length === 0 ? '' : ` No server responds at ${failed.join(', ')}.`}` +
    (stopped.length === 0 ? '' : ` ${stopped.join(', ')} ${stopped.length === 1 ? 'has' : 'have'} stopped.`);
  const removals = failed.map(
    (address) => `"${commandLine('portolan operator raft remove-peer', { '-address': address })}"`,
  );
  const replacementRemedy =
    'Start the missing servers, or replace them. If the cluster is meant to be smaller, ' +
    `${removals.length === 0 ? '' : `run ${removals.join(' and ')}, and `}lower bootstrap_expect on the remaining servers.`;
  const awaitsVotes = failed.length === 0 && running.length >= expected;
  return { title: 'Too few voters', cause, remedy: awaitsVotes ? promotionRemedy : replacementRemedy };
}
