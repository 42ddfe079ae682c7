// Drives one RaftCore by hand. The test decides when time passes, when a write is durable and what each peer responds.
import { type Configuration, encodeConfiguration, suffrage } from '../../../../../src/cluster/raft/configuration.ts';
import type { Action, Outgoing, RaftEvent } from '../../../../../src/cluster/raft/core/actions.ts';
import { RaftCore, type RaftCoreOptions } from '../../../../../src/cluster/raft/core/core.ts';
import { type LogEntry, logStart, logTypes } from '../../../../../src/cluster/raft/log-entry.ts';
import type {
  AppendEntriesRequest,
  RaftRequest,
  RaftResponse,
  RequestVoteRequest,
} from '../../../../../src/cluster/raft/messages.ts';
import { raftOptions } from '../../../../../src/cluster/raft/options.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { command } from '../support.ts';

export const timing = { ...raftOptions(1), trailingLogs: 1 };

export const addressOf = (id: string): string => `${id}:8300`;

/** Returns a configuration with one server for each letter. */
export function servers(voters: string, nonvoters = ''): Configuration {
  const Servers = (voters + nonvoters).split('').map((ID) => ({
    Suffrage: voters.includes(ID) ? suffrage.voter : suffrage.nonvoter,
    ID,
    Address: addressOf(ID),
  }));
  return { Servers };
}

export const entry = (index: number, term: number): LogEntry => command(index, '', term);

export function configurationEntry(index: number, term: number, configuration: Configuration): LogEntry {
  return { ...entry(index, term), Type: logTypes.configuration, Data: encodeConfiguration(configuration) };
}

type ActionOf<Kind extends Action['kind']> = Extract<Action, { kind: Kind }>;

export function ofKind<Kind extends Action['kind']>(kind: Kind, actions: readonly Action[]): ActionOf<Kind>[] {
  return actions.filter((action): action is ActionOf<Kind> => action.kind === kind);
}

/** Returns the successful and negative responses among the actions, without the errors. */
export function responsesIn(actions: readonly Action[]): RaftResponse['response'][] {
  return ofKind('reply', actions).map(({ message }) => message.response);
}

type RequestKind = Outgoing['rpc'] | 'heartbeat';

const kindOf = (message: Outgoing): RequestKind =>
  message.rpc === 'appendEntries' && message.heartbeat ? 'heartbeat' : message.rpc;

interface Setup extends Partial<RaftCoreOptions> {
  /** The term of each log entry. The first entry holds the configuration. */
  readonly terms?: readonly number[];
  readonly configuration?: Configuration;
}

/** The server `a`. By default, it is one of the voters `a`, `b` and `c`, and it is in term 1. */
export class DrivenCore {
  readonly core: RaftCore;
  nowMs = 0;
  #writes: number[] = [];
  #requests: ActionOf<'send'>[] = [];

  constructor({ terms = [1], configuration = servers('abc'), ...options }: Setup = {}) {
    this.core = new RaftCore({
      id: 'a',
      address: addressOf('a'),
      timing,
      random: Object.assign(new SeededRandom(1), { next: () => 0 }),
      hard: { currentTerm: terms.at(-1) ?? 0, votedTerm: 0, votedFor: '' },
      snapshot: undefined,
      logBase: logStart,
      log: terms.map((term, at) => (at === 0 ? configurationEntry(1, term, configuration) : entry(at + 1, term))),
      nowMs: 0,
      ...options,
    });
  }

  /** The state of the core as a plain object, which a failed assertion can print. */
  get state() {
    const { role, term, leader, last, lastContactMs, commitIndex, durableCommitIndex } = this.core;
    const { snapshot, configuration, committedConfiguration } = this.core;
    const log = { last, commitIndex, durableCommitIndex, snapshot };
    return { role, term, leader, lastContactMs, ...log, configuration, committedConfiguration };
  }

  step(event: RaftEvent): readonly Action[] {
    const actions = this.core.step(event, this.nowMs);
    for (const action of actions) {
      if ('sequence' in action) this.#writes.push(action.sequence);
      if (action.kind === 'send') this.#requests.push(action);
    }
    return actions;
  }

  advance(ms: number): readonly Action[] {
    this.nowMs += ms;
    return this.step({ kind: 'tick' });
  }

  /** Advances to the time for which the core has requested its next tick, as the driver does. @returns The delay. */
  wait(): number {
    const delayMs = this.core.dueMs - this.nowMs;
    this.advance(delayMs);
    return delayMs;
  }

