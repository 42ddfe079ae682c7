/**
 * Builds the response cache's key from a query packet. The key omits what resolvers vary in every query: the ID, the
 * letter case of the name (DNS 0x20) and the cookie (RFC 7873).
 */
import { headerBytes, recordType } from './wire/message.ts';

/**
 * The maximum size of a cacheable query, in bytes. It fits the longest name plus the EDNS cookie, subnet and padding.
 */
const queryBytesMax = 512;
const labelBytesMax = 63;
/** The size of the type and class after the question's name. */
export const questionTailBytes = 4;
/** The size of an OPT record without its options. */
const optHeadBytes = 11;
const optionHeadBytes = 4;
const cookieOption = 10;
const [upperA, upperZ, caseBit] = [0x41, 0x5a, 0x20];

const scratch = Buffer.allocUnsafeSlow(queryBytesMax);

/**
 * Returns the offset after the question's name, or -1 if the name is truncated or compressed. Such a query is not
 * cached.
 */
export function questionNameEnd(packet: Buffer): number {
  let at = headerBytes;
  while (at < packet.length && packet[at] !== 0) {
    if (packet[at]! > labelBytesMax) return -1;
    at += packet[at]! + 1;
  }
  return at + 1 + questionTailBytes <= packet.length ? at + 1 : -1;
}

/**
 * Returns the cache key of a query, or undefined if the query cannot be cached.
 *
 * Queries that share a key must get the same response, apart from the question. Name compression makes this depend on
 * letter case: a response can point only to the labels at the end of the question that are in lower case. The key
 * therefore includes the offset at which those labels begin.
 * @param nameEnd The result of {@link questionNameEnd}.
 * @param ignoresCase Whether the key ignores the case of the name. It must be false if responses repeat the name
 * instead of pointing to the question.
 */
export function queryKeyOf(packet: Buffer, nameEnd: number, ignoresCase: boolean): string | undefined {
  if (nameEnd < 0 || packet.length > queryBytesMax) return undefined;
  const optStart = nameEnd + questionTailBytes;
  const isCookieOnly = hasOnlyCookie(packet, optStart);
  const end = isCookieOnly ? optStart + optHeadBytes : packet.length;
  for (let at = 2; at < end; at++) scratch[at] = packet[at]!;
  if (isCookieOnly) scratch.writeUInt16BE(0, end - 2);
  let lowerCaseFrom = 0;
  const foldedEnd = ignoresCase ? nameEnd - 1 : headerBytes;
  for (let label = headerBytes; label < foldedEnd;) {
    const next = label + packet[label]! + 1;
    for (let at = label + 1; at < next; at++) {
      if (packet[at]! < upperA || packet[at]! > upperZ) continue;
      scratch[at] = packet[at]! | caseBit;
      lowerCaseFrom = next;
    }
    label = next;
  }
  // The query ID is not part of the key. Its two bytes are overwritten with the offset at which the name's trailing
  // lower-case labels begin.
  scratch.writeUInt16BE(lowerCaseFrom, 0);
  return scratch.toString('latin1', 0, end);
}

/** Returns a copy of a query without the cookie that its key omits. */
export function withoutCookie(packet: Buffer, nameEnd: number): Buffer {
  const optStart = nameEnd + questionTailBytes;
  if (!hasOnlyCookie(packet, optStart)) return Buffer.from(packet);
  const copy = Buffer.from(packet.subarray(0, optStart + optHeadBytes));
  copy.writeUInt16BE(0, copy.length - 2);
  return copy;
}

/**
 * Returns whether the rest of the packet, from `start`, is one OPT record with a DNS cookie as its only option. The
 * agent ignores cookies.
 */
function hasOnlyCookie(packet: Buffer, start: number): boolean {
  const optionBytes = packet.length - start - optHeadBytes;
  return (
    optionBytes >= optionHeadBytes &&
    packet[start] === 0 &&
    packet.readUInt16BE(start + 1) === recordType.OPT &&
    packet.readUInt16BE(start + optHeadBytes - 2) === optionBytes &&
    packet.readUInt16BE(start + optHeadBytes) === cookieOption &&
    packet.readUInt16BE(start + optHeadBytes + 2) === optionBytes - optionHeadBytes
  );
}
