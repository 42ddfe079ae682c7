/** JSON of long lists and objects, record by record: joined, the pieces are the text that would be written at once. */
import { encodeGoJson, encodeGoJsonString } from '../../codec/index.ts';
import { inOnePiece, numberOfName, WideWeakMap } from '../../lib/index.ts';
import type { WithLayout } from '../response.ts';

type Pieces = Generator<string, undefined>;

/** Something long within a record, written one by one. */
export type Long = (layout: WithLayout, depth: number) => Pieces;

interface TextsOptions<T> {
  /** See {@link WideWeakMap.get}; by default that of who wrote the record last. */
  readonly numberOf?: (record: T) => number;
  /** The fields of a record that is too long to be encoded at once, some of them {@link Long}; null for others. */
  readonly longView?: (record: T) => Readonly<Record<string, unknown>> | null;
  /**
   * Whether compact texts are kept, which is the default. Not for tiny records that may be made for one answer alone:
   * looking for hundreds of thousands of those that are gone holds up the collector of garbage.
   */
  readonly areKept?: boolean;
}

/**
 * Of so many records of a list texts are kept. V8 goes through all that is kept weakly while nothing else runs: with the
 * texts of 100,000 services each full collection held the event loop for 40 to 120 ms, and for 15 without them.
 */
const keptOfListMax = 10_000;

/** Texts of one kind of record. Compact ones are made once, unless that is not worth it. */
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

  /** @param number null for a record whose text is not to be kept. */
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

/** A value as it stands so many levels deep. Line feeds are only between values: those in strings are escaped. */
function prettyAt(depth: number, value: unknown): string {
  return encodeGoJson(value, { pretty: true })
    .slice(0, -1)
    .replaceAll('\n', `\n${indent.repeat(depth)}`);
}

const indent = '    ';

/** What stands before each element, and before the end of those that hold any. */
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

/** A list of which nothing is kept. */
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

/** An object of which some fields are {@link Long}; at least one field is defined. */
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

/** Records by a name, in the order of the names. */
export type NamedRecords<T> = Iterable<readonly [name: string, record: T]>;