  /** Completes the oldest `count` disk writes that have been started, or all of them. */
  persist(count = this.#writes.length): readonly Action[] {
    return this.#writes.splice(0, count).flatMap((sequence) => this.step({ kind: 'persisted', sequence }));
  }

  receive(message: RaftRequest): readonly Action[] {
    return this.step({ kind: 'request', replyId: 1, message });
  }

  /** Receives an AppendEntries request. By default, it comes from `b` in the current term and follows the last entry. */
  receiveAppend(fields: Partial<AppendEntriesRequest> = {}): readonly Action[] {
    const { last, term } = this.core;
    const position = { PrevLogEntry: last.index, PrevLogTerm: last.term, LeaderCommitIndex: 0 };
    const request = { Leader: addressOf('b'), Term: term, Entries: null, ProtocolVersion: 3, ...position, ...fields };
    return this.receive({ rpc: 'appendEntries', request });
  }

  receiveHeartbeat(fields: Partial<AppendEntriesRequest> = {}): readonly Action[] {
    return this.receiveAppend({ PrevLogEntry: 0, PrevLogTerm: 0, ...fields });
  }

  /** Receives a vote request. By default, it comes from `b` for the next term, with a log equal to the local one. */
  receiveVoteRequest(fields: Partial<RequestVoteRequest> = {}): readonly Action[] {
    const { last, term } = this.core;
    const log = { LastLogIndex: last.index, LastLogTerm: last.term };
    const request = { Candidate: addressOf('b'), Term: term + 1, LeadershipTransfer: false, ProtocolVersion: 3 };
    return this.receive({ rpc: 'requestVote', request: { ...request, ...log, ...fields } });
  }

  propose(id = 1): readonly Action[] {
    return this.step({ kind: 'propose', proposals: [{ id, type: logTypes.command, data: null, extensions: null }] });
  }

  /** Returns the requests to a peer that have no response yet, oldest first. */
  sentTo(peer: string, kind: RequestKind): Outgoing[] {
    return this.#unanswered(peer, kind).map(({ message }) => message);
  }

  /** Delivers a peer's response to its oldest unanswered request of a kind. By default, the response is positive. */
  respond(peer: string, kind: RequestKind, fields: object = {}, sentIndex?: number): readonly Action[] {
    const { requestId, message } = this.#take(peer, kind);
    const response = {
      Term: this.core.term,
      Success: true,
      Granted: true,
      LastLog: 0,
      NoRetryBackoff: true,
      ...fields,
    };
    return this.step({ kind: 'response', requestId, message: { rpc: message.rpc, response } as never, sentIndex });
  }

  /** Reports that the oldest unanswered request of a kind got no response. */
  fail(peer: string, kind: RequestKind, unsupported = false): readonly Action[] {
    return this.step({ kind: 'failed', requestId: this.#take(peer, kind).requestId, unsupported });
  }

  /** Lets the peers acknowledge every heartbeat and entry that the leader sends them without waiting for a timer. */
  acknowledge(peers: string): readonly Action[] {
    const actions: Action[] = [];
    for (const peer of peers) {
      for (const kind of ['heartbeat', 'appendEntries'] as const) {
        while (this.sentTo(peer, kind).length > 0) actions.push(...this.respond(peer, kind));
      }
    }
    return actions;
  }

  /** Wins the next election with the votes of `peers`. The first entry of the new term is not yet on any disk. */
  elect(peers = 'b'): this {
    this.advance(2 * timing.electionTimeoutMs);
    this.persist();
    for (const peer of peers) this.respond(peer, 'requestVote');
    return this;
  }

  /** Wins the next election and commits the first entry of the new term with the help of `peers`. */
  lead(peers = 'bc'): this {
    this.elect(peers).persist();
    this.acknowledge(peers);
    return this;
  }

  #unanswered(peer: string, kind: RequestKind): ActionOf<'send'>[] {
    return this.#requests.filter(({ to, message }) => to.id === peer && kindOf(message) === kind);
  }

  #take(peer: string, kind: RequestKind): ActionOf<'send'> {
    const [request] = this.#unanswered(peer, kind);
    if (request === undefined) throw new Error(`no ${kind} request to ${peer} is waiting for a response`);
    this.#requests = this.#requests.filter((other) => other !== request);
    return request;
  }
}
