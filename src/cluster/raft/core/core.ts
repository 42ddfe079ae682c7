/**
 * The Raft algorithm as a deterministic state machine: it takes an event and the current time and returns a list of
 * actions. It tracks only terms and indexes, and the driver handles entry contents, the disk and the network. The rules
 * match hashicorp/raft 1.1, so Consul and Portolan servers can share a cluster.
 */
import type { Random } from '../../../base/interfaces/index.ts';
import {
  changedConfiguration,
  checkConfiguration,
  type Configuration,
  ConfigurationError,
  configurationOf,
  encodeConfiguration,
  isVoter,
  quorumOf,
  serverById,
  votersOf,
} from '../configuration.ts';
import { type LogEntry, type LogPosition, logStart, logTypes } from '../log-entry.ts';
import {
  type AppendEntriesRequest,
  type InstallSnapshotRequest,
  isHeartbeat,
  protocolVersion,
  type RaftRequest,
  type RaftResponse,
  rejectionOf,
  type RequestVoteRequest,
} from '../messages.ts';
import type { RaftOptions } from '../options.ts';
import type { HardState } from '../storage/store-interfaces.ts';
import type { Action, Outgoing, RaftEvent, RejectionReason, Role } from './actions.ts';
import { commitIndexFor } from './commitment.ts';
import { ConfigurationHistory, type IndexedConfiguration } from './configuration-history.ts';
import { Durability } from './durability.ts';
import { diskFailureReply } from './disk-failure-reply.ts';
import { compareLogs, decidePreVote, decideVote, lastPositionOf, Tally } from './election.ts';
import { EntryLoss, type LossRecord, type LossStatus } from './entry-loss.ts';
import { Lease, noContact, pauseMsMin } from './lease.ts';
import { LogTerms } from './log-terms.ts';
import { randomTimeout } from './random-timeout.ts';
import { Follower } from './replication.ts';
import { LeaderVerification } from './leader-verification.ts';

/** The maximum number of queued membership changes. */
const queuedChangesMax = 64;

/** Safety rules that tests replace with faulty versions, to prove that the simulation detects the violations. */
export interface SafetyRules {
  commitIndexFor(matches: readonly number[], ownTermStart: number, current: number): number;
  /** Returns whether a message with `term` must be rejected. */
  isStale(term: number, currentTerm: number): boolean;
}

const safetyRules: SafetyRules = { commitIndexFor, isStale: (term, currentTerm) => term < currentTerm };

export interface RaftCoreOptions {
  readonly id: string;
  /** The advertised `ip:port` of this server. */
  readonly address: string;
  readonly timing: RaftOptions;
  readonly random: Random;
  readonly hard: HardState;
  /** The newest snapshot, or undefined if there is none. */
  readonly snapshot: (LogPosition & { readonly configuration: IndexedConfiguration }) | undefined;
  /** Position before the first entry on the disk. */
  readonly logBase: LogPosition;
  /** The log entries on disk, in ascending order. */
  readonly log: Iterable<Pick<LogEntry, 'Index' | 'Term' | 'Type' | 'Data'>>;
  /** An entry that was committed before the restart. It is ignored unless the log contains it. */
  readonly committed?: LogPosition | undefined;
  /** The record of entries that this server has lost, if any. */
  readonly loss?: LossRecord | undefined;
  readonly nowMs: number;
  /** Returns whether the server with this ID supports pre-vote. Consul 1.8 servers do not. */
  readonly speaksPreVote?: (id: string) => boolean;
  readonly rules?: SafetyRules;
}

/** The commit index in a request of the leader of `term`, which arrived at `atMs` (monotonic). */
export interface LeaderCommit extends LogPosition {
  readonly atMs: number;
}

/** The time that a follower allows after a pause for reading the requests that have queued up, in ms. */
const queuedRequestsWaitMs = 100;

/** A voter without a leader sends a message at least every two election timeouts. After this many, it counts as stopped. */
const silentVoterTimeouts = 5;

type DeferredAction = Action | { readonly kind: 'ownVote'; readonly term: number };

type Pending =
  | {
      readonly kind: 'append';
      readonly follower: Follower;
      readonly term: number;
      readonly prevIndex: number;
      readonly through: number;
      readonly sentMs: number;
    }
  | {
      readonly kind: 'heartbeat';
      readonly follower: Follower;
      readonly term: number;
      readonly verifyRound: number;
      readonly sentMs: number;
    }
  | { readonly kind: 'snapshot'; readonly follower: Follower; readonly term: number; readonly sentMs: number }
  | { readonly kind: 'vote'; readonly voter: string; readonly term: number }
  | { readonly kind: 'preVote'; readonly voter: string; readonly term: number; readonly last: LogPosition }
  | { readonly kind: 'timeoutNow'; readonly term: number };

interface Transfer {
  readonly id: number;
  readonly target: string;
  readonly term: number;
  readonly deadlineMs: number;
  timeoutNowSent: boolean;
}

interface QueuedChange {
  readonly id: number;
  readonly change: Parameters<typeof changedConfiguration>[1];
  readonly prevIndex: number;
  /**
   * The time until which the change may wait for enough servers to respond, in monotonic ms. After that, it is
   * rejected.
   */
  readonly deadlineMs: number;
}

/** The state that exists only while this server is the leader. */
interface Leadership {
  /** The index of the no-op entry that starts the term. */
  readonly start: number;
  readonly followers: Map<string, Follower>;
  readonly verification: LeaderVerification;
  readonly changes: QueuedChange[];
  readonly lease: Lease;
  transfer: Transfer | undefined;
  restoring: boolean;
}

export class RaftCore {
  readonly id: string;
  readonly address: string;
  readonly #timing: RaftOptions;
  readonly #random: Random;
  readonly #supportsPreVote: (id: string) => boolean;
  readonly #rules: SafetyRules;
  readonly #terms = new LogTerms();
  readonly #durability: Durability<DeferredAction>;
  readonly #configurations: ConfigurationHistory;
  readonly #loss: EntryLoss;
  readonly #pending = new Map<number, Pending>();
  #hard: HardState;
  /** The sequence number of the last write that a vote depends on, such as that of the current term. */
  #hardSequence = 0;
  #role: Role = 'follower';
  #leader = '';
  #commitIndex: number;
  #snapshot: LogPosition;
  #lastContactMs: number;
  #electionDueMs: number;
  #isElectionPostponed = false;
  /** Why the disk cannot be written. While it is set, this server takes no part in elections and replication. */
  #diskFailure: string | undefined;
  #leaderSeenMs = Number.NEGATIVE_INFINITY;
  #leaderCommit: LeaderCommit | undefined;
  #tally: Tally | undefined;
  #preVoting = false;
  #leadership: Leadership | undefined;
  #requests = 0;
  #actions: Action[] = [];
  #nowMs: number;

