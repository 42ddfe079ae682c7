/**
 * A Map for hundreds of thousands of keys. A growing Map rehashes all its entries at once, which takes tens of
 * milliseconds, so this one starts a new shard when the current one is full.
 */

/** The capacity of one shard. Rehashing half this many keys takes a few milliseconds. */
const partKeysMax = 32 * 1024;

export class WideMap<K, V extends object | true> {
  readonly #parts = [new Map<K, V>()];
  /** The shard of the last search hit. The next lookup is usually for a neighboring key. */
  #near = this.#parts[0]!;

  get size(): number {
    return (this.#parts.length - 1) * partKeysMax + this.#parts.at(-1)!.size;
  }

  /** Iterates in insertion order. */
  *values(): Generator<V, void> {
    for (const part of this.#parts) yield* part.values();
  }

  get(key: K): V | undefined {
    return this.#parts.at(-1)!.get(key) ?? this.#near.get(key) ?? this.#search(key);
  }

  /** @param key must not be in the map yet. */
  add(key: K, value: V): void {
    if (this.#parts.at(-1)!.size >= partKeysMax) this.#parts.push(new Map());
    this.#parts.at(-1)!.set(key, value);
  }

  #search(key: K): V | undefined {
    for (const part of this.#parts) {
      const value = part.get(key);
      if (value === undefined) continue;
      this.#near = part;
      return value;
    }
    return undefined;
  }
}

/** A Set that is sharded like {@link ShardedMap}. */
export class WideSet<K> {
  readonly #keys = new WideMap<K, true>();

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
