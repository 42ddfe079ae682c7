/** Defines the Raft RPC messages. Field names match the wire format. */
import type { LogEntry } from './log-entry.ts';

/** The Raft protocol version that this server sends. Version 2 is also accepted. */
export const protocolVersion = 3;

/** The type of each RPC, which is sent as the first byte of a request. */
export const rpcTypes = {
  appendEntries: 0,
  requestVote: 1,
  installSnapshot: 2,
  timeoutNow: 3,
  requestPreVote: 4,
} as const;

interface Addressed {
  /**
   * The ID of the intended recipient. A different server that has taken over the address rejects the request. Otherwise
   * the sender would count the response as coming from the intended server. Consul neither sends nor checks this field.
   */
  readonly RecipientID?: string | undefined;
}

export interface AppendEntriesRequest extends Addressed {
  /** The entries to append, or null in a heartbeat. */
  readonly Entries: readonly LogEntry[] | null;
  /** The leader's address. */
  readonly Leader: string;
  readonly LeaderCommitIndex: number;
  readonly PrevLogEntry: number;
  readonly PrevLogTerm: number;
  readonly ProtocolVersion: number;
  readonly Term: number;
}

interface AppendEntriesResponse {
  readonly LastLog: number;
  readonly NoRetryBackoff: boolean;
  readonly ProtocolVersion: number;
  readonly Success: boolean;
  readonly Term: number;
}

export interface RequestVoteRequest extends Addressed {
  /** The candidate's address. */
  readonly Candidate: string;
  readonly LastLogIndex: number;
  readonly LastLogTerm: number;
  readonly LeadershipTransfer: boolean;
  readonly ProtocolVersion: number;
  readonly Term: number;
}

interface RequestVoteResponse {
  readonly Granted: boolean;
  readonly Peers: Uint8Array | null;
  readonly ProtocolVersion: number;
  readonly Term: number;
}

/**
 * Asks whether a server would grant its vote, without changing any term. Only later hashicorp/raft releases support
 * this request.
 */
export interface RequestPreVoteRequest extends Addressed {
  readonly Addr: string;
  readonly ID: string;
  readonly LastLogIndex: number;
  readonly LastLogTerm: number;
  readonly ProtocolVersion: number;
  readonly Term: number;
}

interface RequestPreVoteResponse {
  readonly Granted: boolean;
  readonly ProtocolVersion: number;
  readonly Term: number;
}

/** The request is followed by exactly `Size` bytes of state. */
export interface InstallSnapshotRequest extends Addressed {
  readonly Configuration: Uint8Array | null;
  readonly ConfigurationIndex: number;
  readonly LastLogIndex: number;
  readonly LastLogTerm: number;
  readonly Leader: string;
  readonly Peers: Uint8Array | null;
  readonly ProtocolVersion: number;
  readonly Size: number;
  readonly SnapshotVersion: number;
  readonly Term: number;
}

interface InstallSnapshotResponse {
  readonly ProtocolVersion: number;
  readonly Success: boolean;
  readonly Term: number;
}

interface TimeoutNowRequest extends Addressed {
  readonly ProtocolVersion: number;
}

interface TimeoutNowResponse {
  readonly ProtocolVersion: number;
}

/** A request tagged with its RPC type. An `installSnapshot` request does not include the snapshot data. */
export type RaftRequest =
  | { readonly rpc: 'appendEntries'; readonly request: AppendEntriesRequest }
  | { readonly rpc: 'requestVote'; readonly request: RequestVoteRequest }
  | { readonly rpc: 'requestPreVote'; readonly request: RequestPreVoteRequest }
  | { readonly rpc: 'installSnapshot'; readonly request: InstallSnapshotRequest }
  | { readonly rpc: 'timeoutNow'; readonly request: TimeoutNowRequest };

export type RaftResponse =
  | { readonly rpc: 'appendEntries'; readonly response: AppendEntriesResponse }
  | { readonly rpc: 'requestVote'; readonly response: RequestVoteResponse }
  | { readonly rpc: 'requestPreVote'; readonly response: RequestPreVoteResponse }
  | { readonly rpc: 'installSnapshot'; readonly response: InstallSnapshotResponse }
  | { readonly rpc: 'timeoutNow'; readonly response: TimeoutNowResponse };

/** Returns a negative response of the given RPC type, which is sent together with an error text. */
export function rejectionOf(rpc: RaftRequest['rpc'], term: number): RaftResponse {
  const common = { ProtocolVersion: protocolVersion, Term: term };
  switch (rpc) {
    case 'appendEntries':
      return { rpc, response: { ...common, LastLog: 0, NoRetryBackoff: false, Success: false } };
    case 'requestVote':
      return { rpc, response: { ...common, Granted: false, Peers: null } };
    case 'requestPreVote':
      return { rpc, response: { ...common, Granted: false } };
    case 'installSnapshot':
      return { rpc, response: { ...common, Success: false } };
    case 'timeoutNow':
      return { rpc, response: common };
  }
}

/**
 * Returns whether the request is a heartbeat, which only signals that the leader is alive. hashicorp/raft detects
 * heartbeats by the same combination of empty fields.
 */
export function isHeartbeat(request: AppendEntriesRequest): boolean {
  return (
    request.Term !== 0 &&
    request.Leader !== '' &&
    request.PrevLogEntry === 0 &&
    request.PrevLogTerm === 0 &&
    request.LeaderCommitIndex === 0 &&
    (request.Entries === null || request.Entries.length === 0)
  );
}
