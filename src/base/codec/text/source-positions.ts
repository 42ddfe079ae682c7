/**
 * Records the source position of each parsed value, separately from the plain values that the parser returns. A
 * position is looked up by the containing object or list and the value's key.
 */
import { ShardedMap } from '../../lib/index.ts';

export interface SourcePosition {
  /** The line and the column start at 1, and the column counts characters. */
  readonly line: number;
  readonly column: number;
}

/** The start and end offsets of a value. */
type Span = readonly [from: number, to: number];

/** An object with more keys than this gets an index for lookups. */
const linearSearchKeysMax = 32;

/** A key that occurs twice in one object. Only its last value is used. */
export interface RepeatedKey {
  readonly key: string;
  readonly first: SourcePosition;
  readonly last: SourcePosition;
  /** Whether both occurrences have the same value. */
  readonly isSameValue: boolean;
}

export class SourcePositions {
  #text = '';
  // Spans are stored in flat arrays, because a long file has 100,000 small objects and lookups are rare.
  /** For each list, the start and end offsets of its elements, in order. */
  readonly #elements = new ShardedMap<object, number[]>();
  /** For each object, (key, start, end) triples in the order in which they were recorded. */
  readonly #values = new ShardedMap<object, (string | number)[]>();
  /**
   * Speeds up lookups in objects with many keys. `byKey` maps each key to the position of its last span in the object's
   * `#values` array. `upTo` is the number of items of that array that have been indexed.
   */
  readonly #indexes = new Map<object, { upTo: number; readonly byKey: Map<string | number, number> }>();
  readonly #repeated: (Omit<RepeatedKey, 'first' | 'last'> & { readonly first: number; readonly last: number })[] = [];
  /** The start offset of each line, computed lazily. */
  #lines: readonly number[] | undefined;

  /** Sets the text that all offsets refer to. The parser calls this first. */
  begin(text: string): void {
    this.#text = text;
  }

  /** Records that the value of `key` in `container` spans `from` to `to` (exclusive). */
  note(container: object, key: string | number, from: number, to: number): void {
    if (typeof key === 'number') {
      let spans = this.#elements.get(container);
      if (spans === undefined) this.#elements.add(container, (spans = []));
      spans[2 * key] = from;
      spans[2 * key + 1] = to;
      return;
    }
    const spans = this.#values.get(container);
    if (spans === undefined) this.#values.add(container, [key, from, to]);
    else spans.push(key, from, to);
  }

  /** Records that a duplicate key at offset `last` replaces an earlier value. */
  recordDuplicate(container: object, key: string, last: number, isSameValue: boolean): void {
    const first = this.#spanOf(container, key);
    if (first !== undefined) this.#repeated.push({ key, first: first[0], last, isSameValue });
  }

  /** Copies the recorded span of a value to its key in another container. */
  copySpan(container: object, key: string | number, other: object, otherKey: string | number): void {
    const span = this.#spanOf(container, key);
    if (span !== undefined) this.note(other, otherKey, ...span);
  }

  of(container: object, key: string | number): SourcePosition | undefined {
    const span = this.#spanOf(container, key);
    return span === undefined ? undefined : this.at(span[0]);
  }

  /** Returns the source text of a value, or undefined if its position was not recorded. */
  sourceText(container: object, key: string | number): string | undefined {
    const span = this.#spanOf(container, key);
    return span === undefined ? undefined : this.#text.slice(...span).trim();
  }

  #spanOf(container: object, key: string | number): Span | undefined {
    if (typeof key === 'number') {
      const spans = this.#elements.get(container);
      const from = spans?.[2 * key];
      return from === undefined ? undefined : [from, spans![2 * key + 1]!];
    }
    const spans = this.#values.get(container);
    if (spans === undefined) return undefined;
    // The array mixes keys and offsets. A search for a key cannot match an offset, because keys are strings and offsets
    // are numbers.
    const at = spans.length <= 3 * linearSearchKeysMax ? spans.lastIndexOf(key) : this.#indexOf(container, spans, key);
    return at < 0 ? undefined : [spans[at + 1] as number, spans[at + 2] as number];
  }

  #indexOf(container: object, spans: readonly (string | number)[], key: string): number {
    let index = this.#indexes.get(container);
    if (index === undefined) this.#indexes.set(container, (index = { upTo: 0, byKey: new Map() }));
    for (; index.upTo < spans.length; index.upTo += 3) index.byKey.set(spans[index.upTo]!, index.upTo);
    return index.byKey.get(key) ?? -1;
  }

  get repeated(): readonly RepeatedKey[] {
    return this.#repeated.map(({ first, last, ...rest }) => ({ ...rest, first: this.at(first), last: this.at(last) }));
  }

  at(offset: number): SourcePosition {
    this.#lines ??= linesOf(this.#text);
    let low = 0;
    let high = this.#lines.length;
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (this.#lines[middle]! <= offset) low = middle;
      else high = middle;
    }
    return { line: low + 1, column: offset - this.#lines[low]! + 1 };
  }
}

function linesOf(text: string): readonly number[] {
  const starts = [0];
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) starts.push(at + 1);
  return starts;
}

/**
 * Stores `value` under `key`. If both the existing and the new value are objects or lists, they are merged, as HCL 1
 * does and as a user expects from a second `service` or `retry_join`. Otherwise the last value wins.
 */
export function mergeValue(
  container: Record<string, unknown>,
  key: string,
  value: unknown,
  from: number,
  to: number,
  positions: SourcePositions | undefined,
): void {
  const before = container[key];
  if (!isCollection(before) || !isCollection(value)) {
    if (before !== undefined) positions?.recordDuplicate(container, key, from, before === value);
    container[key] = value;
    positions?.note(container, key, from, to);
    return;
  }
  let joined = before;
  if (!Array.isArray(joined)) {
    joined = [before];
    positions?.copySpan(container, key, joined, 0);
    container[key] = joined;
  }
  const list = joined as unknown[];
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      positions?.copySpan(value, i, list, list.length);
      list.push(value[i]);
    }
  } else {
    positions?.note(list, list.length, from, to);
    list.push(value);
  }
}

const isCollection = (value: unknown): value is object => typeof value === 'object' && value !== null;
