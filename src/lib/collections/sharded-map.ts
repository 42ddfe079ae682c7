/**
 * A Map for hundreds of thousands of keys. One that grows moves all it holds at once, for tens of milliseconds; this
 * one begins another when it is full.
 */

/** Keys of one part: moving half as many takes a few milliseconds. */
const partKeysMax = 32 * 1024;

export class WideMap<K, V extends object | true> {
  readonly #parts = [new Map<K, V>()];
  /** Where a key was found last: its neighbours are mostly asked for next. */
  #near = this.#parts[0]!;

  get size(): number {
    return (this.#parts.length - 1) * partKeysMax + this.#parts.at(-1)!.size;
  }

  /** In the order in which they were added. */
  *values(): Generator<V, void> {
    for (const part of this.#parts) yield* part.values();
  }

  get(key: K): V | undefined {
    return this.#parts.at(-1)!.get(key) ?? this.#near.get(key) ?? this.#search(key);
  }

  /** @param key none that is there already. */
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

/** The same for a Set. */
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
