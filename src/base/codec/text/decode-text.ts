/**
 * Decodes the bytes of a hand-written file. Windows editors and shells write a byte-order mark or UTF-16, and both are
 * detected. Other encodings cannot be detected, so invalid UTF-8 is rejected with its position, unless the caller
 * accepts a fallback to Latin-1.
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

/** The characters of Windows-1252 for the bytes 0x80 to 0x9f, which are control characters in Latin-1. */
const windowsCharacters = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ';

/** Receives a description of the first byte that is not valid UTF-8. */
type OnLatin1 = (problem: string) => void;

/**
 * Decodes the bytes of a text file.
 * @param onLatin1 a callback that enables a fallback. With it, bytes that are not valid UTF-8 are read as Latin-1
 * instead of being rejected.
 * @throws TextError
 */
export function decodeText(bytes: Uint8Array, onLatin1?: OnLatin1): string {
  const text = decode(bytes, onLatin1);
  // Convert classic Mac line endings (CR only), which some spreadsheets still write. Otherwise the whole file would be
  // read as one line, which is often a comment.
  return text.includes('\r') && !text.includes('\n') ? text.replaceAll('\r', '\n') : text;
}

function decode(bytes: Uint8Array, onLatin1: OnLatin1 | undefined): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (beginsWith(bytes, [0xef, 0xbb, 0xbf])) return fromUtf8(buffer.subarray(3), onLatin1);
  if (beginsWith(bytes, [0xff, 0xfe, 0, 0]) || beginsWith(bytes, [0, 0, 0xfe, 0xff])) {
    throw new TextError('the text is encoded in UTF-32. Save it as UTF-8');
  }
  if (beginsWith(bytes, [0xff, 0xfe])) return fromUtf16(buffer.subarray(2), false);
  if (beginsWith(bytes, [0xfe, 0xff])) return fromUtf16(buffer.subarray(2), true);
  // Detect UTF-16 without a byte-order mark: the file starts with an ASCII character, so exactly one of its first two
  // bytes is zero.
  if (bytes.length > 1 && bytes.length % 2 === 0 && (bytes[0] === 0) !== (bytes[1] === 0)) {
    return fromUtf16(buffer, bytes[0] === 0);
  }
  return fromUtf8(buffer, onLatin1);
}

function fromUtf16(bytes: Buffer, bigEndian: boolean): string {
  if (bytes.length % 2 !== 0)
    throw new TextError('the text is encoded in UTF-16 and ends in the middle of a character. Save it as UTF-8');
  return (bigEndian ? Buffer.from(bytes).swap16() : bytes).toString('utf16le');
}

function fromUtf8(bytes: Buffer, onLatin1: OnLatin1 | undefined): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  const at = nextInvalid(bytes, 0);
  const before = bytes.subarray(0, at).toString('utf8');
  const line = before.split('\n').length;
  const column = before.length - before.lastIndexOf('\n');
  const byte = bytes[at]!;
  const latin1Hint = byte >= 0xa0 ? `; in Latin-1 it is "${String.fromCharCode(byte)}"` : '';
  const problem = `the text is not UTF-8: line ${line}, column ${column} has the byte 0x${byte.toString(16)}${latin1Hint}`;
  // A zero byte indicates a binary file, which is rejected even if the caller accepts Latin-1.
  if (onLatin1 === undefined || bytes.includes(0)) throw new TextError(`${problem}. Save it as UTF-8`);
  onLatin1(problem);
  return fromMixedEncodings(bytes);
}

/**
 * Decodes valid UTF-8 sequences as UTF-8 and all other bytes as Windows-1252, because a file that was edited on several
 * systems can contain both encodings.
 */
function fromMixedEncodings(bytes: Buffer): string {
  let text = '';
  for (let start = 0; start < bytes.length;) {
    const end = nextInvalid(bytes, start);
    text += bytes.toString('utf8', start, end);
    const byte = bytes[end];
    if (byte !== undefined) text += windowsCharacters[byte - 0x80] ?? String.fromCharCode(byte);
    start = end + 1;
  }
  return text;
}

/** Returns the offset of the next byte that is not valid UTF-8, or the length if there is none. */
function nextInvalid(bytes: Buffer, start: number): number {
  let at = start;
  while (at < bytes.length) {
    const first = bytes[at]!;
    const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (length > 1 && !isUtf8(bytes.subarray(at, at + length))) return at;
    at += length;
  }
  return at;
}
