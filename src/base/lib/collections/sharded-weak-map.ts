/**
 * A WeakMap for hundreds of thousands of keys. A growing WeakMap rehashes all its entries at once, which takes tens of
 * milliseconds, so this one is split into shards by a hash that the caller supplies.
 */

/** The number of shards. It is a prime, so that evenly spaced hashes are spread over all shards. */
const shardCount = 61;

export class ShardedWeakMap<K extends WeakKey, V> {
  readonly #shards: WeakMap<K, V>[] = [];

  /** @param hash a stable, well-distributed number for the key, such as {@link hashName}. */
  get(key: K, hash: number): V | undefined {
    return this.#shards[hash % shardCount]?.get(key);
  }

  set(key: K, hash: number, value: V): void {
    (this.#shards[hash % shardCount] ??= new WeakMap()).set(key, value);
  }
}

/** Returns a 24-bit hash of a name. */
export function hashName(name: string): number {
  let hash = 0;
  for (let at = 0; at < name.length; at++) hash = (hash * 31 + name.charCodeAt(at)) & 0xffffff;
  return hash;
}
