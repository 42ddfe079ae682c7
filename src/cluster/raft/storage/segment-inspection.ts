/**
 * Compares the file at a segment's path with what the running server has written to it. A damaged file may be repaired,
 * but one that an operator has put there may be a restored backup.
 *
 * The inode number alone cannot decide that: `cp` keeps it, and some file systems change it for an unchanged file.
 */
import type { Disk, DiskFile } from '../../../base/interfaces/index.ts';
import { asBuffer, hasHeader, hasOtherHeader, openUnlessDeleted, type Segment } from './segment-files.ts';
import { checksumAt, markType, prefixBytes, readRecord, segmentHeader } from './segment-format.ts';
import { replacedFileCode } from './store-interfaces.ts';

/**
 * - `copied`: the file has a new inode number and the same entries.
 * - `unrelated`: another file is at the path, and it is not a segment. It may be a compressed one.
 */
export type SegmentState = 'intact' | 'copied' | 'damaged' | 'missing' | 'unrelated';

/** The disk monitor treats this error like a failed write, so the log changes nothing while the file is there. */
export function replacedFileError(path: string): Error {
  const message = `another program has replaced the log with the file ${path}`;
  return Object.assign(new Error(message), { code: replacedFileCode });
}

/**
 * Opens the file by its path, because a file that is already open stays writable after it was moved or unmounted.
 * @param indexes The entries whose records are verified in any case.
 * @throws Error if another segment has replaced the file, or with the code ENOENT if the whole Raft directory is missing.
 */
export async function inspectSegment(
  disk: Disk,
  directory: string,
  segment: Segment,
  indexes: readonly number[] = [],
): Promise<SegmentState> {
  const file = await openUnlessDeleted(disk, directory, segment.path);
  if (file === undefined) return 'missing';
  try {
    return await inspectFile(file, segment, indexes);
  } finally {
    await file.close();
  }
}

/** Inspects an open file, and updates the segment's inode number. @throws Error if the file is another segment. */
export async function inspectFile(
  file: DiskFile,
  segment: Segment,
  indexes: readonly number[] = [],
): Promise<SegmentState> {
  const inode = await file.inode();
  const isSameFile = inode === segment.inode;
  const start = await file.read(0, segmentHeader.length);
  if (hasOtherHeader(start)) return isSameFile ? 'damaged' : 'unrelated';
  if (!hasHeader(start)) {
    // The log never writes the header again, so a file that has one later comes from another program.
    segment.inode = undefined;
    return 'damaged';
  }
  const size = await file.size();
  if (isSameFile && size >= segment.end && (await matchesSamples(file, segment, indexes))) return 'intact';
  const content = compareRecords(asBuffer(await file.read(0, size)), segment);
  if (content === 'other' || (content === 'incomplete' && !isSameFile)) throw replacedFileError(segment.path);
  if (content === 'incomplete') return 'damaged';
  segment.inode = inode;
  return isSameFile ? 'intact' : 'copied';
}

/** Returns whether the file has the given entries, and ends with the segment's last record. */
async function matchesSamples(file: DiskFile, segment: Segment, indexes: readonly number[]): Promise<boolean> {
  const { firstIndex, offsets, checksums } = segment;
  for (const index of indexes) {
    const offset = offsets[index - firstIndex];
    if (offset === undefined) continue;
    const end = offsets[index - firstIndex + 1] ?? segment.end;
    const record = readRecord(asBuffer(await file.read(offset, end - offset)), 0);
    if (record?.checksum !== checksums[index - firstIndex]) return false;
  }
  const readChecksum = async (offset: number): Promise<number | undefined> =>
    checksumAt(asBuffer(await file.read(offset, prefixBytes)), 0);
  if (offsets.length > 0 && (await readChecksum(offsets.at(-1)!)) !== checksums.at(-1)) return false;
  return (await readChecksum(segment.writtenEnd)) === undefined;
}

/** Compares the records up to the first invalid one with those of the segment. */
function compareRecords(bytes: Buffer, segment: Segment): 'complete' | 'incomplete' | 'other' {
  let at = segmentHeader.length;
  let endsWithMark = false;
  for (let record = readRecord(bytes, at); record !== undefined; record = readRecord(bytes, at)) {
    const position = record.entry.Index - segment.firstIndex;
    const isExpected = segment.offsets[position] === at && segment.checksums[position] === record.checksum;
    const isDiscarded = position < 0 || (at >= segment.end && at < segment.writtenEnd);
    endsWithMark = record.entry.Type === markType;
    if (!isExpected && !isDiscarded && !endsWithMark) return 'other';
    at = record.end;
  }
  if (at >= segment.end) return 'complete';
  // A file that ends exactly with the marker of a clean stop is a copy from the time of that stop.
  return endsWithMark && at === bytes.length ? 'other' : 'incomplete';
}
