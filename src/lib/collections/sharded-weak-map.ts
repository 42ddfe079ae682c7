/**
 * A WeakMap for hundreds of thousands of keys. A growing WeakMap rehashes all its entries at once, which takes tens of
 * milliseconds, so this one is split into shards by a hash that the caller supplies.
 */

/** This is a prime, so that evenly spaced hashes are spread over all shards. */
const partsCount = 61;

export class WideWeakMap<K extends WeakKey, V> {
  readonly #parts: WeakMap<K, V>[] = [];

  /** @param hash a stable, well-distributed number for the key, such as {@link hashName}. */
  get(key: K, number: number): V | undefined {
    return this.#parts[number % partsCount]?.get(key);
  }

  set(key: K, number: number, value: V): void {
    (this.#parts[number % partsCount] ??= new WeakMap()).set(key, value);
  }
}

/** Returns a 24-bit hash of a name. */
export function numberOfName(name: string): number {
  let number = 0;
  for (let at = 0; at < name.length; at++) number = (number * 31 + name.charCodeAt(at)) & 0xffffff;
  return number;
}
