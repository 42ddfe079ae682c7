/**
 * The only interface for changing replicated state. A caller proposes a command and receives its result once it has
 * been applied. Endpoints depend only on this interface, which is implemented in memory and with Raft.
 */
import type { Configuration, SnapshotMeta } from '../../raft/index.ts';
import type { CommandName, CommandOf, CommandResult } from '../../state/index.ts';

/** The value of `lastContactNs` and `stateAgeNs` for a server that has not had the necessary contact with a leader. */
export const neverContactedNs = Number.MAX_SAFE_INTEGER;

export interface CommandLog {
  /**
   * Appends the command and resolves with its result once it is durable and applied locally. The proposals of one
   * caller are applied in order.
   * @throws CallError if the command failed (it consumed an index and changed nothing), or `No cluster leader` if it
   * was not accepted. After any other Raft error, the command may still be committed.
   */
  propose<T extends CommandName>(command: CommandOf<T>): Promise<CommandResult<T>>;
  /** Index of the last entry in the log. */
  readonly lastIndex: number;
  /** Term of the last entry in the log. */
  readonly lastTerm: number;
  /** Whether this server may propose. */
  readonly isLeader: boolean;
  /** The leader's `host:port`, or "" if there is no leader. */
  readonly leaderAddress: string;
  /** `host:port` of every server in the configuration. */
  readonly peers: readonly string[];
  /** The latest Raft configuration, which may be uncommitted. It is empty before the bootstrap. */
  readonly configuration: Configuration;
  /** The log index of the current configuration. */
  readonly configurationIndex: number;
  /** The leader's term. */
  readonly term: number;
  /**
   * Removes a server from the configuration by its ID.
   * @throws CallError if the remaining voters would have no quorum, or if there is no leader.
   */
  removeServer(id: string): Promise<void>;
  /**
   * The time since the last contact with the leader, in ns. It is 0 on the leader and {@link neverContactedNs} if there
   * was none.
   */
  readonly lastContactNs: number;
  /**
   * Whether there is a leader, and this server's state keeps up with it. This is the only test of whether the local
   * state may be used in place of the leader's. It is false whatever keeps the server from applying entries.
   */
  readonly isCurrent: boolean;
  /**
   * The time since this server's state last contained every committed entry, in ns. It is {@link neverContactedNs} if
   * the server has not caught up with a leader since it started.
   */
  readonly stateAgeNs: number;
  /** Whether the state lacks entries that damaged files have lost, and the operator has not accepted that. */
  readonly hasLostEntries: boolean;
}

/** A state snapshot with its log position. Its data can be read repeatedly. */
export interface SavedState {
  readonly meta: SnapshotMeta;
  /** Streams the state from the beginning. It has `meta.Size` bytes. */
  readonly chunks: () => AsyncIterable<Uint8Array>;
}

/** Extends the log with the consensus operations that leader duties and snapshots need. */
export interface Consensus extends CommandLog {
  /**
   * Whether this server still holds the leader lease according to its own clock. While it does, no other server can be
   * the leader. `isLeader` does not guarantee this: after a process pause, a former leader keeps its role until its
   * next time check.
   */
  readonly isLeaseHeld: boolean;
  /**
   * Whether this server has loaded committed state from its disk or has caught up with a leader once. Only then can it
   * serve stale reads.
   */
  readonly hasCommittedState: boolean;
  /** Why this server cannot write to its disk, or undefined if it can. */
  readonly diskFailure: string | undefined;
  /** Resolves when all earlier entries are applied locally. Only the leader can call it. */
  barrier(): Promise<void>;
  /**
   * Resolves when a quorum has confirmed that this server is the leader, and this server's state is up to date. Only
   * confirmations after the call count.
   */
  verifyLeader(): Promise<void>;
  addVoter(id: string, address: string): Promise<void>;
  addNonvoter(id: string, address: string): Promise<void>;
  /** Changes the address of a server and keeps its voting rights. */
  moveServer(id: string, address: string): Promise<void>;
  /** Transfers leadership to the voter with this ID, or by default to the most up-to-date voter. */
  transferLeadership(to?: string): Promise<void>;
  /** Writes the initial configuration of a new cluster. */
  bootstrap(configuration: Configuration): Promise<void>;
  /**
   * Calls `listener` whenever the leader, this server's role, the health of its disk or `isCurrent` changes.
   * @returns a function that unsubscribes.
   */
  onLeadership(listener: () => void): () => void;
  /** Returns a snapshot of the current state. On the leader, it includes every acknowledged write. */
  save(): Promise<SavedState>;
  /** Replaces the state of the whole cluster and resolves when a quorum has it. Only the leader can call it. */
  restore(archive: SavedState): Promise<void>;
  /** Returns the `raft` section of the `info` command's output. */
  stats(): Readonly<Record<string, string>>;
}
