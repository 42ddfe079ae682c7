/** The interfaces of Raft's persistent stores. */
import type { Configuration } from '../configuration.ts';
import type { LogEntry, LogPosition } from '../log-entry.ts';
import type { CommitRecord } from './commit-record.ts';
import type { DiskErrorRetry } from './disk-error-retry.ts';
import type { LossFile } from './loss-file.ts';

/** The persistent state of one server. */
export interface RaftStores {
  readonly log: LogStore;
  readonly stable: StableStore;
  readonly snapshots: SnapshotStore;
  /**
   * The record of the last known commit position. Without it, a restarted server can treat only its snapshot as
   * committed.
   */
  readonly commitRecord?: CommitRecord;
  /** The record of lost entries. Without it, a server forgets a loss at its next start. */
  readonly lossFile?: LossFile;
  /** The disk monitor for the `log` and `stable` stores. If there is no monitor, a disk error stops the server. */
  readonly monitor?: DiskErrorRetry;
  /** Makes the changes to the files that the opening has deferred. It must be called before the first write. */
  readonly completeOpening?: () => Promise<void>;
}

/** Receives a change that a store needs before its first write, and makes it now or later. */
export type ScheduleChange = (change: () => Promise<void>) => Promise<void> | void;

export const changeAtOnce: ScheduleChange = (change) => change();

/**
 * The Raft log. Changes are visible to `read` immediately, are written in order and are durable when their promise
 * resolves. If a promise rejects, the store is unusable and the server must stop.
 */
export interface LogStore {
  /** Index of the oldest entry; 0 when there is none. */
  readonly firstIndex: number;
  /** Index of the newest entry; 0 when there is none. */
  readonly lastIndex: number;
  /** Appends entries. The first one must have the index `lastIndex + 1`, unless the log is empty. */
  append(entries: readonly LogEntry[]): Promise<void>;
  /** Removes the entry with this index and all after it. */
  truncateFrom(index: number): Promise<void>;
  /** Allows the entries up to this index to be deleted. The store may keep some of them for a while. */
  compactThrough(index: number): Promise<void>;
  /** Removes everything; the next entry will have index `nextIndex`. */
  reset(nextIndex: number): Promise<void>;
  /**
   * Returns the entries from index `from` to index `through`, stopping before their size exceeds `bytesMax`. The first
   * entry is returned even if it is larger than that.
   * @throws LogCompactedError if `from` has been compacted.
   * @throws LogCorruptionError if an entry is corrupt.
   */
  read(from: number, through: number, bytesMax: number): Promise<readonly LogEntry[]>;
  /**
   * Checks that the files of the log still exist and have not been cut, and otherwise sets `isDamaged`. A missing
   * Raft directory, or a file that another log has replaced, is handled like a failed write.
   */
  checkFiles(): Promise<void>;
  /** Whether the files lack data that was written to them. It lasts until `rewriteFrom` succeeds. */
  readonly isDamaged: boolean;
  /**
   * A position that the files proved at the opening, although they may no longer have its entry. Its term is 0 if it is
   * unknown.
   */
  readonly reached: LogPosition;
  /**
   * Replaces all files with one that has the entries from `index` on. A snapshot must cover the earlier entries.
   * @returns The first entry that cannot be read, in which case nothing has changed.
   */
  rewriteFrom(index: number): Promise<number | undefined>;
  /** @throws Error with `replacedFileCode` while the log has stopped writing because another one has replaced it. */
  assertNotReplaced(): void;
  /** Declares that the current files may have been put back. A truncation or reset then keeps them under other names. */
  preserveFiles(): void;
  /** Records that a leader's snapshot at `index` is about to replace the log. It never rejects. */
  expectSnapshot(index: number): Promise<void>;
  /** Returns whether the log is the one for which an earlier process expected that snapshot, so that it was not put back. */
  wasSupersededBy(index: number): boolean;
  /** The names of the files that were kept instead of being deleted or cut, as long as they exist. */
  readonly keptFiles: readonly string[];
  close(): Promise<void>;
}

