/** Names of keys, as `?keys` lists them. */
import type { ByteString } from '../lib/index.ts';

/** With a separator, keys are cut after its first occurrence behind the prefix, and each name comes once. Yields. */
export function* namingKeys(
  keys: Iterable<ByteString>,
  prefix: ByteString,
  separator: ByteString,
): Generator<void, readonly ByteString[]> {
  const names: ByteString[] = [];
  for (const key of keys) {
    const at = separator === '' ? -1 : key.indexOf(separator, prefix.length);
    const name = at < 0 ? key : key.slice(0, at + separator.length);
    if (names.at(-1) !== name) names.push(name);
    yield;
  }
  return names;
}
