/**
 * Encodes and decodes Go's binary `time.Time` format. Its 15 bytes hold a version, the seconds since the year 1, the
 * nanoseconds and the zone offset in minutes, where −1 means UTC and 0 means a named zone with offset zero. In memory a
 * time is the string that Go's JSON encoder writes, such as `2026-11-20T09:54:30.580111822Z`.
 */
import { MsgpackError, MsgpackRangeError } from './error.ts';

const version = 1;
const timeBytes = 15;
/** Seconds from 0001-01-01 to 1970-01-01. */
const unixOffsetSeconds = 62_135_596_800;
const utcMarker = -1;
/** The range of years that Go's JSON supports, in Unix seconds. No real record lies outside it. */
const unixSecondsMin = Date.parse('0000-01-01T00:00:00Z') / 1000;
const unixSecondsMax = Math.floor(Date.parse('9999-12-31T23:59:59Z') / 1000);
const minutesMax = 24 * 60;

/** Go's zero time, which means "never". */
export const goZeroTime = '0001-01-01T00:00:00Z';

/**
 * @param zone whether "Z" means UTC itself, or a local zone whose offset happens to be zero.
 * @throws MsgpackError if `text` is not an RFC 3339 time.
 */
export function encodeGoTime(text: string, zone: 'utc' | 'local'): Uint8Array {
  const match = /^(\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2})(?:\.(\d{1,9}))?(Z|[+-]\d{2}:\d{2})$/.exec(text);
  const wallMs = match === null ? Number.NaN : Date.parse(`${match[1]}Z`);
  if (match === null || Number.isNaN(wallMs))
    throw new MsgpackError(`${JSON.stringify(text)} is not an RFC 3339 time`, 'encode');
  const offset = match[3]!;
  const minutes =
    offset === 'Z' ? 0 : Number(`${offset[0]}1`) * (Number(offset.slice(1, 3)) * 60 + Number(offset.slice(4)));
  // Go refuses an offset of -1 minute too, because that value marks UTC.
  if (Math.abs(minutes) >= minutesMax || minutes === utcMarker) {
    throw new MsgpackRangeError(`the time zone offset ${offset} is not supported`, 'encode');
  }
  const bytes = Buffer.alloc(timeBytes);
  bytes[0] = version;
  const seconds = wallMs / 1000 - minutes * 60 + unixOffsetSeconds;
  bytes.writeInt32BE(Math.floor(seconds / 2 ** 32), 1);
  bytes.writeUInt32BE(seconds - Math.floor(seconds / 2 ** 32) * 2 ** 32, 5);
  bytes.writeInt32BE(Number((match[2] ?? '').padEnd(9, '0')), 9);
  const isUtc = offset === 'Z' && (zone === 'utc' || text === goZeroTime);
  bytes.writeInt16BE(isUtc ? utcMarker : minutes, 13);
  return bytes;
}

/** @throws MsgpackError with Go's error text if the bytes are not a valid time. */
export function decodeGoTime(bytes: Uint8Array | null): string {
  if (bytes === null) throw new MsgpackError('Time.UnmarshalBinary: no data');
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view[0] !== version) throw new MsgpackError('Time.UnmarshalBinary: unsupported version');
  if (view.length !== timeBytes) throw new MsgpackError('Time.UnmarshalBinary: invalid length');
  // A value above 2^53 loses precision here, but the range check below rejects it anyway.
  const seconds = view.readInt32BE(1) * 2 ** 32 + view.readUInt32BE(5) - unixOffsetSeconds;
  const nanoseconds = view.readInt32BE(9);
  const marked = view.readInt16BE(13);
  const minutes = marked === utcMarker ? 0 : marked;
  const wallSeconds = seconds + minutes * 60;
  if (
    nanoseconds < 0 ||
    nanoseconds > 999_999_999 ||
    Math.abs(minutes) >= minutesMax ||
    wallSeconds < unixSecondsMin ||
    wallSeconds > unixSecondsMax
  ) {
    throw new MsgpackRangeError('a time outside the years 0 to 9999');
  }
  const milliseconds = nanoseconds / 1e6;
  // This fast path for whole milliseconds saves memory: `toISOString` returns one flat string, whereas V8 keeps all the
  // pieces of a concatenated string.
  if (minutes === 0 && Number.isInteger(milliseconds) && milliseconds % 10 !== 0) {
    return new Date(wallSeconds * 1000 + milliseconds).toISOString();
  }
  const wall = new Date(wallSeconds * 1000).toISOString().slice(0, 19);
  return `${wall}${fractionText(nanoseconds)}${minutes === 0 ? 'Z' : offsetText(minutes)}`;
}

function fractionText(nanoseconds: number): string {
  if (nanoseconds === 0) return '';
  let digits = 9;
  let rest = nanoseconds;
  for (; rest % 10 === 0; rest /= 10) digits--;
  return `.${String(rest).padStart(digits, '0')}`;
}

function offsetText(minutes: number): string {
  const size = Math.abs(minutes);
  const two = (value: number): string => String(value).padStart(2, '0');
  return `${minutes < 0 ? '-' : '+'}${two(Math.trunc(size / 60))}:${two(size % 60)}`;
}
