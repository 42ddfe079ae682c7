/**
 * Defines the format of a log segment: a header followed by one record per entry.
 *
 * Each record stores the durable index, which is the last log index that was synced to disk when the record was
 * written. Recovery uses it to classify an unreadable record. If a later record reports that record as durable,
 * acknowledged data is corrupt. Otherwise, a crash interrupted an unacknowledged write (a torn tail).
 *
 * Record: magic u32, payload length u32, CRC-32C of length and payload u32, then the payload: index u64, term u64,
 * durable index u64, type u8, flags u8, extensions length u32, extensions, data. Little-endian.
 */
import { crc32c, invariant } from '../../../base/lib/index.ts';
import type { LogEntry } from '../log-entry.ts';

/** First bytes of a segment: a name and a version. */
export const segmentHeader: Uint8Array = Buffer.from('portolan raft 1\n');

const recordMagic = 0x7c10_a3e5;
/** The size of a record's magic number, length and checksum. */
export const prefixBytes = 12;
const lengthOffset = 4;
const checksumOffset = 8;
const fixedPayloadBytes = 30;
const flagData = 1;
const flagExtensions = 2;

/** The maximum payload size. It is far above the largest command and serves to detect a corrupt length. */
const recordBytesMax = 256 * 1024 * 1024;

/** The type of a marker record, which holds no entry and only records the durable index. */
export const markType = 0xff;

/** Returns the size of the record for `entry`, in bytes. */
export function recordSize(entry: LogEntry): number {
  return prefixBytes + fixedPayloadBytes + (entry.Extensions?.length ?? 0) + (entry.Data?.length ?? 0);
}

/** Writes `entry` at `offset` in `into`. @returns The offset after the record. */
export function writeRecord(into: Buffer, offset: number, entry: LogEntry, durableIndex: number): number {
  const payload = offset + prefixBytes;
  const end = offset + recordSize(entry);
  invariant(end - payload <= recordBytesMax, `an entry of ${end - payload} bytes is too large for the log`);
  into.writeUInt32LE(recordMagic, offset);
  into.writeUInt32LE(end - payload, offset + lengthOffset);
  writeUint53(into, entry.Index, payload);
  writeUint53(into, entry.Term, payload + 8);
  writeUint53(into, durableIndex, payload + 16);
  into[payload + 24] = entry.Type;
  into[payload + 25] = (entry.Data === null ? 0 : flagData) | (entry.Extensions === null ? 0 : flagExtensions);
  const extensions = entry.Extensions ?? new Uint8Array(0);
  into.writeUInt32LE(extensions.length, payload + 26);
  into.set(extensions, payload + fixedPayloadBytes);
  if (entry.Data !== null) into.set(entry.Data, payload + fixedPayloadBytes + extensions.length);
  into.writeUInt32LE(recordChecksum(into, offset, end), offset + checksumOffset);
  return end;
}

/** The checksum covers the length and the payload, but not the magic number. */
function recordChecksum(bytes: Uint8Array, offset: number, end: number): number {
  return (
    (crc32c(bytes, offset + lengthOffset, offset + checksumOffset) ^ crc32c(bytes, offset + prefixBytes, end)) >>> 0
  );
}

/** Returns the stored checksum of the record at `offset` without verifying it, or undefined if no record starts there. */
export function checksumAt(bytes: Buffer, offset: number): number | undefined {
  if (offset + prefixBytes > bytes.length || bytes.readUInt32LE(offset) !== recordMagic) return undefined;
  return bytes.readUInt32LE(offset + checksumOffset);
}

export interface SegmentRecord {
  readonly entry: LogEntry;
  readonly checksum: number;
  /** Every entry up to this index was on the disk when the record was written. */
  readonly durableIndex: number;
  /** The offset after the record. */
  readonly end: number;
}

/** Returns the record at `offset`, or undefined if it is incomplete or invalid. Its data are views into `bytes`. */
export function readRecord(bytes: Buffer, offset: number): SegmentRecord | undefined {
  if (offset + prefixBytes + fixedPayloadBytes > bytes.length) return undefined;
  if (bytes.readUInt32LE(offset) !== recordMagic) return undefined;
  const length = bytes.readUInt32LE(offset + lengthOffset);
  const payload = offset + prefixBytes;
  const end = payload + length;
  if (length < fixedPayloadBytes || length > recordBytesMax || end > bytes.length) return undefined;
  const checksum = bytes.readUInt32LE(offset + checksumOffset);
  if (checksum !== recordChecksum(bytes, offset, end)) return undefined;
  const flags = bytes[payload + 25]!;
  const extensionsStart = payload + fixedPayloadBytes;
  const dataStart = extensionsStart + bytes.readUInt32LE(payload + 26);
  if (dataStart > end) return undefined;
  return {
    entry: {
      Index: readUint53(bytes, payload),
      Term: readUint53(bytes, payload + 8),
      Type: bytes[payload + 24]!,
      Data: flags & flagData ? bytes.subarray(dataStart, end) : null,
      Extensions: flags & flagExtensions ? bytes.subarray(extensionsStart, dataStart) : null,
    },
    checksum,
    durableIndex: readUint53(bytes, payload + 16),
    end,
  };
}

/**
 * Returns the offset of the first valid record from `offset` on, or undefined. It scans every byte, so use it only on
 * damaged data.
 */
export function findRecord(bytes: Buffer, offset: number): number | undefined {
  const magic = Buffer.alloc(4);
  magic.writeUInt32LE(recordMagic);
  for (let at = bytes.indexOf(magic, offset); at >= 0; at = bytes.indexOf(magic, at + 1)) {
    if (readRecord(bytes, at) !== undefined) return at;
  }
  return undefined;
}

function writeUint53(into: Buffer, value: number, offset: number): void {
  invariant(Number.isSafeInteger(value) && value >= 0, `an index or term must be a non-negative integer, got ${value}`);
  into.writeUInt32LE(value % 2 ** 32, offset);
  into.writeUInt32LE(Math.floor(value / 2 ** 32), offset + 4);
}

function readUint53(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset) + bytes.readUInt32LE(offset + 4) * 2 ** 32;
}
