/**
 * Builds service metadata within Consul's limits. Consul rejects the whole registration if one pair is invalid. This
 * module corrects or drops the pair and adds a note, so the service is still registered.
 */
import { callMetaKeys, ownershipMetaKeys } from '../../../base/model/index.ts';

/** Consul's limits on the key size and value size in bytes, and on the number of pairs per service. */
const keyBytesMax = 128;
export const valueBytesMax = 512;
const pairsMax = 64;
/** Consul reserves the keys with this prefix. */
const reservedPrefix = 'consul-';
/** The keys that only some services have. `__proto__` is reserved, because assigning it would not create a property. */
const reservedKeys: ReadonlySet<string> = new Set([
  ownershipMetaKeys.networkOwner,
  ...Object.values(callMetaKeys),
  '__proto__',
]);

export interface MetaResult {
  readonly meta: Record<string, string>;
  readonly notes: readonly string[];
}

/**
 * @param wanted The user's pairs with their sources. A later pair overrides an earlier one with the same key.
 * @param own The ownership pairs. They are always valid and take priority if there are too many pairs.
 * @param call The pairs for calls by name, the most important one first. Without priority, they get only the room that
 * the user's pairs leave.
 */
export function buildMeta(
  wanted: readonly { readonly key: string; readonly value: string; readonly source: string }[],
  own: Readonly<Record<string, string>>,
  call: { readonly pairs: Readonly<Record<string, string>>; readonly hasPriority: boolean },
): MetaResult {
  const notes: string[] = [];
  const meta: Record<string, string> = {};
  for (const { key: rawKey, value: rawValue, source } of wanted) {
    const key = rawKey.replaceAll(/[^A-Za-z0-9_-]/g, '_');
    const problem = whyKeyIsInvalid(key, own);
    if (problem !== undefined) {
      notes.push(`${source}: not added to the metadata: ${problem}`);
      continue;
    }
    if (key !== rawKey)
      notes.push(`${source}: metadata key "${rawKey}" was changed to "${key}"; keys may contain only A-Z a-z 0-9 _ -`);
    const value = truncateToBytes(rawValue, valueBytesMax);
    if (value !== rawValue) notes.push(`${source}: metadata value truncated to ${valueBytesMax} bytes`);
    meta[key] = value;
  }
  // A truncated name could equal another one, so it is omitted.
  const callPairs = Object.entries(call.pairs).filter(([, value]) => Buffer.byteLength(value) <= valueBytesMax);
  const [userKeys, callKeys] = [Object.keys(meta).sort(), callPairs.map(([key]) => key)];
  Object.assign(meta, Object.fromEntries(callPairs));
  const keys = call.hasPriority ? [...callKeys, ...userKeys] : [...userKeys, ...callKeys];
  const capacity = pairsMax - Object.keys(own).length;
  if (keys.length > capacity) {
    const dropped = keys.slice(capacity);
    for (const key of dropped) delete meta[key];
    notes.push(`metadata is limited to ${pairsMax} pairs; dropped ${dropped.join(', ')}`);
  }
  return { meta: { ...meta, ...own }, notes };
}

function whyKeyIsInvalid(key: string, own: Readonly<Record<string, string>>): string | undefined {
  if (key === '') return 'the key is empty; use SERVICE_<KEY>=value';
  if (key.length > keyBytesMax) return `the key is longer than ${keyBytesMax} characters`;
  if (key.startsWith(reservedPrefix)) return `keys that start with "${reservedPrefix}" are reserved; rename it`;
  if (Object.hasOwn(own, key) || reservedKeys.has(key)) return `the key "${key}" is reserved by Portolan; rename it`;
  return undefined;
}

/** Adds the pairs that fit and whose keys are unused. The others get no note, because the user has not asked for them. */
export function withOptionalPairs(
  meta: Readonly<Record<string, string>>,
  pairs: Readonly<Record<string, string>>,
): Record<string, string> {
  const added = Object.entries(pairs)
    .filter(([key, value]) => !Object.hasOwn(meta, key) && Buffer.byteLength(value) <= valueBytesMax)
    .slice(0, pairsMax - Object.keys(meta).length);
  return { ...meta, ...Object.fromEntries(added) };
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
