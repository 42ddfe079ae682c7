/**
 * A copy-on-write B+ tree with string keys. A clone takes constant time. Removing a range of keys detaches whole
 * subtrees, so its cost does not depend on the number of keys in the range.
 */

/** The maximum number of keys in a node. A larger node makes the tree lower, but a write copies more after a clone. */
const nodeKeysMax = 32;
/** Two neighbours with at most this many keys are merged. The margin keeps the next insert from splitting them. */
const mergedKeysMax = 24;

/** The keys from `low` up to `high`. Without `high`, the range extends to the last key. */
export interface KeyRange {
  readonly low: string;
  readonly high?: string;
  readonly includesHigh?: boolean;
}

interface NodeOf<IsLeaf, Item> {
  /** Only the tree with this ID may change the node. Any other tree copies it first. */
  readonly owner: number;
  readonly isLeaf: IsLeaf;
  /** The key of each value in a leaf, or the highest key of each child in a branch. */
  keys: string[];
  items: Item[];
  /** The number of values in the subtree. */
  size: number;
}

type Leaf<V> = NodeOf<true, V>;
type Branch<V> = NodeOf<false, TreeNode<V>>;
type TreeNode<V> = Leaf<V> | Branch<V>;

let lastOwner = 0;
const emptyLeaf: Leaf<never> = { owner: lastOwner, isLeaf: true, keys: [], items: [], size: 0 };

export class BTree<V> {
  #owner = ++lastOwner;
  #root: TreeNode<V> = emptyLeaf;

  get size(): number {
    return this.#root.size;
  }

  get(key: string): V | undefined {
    let node = this.#root;
    for (;;) {
      const at = lowerBound(node.keys, key);
      if (at === node.keys.length) return undefined;
      if (node.isLeaf) return node.keys[at] === key ? node.items[at] : undefined;
      node = node.items[at]!;
    }
  }

  set(key: string, value: V): void {
    const root = (this.#root = this.#writable(this.#root));
    this.#insert(root, key, value);
    if (root.keys.length <= nodeKeysMax) return;
    const items = [root, this.#splitOff(root)];
    this.#root = { owner: this.#owner, isLeaf: false, keys: items.map(highestKey), items, size: sizeOf(items) };
  }

  /** @returns the number of removed keys. */
  deleteRange(range: KeyRange): number {
    let root = this.#writable(this.#root);
    const removed = this.#remove(root, range);
    while (!root.isLeaf && root.items.length <= 1) root = root.items[0] ?? emptyLeaf;
    this.#root = root;
    return removed;
  }

  /** Calls `visit` in key order until it returns false. The tree must not be changed meanwhile. */
  forRange(range: KeyRange, visit: (value: V, key: string) => boolean | void): void {
    visitRange(this.#root, range, visit);
  }

  /** Iterates lazily over the range in key order. The tree must not change meanwhile; use a clone if it might. */
  *map<R>(range: KeyRange, resultOf: (value: V, key: string) => R): Generator<R, void> {
    for (const { keys, items } of leavesOf(this.#root, range)) {
      for (let at = lowerBound(keys, range.low), end = endOf(keys, range); at < end; at++) {
        yield resultOf(items[at]!, keys[at]!);
      }
    }
  }

  clone(): BTree<V> {
    const copy = new BTree<V>();
    copy.#root = this.#root;
    // The existing nodes are shared from now on, so this tree gives up its ownership of them.
    this.#owner = ++lastOwner;
    return copy;
  }

  #writable(node: TreeNode<V>): TreeNode<V> {
    return node.owner === this.#owner ? node : this.#copy(node, 0, node.size);
  }

  /** Returns a new node with the items from position `from`, which hold `size` values. */
  #copy({ isLeaf, keys, items }: TreeNode<V>, from: number, size: number): TreeNode<V> {
    return { owner: this.#owner, isLeaf, keys: keys.slice(from), items: items.slice(from), size } as TreeNode<V>;
  }

  #writableChild(node: Branch<V>, at: number): TreeNode<V> {
    return (node.items[at] = this.#writable(node.items[at]!));
  }

  /**
   * Writes the key below `node`, which may then have one key too many.
   * @returns whether the key is new.
   */
  #insert(node: TreeNode<V>, key: string, value: V): boolean {
    const { keys } = node;
    let at = lowerBound(keys, key);
    let isNew: boolean;
    if (node.isLeaf) {
      isNew = at === keys.length || keys[at] !== key;
      if (isNew) {
        keys.splice(at, 0, key);
        node.items.splice(at, 0, value);
      } else {
        // The equal key is replaced too, because the value usually holds the same string and the old copy can be freed.
        keys[at] = key;
        node.items[at] = value;
      }
    } else {
      if (at === keys.length) at--;
      const child = this.#writableChild(node, at);
      isNew = this.#insert(child, key, value);
      if (child.keys.length > nodeKeysMax) {
        const right = this.#splitOff(child);
        keys.splice(at + 1, 0, highestKey(right));
        node.items.splice(at + 1, 0, right);
      }
      keys[at] = highestKey(child);
    }
    if (isNew) node.size++;
    return isNew;
  }

  /** Moves the upper half of a node into a new node. */
  #splitOff(node: TreeNode<V>): TreeNode<V> {
    const half = node.keys.length >> 1;
    const lowerSize = node.isLeaf ? half : sizeOf(node.items.slice(0, half));
    const right = this.#copy(node, half, node.size - lowerSize);
    // The arrays are copied, because a shortened array would keep its capacity.
    node.keys = node.keys.slice(0, half);
    node.items = node.items.slice(0, half);
    node.size = lowerSize;
    return right;
  }

  #remove(node: TreeNode<V>, range: KeyRange): number {
    const from = lowerBound(node.keys, range.low);
    const end = endOf(node.keys, range);
    let removed = 0;
    if (node.isLeaf) {
      removed = end - from;
      node.keys.splice(from, removed);
      node.items.splice(from, removed);
    } else if (from < node.keys.length) {
      // Only the first and the last of the affected children can have keys outside the range.
      if (end > from) {
        node.keys.splice(from + 1, end - from - 1);
        removed += sizeOf(node.items.splice(from + 1, end - from - 1));
        if (from + 1 < node.keys.length) removed += this.#removeFromChild(node, from + 1, range);
      }
      removed += this.#removeFromChild(node, from, range);
      for (let at = from + 1; at >= Math.max(0, from - 1); at--) this.#mergeWithNext(node, at);
    }
    node.size -= removed;
    return removed;
  }

