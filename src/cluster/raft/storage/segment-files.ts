/** Reads, verifies and finishes the files of the log's segments. Each file is named after its first index. */
import type { Disk, DiskFile, Logger } from '../../../base/interfaces/index.ts';
import type { LogEntry } from '../log-entry.ts';
import { diskFailureOf } from './disk-error-retry.ts';
import type { LogContents } from './log-contents.ts';
import { recreateFolder } from './recreate-folder.ts';
import { findRecord, markType, readRecord, segmentHeader } from './segment-format.ts';
import { LogCorruptionError, missingFileAdvice, recoveryAdvice } from './store-interfaces.ts';

export interface Segment {
  readonly path: string;
  readonly firstIndex: number;
  /** The file offset of each entry's record. The entry with index `firstIndex + i` starts at `offsets[i]`. */
  readonly offsets: number[];
  /** The checksum of each entry's record, which distinguishes it from the record of another log. */
  readonly checksums: number[];
  /** The offset after the last record. */
  end: number;
  /** Between `end` and this offset, the file may have the records of a failed write or of an unfinished truncation. */
  writtenEnd: number;
  /** The inode number of the file, unless it has no header. */
  inode: bigint | undefined;
  /** The number of preallocated zero bytes after `end`. Full and cleanly closed segments have none. */
  preallocated: number;
}

function damaged(path: string, offset: number, index: number): LogCorruptionError {
  return new LogCorruptionError(
    `raft log: entry ${index} in ${path} at byte ${offset} is damaged: its checksum does not match; ${recoveryAdvice}`,
  );
}

function segmentName(firstIndex: number): string {
  return `${String(firstIndex).padStart(20, '0')}.log`;
}

export function emptySegment(directory: string, firstIndex: number): Segment {
  const path = `${directory}/${segmentName(firstIndex)}`;
  const end = segmentHeader.length;
  return { path, firstIndex, offsets: [], checksums: [], end, writtenEnd: end, inode: undefined, preallocated: 0 };
}

export async function readSegmentFile(
  disk: Disk,
  path: string,
): Promise<{ readonly bytes: Buffer; readonly inode: bigint }> {
  const file = await disk.open(path, { create: false });
  try {
    return { bytes: asBuffer(await file.read(0, await file.size())), inode: await file.inode() };
  } finally {
    await file.close();
  }
}

