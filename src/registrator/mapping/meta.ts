/**
 * Builds service metadata within Consul's limits. Consul rejects the whole registration if one pair is invalid. This
 * module corrects or drops the pair and adds a note, so the service is still registered.
 */
import { metaKeys } from '../reconcile/ownership-metadata.ts';

/** Consul's limits on the key size and value size in bytes, and on the number of pairs per service. */
const keyBytesMax = 128;
const valueBytesMax = 512;
const pairsMax = 64;
/** Consul reserves the keys with this prefix. */
const reservedPrefix = 'consul-';

export interface MetaResult {
  readonly meta: Record<string, string>;
  readonly notes: readonly string[];
}

/**
 * @param wanted The user's pairs with their sources. A later pair overrides an earlier one with the same key.
 * @param own The ownership pairs. They are always valid and take priority if there are too many pairs.
 */
export function buildMeta(
  wanted: readonly { readonly key: string; readonly value: string; readonly source: string }[],
  own: Readonly<Record<string, string>>,
): MetaResult {
  const notes: string[] = [];
  const meta: Record<string, string> = {};
  for (const { key: rawKey, value: rawValue, source } of wanted) {
    const key = rawKey.replaceAll(/[^A-Za-z0-9_-]/g, '_');
    if (key === '') {
      notes.push(`${source}: not added to the metadata: the key is empty; use SERVICE_<KEY>=value`);
      continue;
    }
    if (key.length > keyBytesMax) {
      notes.push(`${source}: not added to the metadata: the key is longer than ${keyBytesMax} characters`);
      continue;
    }
    if (key.startsWith(reservedPrefix)) {
      notes.push(
        `${source}: not added to the metadata: keys that start with "${reservedPrefix}" are reserved; rename it`,
      );
      continue;
    }
    // `__proto__` stays reserved, because assigning it would not create a property.
    if (Object.hasOwn(own, key) || key === metaKeys.networkOwner || key === '__proto__') {
      notes.push(`${source}: not added to the metadata: the key "${key}" is reserved by Portolan; rename it`);
      continue;
    }
    if (key !== rawKey)
      notes.push(`${source}: metadata key "${rawKey}" was changed to "${key}"; keys may contain only A-Z a-z 0-9 _ -`);
    const value = truncateToBytes(rawValue, valueBytesMax);
    if (value !== rawValue) notes.push(`${source}: metadata value truncated to ${valueBytesMax} bytes`);
    meta[key] = value;
  }
  const keys = Object.keys(meta).sort();
  const capacity = pairsMax - Object.keys(own).length;
  if (keys.length > capacity) {
    const dropped = keys.slice(capacity);
    for (const key of dropped) delete meta[key];
    notes.push(`metadata is limited to ${pairsMax} pairs; dropped ${dropped.join(', ')}`);
  }
  return { meta: { ...meta, ...own }, notes };
}

/** Returns the longest prefix of `text` that has at most `bytes` bytes in UTF-8. */
export function truncateToBytes(text: string, bytes: number): string {
  if (Buffer.byteLength(text) <= bytes) return text;
  const buffer = Buffer.from(text);
  let end = bytes;
  // Skip back over UTF-8 continuation bytes (10xxxxxx) to the start of the character.
  while (end > 0 && (buffer[end]! & 0xc0) === 0x80) end--;
  return buffer.subarray(0, end).toString();
}