  #removeFromChild(node: Branch<V>, at: number, range: KeyRange): number {
    const child = this.#writableChild(node, at);
    const removed = this.#remove(child, range);
    if (child.size > 0) node.keys[at] = highestKey(child);
    else {
      node.keys.splice(at, 1);
      node.items.splice(at, 1);
    }
    return removed;
  }

  #mergeWithNext(node: Branch<V>, at: number): void {
    if (at + 1 >= node.items.length) return;
    const next = node.items[at + 1]!;
    if (node.items[at]!.keys.length + next.keys.length > mergedKeysMax) return;
    const merged = this.#writableChild(node, at);
    merged.keys.push(...next.keys);
    // Neighbours are on the same level, so their items have the same type.
    (merged.items as unknown[]).push(...next.items);
    merged.size += next.size;
    node.keys.splice(at, 1);
    node.items.splice(at + 1, 1);
  }
}

function highestKey<V>({ keys }: TreeNode<V>): string {
  return keys[keys.length - 1]!;
}

function sizeOf<V>(nodes: readonly TreeNode<V>[]): number {
  return nodes.reduce((sum, { size }) => sum + size, 0);
}

/** Returns the position of the first key that is not less than `key`. */
function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the position of the first key after the range. */
function endOf(keys: readonly string[], { high, includesHigh = false }: KeyRange): number {
  if (high === undefined) return keys.length;
  const at = lowerBound(keys, high);
  return includesHigh && at < keys.length && keys[at] === high ? at + 1 : at;
}

/** @returns false if `visit` has ended the iteration. */
function visitRange<V>(node: TreeNode<V>, range: KeyRange, visit: (value: V, key: string) => boolean | void): boolean {
  const { keys } = node;
  const end = endOf(keys, range);
  let at = range.low === '' ? 0 : lowerBound(keys, range.low);
  if (node.isLeaf) {
    for (; at < end; at++) if (visit(node.items[at]!, keys[at]!) === false) return false;
  } else {
    for (; at <= end && at < keys.length; at++) if (!visitRange(node.items[at]!, range, visit)) return false;
  }
  return true;
}

function* leavesOf<V>(node: TreeNode<V>, range: KeyRange): Generator<Leaf<V>, void> {
  if (node.isLeaf) {
    yield node;
    return;
  }
  for (const child of node.items.slice(lowerBound(node.keys, range.low), endOf(node.keys, range) + 1)) {
    yield* leavesOf(child, range);
  }
}
