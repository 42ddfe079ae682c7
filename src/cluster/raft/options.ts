/** Raft timing and size parameters. The defaults match Consul's at its default multiplier. */

export interface RaftOptions {
  /** A follower starts an election after this many ms without contact, randomized up to twice the value. */
  readonly heartbeatTimeoutMs: number;
  /** An inconclusive election is repeated after this many ms, randomized up to twice the value. */
  readonly electionTimeoutMs: number;
  /** A leader steps down after this many ms without contact to a majority. It must not exceed the heartbeat timeout. */
  readonly leaderLeaseMs: number;
  /** An idle leader sends the commit index after this many ms, randomized up to twice the value. */
  readonly commitTimeoutMs: number;
  /** The maximum number of entries in one AppendEntries request. */
  readonly appendEntriesMax: number;
  /** The interval between checks for whether a snapshot is due, in ms, randomized up to twice the value. */
  readonly snapshotIntervalMs: number;
  /** The number of new entries that triggers a snapshot. */
  readonly snapshotThreshold: number;
  /**
   * The size of the new entries that triggers a snapshot, in bytes, unless the last snapshot is larger. It also limits
   * the entries that are kept after a snapshot.
   */
  readonly snapshotLogBytes: number;
  /** The number of entries kept after a snapshot, for followers that lag slightly. */
  readonly trailingLogs: number;
}

/** The default of `performance.raft_multiplier`, which tolerates slow machines. */
const raftMultiplierDefault = 5;

const secondMs = 1000;

/** @param multiplier `performance.raft_multiplier`, 1 to 10. */
export function raftOptions(multiplier: number = raftMultiplierDefault): RaftOptions {
  return {
    heartbeatTimeoutMs: secondMs * multiplier,
    electionTimeoutMs: secondMs * multiplier,
    leaderLeaseMs: 500 * multiplier,
    commitTimeoutMs: 50,
    appendEntriesMax: 64,
    snapshotIntervalMs: 30 * secondMs,
    snapshotThreshold: 16_384,
    snapshotLogBytes: 256 * 1024 * 1024,
    trailingLogs: 10_240,
  };
}
