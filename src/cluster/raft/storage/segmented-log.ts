/**
 * Stores the Raft log as a sequence of segment files, each named after its first index. Entries are appended to the
 * last segment, and old segments are deleted whole. All changes pass through one queue. Appends that arrive during a
 * write share the next write (group commit), so a thousand writers cost little more than one.
 *
 * Opening the log verifies every record. Damage at the end of the log is truncated if only a crash during a write can
 * explain it. Any other damage is reported with its location and never served. segment-format.ts explains how the two
 * are distinguished.
 *
 * The disk monitor retries each disk operation that fails. A retry does not depend on the failed attempt: it opens the
 * file again, truncates it to the last durable record and writes from memory.
 */
import type { Disk, DiskFile, Logger } from '../../../base/interfaces/index.ts';
import { invariant, RetainedBytes } from '../../../base/lib/index.ts';
import { entryBytes, type LogEntry } from '../log-entry.ts';
import { type DiskErrorRetry, diskFailureOf } from './disk-error-retry.ts';
import { findRecord, markType, readRecord, recordSize, segmentHeader, writeRecord } from './segment-format.ts';
import { LogCompactedError, LogCorruptionError, type LogStore, recoveryAdvice } from './store-interfaces.ts';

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

interface Segment {
  readonly path: string;
  readonly firstIndex: number;
  /** The file offset of each entry's record. The entry with index `firstIndex + i` starts at `offsets[i]`. */
  readonly offsets: number[];
  /** The offset after the last record. */
  end: number;
  /** The number of preallocated zero bytes after `end`. Full and cleanly closed segments have none. */
  preallocated: number;
}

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
  /** The size at which a new segment is started. */
  readonly segmentBytes?: number;
  readonly cacheBytes?: number;
  /** The disk monitor, which retries failed steps. Without it, the first failure is final. */
  readonly monitor?: DiskErrorRetry;
}

export class SegmentedLog implements LogStore {
  readonly #disk: Disk;
  readonly #directory: string;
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
  #queue: Operation[] = [];
  #working = false;
  #failure: Error | undefined;
  #closing: Promise<void> | undefined;
  #whenIdle: (() => void) | undefined;

  private constructor(options: SegmentedLogOptions, segments: Segment[]) {
    this.#disk = options.disk;
    this.#directory = options.directory;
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
    const { disk, directory, logger } = options;
    await disk.makeDirectory(directory);
    const names = (await disk.list(directory)).filter((name) => /^\d{20}\.log$/.test(name));
    const segments: Segment[] = [];
    let unconfirmed: Uint8Array = segmentHeader;
    for (const [i, name] of names.entries()) {
      const { segment, lastWrite } = await loadSegment(disk, `${directory}/${name}`, i === names.length - 1, logger);
      const before = segments.at(-1);
      const expected = before === undefined ? segment.firstIndex : before.firstIndex + before.offsets.length;
      if (segment.firstIndex !== expected) {
        throw new LogCorruptionError(
          `raft log: the segment that starts at entry ${expected} is missing: ${before!.path} ends before it and ` +
            `${segment.path} starts at ${segment.firstIndex}; ${recoveryAdvice}`,
        );
      }
      segments.push(segment);
      unconfirmed = lastWrite;
    }
    if (segments.length === 0) segments.push(emptySegment(directory, 1));
    const log = new SegmentedLog(options, segments);
    // The last write of the previous process is repeated, because after a failed sync it may exist only in the kernel's
    // cache.
    const written = log.#change(() => log.#step(() => writeEnd(disk, directory, segments.at(-1)!, unconfirmed)));
    await (options.monitor?.unlessFailed(written) ?? written);
    return log;
  }

  get firstIndex(): number {
    return this.#lastIndex < this.#firstIndex ? 0 : this.#firstIndex;
  }

