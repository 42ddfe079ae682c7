/**
 * Where each value of a text stands, beside the plain values that its reader returns: by the object or list that holds
 * the value, and its key there.
 */
import { WideMap } from '../../lib/index.ts';

export interface TextPlace {
  /** 1-based; the column counts characters. */
  readonly line: number;
  readonly column: number;
}

/** Begin and end of a value. */
type Note = readonly [from: number, to: number];

/** Beyond so many keys of an object they are looked up by an index. */
const fewKeysMax = 32;

/** A key that stands twice in one object, where only the last value counts. */
export interface RepeatedKey {
  readonly key: string;
  readonly first: TextPlace;
  readonly last: TextPlace;
}

export class TextPlaces {
  #text = '';
  // Flat lists: a long file has a hundred thousand small objects, and hardly a place in it is ever asked for.
  /** Of each list the begin and end of its elements, in their order. */
  readonly #elements = new WideMap<object, number[]>();
  /** Of each object key, begin and end of its values as they were noted. */
  readonly #values = new WideMap<object, (string | number)[]>();
  /** Of objects with many keys: where the last note of each begins, for the first `upTo` items of the notes. */
  readonly #indexes = new Map<object, { upTo: number; readonly byKey: Map<string | number, number> }>();
  readonly #repeated: { readonly key: string; readonly first: number; readonly last: number }[] = [];
  /** Offsets at which lines begin; made when first asked for. */
  #lines: readonly number[] | undefined;

  /** Its reader names the text that all offsets are in. */
  begin(text: string): void {
    this.#text = text;
  }

  /** The value of `key` in `holder` stands at `from` and ends before `to`. */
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

  /** A value that `note` told of is replaced by one at `last`. */
  noteRepeated(holder: object, key: string, last: number): void {
    const first = this.#noteOf(holder, key);
    if (first !== undefined) this.#repeated.push({ key, first: first[0], last });
  }

  /** What `note` told of one value holds for it in another holder, too. */
  carry(holder: object, key: string | number, other: object, otherKey: string | number): void {
    const note = this.#noteOf(holder, key);
    if (note !== undefined) this.note(other, otherKey, ...note);
  }

  of(holder: object, key: string | number): TextPlace | undefined {
    const note = this.#noteOf(holder, key);
    return note === undefined ? undefined : this.at(note[0]);
  }

  /** The value as it is written; undefined when its place is not known. */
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
    // Keys are texts and places are numbers: one is never taken for the other.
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
 * Puts `value` under `key`. What stands there already is joined with it when both are objects or lists, as HCL 1 does
 * and as a person means who writes a second `service` or `retry_join`. Of two single values the last counts.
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
