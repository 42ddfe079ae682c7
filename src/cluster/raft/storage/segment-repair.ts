/** Finds the usable entries in damaged segment files, and writes them to a new file that replaces the damaged ones. */
import type { Disk, DiskFile } from '../../../base/interfaces/index.ts';
import type { LogEntry, LogPosition } from '../log-entry.ts';
import type { LogContents } from './log-contents.ts';
import {
  emptySegment,
  firstIndexOf,
  hasHeader,
  hasOtherHeader,
  listSegments,
  readSegmentFile,
  type Segment,
} from './segment-files.ts';
import {
  checksumAt,
  findRecord,
  markType,
  readRecord,
  recordSize,
  segmentHeader,
  type SegmentRecord,
  writeRecord,
} from './segment-format.ts';
import { LogCorruptionError } from './store-interfaces.ts';

/** The name of a new segment until it is complete. The next repair overwrites a file that a crash has left. */
const temporaryName = 'repair.tmp';

export interface Salvaged {
  /** The consecutive entries after the snapshot. A segment may start in the middle of its file. */
  readonly segments: Segment[];
  /** The highest position that the records and the names of the files prove. */
  readonly reached: LogPosition;
}

/**
 * Collects the entries that continue the snapshot from files that are damaged or that overlap, as an emptied file or an
 * interrupted repair leaves them. It changes nothing, and adds all entries that it finds to `contents`.
 * @returns undefined if a file has an unknown header, or if entries follow a gap in a file that has not been emptied. The
 * operator then decides about them.
 */
export async function salvageSegments(
  disk: Disk,
  directory: string,
  snapshot: LogPosition,
  contents: LogContents,
): Promise<Salvaged | undefined> {
  const paths = await listSegments(disk, directory);
  const segments: Segment[] = [];
  let nextIndex = snapshot.index + 1;
  // A segment is created only when all earlier entries are durable.
  let durableIndex = firstIndexOf(paths.at(-1)!) - 1;
  let highest: LogPosition = { index: durableIndex, term: 0 };
  /** The highest index after a gap in a file that still has its header. */
  let strandedIndex = 0;
  for (const path of paths) {
    const { bytes, inode } = await readSegmentFile(disk, path);
    const wasEmptied = !hasHeader(bytes);
    if (wasEmptied && hasOtherHeader(bytes)) return undefined;
    const segment: Segment = { ...emptySegment(directory, nextIndex), path, inode, writtenEnd: bytes.length };
    for (const { offset, record } of validRecords(bytes)) {
      const { Index, Term, Type } = record.entry;
      const isEntry = Type !== markType;
      if (isEntry) contents.add(path, record.entry);
      // An entry of an earlier term belongs to a log that the snapshot has replaced.
      if (Index < nextIndex || (isEntry && Term < snapshot.term)) continue;
      if (isEntry && Index === nextIndex) {
        segment.offsets.push(offset);
        segment.checksums.push(record.checksum);
        segment.end = record.end;
        nextIndex++;
        continue;
      }
      durableIndex = Math.max(durableIndex, record.durableIndex);
      highest = { index: Math.max(highest.index, Index), term: Math.max(highest.term, Term) };
      if (!wasEmptied) strandedIndex = Math.max(strandedIndex, Index);
    }
    if (segment.offsets.length > 0) segments.push(segment);
  }
  if (segments.length === 0) segments.push(emptySegment(directory, nextIndex));
  // If nothing says that the next entry was durable, the later records are the rest of an interrupted write.
  if (durableIndex < nextIndex) return { segments, reached: snapshot };
  return strandedIndex >= nextIndex ? undefined : { segments, reached: highest };
}

function* validRecords(bytes: Buffer): Generator<{ readonly offset: number; readonly record: SegmentRecord }> {
  for (let offset = findRecord(bytes, 0); offset !== undefined;) {
    const record = readRecord(bytes, offset)!;
    yield { offset, record };
    offset = findRecord(bytes, record.end);
  }
}

export interface SegmentSource {
  readonly from: number;
  readonly through: number;
  /** Returns one or more entries, starting at `index`. @throws LogCorruptionError */
  readonly read: (index: number) => Promise<readonly LogEntry[]>;
  /** Called just before the new file replaces whatever is at `path`. */
  readonly beforeReplacing: (path: string) => Promise<void>;
}

/** Writes a segment atomically, and replaces a file of the same name. The caller must sync the directory. */
export async function writeSegment(
  disk: Disk,
  directory: string,
  source: SegmentSource,
): Promise<Segment | { readonly unreadableIndex: number }> {
  const segment = emptySegment(directory, source.from);
  const temporary = `${directory}/${temporaryName}`;
  const file = await disk.open(temporary, { create: true });
  try {
    await file.truncate(0);
    await file.write(segmentHeader, 0);
    while (source.from + segment.offsets.length <= source.through) {
      await appendRecords(file, segment, await source.read(source.from + segment.offsets.length));
    }
    await file.sync();
    segment.inode = await file.inode();
  } catch (error) {
    if (!(error instanceof LogCorruptionError)) throw error;
    return { unreadableIndex: source.from + segment.offsets.length };
  } finally {
    await file.close();
  }
  await source.beforeReplacing(segment.path);
  await disk.rename(temporary, segment.path);
  return segment;
}

async function appendRecords(file: DiskFile, segment: Segment, entries: readonly LogEntry[]): Promise<void> {
  const bytes = Buffer.allocUnsafe(entries.reduce((sum, entry) => sum + recordSize(entry), 0));
  let at = 0;
  for (const entry of entries) {
    segment.offsets.push(segment.end + at);
    // The file gets its name only after its sync, so each record can report all earlier ones as durable.
    const end = writeRecord(bytes, at, entry, entry.Index - 1);
    segment.checksums.push(checksumAt(bytes, at)!);
    at = end;
  }
  await file.write(bytes, segment.end);
  segment.end += bytes.length;
  segment.writtenEnd = segment.end;
}
