/** The input events and output actions of the Raft core. Timers are represented as data, and the core never waits. */
import type { Configuration, ConfigurationChange } from '../configuration.ts';
import type { LogEntry, LogPosition } from '../log-entry.ts';
import type { RaftRequest, RaftResponse, RequestPreVoteRequest, RequestVoteRequest } from '../messages.ts';
import type { HardState } from '../storage/store-interfaces.ts';
import type { IndexedConfiguration } from './configuration-history.ts';
import type { LossRecord } from './entry-loss.ts';

export type Role = 'follower' | 'candidate' | 'leader';

/** The reason why an application request was rejected. */
export type RejectionReason =
  | 'not leader'
  | 'leadership lost'
  | 'leadership transfer in progress'
  | 'restore in progress'
  | 'already bootstrapped'
  | 'no target'
  | 'transfer timed out'
  | 'too many changes'
  | { readonly invalid: string };

interface Proposal {
  readonly id: number;
  readonly type: number;
  readonly data: Uint8Array | null;
  readonly extensions: Uint8Array | null;
}

/**
 * An input of the Raft core. The caller chooses an event's `id` or `replyId`, and the resulting actions carry the same
 * value.
 */
export type RaftEvent =
  /** `dueMs` is when the timer should have fired. A much later tick means that this process was paused. */
  | { readonly kind: 'tick'; readonly dueMs?: number }
  /** The disk has failed or recovered. `failure` is why it cannot be written, or undefined after a recovery. */
  | { readonly kind: 'disk'; readonly failure: string | undefined }
  /** The entries after `keptIndex` can no longer be read. `configuration` is the one in effect at that index. */
  | { readonly kind: 'entriesLost'; readonly keptIndex: number; readonly configuration: IndexedConfiguration }
  /** The operator has accepted the loss of entries. */
  | { readonly kind: 'lossAccepted' }
  /** A write has become durable. */
  | { readonly kind: 'persisted'; readonly sequence: number }
  | { readonly kind: 'request'; readonly replyId: number; readonly message: RaftRequest }
  /** A peer has responded. `sentIndex` is the index of the snapshot or of the last entry in the request. */
  | {
      readonly kind: 'response';
      readonly requestId: number;
      readonly message: RaftResponse;
      readonly sentIndex?: number | undefined;
    }
  /** A request got no valid response. `unsupported` is true if the peer does not support the request type. */
  | { readonly kind: 'failed'; readonly requestId: number; readonly unsupported?: boolean }
  | { readonly kind: 'propose'; readonly proposals: readonly Proposal[] }
  | { readonly kind: 'change'; readonly id: number; readonly change: ConfigurationChange; readonly prevIndex: number }
  | { readonly kind: 'verify'; readonly id: number }
  | { readonly kind: 'transfer'; readonly id: number; readonly target: string | undefined }
  | { readonly kind: 'bootstrap'; readonly id: number; readonly configuration: Configuration }
  /** The entries up to `excessIndex` make the log too large, so they are not kept as trailing entries. */
  | { readonly kind: 'snapshotTaken'; readonly position: LogPosition; readonly excessIndex?: number }
  | {
      readonly kind: 'snapshotInstalled';
      readonly replyId: number;
      readonly position: LogPosition;
      readonly configuration: Configuration;
      readonly configurationIndex: number;
    }
  | { readonly kind: 'snapshotRefused'; readonly replyId: number; readonly error: string }
  /** The application is replacing the state. No entries may be appended until `restoreEnd`. */
  | { readonly kind: 'restoreBegin'; readonly id: number; readonly archiveIndex: number }
  /** The restore has ended. `position` is that of the snapshot with the new state, or undefined if it failed. */
  | { readonly kind: 'restoreEnd'; readonly position: LogPosition | undefined };

/**
 * A request to send to a peer. It only references entries and snapshots. The driver, which performs the core's I/O,
 * reads them from the stores.
 */
export type Outgoing =
  | {
      readonly rpc: 'appendEntries';
      readonly heartbeat: boolean;
      readonly term: number;
      readonly prev: LogPosition;
      /** The request carries the entries after `prev` up to this index. */
      readonly through: number;
      readonly commitIndex: number;
    }
  | { readonly rpc: 'requestVote'; readonly request: RequestVoteRequest }
  | { readonly rpc: 'requestPreVote'; readonly request: RequestPreVoteRequest }
  | { readonly rpc: 'installSnapshot'; readonly term: number }
  | { readonly rpc: 'timeoutNow' };

/**
 * An output of the Raft core. The driver, which performs all I/O, starts the actions in order. Disk writes may overlap
 * and are identified by their sequence numbers.
 */
export type Action =
  | { readonly kind: 'saveState'; readonly sequence: number; readonly state: HardState }
  | { readonly kind: 'saveLoss'; readonly sequence: number; readonly record: LossRecord | undefined }
  | { readonly kind: 'append'; readonly sequence: number; readonly entries: readonly LogEntry[] }
  | { readonly kind: 'truncate'; readonly sequence: number; readonly from: number }
  | { readonly kind: 'resetLog'; readonly sequence: number; readonly nextIndex: number }
  | { readonly kind: 'compactLog'; readonly through: number }
  /** The driver must report exactly one `response` or `failed` event for each `send`. */
  | {
      readonly kind: 'send';
      readonly requestId: number;
      readonly to: { readonly id: string; readonly address: string };
      readonly message: Outgoing;
    }
  | { readonly kind: 'reply'; readonly replyId: number; readonly message: RaftResponse }
  /**
   * The leader at this address sent a request that conflicts with this server's state. A valid leader of the same
   * cluster never sends such a request.
   */
  | { readonly kind: 'conflict'; readonly leader: string; readonly error: string }
  | { readonly kind: 'replyError'; readonly replyId: number; readonly error: string; readonly message: RaftResponse }
  /** The driver reads and restores the snapshot, then reports `snapshotInstalled` or `snapshotRefused`. */
  | { readonly kind: 'receiveSnapshot'; readonly replyId: number }
  /** Entries up to `index` may be applied. */
  | { readonly kind: 'commit'; readonly index: number }
  | { readonly kind: 'role'; readonly role: Role; readonly term: number; readonly leader: string }
  | { readonly kind: 'accepted'; readonly id: number; readonly index: number }
  | { readonly kind: 'refused'; readonly id: number; readonly reason: RejectionReason }
  /** A `verify` or `transfer` succeeded. For `verify`, `index` is the commit index at that time. */
  | { readonly kind: 'done'; readonly id: number; readonly index: number };
