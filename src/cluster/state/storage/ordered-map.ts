/**
 * A map that is sorted by key, with range queries and O(1) clones. All sorted collections (nodes, instances, checks, KV
 * keys) use it. Values must not be undefined.
 */
import { BTree, type KeyRange } from './b-tree.ts';

const codeUnitMax = 0xffff;
const allKeys: KeyRange = { low: '' };

/** Returns the range of keys that start with `prefix`. */
function rangeOf(prefix: string): KeyRange {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const unit = prefix.charCodeAt(at);
    if (unit < codeUnitMax) return { low: prefix, high: prefix.slice(0, at) + String.fromCharCode(unit + 1) };
  }
  return { low: prefix };
}

const valueOf = <V>(value: V): V => value;
const pairOf = <V>(value: V, key: string): [string, V] => [key, value];

/** A sorted collection: a whole map or a prefix view of one. */
export interface Ordered<V> {
  /** Returns true if there are at least `count` values. */
  hasAtLeast(count: number): boolean;
  get(key: string): V | undefined;
  /** Values in key order, as a new array. */
  values(): V[];
  /** Returns a point-in-time view of the values in key order, which can be iterated later. */
  snapshotValues(): Iterable<V>;
}

export class OrderedMap<V> implements Ordered<V> {
  /**
   * The tree is created only when a second key is added. It takes 500 bytes, and most maps (the checks of an instance,
   * the instances at an address) never have more than one key.
   */
  #tree: BTree<V> | undefined;
  /** The single entry while there is no tree. */
  #onlyKey: string | undefined;
  #onlyValue: V | undefined;

  get size(): number {
    return this.#tree?.size ?? (this.#onlyKey === undefined ? 0 : 1);
  }

  hasAtLeast(count: number): boolean {
    return this.size >= count;
  }

  get(key: string): V | undefined {
    return key === this.#onlyKey ? this.#onlyValue : this.#tree?.get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  set(key: string, value: V): void {
    if (this.#tree === undefined && (this.#onlyKey ?? key) === key) this.#keepOnly(key, value);
    else this.#ensureTree().set(key, value);
  }

  delete(key: string): boolean {
    if (key !== this.#onlyKey) return this.#tree?.deleteRange({ low: key, high: key, includesHigh: true }) === 1;
    this.#keepOnly(undefined, undefined);
    return true;
  }

  /** Deletes the keys that start with `prefix`. The cost does not depend on their number. */
  deletePrefix(prefix: string): void {
    this.#ensureTree().deleteRange(rangeOf(prefix));
  }

  values(): V[] {
    if (this.#tree === undefined) return this.#onlyKey === undefined ? [] : [this.#onlyValue as V];
    return this.#firstValues(allKeys, Infinity);
  }

  /** Iterates over the values in key order. The map must not change during iteration; use a clone if it might. */
  eachValue(): IterableIterator<V> {
    return this.#tree?.map(allKeys, valueOf) ?? this.values().values();
  }

  /** Returns a point-in-time view of the values in O(1), like {@link clone}. */
  snapshotValues(): Iterable<V> {
    const copy = this.clone();
    return { [Symbol.iterator]: () => copy.eachValue() };
  }

  /** Iterates over the entries in key order. The map must not change during iteration; use a clone if it might. */
  [Symbol.iterator](): IterableIterator<[string, V]> {
    if (this.#tree !== undefined) return this.#tree.map(allKeys, pairOf);
    return (this.#onlyKey === undefined ? [] : [pairOf(this.#onlyValue as V, this.#onlyKey)]).values();
  }

  /** Calls `visit` in key order. The map must not be changed meanwhile. */
  forEach(visit: (value: V, key: string) => void): void {
    this.#tree?.forRange(allKeys, (value, key) => {
      visit(value, key);
    });
    if (this.#onlyKey !== undefined) visit(this.#onlyValue as V, this.#onlyKey);
  }

  /** Like {@link forEach} for the keys that start with `prefix`. The cost is proportional to the number of matches. */
  forPrefix(prefix: string, visit: (value: V, key: string) => void): void {
    this.#ensureTree().forRange(rangeOf(prefix), (value, key) => {
      visit(value, key);
    });
  }

  /** Returns a live view of the keys that start with `prefix`. */
  prefixView(prefix: string): Ordered<V> {
    const range = rangeOf(prefix);
    return {
      hasAtLeast: (count) => this.#firstValues(range, count).length >= count,
      get: (key) => this.get(key),
      values: () => this.#firstValues(range, Infinity),
      snapshotValues: () => this.#ensureTree().clone().map(range, valueOf),
    };
  }

  /** Up to `limit` values whose keys begin with `prefix`. */
  firstOfPrefix(prefix: string, limit: number): V[] {
    return this.#firstValues(rangeOf(prefix), limit);
  }

  /** Returns the first key that is not less than `low`. */
  firstKeyFrom(low: string): string | undefined {
    let first: string | undefined;
    this.#ensureTree().forRange({ low }, (_, key) => {
      first = key;
      return false;
    });
    return first;
  }

  /**
   * Returns an independent copy in O(1). The two maps share their tree nodes until a write copies the nodes that it
   * changes.
   */
  clone(): OrderedMap<V> {
    const copy = new OrderedMap<V>();
    copy.#tree = this.#tree?.clone();
    copy.#keepOnly(this.#onlyKey, this.#onlyValue);
    return copy;
  }

  /** Saves the content in O(1), and returns a function that restores it once. */
  checkpoint(): () => void {
    const saved = this.clone();
    return () => {
      this.#tree = saved.#tree;
      this.#keepOnly(saved.#onlyKey, saved.#onlyValue);
    };
  }

  #firstValues(range: KeyRange, limit: number): V[] {
    const values: V[] = [];
    if (limit > 0) this.#ensureTree().forRange(range, (value) => values.push(value) < limit);
    return values;
  }

  /** Returns the tree, and creates it if needed. */
  #ensureTree(): BTree<V> {
    if (this.#tree === undefined) {
      this.#tree = new BTree<V>();
      if (this.#onlyKey !== undefined) this.#tree.set(this.#onlyKey, this.#onlyValue as V);
      this.#keepOnly(undefined, undefined);
    }
    return this.#tree;
  }

  #keepOnly(key: string | undefined, value: V | undefined): void {
    this.#onlyKey = key;
    this.#onlyValue = value;
  }
}
