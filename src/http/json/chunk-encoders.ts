/**
 * Encodes large JSON arrays and objects one record at a time. The concatenated chunks equal the output of a single
 * encoding pass.
 */
import { encodeGoJson, encodeGoJsonString } from '../../base/codec/index.ts';
import { CacheBudget, flattenString, hashName, type WeakCache } from '../../base/lib/index.ts';
import type { JsonLayout } from '../response.ts';

export type Chunks = Generator<string, undefined>;

/** A large field of a record, which is encoded in chunks. */
export type ChunkedField = (layout: JsonLayout, depth: number) => Chunks;

interface RecordEncoderOptions<T> {
  /**
   * Returns a number that determines which of the cache's internal maps (shards) stores the record's JSON. The
   * default is `ModifyIndex`.
   */
  readonly shardHashOf?: (record: T) => number;
  /**
   * Returns the fields of a record that is too large to encode at once, some of them as {@link ChunkedField}. Returns
   * null for other records.
   */
  readonly chunkedView?: (record: T) => Readonly<Record<string, unknown>> | null;
  /**
   * Whether compact JSON is cached (the default). Disable this for tiny records that may be created for a single
   * response, because removing hundreds of thousands of unused WeakMap entries prolongs garbage collection.
   */
  readonly isCached?: boolean;
}

/**
 * The number of records per list whose JSON is cached. V8 scans weak maps during a GC pause: with the JSON of 100,000
 * services, each major GC blocked the event loop for 40 to 120 ms, compared with 15 ms without it.
 */
const cachedPerListMax = 10_000;
/** The total size of the cached JSON of all records, in bytes. It holds the longest list of typical instances. */
const budget = new CacheBudget(32 * 1024 * 1024);
/** The size of a cache entry without its text, in bytes. */
const textOverheadBytes = 64;
const bytesOfText = ({ length }: string): number => textOverheadBytes + length;

/** Encodes one kind of record and, unless disabled, caches its compact JSON. */
export class RecordEncoder<T extends object> {
  readonly #view: (record: T) => unknown;
  readonly #chunkedView: (record: T) => Readonly<Record<string, unknown>> | null;
  readonly #compact: WeakCache<T, string> | undefined;
  readonly shardHashOf: (record: T) => number;

  constructor(
    view: (record: T) => unknown,
    { shardHashOf = modifyIndexOf, chunkedView = () => null, isCached = true }: RecordEncoderOptions<T> = {},
  ) {
    this.#compact = isCached ? budget.createCache(bytesOfText) : undefined;
    this.#view = view;
    this.#chunkedView = chunkedView;
    this.shardHashOf = shardHashOf;
  }

  /**
   * Yields the prefix `before`, followed by the record's JSON.
   * @param number The hash that selects the record's cache shard, or null to skip the cache.
   */
  *chunks(before: string, record: T, number: number | null, layout: JsonLayout, depth: number): Chunks {
    const fields = this.#chunkedView(record);
    if (fields !== null) {
      yield before;
      yield* fieldChunks(fields, layout, depth);
    } else yield this.#chunk(before, record, number, layout, depth);
  }

  #chunk(before: string, record: T, number: number | null, layout: JsonLayout, depth: number): string {
    if (layout.pretty) return before + prettyAt(depth, this.#view(record));
    if (this.#compact === undefined || number === null || layout.skipsCache === true) {
      return before + encodeGoJson(this.#view(record));
    }
    let text = this.#compact.get(record, number);
    if (text === undefined) {
      text = flattenString(encodeGoJson(this.#view(record)));
      this.#compact.set(record, text, number);
    }
    return before + text;
  }
}

const modifyIndexOf = ({ ModifyIndex = 0 }: { readonly ModifyIndex?: number }): number => ModifyIndex;

/**
 * Pretty-prints a value at the given depth by indenting after every newline. This cannot alter a string, because JSON
 * escapes the newlines in strings.
 */
function prettyAt(depth: number, value: unknown): string {
  return encodeGoJson(value, { pretty: true })
    .slice(0, -1)
    .replaceAll('\n', `\n${indent.repeat(depth)}`);
}

const indent = '    ';

/** Returns the whitespace before each element and before the closing bracket of a non-empty container. */
export function whitespaceOf(
  { pretty }: JsonLayout,
  depth: number,
): { readonly inner: string; readonly outer: string } {
  if (!pretty) return { inner: '', outer: '' };
  const outer = `\n${indent.repeat(depth)}`;
  return { inner: outer + indent, outer };
}

export function* listChunks<T extends object>(
  list: Iterable<T>,
  texts: RecordEncoder<T>,
  layout: JsonLayout,
  depth: number,
): Chunks {
  const { inner, outer } = whitespaceOf(layout, depth);
  let before = `[${inner}`;
  let count = 0;
  for (const record of list) {
    yield* texts.chunks(
      before,
      record,
      count++ < cachedPerListMax ? texts.shardHashOf(record) : null,
      layout,
      depth + 1,
    );
    before = `,${inner}`;
  }
  yield before.startsWith('[') ? '[]' : `${outer}]`;
}

/** Encodes a list without caching. */
export function uncachedList<T extends object>(list: Iterable<T>, view: (record: T) => unknown): ChunkedField {
  const texts = new RecordEncoder(view, { isCached: false });
  return (layout, depth) => listChunks(list, texts, layout, depth);
}

export function* mapChunks<T extends object>(
  records: NamedRecords<T>,
  texts: RecordEncoder<T>,
  layout: JsonLayout,
  depth: number,
  keep: (record: T) => boolean = () => true,
): Chunks {
  const { inner, outer } = whitespaceOf(layout, depth);
  const colon = layout.pretty ? ': ' : ':';
  let before = `{${inner}`;
  let count = 0;
  for (const [name, record] of records) {
    if (keep(record)) {
      const text = before + encodeGoJsonString(name) + colon;
      yield* texts.chunks(text, record, count++ < cachedPerListMax ? hashName(name) : null, layout, depth + 1);
      before = `,${inner}`;
    } else yield '';
  }
  yield before.startsWith('{') ? '{}' : `${outer}}`;
}

/** Encodes an object in which some fields are {@link ChunkedField}. At least one field must be defined. */
export function* fieldChunks(fields: Readonly<Record<string, unknown>>, layout: JsonLayout, depth: number): Chunks {
  const { inner, outer } = whitespaceOf(layout, depth);
  const colon = layout.pretty ? ': ' : ':';
  let before = `{${inner}`;
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    const text = before + encodeGoJsonString(name) + colon;
    if (typeof value === 'function') {
      yield text;
      yield* (value as ChunkedField)(layout, depth + 1);
    } else yield text + (layout.pretty ? prettyAt(depth + 1, value) : encodeGoJson(value));
    before = `,${inner}`;
  }
  yield `${outer}}`;
}

export function* withFinalNewline(chunks: Chunks, { pretty }: JsonLayout): Chunks {
  yield* chunks;
  if (pretty) yield '\n';
}

export function* stringChunks<T extends string>(
  list: readonly T[],
  textOf: (value: T) => string,
  { inner, outer }: ReturnType<typeof whitespaceOf>,
): Chunks {
  let before = `[${inner}`;
  for (const value of list) {
    yield before + encodeGoJsonString(textOf(value));
    before = `,${inner}`;
  }
  yield before.startsWith('[') ? '[]' : `${outer}]`;
}

/** Records with their names, sorted by name. */
export type NamedRecords<T> = Iterable<readonly [name: string, record: T]>;
