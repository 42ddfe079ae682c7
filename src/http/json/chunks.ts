/**
 * Encodes large JSON arrays and objects one record at a time. The concatenated chunks equal the output of a single
 * encoding pass.
 */
import { encodeGoJson, encodeGoJsonString } from '../../codec/index.ts';
import { inOnePiece, numberOfName, WideWeakMap } from '../../lib/index.ts';
import type { WithLayout } from '../response.ts';

type Pieces = Generator<string, undefined>;

/** A large field of a record, which is encoded in chunks. */
export type Long = (layout: WithLayout, depth: number) => Pieces;

interface TextsOptions<T> {
  /** See {@link WideWeakMap.get}. The default is the record's `ModifyIndex`. */
  readonly numberOf?: (record: T) => number;
  /**
   * Returns the fields of a record that is too large to encode at once, some of them as {@link ChunkedField}. Returns
   * null for other records.
   */
  readonly longView?: (record: T) => Readonly<Record<string, unknown>> | null;
  /**
   * Whether compact JSON is cached (the default). Disable this for tiny records that may be created for a single
   * response, because clearing hundreds of thousands of dead weak entries prolongs garbage collection.
   */
  readonly areKept?: boolean;
}

/**
 * The number of records per list whose JSON is cached. V8 scans weak maps during a GC pause: with the JSON of 100,000
 * services, each major GC blocked the event loop for 40 to 120 ms, compared with 15 ms without it.
 */
const keptOfListMax = 10_000;

/** Encodes one kind of record and, unless disabled, caches its compact JSON. */
export class Texts<T extends object> {
  readonly #view: (record: T) => unknown;
  readonly #longView: (record: T) => Readonly<Record<string, unknown>> | null;
  readonly #compact = new WideWeakMap<T, string>();
  readonly #areKept: boolean;
  readonly numberOf: (record: T) => number;

  constructor(
    view: (record: T) => unknown,
    { numberOf = writeOf, longView = () => null, areKept = true }: TextsOptions<T> = {},
  ) {
    this.#areKept = areKept;
    this.#view = view;
    this.#longView = longView;
    this.numberOf = numberOf;
  }

  /** @param number null if the record's JSON must not be cached. */
  *pieces(before: string, record: T, number: number | null, layout: WithLayout, depth: number): Pieces {
    const fields = this.#longView(record);
    if (fields !== null) {
      yield before;
      yield* fieldPieces(fields, layout, depth);
    } else yield this.#piece(before, record, number, layout, depth);
  }

  #piece(before: string, record: T, number: number | null, { pretty }: WithLayout, depth: number): string {
    if (pretty) return before + prettyAt(depth, this.#view(record));
    if (!this.#areKept || number === null) return before + encodeGoJson(this.#view(record));
    let text = this.#compact.get(record, number);
    if (text === undefined) {
      text = inOnePiece(encodeGoJson(this.#view(record)));
      this.#compact.set(record, number, text);
    }
    return before + text;
  }
}

const writeOf = ({ ModifyIndex = 0 }: { readonly ModifyIndex?: number }): number => ModifyIndex;

/**
 * Pretty-prints a value at the given depth. Newlines occur only between values, because those in strings are escaped.
 */
function prettyAt(depth: number, value: unknown): string {
  return encodeGoJson(value, { pretty: true })
    .slice(0, -1)
    .replaceAll('\n', `\n${indent.repeat(depth)}`);
}

const indent = '    ';

/** Returns the whitespace before each element and before the closing bracket of a non-empty container. */
export function gaps({ pretty }: WithLayout, depth: number): { readonly inner: string; readonly outer: string } {
  if (!pretty) return { inner: '', outer: '' };
  const outer = `\n${indent.repeat(depth)}`;
  return { inner: outer + indent, outer };
}

export function* listPieces<T extends object>(
  list: Iterable<T>,
  texts: Texts<T>,
  layout: WithLayout,
  depth: number,
): Pieces {
  const { inner, outer } = gaps(layout, depth);
  let before = `[${inner}`;
  let count = 0;
  for (const record of list) {
    yield* texts.pieces(before, record, count++ < keptOfListMax ? texts.numberOf(record) : null, layout, depth + 1);
    before = `,${inner}`;
  }
  yield before.startsWith('[') ? '[]' : `${outer}]`;
}

/** Encodes a list without caching. */
export function unkeptList<T extends object>(list: Iterable<T>, view: (record: T) => unknown): Long {
  const texts = new Texts(view, { areKept: false });
  return (layout, depth) => listPieces(list, texts, layout, depth);
}

export function* mapPieces<T extends object>(
  records: NamedRecords<T>,
  texts: Texts<T>,
  layout: WithLayout,
  depth: number,
  keep: (record: T) => boolean = () => true,
): Pieces {
  const { inner, outer } = gaps(layout, depth);
  const colon = layout.pretty ? ': ' : ':';
  let before = `{${inner}`;
  let count = 0;
  for (const [name, record] of records) {
    if (keep(record)) {
      const text = before + encodeGoJsonString(name) + colon;
      yield* texts.pieces(text, record, count++ < keptOfListMax ? numberOfName(name) : null, layout, depth + 1);
      before = `,${inner}`;
    } else yield '';
  }
  yield before.startsWith('{') ? '{}' : `${outer}}`;
}

/** Encodes an object in which some fields are {@link ChunkedField}. At least one field must be defined. */
export function* fieldPieces(fields: Readonly<Record<string, unknown>>, layout: WithLayout, depth: number): Pieces {
  const { inner, outer } = gaps(layout, depth);
  const colon = layout.pretty ? ': ' : ':';
  let before = `{${inner}`;
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    const text = before + encodeGoJsonString(name) + colon;
    if (typeof value === 'function') {
      yield text;
      yield* (value as Long)(layout, depth + 1);
    } else yield text + (layout.pretty ? prettyAt(depth + 1, value) : encodeGoJson(value));
    before = `,${inner}`;
  }
  yield `${outer}}`;
}

export function* withEnd(pieces: Pieces, { pretty }: WithLayout): Pieces {
  yield* pieces;
  if (pretty) yield '\n';
}

export function* textPieces<T extends string>(
  list: readonly T[],
  textOf: (value: T) => string,
  { inner, outer }: ReturnType<typeof gaps>,
): Pieces {
  let before = `[${inner}`;
  for (const value of list) {
    yield before + encodeGoJsonString(textOf(value));
    before = `,${inner}`;
  }
  yield before.startsWith('[') ? '[]' : `${outer}]`;
}

/** Records with their names, sorted by name. */
export type NamedRecords<T> = Iterable<readonly [name: string, record: T]>;
