/**
 * Caches the values of an ordered map as a frozen array of rows. Readers receive the same array until a row changes.
 * After a change, a short list is rebuilt, while a long list reuses its unchanged rows. Long lists can be built in
 * steps, so that they do not block the event loop.
 */
import { frozenList, runSync, sortSliced } from '../../../base/lib/index.ts';
import type { Ordered } from './ordered-map.ts';

/** The shared empty result. */
export const noRows: readonly never[] = Object.freeze([]);

/** Maps a value to its row, and a row back to its key in the map. */
export interface RowMapping<V, R> {
  readonly rowOf: (value: V) => R;
  readonly keyOf: (row: R) => string;
  /**
   * Builds a value's row incrementally, so that the later `rowOf` call does not block the event loop. It is needed only
   * for rows that contain long lists.
   */
  readonly prebuild?: (value: V) => Generator<void, void>;
}

/** The minimum length of a list that is built in steps. Shorter lists take a fraction of a millisecond. */
export const longListMin = 1000;
/**
 * A cached long list is discarded once 1/`discardRatio` of its rows have changed. Otherwise the set of changed keys
 * would keep growing for a list that is never read again.
 */
const discardRatio = 4;
/**
 * The maximum number of changes that are applied to a long list one at a time. Each of them copies the list, which
 * takes about 0.5 ms. More changes than this are merged in a single pass.
 */
const fewChangesMax = 8;
/** The number of unchanged rows that one step copies. A step takes a few microseconds. */
const rowsPerStep = 512;

export class ListCache<V, R> {
  readonly #values: Ordered<V>;
  readonly #mapping: RowMapping<V, R>;
  #rows: readonly R[] | undefined;
  /** The keys that have changed since the list was built. They are tracked only for long lists. */
  #changed: Set<string> | undefined;
  /** The build in progress, which all waiting readers share, and the keys that have changed since it started. */
  #pendingBuild: { readonly work: Generator<void, void>; readonly changed: Set<string> } | undefined;

  constructor(values: Ordered<V>, mapping: RowMapping<V, R>) {
    this.#values = values;
    this.#mapping = mapping;
  }

  get rows(): readonly R[] {
    this.#refresh();
    return this.#rows!;
  }

  #refresh(): void {
    if (this.#rows === undefined) {
      this.#setRows(this.#values.values().map(this.#mapping.rowOf));
    } else if (this.#changed !== undefined && this.#changed.size > 0) {
      if (this.#changed.size <= fewChangesMax) this.#setRows(this.#patched(this.#rows, this.#changed));
      else runSync(this.#refreshSteps(new Set()));
    }
  }

  /** Records that a row was added, removed or changed. */
  touch(key: string): void {
    this.#pendingBuild?.changed.add(key);
    if (this.#rows === undefined) return;
    this.#changed?.add(key);
    if (this.#changed !== undefined && this.#changed.size * discardRatio < this.#rows.length) return;
    this.#rows = undefined;
    this.#changed = undefined;
  }

  /**
   * Builds or updates a long list incrementally, so that the event loop is not blocked. The map may change during this
   * work, and {@link rows} applies those changes afterwards.
   * @returns undefined if the work is small enough to do at once.
   */
  prebuild(): Generator<void, void> | undefined {
    if (this.#rows === undefined) {
      if (this.#values.hasAtLeast(longListMin)) return this.#continueBuild();
      return this.#mapping.prebuild && this.#prebuildRows(this.#values.values());
    }
    if (this.#changed === undefined || this.#changed.size === 0) return undefined;
    return this.#changed.size > fewChangesMax ? this.#continueBuild() : this.#patchSteps(this.#changed);
  }

  /**
   * Applies a few changes to the list, which copies the list. A response may need several lists, so this method yields
   * before and after the copy to let the event loop run.
   */
  *#patchSteps(changed: Iterable<string>): Generator<void, void> {
    if (this.#mapping.prebuild !== undefined) yield* this.#prebuildRows(this.#valuesAt(changed));
    yield;
    this.#refresh();
    yield;
  }

  *#continueBuild(): Generator<void, void> {
    if (this.#pendingBuild === undefined) {
      const changed = new Set<string>();
      this.#pendingBuild = { work: this.#refreshSteps(changed), changed };
    }
    const next = this.#pendingBuild;
    // The loop also ends if `#pendingBuild` changes, which means that another reader has built the list synchronously
    // in the meantime.
    while (this.#pendingBuild === next && next.work.next().done !== true) yield;
  }

  /** @param changed collects the keys that change during the build. */
  *#refreshSteps(changed: Set<string>): Generator<void, void> {
    const rows =
      this.#rows === undefined
        ? yield* this.#buildSteps()
        : yield* this.#mergeSteps(this.#rows, this.#changed ?? noRows);
    this.#setRows(rows, changed);
  }

  *#buildSteps(): Generator<void, readonly R[]> {
    const rows: R[] = [];
    for (const value of this.#values.snapshotValues()) {
      yield* this.#mapping.prebuild?.(value) ?? noRows;
      rows.push(this.#mapping.rowOf(value));
      yield;
    }
    return rows;
  }

  *#mergeSteps(rows: readonly R[], changed: Iterable<string>): Generator<void, readonly R[]> {
    const { keyOf } = this.#mapping;
    const merged: R[] = [];
    let at = 0;
    for (const key of [...(yield* sortSliced([...changed], (a, b) => (a < b ? -1 : 1))), undefined]) {
      for (const end = key === undefined ? rows.length : lowerBound(rows, key, keyOf, at); at < end; at++) {
        merged.push(rows[at]!);
        if (at % rowsPerStep === 0) yield;
      }
      if (key === undefined) break;
      if (at < rows.length && keyOf(rows[at]!) === key) at++;
      for (const value of this.#valuesAt([key])) {
        yield* this.#mapping.prebuild?.(value) ?? noRows;
        merged.push(this.#mapping.rowOf(value));
      }
      yield;
    }
    return merged;
  }

  #patched(rows: readonly R[], changed: Iterable<string>): readonly R[] {
    const { rowOf, keyOf } = this.#mapping;
    let patched = rows;
    for (const key of changed) {
      const at = lowerBound(patched, key, keyOf, 0);
      const isListed = at < patched.length && keyOf(patched[at]!) === key;
      patched = patched.toSpliced(at, isListed ? 1 : 0, ...this.#valuesAt([key]).map(rowOf));
    }
    return patched;
  }

  /**
   * Builds the long lists inside each value's row incrementally, so that the later `rowOf` calls do not block the event
   * loop.
   */
  *#prebuildRows(values: readonly V[]): Generator<void, void> {
    for (const value of values) {
      yield* this.#mapping.prebuild!(value);
      yield;
    }
  }

  /** Returns the values of the keys that still exist. */
  #valuesAt(keys: Iterable<string>): V[] {
    return [...keys].map((key) => this.#values.get(key)).filter((value) => value !== undefined);
  }

  /** @param changed the keys that have changed since the build of `rows` started. */
  #setRows(rows: readonly R[], changed?: Set<string>): void {
    this.#rows = rows.length === 0 ? noRows : frozenList(rows);
    const hasChanged = changed !== undefined && changed.size > 0;
    this.#changed = hasChanged ? changed : rows.length < longListMin ? undefined : new Set();
    this.#pendingBuild = undefined;
  }
}

/** Returns the position of the first row whose key is not less than `key`. */
function lowerBound<R>(rows: readonly R[], key: string, keyOf: (row: R) => string, from: number): number {
  let low = from;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keyOf(rows[middle]!) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
