/**
 * A WeakMap for hundreds of thousands of keys. One that grows moves all it holds at once, for tens of milliseconds; this
 * one is many small ones, each for the keys of some numbers.
 */

/** A prime: numbers at any distance from each other fall into all parts. */
const partsCount = 61;

export class WideWeakMap<K extends WeakKey, V> {
  readonly #parts: WeakMap<K, V>[] = [];

  /** @param number always the same for a key, and one that few keys share: see {@link numberOfName}. */
  get(key: K, number: number): V | undefined {
    return this.#parts[number % partsCount]?.get(key);
  }

  set(key: K, number: number, value: V): void {
    (this.#parts[number % partsCount] ??= new WeakMap()).set(key, value);
  }
}

/** A number that few names share. */
export function numberOfName(name: string): number {
  let number = 0;
  for (let at = 0; at < name.length; at++) number = (number * 31 + name.charCodeAt(at)) & 0xffffff;
  return number;
}
