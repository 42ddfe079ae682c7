/** A secondary index that groups rows by the value of one field. Rows whose value is empty are not indexed. */
import { OrderedMap } from './ordered-map.ts';

export class GroupedRows<T> {
  readonly #groups = new Map<string, OrderedMap<T>>();
  readonly #groupOf: (row: T) => string;
  readonly #keyOf: (row: T) => string;

  constructor(groupOf: (row: T) => string, keyOf: (row: T) => string) {
    this.#groupOf = groupOf;
    this.#keyOf = keyOf;
  }

  size(group: string): number {
    return this.#groups.get(group)?.size ?? 0;
  }

  /** Returns up to `limit` rows of a group in key order, as a new array. */
  rowsOf(group: string, limit = Infinity): T[] {
    return this.#groups.get(group)?.firstOfPrefix('', limit) ?? [];
  }

  /** Records that a row was added, changed or removed. */
  replace(before: T | undefined, after: T | undefined): void {
    if (before !== undefined) {
      const group = this.#groupOf(before);
      this.#groups.get(group)?.delete(this.#keyOf(before));
      if (this.size(group) === 0) this.#groups.delete(group);
    }
    const group = after === undefined ? '' : this.#groupOf(after);
    if (after === undefined || group === '') return;
    const rows = this.#groups.get(group) ?? new OrderedMap<T>();
    this.#groups.set(group, rows);
    rows.set(this.#keyOf(after), after);
  }
}
