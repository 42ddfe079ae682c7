/**
 * A shape describes one type of the wire in both directions, and the TypeScript type follows from it.
 */
import { MsgpackError, MsgpackRangeError, MsgpackTruncated } from './error.ts';
import { decodeGoTime, encodeGoTime, goZeroTime } from './go-time.ts';
import { MsgpackReader, type ReadOptions } from './reader.ts';
import { type MsgpackValue, readValue, setOwn, writeValue } from './value.ts';
import { MsgpackWriter } from './writer.ts';

/** @typeParam T what is read. @typeParam In what may be written, which may lack fields. */
export interface Shape<out T, in In = T> {
  /** @throws MsgpackError for a value that {@link read} would refuse. */
  write(writer: MsgpackWriter, value: In): void;
  /** @throws MsgpackError */
  read(reader: MsgpackReader): T;
  /** Go's zero value: what a field has that the message lacks. */
  readonly zero: T;
  /** {@link write} of what may be long: yields where others can have their turn. */
  writing?(writer: MsgpackWriter, value: In): Generator<void, void>;
  /** {@link read} likewise. */
  reading?(reader: MsgpackReader): Generator<void, T>;
}

/** What a shape reads. */
export type ShapeOf<S> = S extends Shape<infer T, never> ? T : never;
/** What a shape writes. */
export type ShapeInput<S> = S extends Shape<unknown, infer In> ? In : never;

/** The bytes of `value`. */
export function encodeShape<In>(shape: Shape<unknown, In>, value: In): Uint8Array {
  const writer = new MsgpackWriter();
  shape.write(writer, value);
  return writer.bytes();
}

/** Reads one value; what follows it is not looked at, as with the peer. @throws MsgpackError */
export function decodeShape<T>(shape: Shape<T, never>, bytes: Uint8Array, options?: ReadOptions): T {
  return shape.read(new MsgpackReader(bytes, 0, options));
}

/** Text. Use {@link byteString} where the bytes may be no UTF-8. */
export const str: Shape<string> = {
  write: (writer, value) => writer.str(value),
  read: (reader) => reader.str(),
  zero: '',
};

/** Text as bytes, one character a byte, as KV keys are. */
export const byteString: Shape<string> = {
  write: (writer, value) => writer.byteString(value),
  read: (reader) => reader.byteString(),
  zero: '',
};

/** Bytes; nil is null, and what is read empty becomes null, as with the peer. What is read is a copy. */
export const bytes: Shape<Uint8Array | null> = {
  write: (writer, value) => writer.raw(value),
  read: (reader) => {
    const view = reader.raw();
    return view === null ? null : new Uint8Array(view);
  },
  zero: null,
};

export const bool: Shape<boolean> = {
  write: (writer, value) => writer.bool(value),
  read: (reader) => reader.bool(),
  zero: false,
};

/** Go's signed integers: refused beyond 2^53. */
export const int: Shape<number> = {
  write: (writer, value) => writer.int(value),
  read: (reader) => reader.int(),
  zero: 0,
};

function unsigned(max: number): Shape<number> {
  const checked = (value: number, action: 'decode' | 'encode'): number => {
    if (value < 0 || value > max) throw new MsgpackRangeError(`${value} is outside 0 to ${max}`, action);
    return value;
  };
  return {
    write: (writer, value) => writer.int(checked(value, 'encode')),
    read: (reader) => checked(reader.int(), 'decode'),
    zero: 0,
  };
}

function writeUnsigned(writer: MsgpackWriter, value: number | bigint): void {
  if (value < 0) throw new MsgpackRangeError(`the unsigned integer is negative: ${value}`, 'encode');
  writer.int(value);
}

export const uint8 = unsigned(0xff);
export const uint16 = unsigned(0xffff);
export const uint32 = unsigned(0xffff_ffff);
/** An unsigned integer that is far below 2^53 in practice, as an index; refused beyond. */
export const uint = unsigned(Number.MAX_SAFE_INTEGER);

/** All 64 bits, as in KV flags. */
export const uint64: Shape<bigint> = {
  write: writeUnsigned,
  read: (reader) => reader.uint64(),
  zero: 0n,
};

