/**
 * Stores the Raft log as a sequence of segment files, each named after its first index. Entries are appended to the
 * last segment, and old segments are deleted whole. All changes pass through one queue. Appends that arrive during a
 * write share the next write (group commit), so a thousand writers cost little more than one.
 *
 * Opening the log verifies every record. Damage at the end of the log is truncated if only a crash during a write can
 * explain it. segment-format.ts explains how that is recognized. After an emptied file, or damage that the snapshot
 * covers, the log keeps the entries that continue the snapshot. Any other damage is reported with its location.
 *
 * A file that is emptied or deleted while the log is open marks the log as damaged. Appends continue at their usual
 * offsets, after a hole, until the owner has stored a snapshot and calls `rewriteFrom`. A file that another log has
 * replaced counts as a disk failure instead, so that it stays unchanged for the next start.
 *
 * The disk monitor retries each disk operation that fails. A retry does not depend on the failed attempt: it opens the
 * file again, truncates it to the last durable record and writes from memory.
 */
import type { Disk, DiskFile, Logger } from '../../../base/interfaces/index.ts';
import { invariant, RetainedBytes } from '../../../base/lib/index.ts';
import { entryBytes, type LogEntry, type LogPosition, logStart } from '../log-entry.ts';
import { type DiskErrorRetry, diskFailureOf } from './disk-error-retry.ts';
import { LogContents } from './log-contents.ts';
import { LogFolder } from './log-folder.ts';
import { recreateFolder } from './recreate-folder.ts';
import {
  emptySegment,
  listSegments,
  type LoadedSegments,
  loadSegments,
  readEntries,
  type Segment,
  writeEnd,
} from './segment-files.ts';
import { checksumAt, markType, recordSize, segmentHeader, writeRecord } from './segment-format.ts';
import { inspectFile } from './segment-inspection.ts';
import { salvageSegments, writeSegment } from './segment-repair.ts';
import {
  changeAtOnce,
  LogCompactedError,
  LogCorruptionError,
  type LogStore,
  replacedFileCode,
  type ScheduleChange,
} from './store-interfaces.ts';

/** The size at which a segment is closed. It is small enough to read whole and large enough to make rotation rare. */
const segmentBytesDefault = 16 * 1024 * 1024;

/**
 * The size of the cache of recent entries for followers and the state machine, in bytes. Older entries are read from
 * disk.
 */
const cacheBytesDefault = 4 * 1024 * 1024;
/**
 * The maximum number of cached entries. The limit is low so that, under load, entries are evicted before V8 promotes
 * them to the old generation. With thousands, the garbage collector would copy each entry twice, and the entries would
 * retain their pooled buffers until the next full collection.
 */
const cacheEntriesMax = 512;

/** The maximum size of one write, in bytes. It keeps the first queued append from waiting for all later ones. */
const batchBytesMax = 4 * 1024 * 1024;

/**
 * The number of zero bytes that are preallocated whenever a segment file must grow. About a thousand small entries fit
 * into this space. A write that grows the file takes nearly twice as long as an overwrite, because it also waits for
 * the file system journal.
 */
const preallocateBytes = 256 * 1024;

/** These errors mean that the process has no free file descriptor, and say nothing about the disk. */
const descriptorErrors: ReadonlySet<string | undefined> = new Set(['EMFILE', 'ENFILE']);

interface Append {
  readonly kind: 'append';
  readonly entries: readonly LogEntry[];
}

interface Change {
  readonly kind: 'change';
  run(): Promise<void>;
}

type Operation = (Append | Change) & { readonly resolve: () => void; readonly reject: (error: Error) => void };

export interface SegmentedLogOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly logger: Logger;
  /** The position of the newest snapshot. Damage to the entries that it covers does not prevent opening the log. */
  readonly snapshot?: LogPosition;
  /** Called with the entries that the files have, before any file is changed. It throws to prevent the opening. */
  readonly verify?: (contents: LogContents) => Promise<void>;
  readonly schedule?: ScheduleChange;
  /** The size at which a new segment is started. */
  readonly segmentBytes?: number;
  readonly cacheBytes?: number;
  /** The disk monitor, which retries failed steps. Without it, the first failure is final. */
  readonly monitor?: DiskErrorRetry;
}