  get lastIndex(): number {
    return this.#lastIndex < this.#firstIndex ? 0 : this.#lastIndex;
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
      await this.#removeSegments(this.#segments);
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
          // Opening the file by its path detects a directory that was moved or unmounted. A write would not detect
          // this, because a file that is already open stays writable.
          await (await this.#disk.open(this.#segments.at(-1)!.path, { create: false })).close();
        } catch (error) {
          if (!descriptorErrors.has(diskFailureOf(error)?.code)) throw error;
        }
      }),
    );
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
      if (this.#failure === undefined) await this.#step(() => this.#writeMark());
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
    if (this.#segments.at(-1)!.end >= this.#segmentBytes) await this.#startSegment();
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
      await file.write(bytes, segment.end);
    });
    for (const offset of offsets) segment.offsets.push(offset);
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
  #step(step: () => Promise<unknown>): Promise<void> {
    const attempt = async (): Promise<void> => {
      try {
        await step();
      } catch (error) {
        await this.#closeFile();
        throw error;
      }
    };
    return this.#monitor?.run(attempt) ?? attempt();
  }

  /** Opens the last segment unless it is open, and removes whatever follows its last record. */
  async #openLastSegment(): Promise<DiskFile> {
    if (this.#file !== undefined) return this.#file;
    const segment = this.#segments.at(-1)!;
    const file = await this.#disk.open(segment.path, { create: false, durable: true });
    try {
      await requireLastRecord(file, segment);
      segment.preallocated = 0;
      await file.truncate(segment.end);
      await file.sync();
    } catch (error) {
      await file.close().catch(() => undefined);
      throw error;
    }
    this.#file = file;
    return file;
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
    await this.#step(() => writeEnd(this.#disk, this.#directory, segment, segmentHeader));
    this.#segments.push(segment);
  }

  async #removeSegments(segments: readonly Segment[]): Promise<void> {
    if (segments.length === 0) return;
    await this.#step(async () => {
      for (const { path } of segments) await this.#disk.remove(path);
      await this.#disk.syncDirectory(this.#directory);
    });
  }

  async #truncateOnDisk(index: number): Promise<void> {
    await this.#closeFile();
    const removed = this.#segments.slice(1).filter(({ firstIndex }) => firstIndex >= index);
    // The segments are removed newest first, so that a crash leaves no gap in the log.
    await this.#removeSegments(removed.toReversed());
    this.#segments.length -= removed.length;
    const segment = this.#segments.at(-1)!;
    const kept = index - segment.firstIndex;
    if (kept < segment.offsets.length) {
      segment.end = segment.offsets[kept]!;
      segment.offsets.length = kept;
    }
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
    const first = from - segment.firstIndex;
    const start = segment.offsets[first]!;
    const offsetAfter = (i: number): number => segment.offsets[i + 1] ?? segment.end;
    let last = first;
    while (last + 1 < segment.offsets.length && segment.firstIndex + last < through) {
      if (offsetAfter(last + 1) - start > bytesMax) break;
      last++;
    }
    const end = offsetAfter(last);
    let bytes: Buffer;
    try {
      const file = await this.#disk.open(segment.path, { create: false });
      try {
        bytes = asBuffer(await file.read(start, end - start));
      } finally {
        await file.close();
      }
    } catch (error) {
      if (from < this.#firstIndex) throw new LogCompactedError(from, this.#firstIndex);
      throw error;
    }
    const found: LogEntry[] = [];
    for (let i = first; i <= last; i++) {
      const offset = segment.offsets[i]!;
      const record = readRecord(bytes, offset - start);
      const index = segment.firstIndex + i;
      if (record?.entry.Index !== index) throw damaged(segment.path, offset, index);
      found.push(record.entry);
    }
    return found;
  }
}

function damaged(path: string, offset: number, index: number): LogCorruptionError {
  return new LogCorruptionError(
    `raft log: entry ${index} in ${path} at byte ${offset} is damaged: its checksum does not match; ${recoveryAdvice}`,
  );
}

function segmentName(firstIndex: number): string {
  return `${String(firstIndex).padStart(20, '0')}.log`;
}

function emptySegment(directory: string, firstIndex: number): Segment {
  const path = `${directory}/${segmentName(firstIndex)}`;
  return { path, firstIndex, offsets: [], end: segmentHeader.length, preallocated: 0 };
}

