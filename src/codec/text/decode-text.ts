/**
 * Decodes the bytes of a hand-written file. Windows editors and shells write a byte-order mark or UTF-16, and both are
 * detected. Other encodings cannot be detected, so invalid UTF-8 is rejected with its position.
 */
import { isUtf8 } from 'node:buffer';

/** An encoding error. Its message is for the user and gives the problem, the position and the fix. */
export class TextError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'TextError';
  }
}

const beginsWith = (bytes: Uint8Array, mark: readonly number[]): boolean => mark.every((byte, i) => bytes[i] === byte);

/** @throws TextError */
export function decodeText(bytes: Uint8Array): string {
  const text = decode(bytes);
  // Some spreadsheets still write classic Mac line endings. The file would be read as one line, often a comment.
  return text.includes('\r') && !text.includes('\n') ? text.replaceAll('\r', '\n') : text;
}

function decode(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (beginsWith(bytes, [0xef, 0xbb, 0xbf])) return fromUtf8(buffer.subarray(3));
  if (beginsWith(bytes, [0xff, 0xfe, 0, 0]) || beginsWith(bytes, [0, 0, 0xfe, 0xff])) {
    throw new TextError('the text is encoded in UTF-32. Save it as UTF-8');
  }
  if (beginsWith(bytes, [0xff, 0xfe])) return fromUtf16(buffer.subarray(2), false);
  if (beginsWith(bytes, [0xfe, 0xff])) return fromUtf16(buffer.subarray(2), true);
  // UTF-16 without a byte-order mark still starts with an ASCII character, which has one zero byte.
  if (bytes.length > 1 && bytes.length % 2 === 0 && (bytes[0] === 0) !== (bytes[1] === 0)) {
    return fromUtf16(buffer, bytes[0] === 0);
  }
  return fromUtf8(buffer);
}

function fromUtf16(bytes: Buffer, bigEndian: boolean): string {
  if (bytes.length % 2 !== 0)
    throw new TextError('the text is encoded in UTF-16 and ends in the middle of a character. Save it as UTF-8');
  return (bigEndian ? Buffer.from(bytes).swap16() : bytes).toString('utf16le');
}

function fromUtf8(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  const at = firstInvalid(bytes);
  const before = bytes.subarray(0, at).toString('utf8');
  const line = before.split('\n').length;
  const column = before.length - before.lastIndexOf('\n');
  const byte = bytes[at]!;
  const latin1Hint = byte >= 0xa0 ? `; in Latin-1 it is "${String.fromCharCode(byte)}"` : '';
  throw new TextError(
    `the text is not UTF-8: line ${line}, column ${column} has the byte 0x${byte.toString(16)}${latin1Hint}. Save it as UTF-8`,
  );
}

function firstInvalid(bytes: Buffer): number {
  let at = 0;
  while (at < bytes.length) {
    const first = bytes[at]!;
    const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (length > 1 && !isUtf8(bytes.subarray(at, at + length))) return at;
    at += length;
  }
  return at;
}