export class SegmentedLog implements LogStore {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #folder: LogFolder;
  readonly #segmentBytes: number;
  readonly #cacheBytesMax: number;
  /** The segments on disk, including the effect of the operation in progress. The list is never empty. */
  readonly #segments: Segment[] = [];
  readonly #monitor: DiskErrorRetry | undefined;
  /** The open file of the last segment. It is opened on demand and closed after an error. */
  #file: DiskFile | undefined;
  /** The entries from `#cacheFirst` to `#lastIndex`. It includes queued entries, which makes them visible to `read`. */
  readonly #cache: LogEntry[] = [];
  #cacheFirst: number;
  /** An entry's data can be a slice of a larger buffer, which the cache then keeps in memory. */
  readonly #cacheBytes = new RetainedBytes();
  #firstIndex: number;
  #lastIndex: number;
  #durableIndex: number;
  /**
   * The start indexes of queued truncations and resets. From these indexes on, the disk still holds replaced entries.
   */
  readonly #queuedTruncations: number[] = [];
  #reached: LogPosition = logStart;
  /** Whether the opening has made its changes to the files. Until then, `close` leaves them unchanged too. */
  #isResumed = false;
  #isDamaged = false;
  /** Whether the segments are parts of the damaged files that `open` has found. The operator may have put those back. */
  #isSalvaged = false;
  /** The files with the entries up to this index may have been put back. See `preserveFiles`. */
  #preservedIndex = 0;
  /** The last durable index at the previous `checkFiles`. */
  #checkedIndex = 0;
  /** An entry that could not be read. `checkFiles` verifies it, because a read also fails during a truncation. */
  #suspectIndex = 0;
  /** The error of the current step, if it has found that another log has replaced this one. */
  #replacedError: Error | undefined;
  #queue: Operation[] = [];
  #working = false;
  #failure: Error | undefined;
  #closing: Promise<void> | undefined;
  #whenIdle: (() => void) | undefined;

  private constructor(options: SegmentedLogOptions, segments: Segment[]) {
    this.#disk = options.disk;
    this.#directory = options.directory;
    this.#folder = new LogFolder(options.disk, options.directory, options.logger);
    this.#segmentBytes = options.segmentBytes ?? segmentBytesDefault;
    this.#cacheBytesMax = options.cacheBytes ?? cacheBytesDefault;
    this.#segments = segments;
    this.#monitor = options.monitor;
    const last = segments.at(-1)!;
    this.#firstIndex = segments[0]!.firstIndex;
    this.#lastIndex = last.firstIndex + last.offsets.length - 1;
    this.#durableIndex = this.#lastIndex;
    this.#cacheFirst = this.#lastIndex + 1;
  }