/** An index that a user may have made up: what is beyond 2^53 is read as 2^53 - 1, which no index reaches. */
export const index: Shape<number> = {
  write: writeUnsigned,
  read: (reader) => {
    const value = reader.uint64();
    return value > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(value);
  },
  zero: 0,
};

const int64MaxNs = 2n ** 63n - 1n;

/** Go's `time.Duration`, ns: exact below 104 days, the nearest number above (ten years occur, as a limit). */
export const durationNs: Shape<number> = {
  write: (writer, value) => {
    if (Number.isSafeInteger(value)) writer.int(value);
    else if (!Number.isFinite(value)) throw new MsgpackRangeError(`${value} is not a duration`, 'encode');
    else {
      const wide = BigInt(Math.trunc(value));
      writer.int(wide > int64MaxNs ? int64MaxNs : wide < -int64MaxNs ? -int64MaxNs : wide);
    }
  },
  read: (reader) => Number(reader.bigInt()),
  zero: 0,
};

export const float64: Shape<number> = {
  write: (writer, value) => writer.float64(value),
  read: (reader) => reader.float(),
  zero: 0,
};

export const float32: Shape<number> = {
  write: (writer, value) => writer.float32(value),
  read: (reader) => reader.float(),
  zero: 0,
};

function goTime(zone: 'utc' | 'local'): Shape<string> {
  return {
    write: (writer, value) => writer.raw(encodeGoTime(value, zone)),
    read: (reader) => (reader.nil() ? goZeroTime : decodeGoTime(readRawOnly(reader))),
    zero: goZeroTime,
  };
}

/** Go's `time.Time` as RFC 3339 text with nanoseconds. "Z" is written as UTC. */
export const time = goTime('utc');

/** A `time.Time` that the peer takes from its local clock and never turns to UTC: "Z" is written as a zone of its own. */
export const localTime = goTime('local');

function readRawOnly(reader: MsgpackReader): Uint8Array | null {
  if (reader.peekType() !== 'raw') throw new MsgpackError(`a time was expected, found ${reader.peekType()}`);
  return reader.raw();
}

/** A value without a schema: bigint is an integer on the wire, number a float64 (see `MsgpackValue`). */
export const any: Shape<MsgpackValue, unknown> = {
  write: (writer, value) => writeValue(writer, value),
  read: (reader) => readValue(reader),
  zero: null,
};

/** Items between two turns: large ones take half a millisecond, and several before V8 has compiled the way there. */
const itemsInTurn = 64;

/** Go's slice: null ⇄ nil, which is not the same as empty. */
export function list<T, In = T>(item: Shape<T, In>): Shape<readonly T[] | null, readonly In[] | null> {
  return {
    write: (writer, value) => {
      if (value === null) writer.nil();
      else writeItems(writer, item, value);
    },
    read: (reader) => readItems(reader, item),
    zero: null,
    *writing(writer, value) {
      if (value === null) writer.nil();
      else yield* writingItems(writer, item, value);
    },
    reading: (reader) => readingItems(reader, item),
  };
}

/** A slice that is never nil here: nil is read as empty. */
export function fullList<T, In = T>(item: Shape<T, In>): Shape<readonly T[], readonly In[]> {
  return {
    write: (writer, value) => writeItems(writer, item, value),
    read: (reader) => readItems(reader, item) ?? [],
    zero: Object.freeze([]),
    writing: (writer, value) => writingItems(writer, item, value),
    *reading(reader) {
      return (yield* readingItems(reader, item)) ?? [];
    },
  };
}

function writeItems<In>(writer: MsgpackWriter, item: Shape<unknown, In>, items: readonly In[]): void {
  writer.arrayHeader(items.length);
  for (const value of items) item.write(writer, value);
}

function readItems<T>(reader: MsgpackReader, item: Shape<T, never>): T[] | null {
  const count = reader.arrayHeader();
  if (count === null) return null;
  // Most lists in records have one item, and what begins empty gets room for 17 with the first.
  if (count === 1) return [readAt(0, item, reader)];
  const items: T[] = [];
  for (let i = 0; i < count; i++) items.push(readAt(i, item, reader));
  return items;
}