/** The code of the disk failure of a running server whose log another program has replaced. */
export const replacedFileCode = 'LOG_REPLACED';

/** The requested entry has been compacted and is covered by a snapshot. */
export class LogCompactedError extends Error {
  constructor(index: number, firstIndex: number) {
    super(`log entry ${index} has been compacted; the log starts at entry ${firstIndex}`);
    this.name = 'LogCompactedError';
  }
}

/**
 * The remedy for damage that prevents a start. It includes the node ID, because an empty server that is still a voter
 * could help to elect a leader that lacks acknowledged writes.
 */
export const recoveryAdvice =
  'stop this server, move all contents of its data directory elsewhere, including the file node-id, and start it again, ' +
  'so that it joins with a new node ID and copies the state from the other servers. If it is the only server, restore a ' +
  'snapshot afterwards with "portolan snapshot restore"';

/** The remedy for a missing file that prevents a start. */
export const missingFileAdvice = `if files were moved or compressed, put them back. Otherwise, ${recoveryAdvice}`;

/** Data that was acknowledged as durable cannot be read back. */
export class LogCorruptionError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'LogCorruptionError';
  }
}

/** The term and vote, which must survive a restart. */
export interface HardState {
  readonly currentTerm: number;
  /** The term of this server's last vote, or 0 if it has never voted. */
  readonly votedTerm: number;
  /** The address of the candidate that this server voted for in `votedTerm`. */
  readonly votedFor: string;
}

export interface StableStore {
  /** @throws Error if the file is corrupt in a way that a crash cannot explain. */
  read(): Promise<HardState>;
  /** Resolves when the state is durable. Writes take effect in call order. */
  write(state: HardState): Promise<void>;
  close(): Promise<void>;
}

/** `meta.json` of a snapshot. */
export interface SnapshotMeta {
  readonly Version: number;
  /** `<term>-<index>-<unix ms>`, the directory's name. */
  readonly ID: string;
  readonly Index: number;
  readonly Term: number;
  /** Base64 of a msgpack array of the voters' addresses. */
  readonly Peers: string;
  readonly Configuration: Configuration;
  readonly ConfigurationIndex: number;
  /** The size of `state.bin`, in bytes. */
  readonly Size: number;
  /** The CRC-64/XZ of `state.bin` as 8 big-endian bytes in base64. Archives omit it. */
  readonly CRC?: string;
}

/** The log position and cluster configuration of a snapshot. */
export interface SnapshotPoint {
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
  readonly configurationIndex: number;
}

/** A snapshot that is being written. It is not listed until `commit` succeeds. */
export interface SnapshotSink {
  write(bytes: Uint8Array): Promise<void>;
  /** The number of bytes written so far. */
  readonly size: number;
  /** Makes all data durable, so that `commit` needs no more disk space. Nothing can be written afterwards. */
  finish(): Promise<void>;
  /** Resolves when the snapshot is complete, durable and listed as the newest. */
  commit(): Promise<SnapshotMeta>;
  /** Discards the snapshot, even after `commit`. */
  abort(): Promise<void>;
}

export interface SnapshotStore {
  create(point: SnapshotPoint): Promise<SnapshotSink>;
  /** Complete snapshots with intact metadata, newest first. */
  list(): Promise<readonly SnapshotMeta[]>;
  /** The positions in the directory names of all complete snapshots, including damaged ones, newest first. */
  positions(): Promise<readonly LogPosition[]>;
  /**
   * Returns whether a snapshot at or after `position` has intact metadata and a state of the right size.
   * @throws Error if the disk fails.
   */
  covers(position: LogPosition): Promise<boolean>;
  /** Streams the state. The iterator throws at the end if the checksum does not match. */
  read(meta: SnapshotMeta): AsyncIterable<Uint8Array>;
}
