/**
 * Writes msgpack exactly like Consul's Go library. That library uses the old msgpack format, which has one "raw" type
 * for strings and bytes, and no str8, bin or ext. Integers use the shortest form, and non-negative ones are unsigned.
 */
import { MsgpackRangeError } from './error.ts';

/** Most messages fit into this size. The buffer doubles when it is full. */
const initialBytes = 256;

const fixMapMax = 15;
const fixRawMax = 31;
/** Strings up to this length are copied in a loop. The native encoder is faster for longer ones. */
const shortText = 24;

const int64Min = -(2n ** 63n);
const uint64Max = 2n ** 64n - 1n;

export class MsgpackWriter {
  readonly #sizeHint: number;
  #buffer: Buffer;
  #length = 0;

  /** @param sizeHint bytes to reserve. */
  constructor(sizeHint: number = initialBytes) {
    this.#sizeHint = sizeHint;
    this.#buffer = Buffer.allocUnsafe(sizeHint);
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#length;
  }

  /** Returns the bytes written so far. Later writes do not modify them. */
  bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Returns the bytes written so far and restarts the writer with a new buffer. */
  take(): Uint8Array {
    const taken = this.bytes();
    this.#buffer = Buffer.allocUnsafe(this.#sizeHint);
    this.#length = 0;
    return taken;
  }

  nil(): void {
    this.#byte(0xc0);
  }

  bool(value: boolean): void {
    this.#byte(value ? 0xc3 : 0xc2);
  }

  /** Writes an integer from -2^63 to 2^64 - 1. A `number` must be a safe integer. @throws MsgpackRangeError */
  int(value: number | bigint): void {
    if (typeof value === 'bigint') {
      if (value >= -0x80000000n && value <= 0xffffffffn) this.int(Number(value));
      else this.#int64(value);
      return;
    }
    if (!Number.isSafeInteger(value)) throw new MsgpackRangeError(`expected a safe integer, got ${value}`, 'encode');
    if (value >= 0) {
      if (value < 0x80) this.#byte(value);
      else if (value <= 0xff) this.#withMarker(0xcc, value, 1);
      else if (value <= 0xffff) this.#withMarker(0xcd, value, 2);
      else if (value <= 0xffffffff) this.#withMarker(0xce, value, 4);
      else this.#int64(BigInt(value));
    } else if (value >= -0x20) this.#byte(value & 0xff);
    else if (value >= -0x80) this.#withMarker(0xd0, value & 0xff, 1);
    else if (value >= -0x8000) this.#withMarker(0xd1, value & 0xffff, 2);
    else if (value >= -0x80000000) this.#withMarker(0xd2, value >>> 0, 4);
    else this.#int64(BigInt(value));
  }

  float64(value: number): void {
    this.#reserve(9);
    this.#buffer[this.#length] = 0xcb;
    this.#buffer.writeDoubleBE(value, this.#length + 1);
    this.#length += 9;
  }

  float32(value: number): void {
    this.#reserve(5);
    this.#buffer[this.#length] = 0xca;
    this.#buffer.writeFloatBE(value, this.#length + 1);
    this.#length += 5;
  }

  /** Writes a string as UTF-8. */
  str(value: string): void {
    if (value.length <= shortText && this.#shortAscii(value)) return;
    const length = Buffer.byteLength(value, 'utf8');
    this.#rawHeader(length);
    this.#length += this.#buffer.write(value, this.#length, length, 'utf8');
  }

  /** Writes a string with one character per byte (`ByteString` in lib). */
  byteString(value: string): void {
    this.#rawHeader(value.length);
    this.#length += this.#buffer.write(value, this.#length, value.length, 'latin1');
  }

  /** Writes bytes in the same raw format as strings. null is written as nil. */
  raw(value: Uint8Array | null): void {
    if (value === null) {
      this.nil();
      return;
    }
    this.#rawHeader(value.length);
    this.#buffer.set(value, this.#length);
    this.#length += value.length;
  }

  /** Writes the header of an array with `count` values. */
  arrayHeader(count: number): void {
    if (count <= fixMapMax) this.#byte(0x90 | count);
    else if (count <= 0xffff) this.#withMarker(0xdc, count, 2);
    else this.#withMarker(0xdd, count, 4);
  }

  /** Writes the header of a map with `count` pairs. */
  mapHeader(count: number): void {
    if (count <= fixMapMax) this.#byte(0x80 | count);
    else if (count <= 0xffff) this.#withMarker(0xde, count, 2);
    else this.#withMarker(0xdf, count, 4);
  }

  /** Appends bytes that are already encoded, such as a cached record. */
  encoded(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  /** Writes a short string if it is ASCII, as names and IDs are. Returns false otherwise. */
  #shortAscii(value: string): boolean {
    this.#reserve(1 + shortText);
    const start = this.#length + 1;
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i);
      if (code > 0x7f) return false;
      this.#buffer[start + i] = code;
    }
    this.#buffer[this.#length] = 0xa0 | value.length;
    this.#length = start + value.length;
    return true;
  }

  #rawHeader(length: number): void {
    this.#reserve(5 + length);
    if (length <= fixRawMax) this.#byte(0xa0 | length);
    else if (length <= 0xffff) this.#withMarker(0xda, length, 2);
    else this.#withMarker(0xdb, length, 4);
  }

  #int64(value: bigint): void {
    if (value < int64Min || value > uint64Max) {
      throw new MsgpackRangeError(`expected a 64-bit integer, got ${value}`, 'encode');
    }
    this.#reserve(9);
    this.#buffer[this.#length] = value >= 0n ? 0xcf : 0xd3;
    this.#buffer.writeBigUInt64BE(BigInt.asUintN(64, value), this.#length + 1);
    this.#length += 9;
  }

  #byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#length++] = value;
  }

  #withMarker(marker: number, value: number, size: 1 | 2 | 4): void {
    this.#reserve(1 + size);
    this.#buffer[this.#length] = marker;
    this.#buffer.writeUIntBE(value, this.#length + 1, size);
    this.#length += 1 + size;
  }

  #reserve(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(grown, 0, 0, this.#length);
    this.#buffer = grown;
  }
}
