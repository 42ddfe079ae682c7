import { atOnce } from '../../interfaces/index.ts';
/**
 * The values of an ordered map as one frozen list of rows: the same object until one of them changes. A short list is
 * made anew then. Of a long one only what has changed is, and all others are taken over; the first is made in steps, so
 * that the event loop need not wait for it.
 */
import { frozenList, sorting } from '../../lib/index.ts';
import type { Ordered } from './ordered-map.ts';

/** The answer without rows, everywhere. */
export const noRows: readonly never[] = Object.freeze([]);

/** What is listed of values, and where a row stands in their map. */
export interface Listed<V, R> {
  readonly rowOf: (value: V) => R;
  readonly keyOf: (row: R) => string;
  /** Makes in steps what a row consists of, where that may be long itself. */
  readonly making?: (value: V) => Generator<void, void>;
}

/** Shorter lists are made in a fraction of a millisecond. */
export const longMin = 1000;
/** When one in so many rows has changed, a long list is given up: most of it may never be read again. */
const changedMin = 4;
/** For so many changes a long list is copied, half a millisecond for each; with more it is gone through. */
const fewChangesMax = 8;
/** Rows that are taken over in one step: it takes some microseconds. */
const takenMax = 512;

export class Listing<V, R> {
  readonly #values: Ordered<V>;
  readonly #listed: Listed<V, R>;
  #rows: readonly R[] | undefined;
  /** Of a long list: keys whose rows have changed since it was made. */
  #changed: Set<string> | undefined;
  /** The list that is being made in steps, by all together who wait for it, and what has changed since it was begun. */
  #next: { readonly work: Generator<void, void>; readonly changed: Set<string> } | undefined;

  constructor(values: Ordered<V>, listed: Listed<V, R>) {
    this.#values = values;
    this.#listed = listed;
  }

  get rows(): readonly R[] {
    this.#renew();
    return this.#rows!;
  }

  #renew(): void {
    if (this.#rows === undefined) {
      this.#take(this.#values.values().map(this.#listed.rowOf));
    } else if (this.#changed !== undefined && this.#changed.size > 0) {
      if (this.#changed.size <= fewChangesMax) this.#take(this.#patched(this.#rows, this.#changed));
      else atOnce(this.#renewing(new Set()));
    }
  }

  /** A row has come, gone or changed. */
  touch(key: string): void {
    this.#next?.changed.add(key);
    if (this.#rows === undefined) return;
    this.#changed?.add(key);
    if (this.#changed !== undefined && this.#changed.size * changedMin < this.#rows.length) return;
    this.#rows = undefined;
    this.#changed = undefined;
  }

  /**
   * Makes a long list in steps, or what has changed in it; {@link rows} then makes what changes between them.
   * @returns undefined when that has little to do.
   */
  making(): Generator<void, void> | undefined {
    if (this.#rows === undefined) {
      if (this.#values.holds(longMin)) return this.#goingOn();
      return this.#listed.making && this.#makingParts(this.#values.values());
    }
    if (this.#changed === undefined || this.#changed.size === 0) return undefined;
    return this.#changed.size > fewChangesMax ? this.#goingOn() : this.#patching(this.#changed);
  }

  /** One step, but one of its own: an answer may need several lists. */
  *#patching(changed: Iterable<string>): Generator<void, void> {
    if (this.#listed.making !== undefined) yield* this.#makingParts(this.#valuesAt(changed));
    yield;
    this.#renew();
    yield;
  }

  *#goingOn(): Generator<void, void> {
    if (this.#next === undefined) {
      const changed = new Set<string>();
      this.#next = { work: this.#renewing(changed), changed };
    }
    const next = this.#next;
    // It is another one, or none, when somebody could not wait and has made the list.
    while (this.#next === next && next.work.next().done !== true) yield;
  }

  /** @param changed gets the keys of what changes meanwhile. */
  *#renewing(changed: Set<string>): Generator<void, void> {
    const rows =
      this.#rows === undefined ? yield* this.#listing() : yield* this.#mending(this.#rows, this.#changed ?? noRows);
    this.#take(rows, changed);
  }

  *#listing(): Generator<void, readonly R[]> {
    const rows: R[] = [];
    for (const value of this.#values.valuesOfNow()) {
      yield* this.#listed.making?.(value) ?? noRows;
      rows.push(this.#listed.rowOf(value));
      yield;
    }
    return rows;
  }

  *#mending(rows: readonly R[], changed: Iterable<string>): Generator<void, readonly R[]> {
    const { keyOf } = this.#listed;
    const mended: R[] = [];
    let at = 0;
    for (const key of [...(yield* sorting([...changed], (a, b) => (a < b ? -1 : 1))), undefined]) {
      for (const end = key === undefined ? rows.length : placeOf(rows, key, keyOf, at); at < end; at++) {
        mended.push(rows[at]!);
        if (at % takenMax === 0) yield;
      }
      if (key === undefined) break;
      if (at < rows.length && keyOf(rows[at]!) === key) at++;
      for (const value of this.#valuesAt([key])) {
        yield* this.#listed.making?.(value) ?? noRows;
        mended.push(this.#listed.rowOf(value));
      }
      yield;
    }
    return mended;
  }

  #patched(rows: readonly R[], changed: Iterable<string>): readonly R[] {
    const { rowOf, keyOf } = this.#listed;
    let patched = rows;
    for (const key of changed) {
      const at = placeOf(patched, key, keyOf, 0);
      const isListed = at < patched.length && keyOf(patched[at]!) === key;
      patched = patched.toSpliced(at, isListed ? 1 : 0, ...this.#valuesAt([key]).map(rowOf));
    }
    return patched;
  }

  /** What the rows of some values consist of. */
  *#makingParts(values: readonly V[]): Generator<void, void> {
    for (const value of values) {
      yield* this.#listed.making!(value);
      yield;
    }
  }

  /** Without those that are gone. */
  #valuesAt(keys: Iterable<string>): V[] {
    return [...keys].map((key) => this.#values.get(key)).filter((value) => value !== undefined);
  }

  /** @param changed since the making of `rows` was begun. */
  #take(rows: readonly R[], changed?: Set<string>): void {
    this.#rows = rows.length === 0 ? noRows : frozenList(rows);
    const hasChanged = changed !== undefined && changed.size > 0;
    this.#changed = hasChanged ? changed : rows.length < longMin ? undefined : new Set();
    this.#next = undefined;
  }
}

/** Where the first row stands whose key is not before `key`. */
function placeOf<R>(rows: readonly R[], key: string, keyOf: (row: R) => string, from: number): number {
  let low = from;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keyOf(rows[middle]!) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
