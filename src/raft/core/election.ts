/**
 * The voting rules. A leader needs the votes of a majority of voters. Each voter votes once per term, and only for a
 * candidate whose log is at least as up to date as its own. A server that has a leader rejects other candidates, so
 * that a partitioned server cannot disrupt the cluster.
 */
import { type Configuration, isVoter, quorumOf, serverById, votersOf } from '../configuration.ts';
import type { LogPosition } from '../log-entry.ts';
import type { RequestPreVoteRequest, RequestVoteRequest } from '../messages.ts';
import type { HardState } from '../storage/stores.ts';

/** The local state that a vote decision depends on. */
export interface Elector {
  readonly hard: HardState;
  /** The address of the current leader, or "" if there is none. */
  readonly leader: string;
  readonly last: LogPosition;
  readonly configuration: Configuration;
}

export interface VoteVerdict {
  readonly granted: boolean;
  /** Whether the server adopts the term of the request. */
  readonly adoptTerm: boolean;
}

/**
 * Applies the rules in the same order as hashicorp/raft. The first rejecting rule also decides whether the term is
 * adopted.
 */
export function judgeVote(elector: Elector, request: RequestVoteRequest): VoteVerdict {
  if (elector.leader !== '' && elector.leader !== request.Candidate && !request.LeadershipTransfer) {
    return { granted: false, adoptTerm: false };
  }
  if (request.Term < elector.hard.currentTerm) return { granted: false, adoptTerm: false };
  const adoptTerm = request.Term > elector.hard.currentTerm;
  if (elector.hard.votedTerm === request.Term) {
    return { granted: elector.hard.votedFor === request.Candidate, adoptTerm };
  }
  return { granted: isUpToDate(request, elector.last), adoptTerm };
}

/** Returns whether the server would vote for the sender. A pre-vote never changes persistent state. */
export function judgePreVote(elector: Elector, request: RequestPreVoteRequest): boolean {
  if (elector.leader !== '' && elector.leader !== request.Addr) return false;
  if (request.Term < elector.hard.currentTerm) return false;
  if (elector.configuration.Servers.length > 0 && request.ID !== '') {
    const sender = serverById(elector.configuration, request.ID);
    if (sender === undefined || !isVoter(sender)) return false;
  }
  return isUpToDate(request, elector.last);
}

function isUpToDate(
  candidate: { readonly LastLogIndex: number; readonly LastLogTerm: number },
  own: LogPosition,
): boolean {
  if (candidate.LastLogTerm !== own.term) return candidate.LastLogTerm > own.term;
  return candidate.LastLogIndex >= own.index;
}

/** Counts the votes of one round. */
export class Tally {
  readonly #quorum: number;
  readonly #voters: ReadonlySet<string>;
  readonly #granted = new Set<string>();

  constructor(configuration: Configuration) {
    const voters = votersOf(configuration);
    this.#voters = new Set(voters.map(({ ID }) => ID));
    this.#quorum = quorumOf(voters.length);
  }

  grant(id: string): void {
    if (this.#voters.has(id)) this.#granted.add(id);
  }

  get won(): boolean {
    return this.#granted.size >= this.#quorum;
  }
}
