/**
 * Filters results by node metadata, tags and filter expressions. Filtering does not change the result's index.
 *
 * Filtered lists are cached per input list, so a repeated request on unchanged state returns the same array object.
 * This keeps other caches valid, because they use that array as their key.
 */
import { compileFilter, type Filter, FilterError } from '../../base/codec/index.ts';
import type { Clock } from '../../base/interfaces/index.ts';
import { filterSliced, runSliced } from '../../base/lib/index.ts';
import { CallError, type FilterFields, type Node } from '../../base/model/index.ts';

/** The maximum number of cached results per input list. The cache is cleared when it is full. */
const selectionsMax = 32;
/** The maximum number of compiled expressions per record type. The cache is cleared when it is full. */
const filtersMax = 256;
/**
 * The maximum length of a cached key or expression, in characters. Together with the limits on the number of entries,
 * it bounds the memory of both caches.
 */
const cachedKeyLengthMax = 1024;

type Selected<T> = readonly T[] | Promise<readonly T[]>;

const selections = new WeakMap<readonly unknown[], Map<string, Selected<unknown>>>();
/** A filter with regular expressions can take megabytes, so it is cached only until the next full garbage collection. */
const filters = new WeakMap<FilterFields, Map<string, Filter | WeakRef<Filter>>>();

/**
 * Returns the rows for which `keep` is true. The result is a promise if filtering takes more than one time slice.
 * @param key The key under which the result is cached. It must include every value that `keep` depends on, except the
 * row. With "", all rows are returned.
 */
export function select<T>(clock: Clock, rows: readonly T[], key: string, keep: (row: T) => boolean): Selected<T> {
  if (key === '') return rows;
  if (key.length > cachedKeyLengthMax) return runSliced(clock, filterSliced(rows, keep));
  let cache = selections.get(rows);
  if (cache === undefined) selections.set(rows, (cache = new Map()));
  const found = cache.get(key);
  if (found !== undefined) return found as Selected<T>;
  const selected = runSliced(clock, filterSliced(rows, keep));
  if (cache.size >= selectionsMax) cache.clear();
  cache.set(key, selected);
  if (selected instanceof Promise) {
    selected.then(
      (rest) => cache.set(key, rest),
      () => cache.delete(key),
    );
  }
  return selected;
}

/**
 * Compiles an expression to a predicate. Returns undefined for an empty expression.
 * @throws CallError with Consul's message.
 */
export function filterOf(clock: Clock, expression: string | undefined, fields: FilterFields): Filter | undefined {
  if (!expression) return undefined;
  let cache = filters.get(fields);
  if (cache === undefined) filters.set(fields, (cache = new Map()));
  const entry = cache.get(expression);
  const found = entry instanceof WeakRef ? entry.deref() : entry;
  if (found !== undefined) {
    found.renew();
    return found;
  }
  const compiled = withCallError(() => compileFilter(expression, fields, clock));
  const filter = Object.assign((record: object) => withCallError(() => compiled(record)), {
    renew: () => compiled.renew(),
    hasPatterns: compiled.hasPatterns,
  });
  if (expression.length > cachedKeyLengthMax) return filter;
  if (cache.size >= filtersMax) cache.clear();
  cache.set(expression, filter.hasPatterns ? new WeakRef(filter) : filter);
  return filter;
}

/**
 * Runs `filter` and converts its FilterError to a CallError.
 * @throws CallError if the expression is invalid or its evaluation exceeds the work limit.
 */
function withCallError<T>(filter: () => T): T {
  try {
    return filter();
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    throw new CallError(`Failed to create boolean expression evaluator: ${error.message}`, { cause: error });
  }
}

type MetaFilters = Readonly<Record<string, string>> | null | undefined;

/** Returns the filters as key/value pairs, or undefined if there are none. */
export function metaPairs(filters: MetaFilters): readonly (readonly [string, string])[] | undefined {
  if (!filters) return undefined;
  const pairs = Object.entries(filters);
  return pairs.length === 0 ? undefined : pairs;
}

/** Returns whether the metadata contains every pair. */
export function hasPairs(meta: Node['Meta'], pairs: readonly (readonly [string, string])[]): boolean {
  return meta !== null && pairs.every(([key, value]) => Object.hasOwn(meta, key) && meta[key] === value);
}

/** Returns whether a service has every requested tag, ignoring case. */
export function hasTags(tags: readonly string[] | null, wanted: readonly string[]): boolean {
  if (wanted.length === 0) return true;
  const own = new Set(tags?.map((tag) => tag.toLowerCase()));
  return wanted.every((tag) => own.has(tag.toLowerCase()));
}