/** Writes the last `bytes` of a segment, removes whatever follows them, and makes the file durable. */
export async function writeEnd(disk: Disk, directory: string, segment: Segment, bytes: Uint8Array): Promise<void> {
  const position = segment.end - bytes.length;
  const file = await disk.open(segment.path, { create: position === 0 });
  try {
    await file.write(bytes, position);
    segment.inode = await file.inode();
    await file.truncate(segment.end);
    segment.writtenEnd = segment.end;
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.syncDirectory(directory);
}

/** Returns undefined if only the file is missing. @throws Error with the code ENOENT if the Raft directory is missing too. */
export async function openUnlessDeleted(disk: Disk, directory: string, path: string): Promise<DiskFile | undefined> {
  const open = (): Promise<DiskFile | undefined> =>
    disk.open(path, { create: false }).catch((error: unknown) => {
      if (diskFailureOf(error)?.code !== 'ENOENT') throw error;
      return undefined;
    });
  const file = await open();
  if (file !== undefined) return file;
  await recreateFolder(disk, directory);
  // The Raft directory may have been put back since the first attempt.
  return await open();
}

/**
 * Reads the entries of one segment from `from` to at most `through`. It stops before a damaged entry.
 * @throws LogCorruptionError if the first entry is damaged.
 */
export async function readEntries(
  disk: Disk,
  directory: string,
  segment: Segment,
  { from, through, bytesMax }: { readonly from: number; readonly through: number; readonly bytesMax: number },
): Promise<readonly LogEntry[]> {
  const first = from - segment.firstIndex;
  const start = segment.offsets[first]!;
  const offsetAfter = (i: number): number => segment.offsets[i + 1] ?? segment.end;
  let last = first;
  while (last + 1 < segment.offsets.length && segment.firstIndex + last < through) {
    if (offsetAfter(last + 1) - start > bytesMax) break;
    last++;
  }
  const end = offsetAfter(last);
  const file = await openUnlessDeleted(disk, directory, segment.path);
  if (file === undefined) throw damaged(segment.path, start, from);
  let bytes: Buffer;
  try {
    bytes = asBuffer(await file.read(start, end - start));
  } finally {
    await file.close();
  }
  const found: LogEntry[] = [];
  for (let i = first; i <= last; i++) {
    const offset = segment.offsets[i];
    const record = offset === undefined ? undefined : readRecord(bytes, offset - start);
    if (record === undefined || record.checksum !== segment.checksums[i]) break;
    found.push(record.entry);
  }
  if (found.length === 0) throw damaged(segment.path, start, from);
  return found;
}

/** Returns the paths of the segment files, oldest first. */
export async function listSegments(disk: Disk, directory: string): Promise<readonly string[]> {
  const names = (await disk.list(directory)).filter((name) => /^\d{20}\.log$/.test(name));
  return names.map((name) => `${directory}/${name}`);
}

export function firstIndexOf(path: string): number {
  return Number(path.slice(-24, -4));
}

export function hasHeader(bytes: Uint8Array): boolean {
  return asBuffer(bytes).subarray(0, segmentHeader.length).equals(segmentHeader);
}

/** A cut leaves the start of the header, and later writes leave zeros after it. Other bytes may be a later format. */
export function hasOtherHeader(bytes: Uint8Array): boolean {
  const start = asBuffer(bytes).subarray(0, segmentHeader.length);
  const keptBytes = start.findLastIndex((byte) => byte !== 0) + 1;
  return !start.subarray(0, keptBytes).equals(segmentHeader.subarray(0, keptBytes));
}

export interface LoadedSegments {
  /** It has at least one segment. */
  readonly segments: Segment[];
  /** The last bytes of the last segment, which may not have been synced. */
  readonly lastWrite: Uint8Array;
  /** The files without entries that a server has created while it waited for the files that are now back. */
  readonly placeholders: readonly string[];
}

/**
 * Reads and verifies all segments without changing them, and adds their entries to `contents`.
 * @throws LogCorruptionError with the file, offset and index of the damage.
 */
export async function loadSegments(
  disk: Disk,
  directory: string,
  contents: LogContents,
  logger: Logger,
): Promise<LoadedSegments> {
  const paths = await listSegments(disk, directory);
  const segments: Segment[] = [];
  const placeholders: string[] = [];
  let lastWrite: Uint8Array = segmentHeader;
  for (const path of paths) {
    const firstIndex = firstIndexOf(path);
    const segment = emptySegment(directory, firstIndex);
    const written = await loadSegment(disk, segment, path === paths.at(-1), contents, logger);
    const before = segments.at(-1);
    const expected = before === undefined ? firstIndex : before.firstIndex + before.offsets.length;
    if (firstIndex < expected && segment.inode !== undefined && segment.offsets.length === 0) {
      placeholders.push(path);
      continue;
    }
    if (firstIndex !== expected) {
      throw new LogCorruptionError(
        `raft log: the segment that starts at entry ${expected} is missing: ${before!.path} ends before it and ` +
          `${path} starts at ${firstIndex}; ${missingFileAdvice}`,
      );
    }
    segments.push(segment);
    lastWrite = written;
  }
  if (segments.length === 0) segments.push(emptySegment(directory, 1));
  return { segments, lastWrite, placeholders };
}

/**
 * Fills an empty segment from its file. An incomplete write at the end of the last segment is ignored.
 * @returns The final bytes that may not have been synced. These bytes start
 * after the last entry that the segment's records report as durable.
 */
async function loadSegment(
  disk: Disk,
  segment: Segment,
  isLast: boolean,
  contents: LogContents,
  logger: Logger,
): Promise<Uint8Array> {
  const { path, firstIndex } = segment;
  const { bytes, inode } = await readSegmentFile(disk, path);
  if (!hasHeader(bytes)) {
    // A crash while a segment is created can leave it without a header. Such a segment is the last one and has no
    // records. In any other segment, a missing header means corruption.
    if (!isLast || findRecord(bytes, 0) !== undefined) {
      throw new LogCorruptionError(`raft log: ${path} does not start with a segment header; ${recoveryAdvice}`);
    }
    return segmentHeader;
  }
  segment.inode = inode;
  let confirmedIndex = 0;
  while (segment.end < bytes.length) {
    const at = segment.end;
    const index = firstIndex + segment.offsets.length;
    const record = readRecord(bytes, at);
    const isMark = record?.entry.Type === markType && record.entry.Index === index - 1;
    if (record === undefined || (!isMark && record.entry.Index !== index)) {
      // Trailing zeros are treated as unused preallocated space. If zeros have overwritten entries in a segment other
      // than the last, `loadSegments` detects the gap to the next segment.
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
    segment.end = record.end;
    // The durable index in a marker record is not trusted, because the marker may be part of a write whose sync failed.
    if (isMark) continue;
    confirmedIndex = record.durableIndex;
    segment.offsets.push(at);
    segment.checksums.push(record.checksum);
    contents.add(path, record.entry);
  }
  segment.writtenEnd = isLast ? bytes.length : segment.end;
  const lastWriteStart = segment.offsets[Math.max(0, confirmedIndex + 1 - firstIndex)] ?? 0;
  return bytes.subarray(lastWriteStart, segment.end);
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

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
