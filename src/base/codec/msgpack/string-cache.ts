/**
 * Caches short decoded strings that recur, such as "dc1", "passing" or the node name in each check. A lookup is cheaper
 * than creating a string, and stored records share the cached one.
 */

/** The maximum size of a cached string in bytes. It covers names, addresses and UUIDs. */
export const cachedStringBytesMax = 40;
/** The cache size, a power of two. A new string replaces the one with the same hash. */
const cacheSize = 4096;

const cache: string[] = Array.from({ length: cacheSize }, () => '');

/**
 * Decodes the bytes through the cache. It returns undefined for non-ASCII bytes, because UTF-8 and Latin-1 decode them
 * differently.
 */
export function cachedString(bytes: Buffer, start: number, length: number): string | undefined {
  let hash = 0;
  for (let i = 0; i < length; i++) {
    const byte = bytes[start + i]!;
    if (byte > 0x7f) return undefined;
    hash = (hash * 31 + byte) & (cacheSize - 1);
  }
  const cached = cache[hash]!;
  if (cached.length === length) {
    let same = 0;
    while (same < length && cached.charCodeAt(same) === bytes[start + same]) same++;
    if (same === length) return cached;
  }
  return (cache[hash] = bytes.toString('latin1', start, start + length));
}
