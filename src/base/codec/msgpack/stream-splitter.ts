/**
 * Splits a byte stream into msgpack values. Messages have no length prefix, so the bytes are scanned as they arrive.
 * Each byte is scanned once, so a large message costs no more in small chunks than in a single chunk.
 */
import { MsgpackError } from './error.ts';
import { headOf } from './reader.ts';

/**
 * An incomplete value shorter than this many bytes is copied to a new buffer, so that it does not keep the caller's
 * whole chunk in memory.
 */
const copyBytesMax = 512;
/** The buffer for an incomplete value grows up to this size. A longer value is kept as several chunks. */
const chunkBytes = 1024 * 1024;
const noBytes = Buffer.alloc(0);

export class MsgpackStreamSplitter {
  readonly #valueBytesMax: number;
  readonly #elementsMax: number;
  /** The scanned chunks of a long value that precede the current buffer. */
  #chunks: Uint8Array[] = [];
  #chunksLength = 0;
  /** Bytes below `#end` are never overwritten, so returned views stay valid. */
  #buffer: Buffer = noBytes;
  /** Whether this class allocated the buffer and may append to it. Otherwise it is the caller's chunk. */
  #owned = false;
  #end = 0;
  /** Where the value that is being scanned starts. */
  #start = 0;
  /** The scan position. It is beyond `#end` if the scan has skipped a string whose bytes have not all arrived yet. */
  #at = 0;
  /** The number of nested values that are still missing. */
  #pending = 1;
  /** The total number of list elements and map entries that the headers of the current value have declared so far. */
  #elements = 0;

  /**
   * @param valueBytesMax the maximum size of a value, so that a peer cannot cause unbounded buffering.
   * @param elementsMax a value with more list elements and map entries is an error.
   */
  constructor(valueBytesMax: number, elementsMax = Infinity) {
    this.#elementsMax = elementsMax;
    this.#valueBytesMax = valueBytesMax;
  }

  /** The number of bytes that were pushed but not yet returned. */
  get bufferedBytes(): number {
    return this.#chunksLength + this.#end - this.#start;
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
      if (this.#end - this.#start + bytes.length > chunkBytes) this.#storeChunk();
      const live = this.#end - this.#start;
      this.#reallocate(
        Math.max(live + bytes.length, this.#chunks.length > 0 ? chunkBytes : Math.min(live * 2, chunkBytes)),
      );
    }
    this.#buffer.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /**
   * Returns the next complete value as a view that stays valid, or undefined if it is still incomplete.
   * @param bytesMax the size limit for this value, which replaces the constructor's.
   * @throws MsgpackError if the bytes are not msgpack or the value is too long.
   */
  next(bytesMax = this.#valueBytesMax): Uint8Array | undefined {
    if (!this.#isComplete(bytesMax)) return undefined;
    return this.#chunks.length === 0 ? this.#cut() : Buffer.concat(this.#cutChunks());
  }

  /**
   * Like {@link next}, but returns the value's chunks, so that the caller can join them without blocking the event
   * loop.
   */
  nextChunks(): readonly Uint8Array[] | undefined {
    return this.#isComplete(this.#valueBytesMax) ? this.#cutChunks() : undefined;
  }

  /** Stops splitting and returns the remaining buffered bytes. */
  rest(): Uint8Array {
    this.#at = this.#end;
    return this.#chunks.length === 0 ? this.#cut() : Buffer.concat(this.#cutChunks());
  }

  /** Continues the scan. @returns whether the value is complete. */
  #isComplete(bytesMax: number): boolean {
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
          throw new MsgpackError(`a value has more than ${this.#elementsMax} elements`);
        }
      }
    }
    if (this.#at > this.#end) return this.#wait(bytesMax);
    checkLength(this.#chunksLength + this.#at - this.#start, bytesMax);
    return true;
  }

  /** Returns the scanned bytes of the buffer and resets the scan state, so that the next value starts after them. */
  #cut(): Uint8Array {
    const value = this.#buffer.subarray(this.#start, this.#at);
    this.#start = this.#at;
    if (this.#start === this.#end) {
      // Otherwise an idle stream would keep its last message in memory.
      this.#buffer = noBytes;
      this.#start = this.#at = this.#end = 0;
    }
    this.#pending = 1;
    this.#elements = 0;
    return value;
  }

  #cutChunks(): readonly Uint8Array[] {
    const chunks = [...this.#chunks, this.#cut()];
    this.#chunks = [];
    this.#chunksLength = 0;
    return chunks;
  }

  #wait(bytesMax: number): false {
    // Enforce the size limit before the rest of the message arrives. Each nested value that is still missing will add
    // at least one byte.
    const received = Math.max(this.#at, this.#end) - this.#start;
    checkLength(this.#chunksLength + received + this.#pending, bytesMax);
    const live = this.#end - this.#start;
    if (!this.#owned && live > 0 && live < copyBytesMax) this.#reallocate(copyBytesMax);
    return false;
  }

  /** Moves the scanned bytes to the value's list of chunks. */
  #storeChunk(): void {
    const to = Math.min(this.#at, this.#end);
    if (to === this.#start) return;
    this.#chunks.push(this.#buffer.subarray(this.#start, to));
    this.#chunksLength += to - this.#start;
    this.#start = to;
  }

  /** Moves the remaining bytes to a newly allocated buffer with room to append. */
  #reallocate(bytes: number): void {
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
  if (length > bytesMax) throw new MsgpackError(`a value has more than ${bytesMax} bytes`);
}
