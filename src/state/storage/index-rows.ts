/**
 * The index of an answer tells a watcher whether anything it can see has changed. Rows hold the log index of the last
 * write per table, per service and per kind; clients see them, so they move exactly as the peer's do.
 */
import { OrderedMap } from './ordered-map.ts';
import type { Transaction } from './transaction.ts';

export interface IndexRow {
  /** As last written: `nodes`, `service.web`. */
  readonly Key: string;
  readonly Value: number;
}

export const serviceLastExtinction = 'service_last_extinction';
export const serviceRow = (name: string): string => `service.${name}`;
/** `typical` stands for the empty kind. */
export const kindRow = (kind: string): string => `service_kind.${kind === '' ? 'typical' : kind}`;

export class IndexRows {
  /** By lower-cased key: names compare without regard to case. */
  readonly #rows = new Map<string, IndexRow>();
  /** The same in order, for snapshots. */
  readonly #inOrder = new OrderedMap<IndexRow>();

  #highest = 0;

  /** While a snapshot is restored a row only rises: records stand in order of names, not of indexes. */
  restoring = false;

  /** 0 when the row was never written. */
  get(key: string): number {
    return this.#rows.get(key)?.Value ?? this.#rows.get(key.toLowerCase())?.Value ?? 0;
  }

  /** The greatest of the rows. */
  max(...keys: readonly string[]): number {
    let value = 0;
    for (const key of keys) value = Math.max(value, this.get(key));
    return value;
  }

  /** The greatest that any row has had; there are as many rows as names of services, so it is kept. */
  get highest(): number {
    return this.#highest;
  }

  /** Moves the row to the transaction's index. */
  move(tx: Transaction, key: string): void {
    this.set(tx, key, tx.index);
  }

  /** Moves the row to a value that is not the transaction's index. */
  set(tx: Transaction, key: string, value: number): void {
    const lower = key.toLowerCase();
    const before = this.#rows.get(lower);
    if (before?.Value === value && before.Key === key) return;
    if (this.restoring && (before?.Value ?? 0) > value) return;
    const highest = this.#highest;
    this.#put(lower, { Key: key, Value: value });
    tx.onRollback(() => {
      this.#putBack(lower, before);
      this.#highest = highest;
    });
  }

  /** Takes over a row of a snapshot, which is right whatever the records have made of it. */
  restore(row: IndexRow): void {
    this.#put(row.Key.toLowerCase(), Object.freeze(row));
  }

  delete(tx: Transaction, key: string): void {
    const lower = key.toLowerCase();
    const before = this.#rows.get(lower);
    if (before === undefined) return;
    this.#putBack(lower, undefined);
    tx.onRollback(() => this.#putBack(lower, before));
  }

  /** All rows as they are at this call, ordered by key; costs nothing until they are gone through. */
  all(): Iterable<IndexRow> {
    return this.#inOrder.valuesOfNow();
  }

  #put(lower: string, row: IndexRow): void {
    this.#highest = Math.max(this.#highest, row.Value);
    this.#rows.set(lower, row);
    this.#inOrder.set(lower, row);
  }

  #putBack(lower: string, before: IndexRow | undefined): void {
    if (before !== undefined) return this.#put(lower, before);
    this.#rows.delete(lower);
    this.#inOrder.delete(lower);
  }
}