/** Writes the last `bytes` of a segment, removes whatever follows them, and makes the file durable. */
async function writeEnd(disk: Disk, directory: string, segment: Segment, bytes: Uint8Array): Promise<void> {
  const position = segment.end - bytes.length;
  const file = await disk.open(segment.path, { create: position === 0 });
  try {
    await file.write(bytes, position);
    await file.truncate(segment.end);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.syncDirectory(directory);
}

/**
 * Throws if the file does not contain the segment's last record. This detects a file that was replaced by an older
 * copy, which lacks acknowledged entries.
 */
async function requireLastRecord(file: DiskFile, segment: Segment): Promise<void> {
  const offset = segment.offsets.at(-1);
  if (offset === undefined) return;
  const index = segment.firstIndex + segment.offsets.length - 1;
  if (readRecord(asBuffer(await file.read(offset, segment.end - offset)), 0)?.entry.Index === index) return;
  throw Object.assign(new Error(`${segment.path} no longer contains entry ${index}`), { code: 'ESTALE' });
}

/**
 * Reads a whole segment without changing it. An incomplete write at the end of the last segment is ignored.
 * @returns The segment and `lastWrite`, which holds the final bytes that may not have been synced. These bytes start
 * after the last entry that the segment's records report as durable.
 */
async function loadSegment(
  disk: Disk,
  path: string,
  isLast: boolean,
  logger: Logger,
): Promise<{ readonly segment: Segment; readonly lastWrite: Uint8Array }> {
  const firstIndex = Number(path.slice(-24, -4));
  const segment: Segment = { path, firstIndex, offsets: [], end: segmentHeader.length, preallocated: 0 };
  const file = await disk.open(path, { create: false });
  let bytes: Buffer;
  try {
    bytes = asBuffer(await file.read(0, await file.size()));
  } finally {
    await file.close();
  }
  if (!bytes.subarray(0, segmentHeader.length).equals(segmentHeader)) {
    // A crash while a segment is created can leave it without a header. Such a segment is the last one and has no
    // records. In any other segment, a missing header means corruption.
    if (!isLast || findRecord(bytes, 0) !== undefined) {
      throw new LogCorruptionError(`raft log: ${path} does not start with a segment header; ${recoveryAdvice}`);
    }
    return { segment, lastWrite: segmentHeader };
  }
  let confirmedIndex = 0;
  while (segment.end < bytes.length) {
    const at = segment.end;
    const index = firstIndex + segment.offsets.length;
    const record = readRecord(bytes, at);
    const isMark = record?.entry.Type === markType && record.entry.Index === index - 1;
    if (record === undefined || (!isMark && record.entry.Index !== index)) {
      // Trailing zeros are treated as unused preallocated space. If zeros have overwritten entries in a segment other
      // than the last, `open` detects the gap to the next segment.
      const torn = bytes.subarray(at).findLastIndex((byte) => byte !== 0) + 1;
      if (torn > 0) {
        if (!isLast || isKnownDurable(bytes, at, index)) throw damaged(path, at, index);
        logger.warn('removing an incomplete write from the end of the raft log', {
          file: path,
          offset: at,
          bytes: torn,
        });
      }
      break;
    }
    if (!isMark) segment.offsets.push(at);
    segment.end = record.end;
    // The durable index in a marker record is not trusted, because the marker may be part of a write whose sync failed.
    if (!isMark) confirmedIndex = record.durableIndex;
  }
  const lastWriteStart = segment.offsets[Math.max(0, confirmedIndex + 1 - firstIndex)] ?? 0;
  return { segment, lastWrite: bytes.subarray(lastWriteStart, segment.end) };
}

/** Returns whether a valid record after `offset` reports the entry `index` as durable. */
function isKnownDurable(bytes: Buffer, offset: number, index: number): boolean {
  let at = findRecord(bytes, offset + 1);
  while (at !== undefined) {
    const record = readRecord(bytes, at)!;
    if (record.durableIndex >= index) return true;
    at = findRecord(bytes, record.end);
  }
  return false;
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
