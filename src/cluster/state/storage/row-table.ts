/**
 * A generic table with one unique key, used for intentions, config entries and similar records. The table also stores
 * the Raft index of its last write. Table watchers are notified of every write, and row watchers only of writes to
 * their row.
 */
import { frozenList } from '../../../base/lib/index.ts';
import type { IndexRows } from './index-rows.ts';
import { OrderedMap } from './ordered-map.ts';
import type { Transaction } from './transaction.ts';

interface RowTableOptions<T> {
  /** Returns a second unique key. */
  readonly nameOf?: (row: T) => string;
  /** Is called after each write and each rollback, so that the caller can update its own indexes. */
  readonly onReplace?: (before: T | undefined, after: T | undefined) => void;
}

export class RowTable<T> {
  readonly #name: string;
  readonly #rows: IndexRows;
  readonly #keyOf: (row: T) => string;
  readonly #byKey = new OrderedMap<T>();
  readonly #nameOf: RowTableOptions<T>['nameOf'];
  readonly #onReplace: RowTableOptions<T>['onReplace'];
  /** Maps the second unique key of each row (see `nameOf`) to its primary key. */
  readonly #named = new Map<string, string>();
  #list: readonly T[] | undefined;

  /**
   * @param name the name of the table, which is also the key under which its last Raft index is stored.
   * @param keyOf returns the normalized key of a row.
   */
  constructor(
    name: string,
    rows: IndexRows,
    keyOf: (row: T) => string,
    { nameOf, onReplace }: RowTableOptions<T> = {},
  ) {
    this.#name = name;
    this.#rows = rows;
    this.#keyOf = keyOf;
    this.#nameOf = nameOf;
    this.#onReplace = onReplace;
  }

  /** All rows in key order. The array is cached until a row changes. */
  get list(): readonly T[] {
    return (this.#list ??= frozenList(this.#byKey.values()));
  }

  /** A point-in-time view of all rows, for iteration in time slices. Creating it is O(1). */
  get snapshotRows(): Iterable<T> {
    return this.#byKey.snapshotValues();
  }

  /** The index of the last write, or 1 if there was none. */
  get index(): number {
    return Math.max(1, this.#rows.get(this.#name));
  }

  get(key: string): T | undefined {
    return this.#byKey.get(key);
  }

  getByName(name: string): T | undefined {
    const key = this.#named.get(name);
    return key === undefined ? undefined : this.#byKey.get(key);
  }

  /** Rows whose keys begin with `prefix`, in key order. */
  ofPrefix(prefix: string): readonly T[] {
    const found: T[] = [];
    this.#byKey.forPrefix(prefix, (row) => {
      found.push(row);
    });
    return found;
  }

  /** The watch key for any change to the table. */
  get watchKey(): string {
    return `table:${this.#name}`;
  }

  /** Returns the watch key of one row, which need not exist. */
  rowWatchKey(key: string): string {
    return `table:${this.#name}:${key}`;
  }

  put(tx: Transaction, row: T): void {
    const key = this.#keyOf(row);
    this.#write(tx, key, row);
  }

  /** Does nothing when there is no such row. */
  remove(tx: Transaction, key: string): void {
    if (this.#byKey.has(key)) this.#write(tx, key, undefined);
  }

  #write(tx: Transaction, key: string, row: T | undefined): void {
    const before = this.#byKey.get(key);
    this.#replace(key, row);
    tx.onRollback(() => this.#replace(key, before));
    this.#rows.bump(tx, this.#name);
    tx.touch(this.watchKey);
    tx.touch(this.rowWatchKey(key));
  }

  #replace(key: string, row: T | undefined): void {
    const before = this.#byKey.get(key);
    if (this.#nameOf !== undefined) {
      // Another row may now use this row's old name, so the name's entry is deleted only if it still points to this
      // row.
      if (before !== undefined && this.#named.get(this.#nameOf(before)) === key)
        this.#named.delete(this.#nameOf(before));
      if (row !== undefined) this.#named.set(this.#nameOf(row), key);
    }
    if (row === undefined) this.#byKey.delete(key);
    else this.#byKey.set(key, row);
    this.#list = undefined;
    this.#onReplace?.(before, row);
  }
}
