/**
 * Shapes for Go structs, which are maps keyed by field name. The writer emits every field, sorted by name. The reader
 * accepts any order, skips unknown keys and sets missing fields to zero. It also accepts an array of the fields in
 * declaration order.
 */
import type { MsgpackReader } from './reader.ts';
import { encodeShape, readAt, type Shape, type ShapeInput, type ShapeOf, str, writeAt } from './shape.ts';
import type { MsgpackWriter } from './writer.ts';

export type Fields = Readonly<Record<string, Shape<unknown, never>>>;

/** The decoded type of a struct with these fields. */
type StructOf<F extends Fields> = { readonly [K in keyof F]: ShapeOf<F[K]> };
/** The type accepted for encoding. An omitted field is written as its zero value. */
type StructInput<F extends Fields> = { readonly [K in keyof F]?: ShapeInput<F[K]> | undefined };

export interface StructShape<F extends Fields> extends Shape<StructOf<F>, StructInput<F>> {
  /** The field shapes, for embedding this struct in another: `struct({ Datacenter: str, ...queryOptions.fields })`. */
  readonly fields: F;
  writeSliced(writer: MsgpackWriter, value: StructInput<F>): Generator<void, void>;
  readSliced(reader: MsgpackReader): Generator<void, StructOf<F>>;
}

/**
 * Creates the shape of a Go struct.
 * @param fields the fields by wire name, in Go's declaration order. Embedded structs are spread into it.
 * @param options.omitEmpty the fields that Go tags with `omitempty`.
 */
export function struct<const F extends Fields>(
  fields: F,
  options: { readonly omitEmpty?: readonly (keyof F & string)[] } = {},
): StructShape<F> {
  let names: readonly string[] | undefined;
  const build = (values: readonly unknown[]): StructOf<F> => {
    names ??= Object.keys(fields);
    const record: Record<string, unknown> = {};
    for (let at = 0; at < names.length; at++) record[names[at]!] = values[at];
    return record as StructOf<F>;
  };
  return Object.assign(structAs(fields, options.omitEmpty ?? [], build), { fields });
}

/**
 * Creates the shape of a Go struct that has a different type in memory.
 * @param build receives the values of all fields in declaration order.
 * @param omitNil the fields that are omitted only if they are unset, like a Go pointer with `omitempty`.
 */