  constructor(options: RaftCoreOptions) {
    this.id = options.id;
    this.address = options.address;
    this.#timing = options.timing;
    this.#random = options.random;
    this.#supportsPreVote = options.speaksPreVote ?? (() => false);
    this.#rules = options.rules ?? safetyRules;
    this.#nowMs = options.nowMs;
    this.#snapshot = options.snapshot ?? logStart;
    this.#commitIndex = this.#snapshot.index;
    this.#configurations = new ConfigurationHistory(options.snapshot?.configuration);
    this.#terms.reset(options.logBase);
    for (const entry of options.log) this.#trackEntry(entry);
    this.#durability = new Durability(this.#terms.last.index);
    this.#loss = new EntryLoss(this.id, this.#terms, options.loss, (record) => this.#saveLoss(record));
    const { committed = logStart } = options;
    // If the log contains the entry that was committed before the restart, the commit index starts there. All earlier
    // entries are committed too, because logs that match at one entry match at all earlier ones.
    if (committed.index > this.#commitIndex && this.#terms.term(committed.index) === committed.term) {
      this.#commitIndex = committed.index;
      this.#configurations.committedThrough(committed.index);
    }
    // After a crash, the log may contain entries of a term that was not yet saved as the current term. The highest
    // known term is used.
    const knownTerm = Math.max(this.#terms.last.term, options.loss?.reached.term ?? 0);
    this.#hard = knownTerm > options.hard.currentTerm ? { ...options.hard, currentTerm: knownTerm } : options.hard;
    this.#lastContactMs = options.nowMs;
    this.#electionDueMs = options.nowMs + this.#firstElectionInMs();
  }

  get role(): Role {
    return this.#role;
  }
  get term(): number {
    return this.#hard.currentTerm;
  }
  /** Address of the leader; "" when none is known. */
  get leader(): string {
    return this.#leader;
  }
  get last(): LogPosition {
    return this.#terms.last;
  }
  get commitIndex(): number {
    return this.#commitIndex;
  }
  /** The last entry that is both committed and on the local disk. */
  get durableCommitIndex(): number {
    return Math.min(this.#commitIndex, this.#durability.durableIndex);
  }
  get snapshot(): LogPosition {
    return this.#snapshot;
  }
  get configuration(): IndexedConfiguration {
    return this.#configurations.latest;
  }
  get committedConfiguration(): IndexedConfiguration {
    return this.#configurations.committed;
  }
  /** The configuration for elections. It is the latest one, unless a later one was among lost entries. */
  get electorate(): Configuration {
    return this.#loss.electorate(this.#configurations.latest).configuration;
  }
  get lossRecord(): LossRecord | undefined {
    return this.#loss.record;
  }
  get lossStatus(): LossStatus | undefined {
    return this.#loss.status(this.#configurations.latest);
  }
  /** The ID of the voter whose more complete log this server waits for, after it has accepted a loss. */
  get preferredVoter(): string | undefined {
    return this.#loss.preferredVoter;
  }
  /** The time of the last contact with the leader, in monotonic ms. */
  get lastContactMs(): number {
    return this.#lastContactMs;
  }
  /** When the leader last sent a request, in monotonic ms. Unlike `lastContactMs`, it includes rejected requests. */
  get leaderSeenMs(): number {
    return this.#leaderSeenMs;
  }
  /** The commit index in the last accepted request of a leader. It can be ahead of the local log. */
  get leaderCommit(): LeaderCommit | undefined {
    return this.#leaderCommit;
  }
  /** The last index that each follower has stored, by ID. It is empty unless this server is the leader. */
  get matchIndexes(): ReadonlyMap<string, number> {
    return new Map([...(this.#leadership?.followers ?? [])].map(([id, { matchIndex }]) => [id, matchIndex]));
  }
  /** Returns the term of an entry, or undefined if it is not in the log. */
  termOf(index: number): number | undefined {
    return this.#terms.term(index);
  }

  /**
   * The time before which no other server can be elected, in monotonic ms. A follower starts an election only after its
   * heartbeat timeout, which expires later than the leader lease. The result lies halfway between those two times,
   * which leaves a margin for clock drift. A pause of this process never extends it.
   */
  get safeUntilMs(): number {
    const { heartbeatTimeoutMs, leaderLeaseMs } = this.#timing;
    if (this.#leadership === undefined) return Number.NEGATIVE_INFINITY;
    if (this.#leadership.followers.size === 0) return Number.POSITIVE_INFINITY;
    return this.#leadership.lease.endMs + (heartbeatTimeoutMs - leaderLeaseMs) / 2;
  }

  /** The time at which the next `tick` event is due, in monotonic ms. */
  get dueMs(): number {
    const leadership = this.#leadership;
    if (leadership === undefined) return this.#electionDueMs;
    let due = Math.min(leadership.lease.checkDueMs, leadership.transfer?.deadlineMs ?? Number.POSITIVE_INFINITY);
    for (const follower of leadership.followers.values()) {
      due = Math.min(due, follower.dueMs(follower.nextIndex <= this.#terms.last.index));
    }
    return due;
  }

  /** @returns The actions to perform, in order. */
  step(event: RaftEvent, nowMs: number): readonly Action[] {
    this.#nowMs = Math.max(this.#nowMs, nowMs);
    this.#actions = [];
    switch (event.kind) {
      case 'tick':
        this.#tick(this.#nowMs - (event.dueMs ?? this.#nowMs));
        break;
      case 'disk':
        this.#diskChanged(event.failure);
        break;
      case 'entriesLost':
        this.#entriesLost(event.keptIndex, event.configuration);
        break;
      case 'lossAccepted':
        this.#loss.accept();
        if (this.#leader === '') this.#electionDueMs = this.#nowMs + this.#firstElectionInMs();
        break;
      case 'persisted':
        this.#persisted(event.sequence);
        break;
      case 'request':
        this.#receive(event.replyId, event.message);
        break;
      case 'response':
        this.#handleResponse(event.requestId, event.message, event.sentIndex);
        break;
      case 'failed':
        this.#handleFailure(event.requestId, event.unsupported ?? false);
        break;
      case 'propose':
        this.#propose(event.proposals);
        break;
      case 'change':
        this.#requestChange(event);
        break;
      case 'verify':
        this.#verify(event.id);
        break;
      case 'transfer':
        this.#startTransfer(event.id, event.target);
        break;
      case 'bootstrap':
        this.#bootstrap(event.id, event.configuration);
        break;
      case 'snapshotTaken':
        this.#snapshotTaken(event.position, event.excessIndex);
        break;
      case 'snapshotInstalled':
        this.#snapshotInstalled(event);
        break;
      case 'snapshotRefused':
        this.#actions.push({
          kind: 'replyError',
          replyId: event.replyId,
          error: event.error,
          message: this.#snapshotReply(false),
        });
        break;
      case 'restoreBegin':
        this.#beginRestore(event.id, event.archiveIndex);
        break;
      case 'restoreEnd':
        this.#endRestore(event.position);
        break;
    }
    this.#loss.committedThrough(this.durableCommitIndex);
    return this.#actions;
  }

  // --- handling of expired election, lease and transfer timeouts ----------------------------------------------------

  #tick(lateMs: number): void {
    const leadership = this.#leadership;
    if (leadership === undefined) {
      if (this.#nowMs >= this.#electionDueMs && !this.#postponeElection(lateMs)) this.#electionTimeout();
      return;
    }
    leadership.lease.recordDelay(lateMs);
    if (this.#nowMs >= leadership.lease.checkDueMs && !this.#checkLease(leadership)) return;
    if (leadership.transfer !== undefined && this.#nowMs >= leadership.transfer.deadlineMs) {
      this.#reject(leadership.transfer.id, 'transfer timed out');
      leadership.transfer = undefined;
    }
    this.#continueChanges(leadership);
    if (this.#leadership === undefined) return;
    this.#replicate(leadership);
  }

  /**
   * After a pause, timers fire before the sockets are read. A follower therefore waits once more, so that it sees the
   * requests that the leader has sent in the meantime.
   */
  #postponeElection(lateMs: number): boolean {
    this.#isElectionPostponed = !this.#isElectionPostponed && this.#leader !== '' && lateMs >= pauseMsMin;
    if (this.#isElectionPostponed) this.#electionDueMs = this.#nowMs + queuedRequestsWaitMs;
    return this.#isElectionPostponed;
  }

  #electionTimeout(): void {
    const { heartbeatTimeoutMs } = this.#timing;
    if (this.#diskFailure !== undefined) {
      this.#electionDueMs = this.#nowMs + heartbeatTimeoutMs;
      if (this.#nowMs - this.#leaderSeenMs >= heartbeatTimeoutMs) this.#becomeFollower('');
      return;
    }
    if (this.#role === 'follower' && this.#nowMs - this.#lastContactMs < heartbeatTimeoutMs && !this.#isOnlyVoter()) {
      this.#electionDueMs = this.#nowMs + randomTimeout(heartbeatTimeoutMs, this.#random);
      return;
    }
    if (!this.#mayCampaign()) {
      this.#electionDueMs = this.#nowMs + randomTimeout(heartbeatTimeoutMs, this.#random);
      if (this.#leader !== '') this.#becomeFollower('');
      return;
    }
    this.#loss.forgetVoters(this.#nowMs - silentVoterTimeouts * this.#timing.electionTimeoutMs);
    if (this.#loss.isWaiting) this.#announceLog();
    else if (this.#usesPreVote()) this.#startPreVote();
    else this.#campaign(false);
  }

  /** A server that waits for lost entries stays a follower. Its pre-vote requests only show how far its log reaches. */
  #announceLog(): void {
    this.#becomeFollower('');
    this.#electionDueMs = this.#nowMs + randomTimeout(this.#timing.electionTimeoutMs, this.#random);
    this.#requestPreVotes();
  }

  /**
   * Returns whether this server may start an election. A voter may do so until it knows that its removal is committed.
   * The other servers may lack that entry and still need its vote, which it refuses because its log is newer.
   */
  #mayCampaign(): boolean {
    const configurations = [this.electorate, this.#configurations.committed.configuration];
    return configurations.some((configuration) => votersOf(configuration).some(({ ID }) => ID === this.id));
  }

  /** Returns whether this server is the only voter, which can elect itself without waiting. */
  #isOnlyVoter(): boolean {
    const voters = votersOf(this.electorate);
    return voters.length === 1 && voters[0]!.ID === this.id;
  }

  #firstElectionInMs(): number {
    return this.#isOnlyVoter() ? 0 : randomTimeout(this.#timing.heartbeatTimeoutMs, this.#random);
  }

  // --- running an election and changing roles -----------------------------------------------------------------------

  #otherVoters(): readonly { readonly ID: string; readonly Address: string }[] {
    return votersOf(this.electorate).filter(({ ID }) => ID !== this.id);
  }

  /** A pre-vote is useful only if at least one other voter supports it. */
  #usesPreVote(): boolean {
    return this.#otherVoters().some(({ ID }) => this.#supportsPreVote(ID));
  }

  #startPreVote(): void {
    this.#setRole('candidate', '');
    this.#preVoting = true;
    this.#electionDueMs = this.#nowMs + randomTimeout(this.#timing.electionTimeoutMs, this.#random);
    const tally = new Tally(this.electorate);
    this.#tally = tally;
    tally.grant(this.id);
    // A voter without pre-vote support is counted as having granted the pre-vote. It can still refuse the real vote.
    for (const { ID } of this.#otherVoters()) if (!this.#supportsPreVote(ID)) tally.grant(ID);
    this.#requestPreVotes();
    if (tally.won) this.#campaign(false);
  }

  #requestPreVotes(): void {
    const { last } = this.#terms;
    for (const { ID, Address } of this.#otherVoters()) {
      if (!this.#supportsPreVote(ID)) continue;
      const request = {
        Addr: this.address,
        ID: this.id,
        LastLogIndex: last.index,
        LastLogTerm: last.term,
        ProtocolVersion: protocolVersion,
        Term: this.#hard.currentTerm + 1,
      };
      const pending = { kind: 'preVote', voter: ID, term: this.term, last } as const;
      this.#send(ID, Address, { rpc: 'requestPreVote', request }, pending);
    }
  }

  #campaign(transfer: boolean): void {
    if (this.#loss.isWaiting) return;
    this.#setRole('candidate', '');
    this.#preVoting = false;
    const term = this.#hard.currentTerm + 1;
    const sequence = this.#save({ currentTerm: term, votedTerm: term, votedFor: this.address });
    this.#electionDueMs = this.#nowMs + randomTimeout(this.#timing.electionTimeoutMs, this.#random);
    this.#tally = new Tally(this.electorate);
    const { last } = this.#terms;
    const request: RequestVoteRequest = {
      Candidate: this.address,
      LastLogIndex: last.index,
      LastLogTerm: last.term,
      LeadershipTransfer: transfer,
      ProtocolVersion: protocolVersion,
      Term: term,
    };
    for (const { ID, Address } of this.#otherVoters()) {
      this.#send(ID, Address, { rpc: 'requestVote', request }, { kind: 'vote', voter: ID, term }, sequence);
    }
    this.#durability.defer(sequence, { kind: 'ownVote', term });
    this.#actions.push({ kind: 'role', role: 'candidate', term, leader: '' });
  }

  #countVote(voter: string, term: number): void {
    if (this.#role !== 'candidate' || this.#preVoting || term !== this.term) return;
    this.#tally!.grant(voter);
    if (this.#tally!.won) this.#becomeLeader();
  }

  #becomeLeader(): void {
    const start = this.#terms.last.index + 1;
    this.#setRole('leader', this.address);
    this.#leadership = {
      start,
      followers: new Map(),
      verification: new LeaderVerification(),
      changes: [],
      lease: new Lease(this.#timing, this.#nowMs),
      transfer: undefined,
      restoring: false,
    };
    this.#actions.push({ kind: 'role', role: 'leader', term: this.term, leader: this.address });
    const { electorate } = this;
    // If the configuration that has elected this server was among the lost entries, it is written again.
    if (electorate !== this.#configurations.latest.configuration) this.#appendConfiguration(electorate);
    this.#syncFollowers(this.#leadership);
    this.#appendAsLeader([{ type: logTypes.noop, data: null, extensions: null }]);
    this.#replicate(this.#leadership);
  }

  /** Steps down or switches to another leader. The caller must have updated the term if necessary. */
  #becomeFollower(leader: string): void {
    const previousRole = this.#role;
    const leadership = this.#leadership;
    const changed = previousRole !== 'follower' || this.#leader !== leader;
    this.#setRole('follower', leader);
    if (previousRole !== 'follower') {
      this.#electionDueMs = this.#nowMs + randomTimeout(this.#timing.heartbeatTimeoutMs, this.#random);
    }
    if (leadership !== undefined) {
      this.#lastContactMs = this.#nowMs;
      this.#leadership = undefined;
      if (leadership.transfer !== undefined) this.#endTransfer(leadership.transfer);
      for (const id of leadership.verification.takeAll()) this.#reject(id, 'leadership lost');
      for (const { id } of leadership.changes.splice(0)) this.#reject(id, 'leadership lost');
    }
    if (changed) this.#actions.push({ kind: 'role', role: 'follower', term: this.term, leader });
  }

  #setRole(role: Role, leader: string): void {
    this.#role = role;
    this.#leader = leader;
    if (role !== 'candidate') {
      this.#tally = undefined;
      this.#preVoting = false;
    }
  }

  /** Adopts the term if it is higher, and becomes a follower. */
  #adoptTerm(term: number, leader: string): void {
    if (term > this.term) this.#save({ ...this.#hard, currentTerm: term });
    this.#becomeFollower(leader);
  }

  // --- handling of requests from other servers ----------------------------------------------------------------------

  #receive(replyId: number, message: RaftRequest): void {
    const recipient = message.request.RecipientID;
    // A request for another server is rejected. The recipient may also be this server's address, which is its ID in
    // Raft protocol 2.
    if (recipient !== undefined && recipient !== this.id && recipient !== this.address) {
      this.#replyError(replyId, message.rpc, `the server at this address has the ID ${this.id}, not ${recipient}`);
      return;
    }
    if (this.#diskFailure !== undefined) {
      this.#rememberLeader(message);
      this.#replyError(replyId, message.rpc, diskFailureReply(this.#diskFailure));
      return;
    }
    switch (message.rpc) {
      case 'appendEntries':
        this.#receiveAppend(replyId, message.request);
        break;
      case 'requestVote':
        this.#receiveVoteRequest(replyId, message.request);
        break;
      case 'requestPreVote': {
        this.#hearVoter(message.request.ID, lastPositionOf(message.request));
        const granted = decidePreVote(this.#voterState(lastPositionOf(message.request)), message.request);
        const response = { Granted: granted, ProtocolVersion: protocolVersion, Term: this.term };
        this.#reply(replyId, { rpc: 'requestPreVote', response }, this.#hardSequence);
        break;
      }
      case 'installSnapshot':
        this.#receiveSnapshot(replyId, message.request);
        break;
      case 'timeoutNow':
        this.#reply(replyId, { rpc: 'timeoutNow', response: { ProtocolVersion: 0 } }, 0);
        this.#timeoutNow();
        break;
    }
  }

  /** A server with a failed disk still tracks the leader, so that it can forward requests. */
  #rememberLeader({ rpc, request }: RaftRequest): void {
    if (rpc !== 'appendEntries' || request.Term < this.term) return;
    this.#adoptTerm(request.Term, request.Leader);
    this.#leaderSeenMs = this.#nowMs;
  }

  #voterState(candidate: LogPosition): Parameters<typeof decideVote>[0] {
    return {
      hard: this.#hard,
      leader: this.#leader,
      last: this.#loss.requiredOf(candidate),
      configuration: this.electorate,
    };
  }

  /** Records how far the log of another voter reaches, which matters only to a server that has lost entries. */
  #hearVoter(id: string | undefined, last: LogPosition): void {
    if (!this.#otherVoters().some(({ ID }) => ID === id)) return;
    this.#loss.heard(id!, last, this.#nowMs);
  }

  #receiveVoteRequest(replyId: number, request: RequestVoteRequest): void {
    const candidate = this.#otherVoters().find(({ Address }) => Address === request.Candidate);
    this.#hearVoter(candidate?.ID, lastPositionOf(request));
    const { granted, adoptTerm } = decideVote(this.#voterState(lastPositionOf(request)), request);
    if (adoptTerm) this.#adoptTerm(request.Term, '');
    if (granted) {
      this.#save({ currentTerm: request.Term, votedTerm: request.Term, votedFor: request.Candidate });
      this.#lastContactMs = this.#nowMs;
    } else if (this.#role === 'candidate' && compareLogs(request, this.#terms.last) > 0) {
      // The sender may be the only server that can win, and it learns the current term only from this response if the
      // local configuration lacks it. Another increase of the term would defeat its next election as well.
      this.#electionDueMs = this.#nowMs + randomTimeout(this.#timing.electionTimeoutMs, this.#random);
    }
    const response = { Granted: granted, Peers: null, ProtocolVersion: protocolVersion, Term: this.term };
    this.#reply(replyId, { rpc: 'requestVote', response }, this.#hardSequence);
  }

  #timeoutNow(): void {
    if (this.#role !== 'leader' && this.#mayCampaign()) this.#campaign(true);
  }

  #receiveAppend(replyId: number, request: AppendEntriesRequest): void {
    const lastLog = this.#terms.last.index;
    const reply = (success: boolean, noBackoff: boolean, after: number): void => {
      const response = {
        LastLog: lastLog,
        NoRetryBackoff: noBackoff,
        ProtocolVersion: protocolVersion,
        Success: success,
        Term: this.term,
      };
      this.#reply(replyId, { rpc: 'appendEntries', response }, after);
    };
    if (this.#rules.isStale(request.Term, this.term)) {
      reply(false, false, this.#hardSequence);
      return;
    }
    const reject = (error: string): void => {
      this.#actions.push({ kind: 'conflict', leader: request.Leader, error });
      this.#replyError(replyId, 'appendEntries', error);
    };
    // A correct peer never claims leadership in this leader's term. The fault is the peer's, so this server rejects the
    // request and keeps running.
    if (this.#role === 'leader' && request.Term === this.term) {
      reject(`two leaders in term ${request.Term}: this server and ${request.Leader}`);
      return;
    }
    if (request.Term > this.term || this.#role !== 'follower' || this.#leader !== request.Leader) {
      this.#adoptTerm(request.Term, request.Leader);
    }
    this.#leaderSeenMs = this.#nowMs;
    this.#loss.forgetVoters(this.#nowMs);
    if (isHeartbeat(request)) {
      // A heartbeat response waits only for a new term to be persisted, not for pending log writes.
      this.#lastContactMs = this.#nowMs;
      reply(true, false, this.#hardSequence);
      return;
    }
    const prev = { index: request.PrevLogEntry, term: request.PrevLogTerm };
    const entries = request.Entries ?? [];
    // The request is rejected if it conflicts with this server's snapshot. A conflict can occur if this server restored
    // a snapshot as the leader and lost its leadership before the other servers received that snapshot.
    const contradiction = [prev, ...entries.map(({ Index, Term }) => ({ index: Index, term: Term }))].find((position) =>
      this.#terms.contradictsCompacted(position),
    );
    if (contradiction !== undefined) {
      reject(`entry ${contradiction.index} of term ${contradiction.term} conflicts with this server's snapshot`);
      return;
    }
    if (!this.#logMatches(prev)) {
      reply(false, true, this.#hardSequence);
      return;
    }
    const conflict = this.#store(entries);
    if (conflict !== undefined) {
      reject(conflict);
      return;
    }
    const through = prev.index + entries.length;
    this.#advanceCommit(Math.min(request.LeaderCommitIndex, Math.max(through, this.#commitIndex)));
    this.#leaderCommit = { index: request.LeaderCommitIndex, term: request.Term, atMs: this.#nowMs };
    this.#lastContactMs = this.#nowMs;
    reply(true, false, through <= this.#durability.durableIndex ? this.#hardSequence : this.#durability.issued);
  }

  /**
   * Returns whether the local log contains the leader's entry at `position`. An entry that compaction has removed
   * counts as a match, because it was committed.
   */
  #logMatches(position: LogPosition): boolean {
    return position.index < this.#terms.firstIndex - 1 || this.#terms.term(position.index) === position.term;
  }

  /**
   * Appends the missing entries and truncates conflicting ones. @returns An error text if a committed entry conflicts.
   */
  #store(entries: readonly LogEntry[]): string | undefined {
    const missing = entries.findIndex(
      ({ Index, Term }) => Index >= this.#terms.firstIndex && this.#terms.term(Index) !== Term,
    );
    if (missing < 0) return undefined;
    const fresh = entries.slice(missing);
    const [{ Index: from, Term: term }] = fresh as readonly LogEntry[] as readonly [LogEntry];
    if (from <= this.#commitIndex || term < (this.#terms.term(from - 1) ?? 0)) {
      return `entry ${from} of term ${term} conflicts with the log, which is committed up to entry ${this.#commitIndex}`;
    }
    if (from <= this.#terms.last.index) {
      this.#terms.truncateFrom(from);
      this.#configurations.truncatedFrom(from);
      this.#actions.push({ kind: 'truncate', sequence: this.#durability.issueTruncate(from - 1), from });
    }
    this.#append(fresh);
    return undefined;
  }

  #append(entries: readonly LogEntry[]): void {
    for (const entry of entries) this.#trackEntry(entry);
    if (this.#followsRestore(entries[0]!)) this.#loss.restored(this.#snapshot);
    this.#actions.push({ kind: 'append', sequence: this.#durability.issueAppend(this.#terms.last.index), entries });
  }

  /** A no-op entry starts a term, or follows a restored snapshot within one. Followers see a restore only by that. */
  #followsRestore({ Index, Term, Type }: LogEntry): boolean {
    return Type === logTypes.noop && Index === this.#snapshot.index + 1 && Term === this.#snapshot.term;
  }

  #trackEntry(entry: Pick<LogEntry, 'Index' | 'Term' | 'Type' | 'Data'>): void {
    this.#terms.append(entry.Index, entry.Term);
    if (entry.Index <= this.#snapshot.index) return;
    const configuration = configurationOf({ ...entry, Extensions: null });
    if (configuration !== undefined) this.#configurations.stored(entry.Index, configuration);
  }

  #advanceCommit(index: number): void {
    if (index <= this.#commitIndex) return;
    this.#commitIndex = index;
    this.#configurations.committedThrough(index);
    this.#actions.push({ kind: 'commit', index });
  }

  // --- installing snapshots and compacting the log ------------------------------------------------------------------

  #snapshotReply(success: boolean): RaftResponse {
    return { rpc: 'installSnapshot', response: { ProtocolVersion: 0, Success: success, Term: this.term } };
  }

  #receiveSnapshot(replyId: number, request: InstallSnapshotRequest): void {
    if (this.#rules.isStale(request.Term, this.term)) {
      this.#reply(replyId, this.#snapshotReply(false), this.#hardSequence);
      return;
    }
    if (request.Term > this.term || this.#role !== 'follower' || this.#leader !== request.Leader) {
      this.#adoptTerm(request.Term, request.Leader);
    }
    this.#lastContactMs = this.#nowMs;
    this.#actions.push({ kind: 'receiveSnapshot', replyId });
  }

  #snapshotInstalled(event: Extract<RaftEvent, { kind: 'snapshotInstalled' }>): void {
    const { position } = event;
    this.#lastContactMs = this.#nowMs;
    if (position.index > this.#commitIndex) {
      this.#commitIndex = position.index;
      this.#snapshot = position;
      const configuration = { index: event.configurationIndex, configuration: event.configuration };
      if (this.#terms.term(position.index) === position.term) {
        // The local log contains the snapshot's last entry, so the entries after it are kept.
        if (this.#configurations.latest.index <= position.index) this.#configurations.installed(configuration);
        else this.#configurations.committedThrough(position.index);
        this.#compact();
      } else {
        this.#resetLog(position);
        this.#configurations.installed(configuration);
      }
    }
    this.#reply(event.replyId, this.#snapshotReply(true), this.#durability.issued);
  }

  #resetLog(position: LogPosition): void {
    this.#terms.reset(position);
    const sequence = this.#durability.issueReset(position.index);
    this.#actions.push({ kind: 'resetLog', sequence, nextIndex: position.index + 1 });
  }

  #snapshotTaken(position: LogPosition, excessIndex = 0): void {
    if (position.index < this.#snapshot.index) return;
    this.#snapshot = position;
    this.#compact(excessIndex);
  }

  /** Removes the entries covered by the snapshot, but keeps `trailingLogs` entries for followers that lag slightly. */
  #compact(excessIndex = 0): void {
    const beforeTrailing = Math.max(excessIndex, this.#terms.last.index - this.#timing.trailingLogs);
    const through = Math.min(this.#snapshot.index, beforeTrailing);
    if (through < this.#terms.firstIndex) return;
    this.#terms.compactThrough(through);
    this.#actions.push({ kind: 'compactLog', through });
  }

  // --- disk writes, and the messages that must wait for them --------------------------------------------------------

  #save(state: HardState): number {
    this.#hard = state;
    const sequence = this.#durability.issue();
    this.#hardSequence = sequence;
    this.#actions.push({ kind: 'saveState', sequence, state });
    return sequence;
  }

  #saveLoss(record: LossRecord | undefined): void {
    this.#hardSequence = this.#durability.issue();
    this.#actions.push({ kind: 'saveLoss', sequence: this.#hardSequence, record });
  }

  /** Removes the entries that can no longer be read. Unlike a conflict, this can remove committed entries. */
  #entriesLost(keptIndex: number, configuration: IndexedConfiguration): void {
    if (keptIndex >= this.#terms.last.index) return;
    this.#loss.found(this.#terms.last, this.#configurations.committed);
    this.#commitIndex = Math.min(this.#commitIndex, keptIndex);
    if (this.#role !== 'follower') this.#becomeFollower('');
    this.#terms.truncateFrom(keptIndex + 1);
    this.#configurations.installed(configuration);
    this.#actions.push({ kind: 'truncate', sequence: this.#durability.issueTruncate(keptIndex), from: keptIndex + 1 });
  }

  /**
   * Handles a disk failure or recovery. After a failure, a leader or candidate steps down. Pending writes stay pending,
   * so the responses that depend on them are still withheld.
   */
  #diskChanged(failure: string | undefined): void {
    this.#diskFailure = failure;
    if (failure === undefined) {
      this.#electionDueMs = this.#nowMs + this.#firstElectionInMs();
      return;
    }
    this.#leaderSeenMs = Math.max(this.#leaderSeenMs, this.#lastContactMs);
    if (this.#role === 'follower') return;
    const successor = this.#bestSuccessor();
    this.#becomeFollower('');
    // TimeoutNow makes the most up-to-date follower start an election at once instead of waiting for its heartbeat
    // timeout.
    if (successor !== undefined) {
      this.#send(successor.id, successor.address, { rpc: 'timeoutNow' }, { kind: 'timeoutNow', term: this.term });
    }
  }

  #persisted(sequence: number): void {
    for (const deferred of this.#durability.complete(sequence)) {
      if (deferred.kind === 'ownVote') this.#countVote(this.id, deferred.term);
      else this.#actions.push(deferred);
    }
    if (this.#leadership !== undefined) this.#updateCommit(this.#leadership);
  }

  #reply(replyId: number, message: RaftResponse, after: number): void {
    this.#emit({ kind: 'reply', replyId, message }, after);
  }

  #replyError(replyId: number, rpc: RaftRequest['rpc'], error: string): void {
    this.#actions.push({ kind: 'replyError', replyId, error, message: rejectionOf(rpc, this.term) });
  }

