/**
 * Cuts a stream of msgpack values at their ends. Nothing on the wire says how long a message is; this looks at each
 * byte once as it comes, so a large message in small pieces costs no more than one in a single piece.
 */
import { MsgpackError } from './error.ts';
import { headOf } from './reader.ts';

/** The begin of a value that is shorter than this is copied, or a few bytes would keep all that came with them. */
const ownBytesMax = 512;
/** What has come of a value is copied into a larger buffer up to this size; of a longer one it stays where it is. */
const partBytes = 1024 * 1024;

export class MsgpackStream {
  readonly #valueBytesMax: number;
  readonly #elementsMax: number;
  /** What is scanned of a long value, but for what is in the buffer. */
  #parts: Uint8Array[] = [];
  #partsLength = 0;
  /** Never written below `#end`, so that what was handed out stays as it is. */
  #buffer: Buffer = Buffer.alloc(0);
  /** Whether the buffer is ours to append to, and not a piece as it came. */
  #owned = false;
  #end = 0;
  /** Where the value that is being scanned starts. */
  #start = 0;
  /** How far it is scanned; beyond `#end` while a long string is still coming. */
  #at = 0;
  /** Values that it still lacks. */
  #pending = 1;
  /** The list elements and map entries that it has announced so far. */
  #elements = 0;

  /**
   * @param valueBytesMax a longer value is an error, so that a peer cannot make us collect without end.
   * @param elementsMax a value with more list elements and map entries is an error.
   */
  constructor(valueBytesMax: number, elementsMax = Infinity) {
    this.#elementsMax = elementsMax;
    this.#valueBytesMax = valueBytesMax;
  }

  /** Bytes pushed and not handed out yet. */
  get bufferedBytes(): number {
    return this.#partsLength + this.#end - this.#start;
  }

  push(bytes: Uint8Array): void {
    if (this.#start === this.#end) {
      this.#at -= this.#start;
      this.#start = 0;
      this.#buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
      this.#owned = false;
      this.#end = bytes.length;
      return;
    }
    if (this.#end + bytes.length > this.#buffer.length || !this.#owned) {
      if (this.#end - this.#start + bytes.length > partBytes) this.#putAway();
      const live = this.#end - this.#start;
      this.#own(Math.max(live + bytes.length, this.#parts.length > 0 ? partBytes : Math.min(live * 2, partBytes)));
    }
    this.#buffer.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /**
   * The next value that is here in full, as a view that stays valid; undefined until it is.
   * @param bytesMax for this one, where it is to be shorter than any.
   * @throws MsgpackError when the bytes are no msgpack, or the value is longer than allowed.
   */
  next(bytesMax = this.#valueBytesMax): Uint8Array | undefined {
    if (!this.#isWhole(bytesMax)) return undefined;
    return this.#parts.length === 0 ? this.#cut() : Buffer.concat(this.#cutInParts());
  }

  /** {@link next} for who puts together what may be long in turns with others: its bytes in their order. */
  nextInParts(): readonly Uint8Array[] | undefined {
    return this.#isWhole(this.#valueBytesMax) ? this.#cutInParts() : undefined;
  }

  /** Ends the cutting: what was pushed and not handed out. */
  rest(): Uint8Array {
    this.#at = this.#end;
    return this.#parts.length === 0 ? this.#cut() : Buffer.concat(this.#cutInParts());
  }

  /** Scans on. @returns whether the value has come to its end. */
  #isWhole(bytesMax: number): boolean {
    while (this.#pending > 0) {
      if (this.#at >= this.#end) return this.#wait(bytesMax);
      const head = headOf(this.#buffer[this.#at]!);
      if (this.#at + 1 + head.lengthSize > this.#end) return this.#wait(bytesMax);
      const count = head.lengthSize === 0 ? head.fixed : this.#buffer.readUIntBE(this.#at + 1, head.lengthSize);
      this.#at += head.size;
      this.#pending--;
      if (head.kind === 'bytes') this.#at += count;
      else {
        this.#pending += count * head.perItem;
        this.#elements += count;
        if (this.#elements > this.#elementsMax) {
          throw new MsgpackError(`a value of more than ${this.#elementsMax} elements`);
        }
      }
    }
    if (this.#at > this.#end) return this.#wait(bytesMax);
    checkLength(this.#partsLength + this.#at - this.#start, bytesMax);
    return true;
  }

  /** Hands out what is scanned in the buffer; the next value begins behind it. */
  #cut(): Uint8Array {
    const value = this.#buffer.subarray(this.#start, this.#at);
    this.#start = this.#at;
    this.#pending = 1;
    this.#elements = 0;
    return value;
  }

  #cutInParts(): readonly Uint8Array[] {
    const parts = [...this.#parts, this.#cut()];
    this.#parts = [];
    this.#partsLength = 0;
    return parts;
  }

  #wait(bytesMax: number): false {
    // Each value that is missing has a byte at least: a count that cannot come true is refused before it is waited for.
    const comeTo = Math.max(this.#at, this.#end) - this.#start;
    checkLength(this.#partsLength + comeTo + this.#pending, bytesMax);
    const live = this.#end - this.#start;
    if (!this.#owned && live > 0 && live < ownBytesMax) this.#own(ownBytesMax);
    return false;
  }

  /** Keeps what is scanned as a part of its value. */
  #putAway(): void {
    const to = Math.min(this.#at, this.#end);
    if (to === this.#start) return;
    this.#parts.push(this.#buffer.subarray(this.#start, to));
    this.#partsLength += to - this.#start;
    this.#start = to;
  }

  /** Moves what is left into a buffer of our own, with room for more. */
  #own(bytes: number): void {
    const grown = Buffer.allocUnsafe(bytes);
    this.#buffer.copy(grown, 0, this.#start, this.#end);
    this.#buffer = grown;
    this.#owned = true;
    this.#at -= this.#start;
    this.#end -= this.#start;
    this.#start = 0;
  }
}

function checkLength(length: number, bytesMax: number): void {
  if (length > bytesMax) throw new MsgpackError(`a value of more than ${bytesMax} bytes`);
}
