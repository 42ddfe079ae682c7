/**
 * Index rows hold the log index of the last write for each table, service and service kind. Blocking queries use them
 * to detect changes. Clients see these indexes, so they must rise exactly as they do in Consul.
 */
import { OrderedMap } from './ordered-map.ts';
import type { Transaction } from './transaction.ts';

export interface IndexRow {
  /** The row's key, such as `nodes` or `service.web`, with the letter case that its last write used. */
  readonly Key: string;
  readonly Value: number;
}

export const serviceLastExtinction = 'service_last_extinction';
export const serviceRow = (name: string): string => `service.${name}`;
/**
 * Returns the key of the index row for a service kind. Ordinary services have the empty kind, whose row is named
 * `typical`.
 */
export const kindRow = (kind: string): string => `service_kind.${kind === '' ? 'typical' : kind}`;

export class IndexRows {
  /** Rows by lower-cased key, because names are case-insensitive. */
  readonly #rows = new Map<string, IndexRow>();
  /** The same rows sorted by key, for snapshots. */
  readonly #inOrder = new OrderedMap<IndexRow>();

  #highest = 0;

  /**
   * Whether a snapshot is being restored. During a restore, `set` never lowers a row's value. Snapshot records are
   * ordered by name, so a record with a lower index can follow one with a higher index.
   */
  restoring = false;

  /** Returns 0 if the row was never written. */
  get(key: string): number {
    return this.#rows.get(key)?.Value ?? this.#rows.get(key.toLowerCase())?.Value ?? 0;
  }

  /** Returns the highest value of the given rows. */
  max(...keys: readonly string[]): number {
    let value = 0;
    for (const key of keys) value = Math.max(value, this.get(key));
    return value;
  }

  /**
   * The highest value that any row has had. It is cached, because a scan would visit one row for every service name.
   */
  get highest(): number {
    return this.#highest;
  }

  /** Sets the row to the transaction's index. */
  bump(tx: Transaction, key: string): void {
    this.set(tx, key, tx.index);
  }

  /** Sets the row to an explicit value. */
  set(tx: Transaction, key: string, value: number): void {
    const lower = key.toLowerCase();
    const before = this.#rows.get(lower);
    if (before?.Value === value && before.Key === key) return;
    if (this.restoring && (before?.Value ?? 0) > value) return;
    const highest = this.#highest;
    this.#put(lower, { Key: key, Value: value });
    tx.onRollback(() => {
      this.#putOrDelete(lower, before);
      this.#highest = highest;
    });
  }

  /**
   * Restores an index row from a snapshot. Restoring other records may already have set this row, and the snapshot's
   * value replaces that value.
   */
  restore(row: IndexRow): void {
    this.#put(row.Key.toLowerCase(), Object.freeze(row));
  }

  delete(tx: Transaction, key: string): void {
    const lower = key.toLowerCase();
    const before = this.#rows.get(lower);
    if (before === undefined) return;
    this.#putOrDelete(lower, undefined);
    tx.onRollback(() => this.#putOrDelete(lower, before));
  }

  /** Returns a point-in-time view of all rows, ordered by key. The call is O(1) and the iteration is lazy. */
  all(): Iterable<IndexRow> {
    return this.#inOrder.snapshotValues();
  }

  #put(lower: string, row: IndexRow): void {
    this.#highest = Math.max(this.#highest, row.Value);
    this.#rows.set(lower, row);
    this.#inOrder.set(lower, row);
  }

  #putOrDelete(lower: string, before: IndexRow | undefined): void {
    if (before !== undefined) return this.#put(lower, before);
    this.#rows.delete(lower);
    this.#inOrder.delete(lower);
  }
}
