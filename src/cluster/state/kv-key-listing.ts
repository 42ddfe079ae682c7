/** Lists key names for KV requests with the `?keys` parameter. */
import type { ByteString } from '../../base/lib/index.ts';

/**
 * With a separator, each key is truncated after the first separator that follows the prefix, and duplicates are
 * removed. The generator yields after each key.
 */
export function* listKeyNames(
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