  /**
   * Opens the log in `directory`, creating it if necessary.
   * @throws LogCorruptionError with the file, offset and index of the damage.
   */
  static async open(options: SegmentedLogOptions): Promise<SegmentedLog> {
    const { disk, directory, logger, schedule = changeAtOnce } = options;
    await disk.makeDirectory(directory);
    const contents = new LogContents({ isDamaged: false });
    let loaded: LoadedSegments;
    try {
      loaded = await loadSegments(disk, directory, contents, logger);
    } catch (error) {
      if (!(error instanceof LogCorruptionError)) throw error;
      return await SegmentedLog.#salvage(options, error);
    }
    await options.verify?.(contents);
    const log = new SegmentedLog(options, loaded.segments);
    await log.#folder.refresh();
    if (log.lastIndex === 0) log.#reached = { index: log.#lastIndex, term: 0 };
    await schedule(() => log.#resume(loaded));
    return log;
  }

  /** Repeats the last write of the previous process, because after a failed sync it may exist only in the kernel's cache. */
  async #resume({ lastWrite, placeholders }: LoadedSegments): Promise<void> {
    this.#isResumed = true;
    const written = this.#change(() =>
      this.#step(async () => {
        await this.#folder.remove(placeholders, []);
        const last = this.#segments.at(-1)!;
        // A file without a header may be a compressed log. It is copied, because its name proves an index.
        if (last.inode === undefined) await this.#folder.kept.copy(last.path);
        else await this.#inspect(last);
        await writeEnd(this.#disk, this.#directory, last, lastWrite);
      }),
    );
    await (this.#monitor?.unlessFailed(written) ?? written);
  }

  static async #salvage(options: SegmentedLogOptions, damage: LogCorruptionError): Promise<SegmentedLog> {
    const contents = new LogContents({ isDamaged: true });
    const salvaged = await salvageSegments(options.disk, options.directory, options.snapshot ?? logStart, contents);
    await options.verify?.(contents);
    if (salvaged === undefined) throw damage;
    const log = new SegmentedLog(options, salvaged.segments);
    await log.#folder.refresh();
    log.#reached = salvaged.reached;
    log.#isDamaged = true;
    log.#isSalvaged = true;
    return log;
  }

  get keptFiles(): readonly string[] {
    return this.#folder.kept.names;
  }

  get reached(): LogPosition {
    return this.#reached;
  }

  get isDamaged(): boolean {
    return this.#isDamaged;
  }

  get firstIndex(): number {
    return this.#lastIndex < this.#firstIndex ? 0 : this.#firstIndex;
  }

  get lastIndex(): number {
    return this.#lastIndex < this.#firstIndex ? 0 : this.#lastIndex;
  }

  assertNotReplaced(): void {
    if (this.#replacedError !== undefined) throw this.#replacedError;
  }

  preserveFiles(): void {
    this.#preservedIndex = this.lastIndex;
  }

  async expectSnapshot(index: number): Promise<void> {
    if (this.lastIndex > 0) await this.#folder.markSuperseded(this.lastIndex, index);
  }

  wasSupersededBy(index: number): boolean {
    return this.#folder.isSuperseded(this.lastIndex, index);
  }

  append(entries: readonly LogEntry[]): Promise<void> {
    const first = entries[0];
    if (first === undefined) return this.#change(async () => {});
    if (this.lastIndex === 0 && first.Index !== this.#lastIndex + 1) {
      // An empty log may start at any index.
      const emptied = this.reset(first.Index);
      return Promise.all([emptied, this.append(entries)]).then(() => undefined);
    }
    for (const entry of entries) {
      invariant(entry.Index === this.#lastIndex + 1, `entry ${entry.Index} does not follow entry ${this.#lastIndex}`);
      this.#lastIndex = entry.Index;
      this.#cache.push(entry);
      if (entry.Data !== null) this.#cacheBytes.add(entry.Data);
    }
    return this.#enqueue({ kind: 'append', entries });
  }

  truncateFrom(index: number): Promise<void> {
    invariant(index >= this.#firstIndex, `cannot truncate the log at ${index}, before its start ${this.#firstIndex}`);
    if (index > this.#lastIndex) return this.#change(async () => {});
    this.#lastIndex = index - 1;
    this.#cacheFirst = Math.min(this.#cacheFirst, index);
    for (const entry of this.#cache.splice(index - this.#cacheFirst)) this.#uncount(entry);
    return this.#enqueueTruncation(index, () => this.#truncateOnDisk(index));
  }

  compactThrough(index: number): Promise<void> {
    return this.#change(() => this.#compactOnDisk(index));
  }

  reset(nextIndex: number): Promise<void> {
    this.#firstIndex = nextIndex;
    this.#lastIndex = nextIndex - 1;
    this.#cacheFirst = nextIndex;
    for (const entry of this.#cache.splice(0)) this.#uncount(entry);
    return this.#enqueueTruncation(nextIndex, async () => {
      await this.#closeFile();
      // The segments are removed oldest first, so that a crash leaves no gap in the log.
      await this.#removeSegmentsExcept(undefined, this.#ownSegments);
      this.#preservedIndex = 0;
      this.#segments.length = 0;
      this.#durableIndex = nextIndex - 1;
      await this.#startSegment();
    });
  }

  checkFiles(): Promise<void> {
    return this.#change(() =>
      this.#step(async () => {
        try {
          await this.#openLastSegment();
          await this.#verifySegments();
          await this.#folder.refresh();
        } catch (error) {
          if (!descriptorErrors.has(diskFailureOf(error)?.code)) throw error;
        }
      }),
    );
  }

  async rewriteFrom(index: number): Promise<number | undefined> {
    let unreadableIndex: number | undefined;
    let isPostponed = false;
    await this.#change(async () => {
      // Until a queued truncation is done, the cache and the files hold different entries.
      isPostponed = this.#queuedTruncations.length > 0;
      if (!isPostponed) unreadableIndex = await this.#rewriteOnDisk(Math.max(index, this.#firstIndex));
    });
    return isPostponed ? await this.rewriteFrom(index) : unreadableIndex;
  }

  async read(from: number, through: number, bytesMax: number): Promise<readonly LogEntry[]> {
    if (from < this.#firstIndex) throw new LogCompactedError(from, this.#firstIndex);
    invariant(through <= this.#lastIndex, `entry ${through} is after the end of the log, ${this.#lastIndex}`);
    if (from >= this.#cacheFirst) {
      const found: LogEntry[] = [];
      for (let index = from, bytes = 0; index <= through; index++) {
        const entry = this.#cache[index - this.#cacheFirst]!;
        bytes += entryBytes(entry);
        if (found.length > 0 && bytes > bytesMax) break;
        found.push(entry);
      }
      return found;
    }
    return await this.#readFromDisk(from, Math.min(through, this.#cacheFirst - 1), bytesMax);
  }

  /** Waits for queued operations, writes a marker that all entries are durable, and closes the file. */
  close(): Promise<void> {
    this.#closing ??= (async () => {
      if (this.#working) await new Promise<void>((resolve) => (this.#whenIdle = resolve));
      if (this.#failure === undefined && this.#isResumed) await this.#step(() => this.#writeMark());
      await this.#closeFile();
    })();
    return this.#closing;
  }

  #change(run: () => Promise<void>): Promise<void> {
    return this.#enqueue({ kind: 'change', run });
  }

  /** Queues a change that replaces the entries from `index` on. */
  #enqueueTruncation(index: number, run: () => Promise<void>): Promise<void> {
    this.#queuedTruncations.push(index);
    return this.#change(async () => {
      await run();
      this.#queuedTruncations.shift();
    });
  }

  #enqueue(operation: Append | Change): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#closing !== undefined) return Promise.reject(new Error('the raft log is closed'));
    return new Promise((resolve, reject) => {
      this.#queue.push({ ...operation, resolve, reject });
      if (!this.#working) void this.#processQueue();
    });
  }

  /** Processes the queue in batches until it is empty. After a final failure, all other operations are rejected. */
  async #processQueue(): Promise<void> {
    this.#working = true;
    while (this.#queue.length > 0 && this.#failure === undefined) {
      const batch = this.#takeBatch();
      try {
        if (batch[0]!.kind === 'change') await batch[0]!.run();
        else await this.#write(batch as (Append & Operation)[]);
      } catch (error) {
        this.#failure = error instanceof Error ? error : new Error(String(error));
        for (const { reject } of [...batch, ...this.#queue]) reject(this.#failure);
        this.#queue = [];
        break;
      }
      for (const { resolve } of batch) resolve();
    }
    this.#working = false;
    this.#whenIdle?.();
  }

  /**
   * Removes the next batch from the queue. A batch is either consecutive appends that fit in one write, or one other
   * operation, such as a truncation.
   */
  #takeBatch(): Operation[] {
    let count = 0;
    let bytes = 0;
    for (const operation of this.#queue) {
      if (operation.kind === 'change') break;
      bytes += operation.entries.reduce((sum, entry) => sum + recordSize(entry), 0);
      if (count > 0 && bytes > batchBytesMax) break;
      count++;
    }
    return this.#queue.splice(0, Math.max(1, count));
  }

  async #write(batch: readonly Append[]): Promise<void> {
    if (this.#segments.at(-1)!.end >= this.#segmentBytes) {
      // A new file must not be added to a log that has replaced this one.
      await this.#step(() => this.#inspect(this.#segments.at(-1)!));
      await this.#startSegment();
    }
    const segment = this.#segments.at(-1)!;
    const size = batch.reduce((sum, { entries }) => sum + entries.reduce((n, entry) => n + recordSize(entry), 0), 0);
    const fits = size <= segment.preallocated;
    const preallocated = fits ? 0 : this.#preallocationAfter(segment.end, size);
    const bytes = fits ? Buffer.allocUnsafe(size) : Buffer.alloc(size + preallocated);
    const offsets: number[] = [];
    let at = 0;
    let lastIndex = this.#durableIndex;
    for (const { entries } of batch) {
      for (const entry of entries) {
        offsets.push(segment.end + at);
        at = writeRecord(bytes, at, entry, this.#durableIndex);
        lastIndex = entry.Index;
      }
    }
    await this.#step(async () => {
      const file = this.#file ?? (await this.#openLastSegment());
      segment.writtenEnd = segment.end + size;
      await file.write(bytes, segment.end);
    });
    for (const offset of offsets) {
      segment.offsets.push(offset);
      segment.checksums.push(checksumAt(bytes, offset - segment.end)!);
    }
    segment.end += size;
    // If the write was retried, reopening the file has reset `preallocated` to 0, so the difference may be negative.
    segment.preallocated = fits ? Math.max(0, segment.preallocated - size) : preallocated;
    this.#durableIndex = lastIndex;
    this.#trimCache();
  }

  /** Returns how many bytes to preallocate after a write that extends the file. */
  #preallocationAfter(position: number, bytes: number): number {
    // Nothing is preallocated after a large write. Another large write would use up the space at once, so the disk
    // would write every byte twice: first as a zero and then as data.
    if (bytes > preallocateBytes / 4) return 0;
    return Math.max(0, Math.min(preallocateBytes, this.#segmentBytes - position - bytes));
  }

  /**
   * Runs one disk step of a change to the log. The disk monitor repeats the step after an error, so it must be safe to
   * repeat.
   */
  #step<T>(step: () => Promise<T>): Promise<T> {
    const runOnce = async (): Promise<T> => {
      try {
        const result = await step();
        this.#replacedError = undefined;
        return result;
      } catch (error) {
        if (diskFailureOf(error)?.code === replacedFileCode) this.#replacedError = error as Error;
        await this.#closeFile();
        throw error;
      }
    };
    const attempt = async (): Promise<T> => {
      try {
        return await runOnce();
      } catch (error) {
        if (diskFailureOf(error)?.code !== 'ENOENT') throw error;
        // If only the log's files or their folder were deleted, the disk has not failed, and the step creates them again.
        await recreateFolder(this.#disk, this.#directory);
        return await runOnce();
      }
    };
    return this.#monitor?.run(attempt) ?? attempt();
  }

  /** Opens the last segment unless it is open, and removes whatever follows its last record. */
  async #openLastSegment(): Promise<DiskFile> {
    if (this.#file !== undefined) return this.#file;
    const segment = this.#segments.at(-1)!;
    const lastIndex = segment.firstIndex + segment.offsets.length - 1;
    const isDamaged = !(await this.#inspect(segment, [lastIndex]));
    const file = await this.#disk.open(segment.path, { create: isDamaged, durable: true });
    try {
      if (isDamaged) await this.#disk.syncDirectory(this.#directory);
      // A program that replaces the file may have created it since the first inspection.
      await inspectFile(file, segment);
      segment.preallocated = 0;
      await file.truncate(segment.end);
      await file.sync();
      segment.writtenEnd = segment.end;
    } catch (error) {
      await file.close().catch(() => undefined);
      throw error;
    }
    this.#file = file;
    return file;
  }

  /**
   * Returns whether the segment's file has its entries, and otherwise marks the log as damaged.
   * @throws Error if another log has replaced the file.
   */
  async #inspect(segment: Segment, indexes?: readonly number[]): Promise<boolean> {
    const state = await this.#folder.inspect(segment, this.#segments, indexes);
    // The open file may no longer be the one at the segment's path.
    if (state !== 'intact') await this.#closeFile();
    const isComplete = state === 'intact' || state === 'copied';
    this.#isDamaged ||= !isComplete;
    return isComplete;
  }

  /** The segments whose files may be cut or deleted. */
  get #ownSegments(): readonly Segment[] {
    return this.#isSalvaged ? [] : this.#segments.filter(({ firstIndex }) => firstIndex > this.#preservedIndex);
  }

  async #verifySegments(): Promise<void> {
    // An append restores the length of a file that was cut, so an entry from before the appends is read.
    const indexes = [this.#suspectIndex, this.#checkedIndex === this.#durableIndex ? 0 : this.#checkedIndex];
    for (const segment of this.#segments) await this.#inspect(segment, indexes);
    this.#checkedIndex = this.#durableIndex;
    this.#suspectIndex = 0;
  }

  /** @returns The first entry that cannot be read, in which case nothing has changed. */
  async #rewriteOnDisk(from: number): Promise<number | undefined> {
    const through = this.#durableIndex;
    // The cache is copied, because a later truncation changes it at once.
    const cacheFirst = Math.max(from, this.#cacheFirst);
    const cached = this.#cache.filter(({ Index }) => Index >= cacheFirst && Index <= through);
    const read = (index: number): Promise<readonly LogEntry[]> =>
      index >= cacheFirst
        ? Promise.resolve(cached)
        : this.#readFromDisk(index, Math.min(through, cacheFirst - 1), batchBytesMax);
    await this.#closeFile();
    const own = this.#ownSegments;
    const beforeReplacing = async (path: string): Promise<void> => {
      if (!this.#isSalvaged) await this.#verifySegments();
      if (own.every((segment) => segment.path !== path)) await this.#folder.kept.copy(path);
    };
    const source = { from, through, read, beforeReplacing };
    const written = await this.#step(() => writeSegment(this.#disk, this.#directory, source));
    if ('unreadableIndex' in written) return written.unreadableIndex;
    this.#segments.splice(0, this.#segments.length, written);
    this.#firstIndex = Math.max(this.#firstIndex, from);
    // The new file must be durable under its name before the old ones are removed.
    await this.#step(() => this.#disk.syncDirectory(this.#directory));
    await this.#removeSegmentsExcept(written.path, own);
    this.#isSalvaged = false;
    this.#isResumed = true;
    this.#isDamaged = false;
    return undefined;
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    // Every write was synced, so an error from `close` does not affect the data.
    await file?.close().catch(() => undefined);
  }

  async #startSegment(): Promise<void> {
    await this.#closeFile();
    const segment = emptySegment(this.#directory, this.#durableIndex + 1);
    await this.#step(async () => {
      await this.#folder.kept.rename(segment.path);
      await writeEnd(this.#disk, this.#directory, segment, segmentHeader);
    });
    this.#segments.push(segment);
  }

  /** It lists the directory, because a damaged log can have files that are not among its segments. */
  async #removeSegmentsExcept(remainingPath: string | undefined, own: readonly Segment[]): Promise<void> {
    const paths = await this.#step(() => listSegments(this.#disk, this.#directory));
    const removed = paths.filter((path) => path !== remainingPath);
    await this.#step(() => this.#folder.remove(removed, own));
  }

  async #removeSegments(segments: readonly Segment[], own = segments): Promise<void> {
    const paths = segments.map(({ path }) => path);
    await this.#step(() => this.#folder.remove(paths, own));
  }

  async #truncateOnDisk(index: number): Promise<void> {
    await this.#closeFile();
    const removed = this.#segments.slice(1).filter(({ firstIndex }) => firstIndex >= index);
    // The segments are removed newest first, so that a crash leaves no gap in the log.
    await this.#removeSegments(removed.toReversed(), this.#ownSegments);
    this.#segments.length -= removed.length;
    const segment = this.#segments.at(-1)!;
    const kept = index - segment.firstIndex;
    if (kept < segment.offsets.length) {
      await this.#step(() => this.#inspect(segment));
      if (index <= this.#preservedIndex) await this.#step(() => this.#folder.kept.copy(segment.path));
      segment.end = segment.offsets[kept]!;
      segment.offsets.length = kept;
      segment.checksums.length = kept;
    }
    this.#preservedIndex = Math.min(this.#preservedIndex, index - 1);
    await this.#step(() => this.#openLastSegment());
    this.#durableIndex = index - 1;
  }

  async #compactOnDisk(index: number): Promise<void> {
    const removed: Segment[] = [];
    while (this.#segments.length > 1 && this.#segments[1]!.firstIndex <= index + 1) {
      removed.push(this.#segments.shift()!);
      // `#firstIndex` is never lowered, because a queued reset may already have raised it beyond this segment.
      this.#firstIndex = Math.max(this.#firstIndex, this.#segments[0]!.firstIndex);
    }
    await this.#removeSegments(removed);
  }

  /**
   * Writes a marker record that tells the next `open` that all entries are durable. It needs no sync, because a lost
   * marker only weakens corruption detection at the end of the log.
   */
  async #writeMark(): Promise<void> {
    const segment = this.#segments.at(-1)!;
    if (segment.offsets.length === 0) return;
    const mark = { Index: this.#durableIndex, Term: 0, Type: markType, Data: null, Extensions: null };
    const bytes = Buffer.alloc(recordSize(mark));
    writeRecord(bytes, 0, mark, this.#durableIndex);
    const file = await this.#openLastSegment();
    await file.write(bytes, segment.end);
    await file.truncate(segment.end + bytes.length);
  }

  #uncount({ Data }: LogEntry): void {
    if (Data !== null) this.#cacheBytes.remove(Data);
  }

  #trimCache(): void {
    if (this.#cacheBytes.total <= this.#cacheBytesMax && this.#cache.length <= cacheEntriesMax) return;
    let dropped = 0;
    // Trim to half of the limits so that trimming is infrequent. Only entries that are on disk may be evicted.
    const isOverHalf = (): boolean =>
      this.#cacheBytes.total > this.#cacheBytesMax / 2 || this.#cache.length - dropped > cacheEntriesMax / 2;
    const lastOnDisk = this.#queuedTruncations.reduce((last, index) => Math.min(last, index - 1), this.#durableIndex);
    while (isOverHalf() && this.#cacheFirst + dropped <= lastOnDisk) {
      this.#uncount(this.#cache[dropped]!);
      dropped++;
    }
    this.#cache.splice(0, dropped);
    this.#cacheFirst += dropped;
  }

  /** Reads from a single segment. The caller must call again for more entries. */
  async #readFromDisk(from: number, through: number, bytesMax: number): Promise<readonly LogEntry[]> {
    const segment = this.#segments.findLast(({ firstIndex }) => firstIndex <= from);
    if (segment === undefined) throw new LogCompactedError(from, this.#firstIndex);
    try {
      return await readEntries(this.#disk, this.#directory, segment, { from, through, bytesMax });
    } catch (error) {
      if (from < this.#firstIndex) throw new LogCompactedError(from, this.#firstIndex);
      if (error instanceof LogCorruptionError) this.#suspectIndex = from;
      throw error;
    }
  }
}
