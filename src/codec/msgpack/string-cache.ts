/**
 * Short texts come again and again: "dc1", "passing", a node's name in each of its checks. Finding the string of the last
 * time costs less than making one, and records that are kept share it.
 */

/** Names, addresses and UUIDs (bytes). */
export const recentTextBytesMax = 40;
/** A power of two. A text takes the place of the one with the same hash, so there are never more. */
const places = 4096;

const texts: string[] = Array.from({ length: places }, () => '');

/** The bytes as text; undefined unless they are ASCII, which all encodings read alike. */
export function recentText(bytes: Buffer, start: number, length: number): string | undefined {
  let hash = 0;
  for (let i = 0; i < length; i++) {
    const byte = bytes[start + i]!;
    if (byte > 0x7f) return undefined;
    hash = (hash * 31 + byte) & (places - 1);
  }
  const known = texts[hash]!;
  if (known.length === length) {
    let same = 0;
    while (same < length && known.charCodeAt(same) === bytes[start + same]) same++;
    if (same === length) return known;
  }
  return (texts[hash] = bytes.toString('latin1', start, start + length));
}
