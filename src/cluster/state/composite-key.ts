// oxlint-disable-next-line no-control-regex -- the separator and the escape character are control characters
const reserved = /[\0\x01]/;

/**
 * Joins two strings into one map key. To join more parts, pass a joined key as `rest`.
 * - Different pairs give different keys.
 * - Keys sort by `first` and then by `rest`.
 * - A search for the prefix `joinKey(first, '')` finds exactly the keys with that `first`.
 */
export function joinKey(first: string, rest: string): string {
  const escaped = reserved.test(first) ? first.replaceAll('\x01', '\x01\x02').replaceAll('\0', '\x01\x01') : first;
  return `${escaped}\0${rest}`;
}
