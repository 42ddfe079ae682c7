/**
 * Records the source position of each parsed value, separately from the plain values that the parser returns. A
 * position is looked up by the containing object or list and the value's key.
 */
import { WideMap } from '../../lib/index.ts';

export interface TextPlace {
  /** 1-based; the column counts characters. */
  readonly line: number;
  readonly column: number;
}

/** The start and end offsets of a value. */
type Note = readonly [from: number, to: number];

/** An object with more keys than this gets an index for lookups. */
const fewKeysMax = 32;

/** A key that occurs twice in one object. Only its last value is used. */
export interface RepeatedKey {
  readonly key: string;
  readonly first: TextPlace;
  readonly last: TextPlace;
}

export class TextPlaces {
  #text = '';
  // Spans are stored in flat arrays, because a long file has 100,000 small objects and lookups are rare.
  /** For each list, the start and end offsets of its elements, in order. */
  readonly #elements = new WideMap<object, number[]>();
  /** For each object, (key, start, end) triples in the order in which they were recorded. */
  readonly #values = new WideMap<object, (string | number)[]>();
  /** For objects with many keys, the index of each key's last triple. It covers the first `upTo` array items. */
  readonly #indexes = new Map<object, { upTo: number; readonly byKey: Map<string | number, number> }>();
  readonly #repeated: { readonly key: string; readonly first: number; readonly last: number }[] = [];
  /** The start offset of each line, computed lazily. */
  #lines: readonly number[] | undefined;

  /** Sets the text that all offsets refer to. The parser calls this first. */
  begin(text: string): void {
    this.#text = text;
  }

  /** Records that the value of `key` in `container` spans `from` to `to` (exclusive). */
  note(holder: object, key: string | number, from: number, to: number): void {
    if (typeof key === 'number') {
      let notes = this.#elements.get(holder);
      if (notes === undefined) this.#elements.add(holder, (notes = []));
      notes[2 * key] = from;
      notes[2 * key + 1] = to;
      return;
    }
    const notes = this.#values.get(holder);
    if (notes === undefined) this.#values.add(holder, [key, from, to]);
    else notes.push(key, from, to);
  }

  /** Records that a duplicate key at offset `last` replaces an earlier value. */
  noteRepeated(holder: object, key: string, last: number): void {
    const first = this.#noteOf(holder, key);
    if (first !== undefined) this.#repeated.push({ key, first: first[0], last });
  }

  /** Copies the recorded span of a value to its key in another container. */
  carry(holder: object, key: string | number, other: object, otherKey: string | number): void {
    const note = this.#noteOf(holder, key);
    if (note !== undefined) this.note(other, otherKey, ...note);
  }

  of(holder: object, key: string | number): TextPlace | undefined {
    const note = this.#noteOf(holder, key);
    return note === undefined ? undefined : this.at(note[0]);
  }

  /** Returns the source text of a value, or undefined if its position was not recorded. */
  written(holder: object, key: string | number): string | undefined {
    const note = this.#noteOf(holder, key);
    return note === undefined ? undefined : this.#text.slice(...note).trim();
  }

  #noteOf(holder: object, key: string | number): Note | undefined {
    if (typeof key === 'number') {
      const notes = this.#elements.get(holder);
      const from = notes?.[2 * key];
      return from === undefined ? undefined : [from, notes![2 * key + 1]!];
    }
    const notes = this.#values.get(holder);
    if (notes === undefined) return undefined;
    // Keys are strings and offsets are numbers, so the search cannot confuse them.
    const at = notes.length <= 3 * fewKeysMax ? notes.lastIndexOf(key) : this.#indexOf(holder, notes, key);
    return at < 0 ? undefined : [notes[at + 1] as number, notes[at + 2] as number];
  }

  #indexOf(holder: object, notes: readonly (string | number)[], key: string): number {
    let index = this.#indexes.get(holder);
    if (index === undefined) this.#indexes.set(holder, (index = { upTo: 0, byKey: new Map() }));
    for (; index.upTo < notes.length; index.upTo += 3) index.byKey.set(notes[index.upTo]!, index.upTo);
    return index.byKey.get(key) ?? -1;
  }

  get repeated(): readonly RepeatedKey[] {
    return this.#repeated.map(({ key, first, last }) => ({ key, first: this.at(first), last: this.at(last) }));
  }

  at(offset: number): TextPlace {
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
export function join(
  holder: Record<string, unknown>,
  key: string,
  value: unknown,
  from: number,
  to: number,
  places: TextPlaces | undefined,
): void {
  const before = holder[key];
  if (!isCollection(before) || !isCollection(value)) {
    if (before !== undefined) places?.noteRepeated(holder, key, from);
    holder[key] = value;
    places?.note(holder, key, from, to);
    return;
  }
  let joined = before;
  if (!Array.isArray(joined)) {
    joined = [before];
    places?.carry(holder, key, joined, 0);
    holder[key] = joined;
  }
  const list = joined as unknown[];
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      places?.carry(value, i, list, list.length);
      list.push(value[i]);
    }
  } else {
    places?.note(list, list.length, from, to);
    list.push(value);
  }
}

const isCollection = (value: unknown): value is object => typeof value === 'object' && value !== null;