  #emit(action: Action, after: number): void {
    if (after === 0 || this.#durability.isDone(after)) this.#actions.push(action);
    else this.#durability.defer(after, action);
  }

  #send(id: string, address: string, message: Outgoing, pending: Pending, after = 0): void {
    const requestId = ++this.#requests;
    this.#pending.set(requestId, pending);
    this.#emit({ kind: 'send', requestId, to: { id, address }, message }, after);
  }

  #reject(id: number, reason: RejectionReason): void {
    this.#actions.push({ kind: 'refused', id, reason });
  }

  // --- handling of responses to this server's requests --------------------------------------------------------------

  #handleResponse(requestId: number, message: RaftResponse, sentIndex: number | undefined): void {
    const pending = this.#pending.get(requestId);
    this.#pending.delete(requestId);
    const term = message.rpc === 'timeoutNow' || message.rpc === 'requestPreVote' ? 0 : message.response.Term;
    if (term > this.term) {
      this.#adoptTerm(term, '');
      return;
    }
    if (pending === undefined) return;
    if (message.rpc === 'requestVote' && pending.kind === 'vote') {
      if (message.response.Granted) this.#countVote(pending.voter, pending.term);
      return;
    }
    if (message.rpc === 'requestPreVote' && pending.kind === 'preVote') {
      // A voter that never campaigns, such as an empty one, shows only by its pre-vote that its log is not longer.
      if (message.response.Granted) this.#hearVoter(pending.voter, pending.last);
      if (message.response.Term > this.term + 1) this.#adoptTerm(message.response.Term, '');
      else if (message.response.Granted) this.#countPreVote(pending.voter, pending.term);
      return;
    }
    const leadership = this.#leadershipOf(pending);
    if (leadership === undefined || !('follower' in pending)) return;
    const { follower } = pending;
    follower.lastContactMs = Math.max(follower.lastContactMs, pending.sentMs);
    follower.lastResponseMs = this.#nowMs;
    if (message.rpc === 'appendEntries' && pending.kind === 'heartbeat') {
      follower.heartbeatCompleted(true, this.#nowMs, this.#timing.heartbeatTimeoutMs);
      if (message.response.Success) leadership.verification.recordResponse(follower.id, pending.verifyRound);
      this.#completeVerifications(leadership);
    } else if (message.rpc === 'appendEntries' && pending.kind === 'append') {
      follower.inFlight--;
      const { Success, LastLog, NoRetryBackoff } = message.response;
      // `sentIndex` is the last entry that was actually sent. It is lower than the planned `pending.through` if the
      // size limit shortened the request. In that case the follower rejects the next pipelined request, and the
      // rejection corrects `nextIndex`.
      if (Success) follower.accepted(sentIndex ?? pending.through);
      else follower.rejected(pending.prevIndex, LastLog, NoRetryBackoff, this.#nowMs);
      this.#updateCommit(leadership);
    } else if (message.rpc === 'installSnapshot' && pending.kind === 'snapshot') {
      follower.snapshotInFlight = false;
      if (message.response.Success && sentIndex !== undefined) follower.accepted(sentIndex);
      else follower.failed(this.#nowMs);
      this.#updateCommit(leadership);
    }
    if (this.#leadership !== undefined) this.#replicate(this.#leadership);
  }

  /** Returns the leader state if the term of `pending` is still current and its follower is still tracked. */
  #leadershipOf(pending: Pending): Leadership | undefined {
    const leadership = this.#leadership;
    if (leadership === undefined || pending.term !== this.term) return undefined;
    if ('follower' in pending && leadership.followers.get(pending.follower.id) !== pending.follower) return undefined;
    return leadership;
  }

  #handleFailure(requestId: number, unsupported: boolean): void {
    const pending = this.#pending.get(requestId);
    this.#pending.delete(requestId);
    if (pending === undefined) return;
    if (pending.kind === 'preVote' && unsupported) this.#countPreVote(pending.voter, pending.term);
    const leadership = this.#leadershipOf(pending);
    if (leadership === undefined) return;
    switch (pending.kind) {
      case 'append':
        pending.follower.inFlight--;
        pending.follower.failed(this.#nowMs, pending.prevIndex + 1);
        break;
      case 'heartbeat':
        pending.follower.heartbeatCompleted(false, this.#nowMs, this.#timing.heartbeatTimeoutMs);
        break;
      case 'snapshot':
        pending.follower.snapshotInFlight = false;
        pending.follower.failed(this.#nowMs);
        break;
      case 'timeoutNow':
        if (leadership.transfer !== undefined) leadership.transfer.timeoutNowSent = false;
        break;
      case 'vote':
      case 'preVote':
        break;
    }
    this.#replicate(leadership);
  }

  #countPreVote(voter: string, term: number): void {
    if (this.#role !== 'candidate' || !this.#preVoting || term !== this.term) return;
    this.#tally!.grant(voter);
    if (this.#tally!.won) this.#campaign(false);
  }

  // --- proposals, replication and leadership checks on the leader ---------------------------------------------------

  #appendAsLeader(
    drafts: readonly {
      readonly type: number;
      readonly data: Uint8Array | null;
      readonly extensions: Uint8Array | null;
    }[],
  ): void {
    const first = this.#terms.last.index + 1;
    this.#append(
      drafts.map(({ type, data, extensions }, i) => ({
        Index: first + i,
        Term: this.term,
        Type: type,
        Data: data,
        Extensions: extensions,
      })),
    );
  }

  /** Returns the reason why proposals are currently rejected, if any. */
  #proposalRejection(): RejectionReason | undefined {
    const leadership = this.#leadership;
    if (leadership === undefined) return 'not leader';
    if (leadership.transfer !== undefined) return 'leadership transfer in progress';
    if (leadership.restoring) return 'restore in progress';
    // A leader that removed itself keeps leading until the change is committed, but accepts no new proposals.
    if (serverById(this.#configurations.latest.configuration, this.id) === undefined) return 'leadership lost';
    return undefined;
  }

  #propose(proposals: Extract<RaftEvent, { kind: 'propose' }>['proposals']): void {
    const rejection = this.#proposalRejection();
    if (rejection !== undefined) {
      for (const { id } of proposals) this.#reject(id, rejection);
      return;
    }
    let index = this.#terms.last.index;
    for (const { id } of proposals) this.#actions.push({ kind: 'accepted', id, index: ++index });
    this.#appendAsLeader(proposals);
    this.#replicate(this.#leadership!);
  }

  /** Sends each follower the heartbeats and entries that are due. */
  #replicate(leadership: Leadership): void {
    for (const follower of leadership.followers.values()) {
      this.#heartbeat(leadership, follower);
      this.#sendEntries(follower);
    }
    this.#continueTransfer(leadership);
  }

  #heartbeat(leadership: Leadership, follower: Follower): void {
    if (!follower.mayHeartbeat(this.#nowMs)) return;
    const { verification } = leadership;
    if (this.#nowMs < follower.heartbeatDueMs && !verification.needsHeartbeat(follower.id)) return;
    follower.heartbeatInFlight = true;
    follower.scheduleHeartbeat(this.#nowMs, this.#timing.heartbeatTimeoutMs, this.#random);
    this.#send(
      follower.id,
      follower.address,
      { rpc: 'appendEntries', heartbeat: true, term: this.term, prev: logStart, through: 0, commitIndex: 0 },
      { kind: 'heartbeat', follower, term: this.term, verifyRound: verification.round, sentMs: this.#nowMs },
    );
  }

  #sendEntries(follower: Follower): void {
    const last = this.#terms.last.index;
    while (follower.mayAppend(this.#nowMs)) {
      if (follower.nextIndex > last && this.#nowMs < follower.keepaliveDueMs) return;
      const prevIndex = follower.nextIndex - 1;
      const prevTerm = this.#terms.term(prevIndex);
      if (prevTerm === undefined) {
        this.#sendSnapshot(follower);
        return;
      }
      const through = Math.min(last, prevIndex + this.#timing.appendEntriesMax);
      follower.inFlight++;
      follower.nextIndex = through + 1;
      const isIdle = Math.min(follower.matchIndex, this.#commitIndex) === last;
      if (isIdle) follower.scheduleIdleKeepalive(this.#nowMs, this.#timing.commitTimeoutMs);
      else follower.scheduleKeepalive(this.#nowMs, this.#timing.commitTimeoutMs, this.#random);
      this.#send(
        follower.id,
        follower.address,
        {
          rpc: 'appendEntries',
          heartbeat: false,
          term: this.term,
          prev: { index: prevIndex, term: prevTerm },
          through,
          commitIndex: this.#commitIndex,
        },
        { kind: 'append', follower, term: this.term, prevIndex, through, sentMs: this.#nowMs },
      );
    }
  }

  #sendSnapshot(follower: Follower): void {
    follower.snapshotInFlight = true;
    this.#send(
      follower.id,
      follower.address,
      { rpc: 'installSnapshot', term: this.term },
      { kind: 'snapshot', follower, term: this.term, sentMs: this.#nowMs },
    );
  }

  #updateCommit(leadership: Leadership): void {
    const matches = votersOf(this.#configurations.latest.configuration).map(({ ID }) =>
      ID === this.id ? this.#durability.durableIndex : (leadership.followers.get(ID)?.matchIndex ?? 0),
    );
    const before = this.#commitIndex;
    this.#advanceCommit(this.#rules.commitIndexFor(matches, leadership.start, before));
    if (this.#commitIndex === before) return;
    const self = serverById(this.#configurations.committed.configuration, this.id);
    if (this.#configurations.latestIsCommitted && (self === undefined || !isVoter(self))) {
      this.#becomeFollower('');
      return;
    }
    this.#continueChanges(leadership);
    this.#completeVerifications(leadership);
  }

  #checkLease(leadership: Leadership): boolean {
    const { configuration } = this.#configurations.latest;
    const self = serverById(configuration, this.id);
    const contacts = this.#otherVoters().map(({ ID }) => leadership.followers.get(ID) ?? noContact);
    const mayLead = leadership.lease.check(contacts, self !== undefined && isVoter(self), this.#nowMs);
    if (!mayLead) this.#becomeFollower('');
    return mayLead;
  }

  #verify(id: number): void {
    const leadership = this.#leadership;
    if (leadership === undefined) {
      this.#reject(id, 'not leader');
      return;
    }
    leadership.verification.request(id);
    this.#completeVerifications(leadership);
    this.#replicate(leadership);
  }

  /**
   * Completes the leadership checks that a majority has confirmed. It waits until an entry of the current term is
   * committed, because a new leader's commit index may be outdated before that.
   */
  #completeVerifications(leadership: Leadership): void {
    if (this.#commitIndex < leadership.start) return;
    const { configuration } = this.#configurations.latest;
    const self = serverById(configuration, this.id);
    const others = this.#otherVoters().map(({ ID }) => ID);
    for (const id of leadership.verification.takeConfirmed(others, self !== undefined && isVoter(self))) {
      this.#actions.push({ kind: 'done', id, index: this.#commitIndex });
    }
  }

  // --- changes to the list of servers -------------------------------------------------------------------------------

  #requestChange(waiting: Omit<QueuedChange, 'deadlineMs'>): void {
    const rejection = this.#proposalRejection();
    if (rejection !== undefined) {
      this.#reject(waiting.id, rejection);
      return;
    }
    const leadership = this.#leadership!;
    if (leadership.changes.length >= queuedChangesMax) {
      this.#reject(waiting.id, 'too many changes');
      return;
    }
    leadership.changes.push({ ...waiting, deadlineMs: this.#nowMs + this.#timing.electionTimeoutMs });
    this.#continueChanges(leadership);
  }

  /** Starts the queued membership changes one at a time, and only after an entry of the current term is committed. */
  #continueChanges(leadership: Leadership): void {
    while (
      this.#configurations.latestIsCommitted &&
      this.#commitIndex >= leadership.start &&
      leadership.changes.length > 0
    ) {
      const queued = leadership.changes[0]!;
      const outcome = this.#checkChange(leadership, queued);
      if (outcome === undefined) return;
      leadership.changes.shift();
      if ('rejection' in outcome) this.#reject(queued.id, outcome.rejection);
      else this.#changeConfiguration(leadership, queued.id, outcome);
    }
  }

  /** @returns The new configuration, a rejection, or undefined if the change must wait for more responses. */
  #checkChange(
    leadership: Leadership,
    { change, prevIndex, deadlineMs }: QueuedChange,
  ): Configuration | { readonly rejection: RejectionReason } | undefined {
    const rejection = this.#proposalRejection();
    if (rejection !== undefined) return { rejection };
    const { index, configuration } = this.#configurations.latest;
    if (prevIndex !== 0 && prevIndex !== index) {
      return { rejection: { invalid: `configuration changed since ${prevIndex} (latest is ${index})` } };
    }
    let changed: Configuration;
    try {
      changed = changedConfiguration(configuration, change);
    } catch (error) {
      if (!(error instanceof ConfigurationError)) throw error;
      return { rejection: { invalid: error.message } };
    }
    // The change is accepted only if a quorum of the new voters is reachable. A configuration takes effect before it is
    // committed, so without that quorum it could not be undone.
    const voters = votersOf(changed);
    const reachable = voters.filter(({ ID }) => this.#isReachable(leadership, ID)).length;
    if (reachable >= quorumOf(voters.length)) return changed;
    if (this.#nowMs < deadlineMs) return undefined;
    const counts = `${reachable} of its ${voters.length} voters would be reachable`;
    return { rejection: { invalid: `the change would leave the cluster without a quorum: only ${counts}` } };
  }

  /**
   * Returns whether the server has responded within the lease. A server that is not in the configuration yet has never
   * been contacted, and counts as reachable.
   */
  #isReachable(leadership: Leadership, id: string): boolean {
    const follower = leadership.followers.get(id);
    if (follower === undefined) return true;
    return follower.hasResponded && this.#nowMs - follower.lastContactMs <= this.#timing.leaderLeaseMs;
  }

  #changeConfiguration(leadership: Leadership, id: number, changed: Configuration): void {
    this.#actions.push({ kind: 'accepted', id, index: this.#terms.last.index + 1 });
    this.#appendConfiguration(changed);
    // Replicate before updating the follower list, so that the leader makes one attempt to send a removed server the
    // entry that removes it.
    this.#replicate(leadership);
    this.#syncFollowers(leadership);
    this.#replicate(leadership);
    this.#updateCommit(leadership);
  }

  #appendConfiguration(configuration: Configuration): void {
    const data = encodeConfiguration(configuration);
    this.#appendAsLeader([{ type: logTypes.configuration, data, extensions: null }]);
  }

  /** Adds and removes followers to match the latest configuration. */
  #syncFollowers(leadership: Leadership): void {
    const { Servers } = this.#configurations.latest.configuration;
    for (const { ID, Address } of Servers) {
      if (ID === this.id) continue;
      const known = leadership.followers.get(ID);
      if (known !== undefined) known.address = Address;
      else leadership.followers.set(ID, new Follower(ID, Address, this.#terms.last.index + 1, this.#nowMs));
    }
    for (const id of leadership.followers.keys()) {
      if (!Servers.some(({ ID }) => ID === id)) leadership.followers.delete(id);
    }
  }

  // --- leadership transfer, cluster bootstrap and snapshot restore --------------------------------------------------

  #startTransfer(id: number, target: string | undefined): void {
    const rejection = this.#proposalRejection();
    if (rejection !== undefined) {
      this.#reject(id, rejection);
      return;
    }
    const leadership = this.#leadership!;
    const voters = this.#otherVoters().map(({ ID }) => ID);
    const chosen = target ?? this.#bestSuccessor()?.id;
    if (chosen === undefined || !voters.includes(chosen)) {
      this.#reject(id, 'no target');
      return;
    }
    const deadlineMs = this.#nowMs + this.#timing.electionTimeoutMs;
    leadership.transfer = { id, target: chosen, term: this.term, deadlineMs, timeoutNowSent: false };
    this.#replicate(leadership);
  }

  /** Returns the voter that has confirmed the most entries, and among equal ones that with the latest response. */
  #bestSuccessor(): Follower | undefined {
    const followers = this.#otherVoters().flatMap(({ ID }) => this.#leadership?.followers.get(ID) ?? []);
    return followers.toSorted((a, b) => b.matchIndex - a.matchIndex || b.lastContactMs - a.lastContactMs)[0];
  }

  /** A transfer has succeeded only if another server has started a new term. An isolated leader steps down without one. */
  #endTransfer({ id, term }: Transfer): void {
    if (this.term > term) this.#actions.push({ kind: 'done', id, index: this.#commitIndex });
    else this.#reject(id, 'transfer timed out');
  }

  /** Sends TimeoutNow to the transfer target as soon as its log is up to date. */
  #continueTransfer(leadership: Leadership): void {
    const { transfer } = leadership;
    if (transfer === undefined || transfer.timeoutNowSent) return;
    const follower = leadership.followers.get(transfer.target);
    if (follower === undefined || follower.matchIndex < this.#terms.last.index) return;
    transfer.timeoutNowSent = true;
    this.#send(follower.id, follower.address, { rpc: 'timeoutNow' }, { kind: 'timeoutNow', term: this.term });
  }

  #bootstrap(id: number, configuration: Configuration): void {
    // Bootstrapping is rejected if the server already has Raft state. A server in term 1 with an empty log may still
    // bootstrap. Elections start at term 2, so such a server can only have begun an earlier bootstrap and failed to
    // store its entry.
    if (this.#terms.last.index !== 0 || this.#snapshot.index !== 0 || this.term > 1 || this.#loss.isWaiting) {
      this.#reject(id, 'already bootstrapped');
      return;
    }
    try {
      checkConfiguration(configuration);
    } catch (error) {
      if (!(error instanceof ConfigurationError)) throw error;
      this.#reject(id, { invalid: error.message });
      return;
    }
    this.#save({ ...this.#hard, currentTerm: 1 });
    this.#actions.push({ kind: 'accepted', id, index: 1 });
    const data = encodeConfiguration(configuration);
    this.#append([{ Index: 1, Term: 1, Type: logTypes.configuration, Data: data, Extensions: null }]);
    this.#electionDueMs = this.#nowMs + this.#firstElectionInMs();
  }

  #beginRestore(id: number, archiveIndex: number): void {
    const rejection = this.#proposalRejection();
    if (rejection !== undefined) {
      this.#reject(id, rejection);
      return;
    }
    if (!this.#configurations.latestIsCommitted) {
      this.#reject(id, { invalid: 'cannot restore a snapshot while a configuration change is in progress' });
      return;
    }
    this.#leadership!.restoring = true;
    this.#actions.push({ kind: 'accepted', id, index: Math.max(this.#terms.last.index, archiveIndex) + 1 });
  }

  /**
   * Ends a restore by replacing the whole log with the snapshot at `position`. The followers' logs then end before the
   * leader's log starts, so the leader sends them the snapshot.
   */
  #endRestore(position: LogPosition | undefined): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return;
    leadership.restoring = false;
    if (position === undefined) return;
    this.#resetLog(position);
    this.#snapshot = position;
    this.#commitIndex = position.index;
    for (const follower of leadership.followers.values()) follower.nextIndex = position.index + 1;
    this.#appendAsLeader([{ type: logTypes.noop, data: null, extensions: null }]);
    this.#replicate(leadership);
  }
}
