// oxlint-disable-next-line no-control-regex -- the separator and the escape character are control characters
const reserved = /[\0\x01]/;

/**
 * Joins two strings into one map key. Different pairs give different keys, keys sort by `first` and then by `rest`, and
 * `joinKey(first, '')` is a prefix of exactly the keys with that `first`. For more parts, pass a joined key as `rest`.
 */
export function joinKey(first: string, rest: string): string {
  const escaped = reserved.test(first) ? first.replaceAll('\x01', '\x01\x02').replaceAll('\0', '\x01\x01') : first;
  return `${escaped}\0${rest}`;
}
