/**
 * A map ordered by key, with ranges and an O(1) copy: a B+ tree whose copies share their pages until written.
 * Everything that is listed in order (nodes, instances, checks, KV keys) lives in one.
 */
import sortedBTree from 'sorted-btree';

type BTree<V> = InstanceType<typeof sortedBTree.default<string, V>>;
// The package is CommonJS: some loaders hand out its `default`, others the exports object around it.
const exported = sortedBTree as { readonly default?: typeof sortedBTree.default };
const BTree = exported.default ?? (sortedBTree as unknown as typeof sortedBTree.default);

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

const codeUnitMax = 0xffff;

/** The range of the keys that begin with `prefix`, as the tree's range methods take it. */
function rangeOf<V>(tree: BTree<V>, prefix: string): readonly [low: string, high: string, includeHigh: boolean] {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const unit = prefix.charCodeAt(at);
    if (unit < codeUnitMax) return [prefix, prefix.slice(0, at) + String.fromCharCode(unit + 1), false];
  }
  const highest = tree.maxKey() ?? prefix;
  return [prefix, highest < prefix ? prefix : highest, true];
}

/** What is listed in order: a map, or a part of one. */
export interface Ordered<V> {
  /** Whether there are so many. */
  holds(count: number): boolean;
  get(key: string): V | undefined;
  /** Values in key order, as a new array. */
  values(): V[];
  /** Values in key order as they are at this call, to be gone through when there is time. */
  valuesOfNow(): Iterable<V>;
}

export class OrderedMap<V> implements Ordered<V> {
  /**
   * From the second key on. Most maps never get one (the checks of an instance, the instances at an address), and a tree
   * takes 500 bytes.
   */
  #tree: BTree<V> | undefined;
  /** Until then. */
  #onlyKey: string | undefined;
  #onlyValue: V | undefined;

  get size(): number {
    return this.#tree?.size ?? (this.#onlyKey === undefined ? 0 : 1);
  }

  holds(count: number): boolean {
    return this.size >= count;
  }

  get(key: string): V | undefined {
    return key === this.#onlyKey ? this.#onlyValue : this.#tree?.get(key);
  }

  has(key: string): boolean {
    return this.#tree?.has(key) ?? key === this.#onlyKey;
  }

  set(key: string, value: V): void {
    if (this.#tree === undefined && (this.#onlyKey ?? key) === key) this.#keepOnly(key, value);
    else this.#grown().set(key, value);
  }

  delete(key: string): boolean {
    if (key !== this.#onlyKey) return this.#tree?.delete(key) ?? false;
    this.#keepOnly(undefined, undefined);
    return true;
  }

  values(): V[] {
    return this.#tree?.valuesArray() ?? (this.#onlyKey === undefined ? [] : [this.#onlyValue as V]);
  }

  /** Values in key order, one by one. The map must not be changed meanwhile; a copy is not. */
  eachValue(): IterableIterator<V> {
    return (this.#tree ?? this.values()).values();
  }

  /** O(1), as {@link clone}. */
  valuesOfNow(): Iterable<V> {
    const copy = this.clone();
    return { [Symbol.iterator]: () => copy.eachValue() };
  }

  /** Pairs in key order, one by one. The map must not be changed meanwhile; a copy is not. */
  [Symbol.iterator](): IterableIterator<[string, V]> {
    return this.#tree?.entries() ?? this.#onlyPairs().values();
  }

  /** Calls `visit` in key order. The map must not be changed meanwhile. */
  forEach(visit: (value: V, key: string) => void): void {
    this.#tree?.forEachPair((key, value) => {
      visit(value, key);
    });
    if (this.#onlyKey !== undefined) visit(this.#onlyValue as V, this.#onlyKey);
  }

  /** The same for the keys that begin with `prefix`: costs what it finds. */
  forPrefix(prefix: string, visit: (value: V, key: string) => void): void {
    const tree = this.#grown();
    tree.forRange(...rangeOf(tree, prefix), (key, value) => {
      visit(value, key);
    });
  }

  /** The part whose keys begin with `prefix`, as it is whenever it is looked at. */
  under(prefix: string): Ordered<V> {
    return {
      holds: (count) => {
        let found = 0;
        const tree = this.#grown();
        tree.forRange(...rangeOf(tree, prefix), () => (++found < count ? undefined : { break: found }));
        return found >= count;
      },
      get: (key) => this.get(key),
      values: () => {
        const values: V[] = [];
        this.forPrefix(prefix, (value) => {
          values.push(value);
        });
        return values;
      },
      valuesOfNow: () => valuesUnder(prefix, this.#grown().clone()),
    };
  }

  /** Up to `limit` values whose keys begin with `prefix`. */
  firstOfPrefix(prefix: string, limit: number): V[] {
    const tree = this.#grown();
    // The tree gives one more than it is asked for.
    const pairs = tree.getRange(...rangeOf(tree, prefix), limit);
    return pairs.slice(0, limit).map(([, value]) => value);
  }

  /** A copy that later writes do not reach. O(1); the first writes afterwards copy the pages they touch. */
  clone(): OrderedMap<V> {
    const copy = new OrderedMap<V>();
    copy.#tree = this.#tree?.clone();
    copy.#keepOnly(this.#onlyKey, this.#onlyValue);
    return copy;
  }

  /** The tree, made now if there is none. */
  #grown(): BTree<V> {
    if (this.#tree === undefined) {
      this.#tree = new BTree<string, V>(this.#onlyPairs(), compare);
      this.#keepOnly(undefined, undefined);
    }
    return this.#tree;
  }

  #onlyPairs(): [string, V][] {
    return this.#onlyKey === undefined ? [] : [[this.#onlyKey, this.#onlyValue as V]];
  }

  #keepOnly(key: string | undefined, value: V | undefined): void {
    this.#onlyKey = key;
    this.#onlyValue = value;
  }
}

function* valuesUnder<V>(prefix: string, tree: BTree<V>): Generator<V, void> {
  for (const [key, value] of tree.entries(prefix)) {
    if (!key.startsWith(prefix)) return;
    yield value;
  }
}
