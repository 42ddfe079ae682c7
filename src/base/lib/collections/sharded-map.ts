/**
 * A Map for hundreds of thousands of keys. When a built-in Map of that size grows, it rehashes all its entries at once,
 * which takes tens of milliseconds. This class avoids that pause by storing the entries in several smaller Maps
 * (shards).
 */

/**
 * The maximum number of keys in one shard. At this size, the largest rehash moves half of the keys and takes a few
 * milliseconds.
 */
const shardKeysMax = 32 * 1024;

export class ShardedMap<K, V extends object | true> {
  readonly #shards = [new Map<K, V>()];
  /** The shard in which the last lookup found its key. The next lookup is usually for a key in the same shard. */
  #lastHit = this.#shards[0]!;

  get size(): number {
    return (this.#shards.length - 1) * shardKeysMax + this.#shards.at(-1)!.size;
  }

  /** Iterates in insertion order. */
  *values(): Generator<V, void> {
    for (const shard of this.#shards) yield* shard.values();
  }

  get(key: K): V | undefined {
    return this.#shards.at(-1)!.get(key) ?? this.#lastHit.get(key) ?? this.#search(key);
  }

  /** @param key must not be in the map yet. */
  add(key: K, value: V): void {
    if (this.#shards.at(-1)!.size >= shardKeysMax) this.#shards.push(new Map());
    this.#shards.at(-1)!.set(key, value);
  }

  #search(key: K): V | undefined {
    for (const shard of this.#shards) {
      const value = shard.get(key);
      if (value === undefined) continue;
      this.#lastHit = shard;
      return value;
    }
    return undefined;
  }
}

/** A Set that is sharded like {@link ShardedMap}. */
export class ShardedSet<K> {
  readonly #keys = new ShardedMap<K, true>();

  get size(): number {
    return this.#keys.size;
  }

  has(key: K): boolean {
    return this.#keys.get(key) === true;
  }

  add(key: K): void {
    if (!this.has(key)) this.#keys.add(key, true);
  }
}
