/** Damages the files of a data directory, and determines which log entries the remaining bytes prove. */
import { crc32c } from '../../../../src/base/lib/index.ts';
import type { LogPosition } from '../../../../src/cluster/raft/log-entry.ts';
import { findRecord, readRecord, segmentHeader } from '../../../../src/cluster/raft/storage/segment-format.ts';
import type { FaultyDisk } from '../../../helpers/sim/faulty-disk.ts';
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';

export const damages = ['flipped bit', 'cut', 'zeros', 'empty', 'missing'] as const;
export type Damage = (typeof damages)[number];

/** The size of the index and the term at the start of the commit record, in bytes. Their checksum follows. */
const commitPositionBytes = 16;
const commitRecordBytes = commitPositionBytes + 4;
export const commitPath = 'raft/commit';
/** The folder outside the data directory to which the operator moves files. */
export const movedFolder = 'moved/';

export const isSegment = (path: string): boolean => path.endsWith('.log');
export const firstIndexOf = (segment: string): number => Number(/(\d+)\.log$/.exec(segment)![1]);

/** Groups the files by their purpose, so that the many segments are not chosen more often than the single files. */
export function groupFiles(disk: FaultyDisk): ReadonlyMap<string, readonly string[]> {
  const paths = disk.files();
  const lastSegment = paths.findLast(isSegment);
  const groups = new Map<string, string[]>();
  // No server reads the renamed or moved files, and a marker has no contents.
  for (const path of paths.filter((each) => !/\.kept-|\/superseded-/.test(each) && !each.startsWith(movedFolder))) {
    const segmentKind = path === lastSegment ? 'last segment' : 'older segment';
    const kind = isSegment(path) ? segmentKind : path.slice(path.lastIndexOf('/') + 1);
    groups.set(kind, [...(groups.get(kind) ?? []), path]);
  }
  return groups;
}

export function damageFile(disk: FaultyDisk, path: string, damage: Damage, random: SeededRandom): void {
  const bytes = disk.readFile(path);
  // The zeros at the end of a file are unused space, where damage would change nothing.
  const offset = random.integer(bytes.findLastIndex((byte) => byte !== 0) + 1);
  switch (damage) {
    case 'flipped bit':
      disk.flipBit(path, offset, random.integer(8));
      break;
    case 'cut':
      disk.writeFile(path, bytes.subarray(0, offset));
      break;
    case 'zeros': {
      const start = random.next() < 0.3 ? 0 : offset;
      const end = random.next() < 0.5 ? bytes.length : offset + 1 + random.integer(bytes.length - offset);
      disk.writeFile(path, bytes.fill(0, start, Math.min(end, bytes.length)));
      break;
    }
    case 'empty':
      disk.writeFile(path, new Uint8Array());
      break;
    case 'missing':
      disk.remove(path);
      break;
  }
}

/** Returns the keys whose values are in a file. */
export function readKeys(bytes: Buffer): readonly string[] {
  return [...bytes.toString('latin1').matchAll(/value of (key\/\d+);/g)].map((match) => match[1]!);
}

/** Leaves the commit record as version 0.7.0 writes it, without the list of servers. */
export function useFormerCommitRecord(disk: FaultyDisk): void {
  if (!disk.files().includes(commitPath)) return;
  disk.writeFile(commitPath, disk.readFile(commitPath).subarray(0, commitRecordBytes));
}

/** Returns positions that the log of this server has reached, according to the files that it syncs. */
export async function findSyncedProofs(disk: FaultyDisk): Promise<readonly LogPosition[]> {
  const proofs: LogPosition[] = [];
  // A snapshot's directory remains even if both of its files are missing.
  for (const name of await disk.mount().list('raft/snapshots')) {
    const [term, index] = name.split('-').map(Number) as [number, number];
    if (!name.endsWith('.tmp')) proofs.push({ index, term });
  }
  for (const path of disk.files().filter(isSegment)) proofs.push(...readSegmentProofs(path, disk.readFile(path)));
  return proofs;
}

export function readSegmentProofs(path: string, bytes: Buffer): readonly LogPosition[] {
  const proofs = [{ index: firstIndexOf(path) - 1, term: Number.POSITIVE_INFINITY }];
  let contiguousEnd = segmentHeader.length;
  for (let at = findRecord(bytes, 0); at !== undefined;) {
    const { entry, durableIndex, end } = readRecord(bytes, at)!;
    if (at === contiguousEnd) contiguousEnd = end;
    // A power cut can leave a record behind a gap, so such a record proves only what was durable before it.
    const index = end === contiguousEnd ? entry.Index : durableIndex;
    // The marker of a clean stop has no term.
    proofs.push({ index, term: entry.Term === 0 ? Number.POSITIVE_INFINITY : entry.Term });
    at = findRecord(bytes, end);
  }
  return proofs;
}

/** Returns the position in the commit record, which a power cut can move back. */
export function findCommitProof(disk: FaultyDisk): readonly LogPosition[] {
  const bytes = disk.files().includes(commitPath) ? disk.readFile(commitPath) : Buffer.alloc(0);
  if (bytes.length < commitRecordBytes) return [];
  if (bytes.readUInt32LE(commitPositionBytes) !== crc32c(bytes, 0, commitPositionBytes) >>> 0) return [];
  return [{ index: bytes.readDoubleLE(0), term: bytes.readDoubleLE(8) }];
}