export function structAs<T>(
  fields: Fields,
  omitEmpty: readonly string[],
  build: (values: readonly unknown[]) => T,
  omitNil: readonly string[] = [],
): Required<Shape<T, Readonly<Record<string, unknown>>>> {
  let cachedLayout: Layout | undefined;
  // The layout is built lazily, because hundreds of structs are declared at startup and few are used early.
  const layout = (): Layout => (cachedLayout ??= layoutOf(fields, omitEmpty, omitNil));
  let cachedZeros: readonly unknown[] | undefined;
  // The zero values are computed lazily, because a struct may contain a `lazy` shape that is not defined yet.
  const zeros = (): readonly unknown[] => (cachedZeros ??= layout().declared.map(({ shape }) => shape.zero));
  let zero: T | undefined;

  const presentIn = (value: Readonly<Record<string, unknown>>): readonly Field[] => {
    const { sorted, omitted, required } = layout();
    return omitted.every(({ name, isOmitted }) => isOmitted?.(value[name]))
      ? required
      : sorted.filter(({ name, isOmitted }) => isOmitted?.(value[name]) !== true);
  };

  const write = (writer: MsgpackWriter, value: Readonly<Record<string, unknown>>): void => {
    const present = presentIn(value);
    writer.mapHeader(present.length);
    for (const { name, shape, key } of present) {
      writer.encoded(key);
      const field = value[name];
      writeAt(name, shape, writer, field === undefined ? shape.zero : field);
    }
  };

  function* writeSliced(writer: MsgpackWriter, value: Readonly<Record<string, unknown>>): Generator<void, void> {
    const present = presentIn(value);
    writer.mapHeader(present.length);
    for (const { name, shape, key } of present) {
      writer.encoded(key);
      const field = value[name] === undefined ? shape.zero : value[name];
      if (shape.writeSliced === undefined) writeAt(name, shape, writer, field);
      else yield* shape.writeSliced(writer, field);
    }
  }

  /**
   * Reads the next key and returns the index of its field. Consul writes keys in sorted order, so the field at index
   * `expected` is tried first.
   */
  const fieldAt = ({ sorted, byName }: Layout, reader: MsgpackReader, expected: number): number | undefined =>
    expected < sorted.length && reader.match(sorted[expected]!.key) ? expected : byName.get(reader.str());

  /**
   * Starts reading a struct, and returns the number of key-value pairs that the caller must still read. If the struct
   * is encoded as nil or as an array, it is read completely into `values`, and the result is 0.
   */
  const begin = (reader: MsgpackReader, values: unknown[]): number => {
    reader.chargeSlots(values.length + 1);
    if (reader.peekType() !== 'array') return reader.mapHeader() ?? 0;
    const { declared } = layout();
    const count = reader.arrayHeader() ?? 0;
    for (let at = 0; at < count; at++) {
      const field = declared[at];
      if (field === undefined) reader.skip();
      else values[at] = readAt(field.name, field.shape, reader);
    }
    return 0;
  };

  const read = (reader: MsgpackReader): T => {
    const structLayout = layout();
    const values = zeros().slice();
    for (let rest = begin(reader, values), expected = 0; rest > 0; rest--) {
      const at = fieldAt(structLayout, reader, expected);
      if (at === undefined) {
        reader.skip();
        continue;
      }
      const { name, shape, place } = structLayout.sorted[at]!;
      values[place] = readAt(name, shape, reader);
      expected = at + 1;
    }
    return build(values);
  };

  function* readSliced(reader: MsgpackReader): Generator<void, T> {
    const structLayout = layout();
    const values = zeros().slice();
    for (let rest = begin(reader, values), expected = 0; rest > 0; rest--) {
      const at = fieldAt(structLayout, reader, expected);
      if (at === undefined) {
        reader.skip();
        continue;
      }
      const { name, shape, place } = structLayout.sorted[at]!;
      values[place] = shape.readSliced === undefined ? readAt(name, shape, reader) : yield* shape.readSliced(reader);
      expected = at + 1;
    }
    return build(values);
  }

  return {
    write,
    writeSliced,
    read,
    readSliced,
    get zero() {
      return (zero ??= Object.freeze(build(zeros())));
    },
  };
}

interface Field {
  readonly name: string;
  readonly shape: Shape<unknown, unknown>;
  /** The field's index in declaration order. */
  readonly place: number;
  /** The encoded field name. */
  readonly key: Uint8Array;
  /** Returns whether a value is omitted from the encoding. It is undefined for a field that is always written. */
  readonly isOmitted: ((value: unknown) => boolean) | undefined;
}

interface Layout {
  /** The fields in the order in which the Go struct declares them. */
  readonly declared: readonly Field[];
  readonly sorted: readonly Field[];
  /** Maps a name to its index in `sorted`. */
  readonly byName: ReadonlyMap<string, number>;
  readonly omitted: readonly Field[];
  readonly required: readonly Field[];
}

function layoutOf(fields: Fields, omitEmpty: readonly string[], omitNil: readonly string[]): Layout {
  const declared = Object.entries(fields).map(([name, shape], place) => ({
    name,
    place,
    shape: shape as Shape<unknown, unknown>,
    key: encodeShape(str, name),
    isOmitted: omitEmpty.includes(name) ? isEmpty : omitNil.includes(name) ? isNil : undefined,
  }));
  // Go sorts the names by bytes. JavaScript's string comparison gives the same order, because the names are ASCII.
  const sorted = declared.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const omitted = sorted.filter(({ isOmitted }) => isOmitted !== undefined);
  return {
    declared,
    sorted,
    byName: new Map(sorted.map((field, at) => [field.name, at])),
    omitted,
    required: omitted.length === 0 ? sorted : sorted.filter(({ isOmitted }) => isOmitted === undefined),
  };
}

function isNil(value: unknown): boolean {
  return value === undefined || value === null;
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === '' || value === 0 || value === 0n || value === false)
    return true;
  if (value instanceof Uint8Array || Array.isArray(value)) return value.length === 0;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