function* writingItems<In>(
  writer: MsgpackWriter,
  item: Shape<unknown, In>,
  items: readonly In[],
): Generator<void, void> {
  writer.arrayHeader(items.length);
  for (const [at, value] of items.entries()) {
    item.write(writer, value);
    if (at % itemsInTurn === itemsInTurn - 1) yield;
  }
}

function* readingItems<T>(reader: MsgpackReader, item: Shape<T, never>): Generator<void, T[] | null> {
  const count = reader.arrayHeader();
  if (count === null) return null;
  const items: T[] = [];
  for (let at = 0; at < count; at++) {
    items.push(readAt(at, item, reader));
    if (at % itemsInTurn === itemsInTurn - 1) yield;
  }
  return items;
}

/** Go's map with text keys: null ⇄ nil, which is not the same as empty. The order of its keys means nothing. */
export function map<T, In = T>(
  item: Shape<T, In>,
  key: Shape<string> = str,
): Shape<Readonly<Record<string, T>> | null, Readonly<Record<string, In>> | null> {
  return {
    write: (writer, value) => {
      if (value === null) writer.nil();
      else writeEntries(writer, item, key, value);
    },
    read: (reader) => readEntries(reader, item, key),
    zero: null,
  };
}

/** A map that is never nil here: nil is read as empty. */
export function fullMap<T, In = T>(
  item: Shape<T, In>,
  key: Shape<string> = str,
): Shape<Readonly<Record<string, T>>, Readonly<Record<string, In>>> {
  return {
    write: (writer, value) => writeEntries(writer, item, key, value),
    read: (reader) => readEntries(reader, item, key) ?? {},
    zero: Object.freeze({}),
  };
}

function writeEntries<In>(
  writer: MsgpackWriter,
  item: Shape<unknown, In>,
  key: Shape<string>,
  value: Readonly<Record<string, In>>,
): void {
  const names = Object.keys(value);
  writer.mapHeader(names.length);
  for (const name of names) {
    key.write(writer, name);
    item.write(writer, value[name]!);
  }
}

function readEntries<T>(reader: MsgpackReader, item: Shape<T, never>, key: Shape<string>): Record<string, T> | null {
  const count = reader.mapHeader();
  if (count === null) return null;
  const entries: Record<string, T> = {};
  for (let i = 0; i < count; i++) {
    const name = key.read(reader);
    setOwn(entries, name, readAt(name, item, reader));
  }
  return entries;
}

/** Go's pointer: null ⇄ nil. */
export function nullable<T, In = T>(shape: Shape<T, In>): Shape<T | null, In | null> {
  return {
    write: (writer, value) => {
      if (value === null) writer.nil();
      else shape.write(writer, value);
    },
    read: (reader) => (reader.nil() ? null : shape.read(reader)),
    zero: null,
  };
}

/** A raw string whose bytes are msgpack again. nil and "" are the inner zero. */
export function wrapped<T, In = T>(shape: Shape<T, In>): Shape<T, In> {
  return {
    write: (writer, value) => writer.raw(encodeShape(shape, value)),
    read: (reader) => {
      const inner = reader.raw();
      return inner === null ? shape.zero : reader.nested(inner, (nested) => shape.read(nested));
    },
    zero: shape.zero,
  };
}

/** A shape that is defined further down, or holds itself. */
export function lazy<T, In = T>(shape: () => Shape<T, In>): Shape<T, In> {
  return {
    write: (writer, value) => shape().write(writer, value),
    read: (reader) => shape().read(reader),
    get zero() {
      return shape().zero;
    },
  };
}

/** Writes one field of a record; an error names the field. */
export function writeAt<In>(name: string, shape: Shape<unknown, In>, writer: MsgpackWriter, value: In): void {
  try {
    shape.write(writer, value);
  } catch (error) {
    throw error instanceof MsgpackError ? error.within(name) : error;
  }
}

/** Reads one part of a value; an error says which. */
export function readAt<T>(step: string | number, shape: Shape<T, never>, reader: MsgpackReader): T {
  try {
    return shape.read(reader);
  } catch (error) {
    if (error instanceof MsgpackError && !(error instanceof MsgpackTruncated)) throw error.within(String(step));
    throw error;
  }
}
