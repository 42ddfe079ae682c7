/**
 * A queue of received bytes that merges small chunks to save memory. A peer could otherwise waste memory by sending one
 * byte at a time. Each such chunk costs about 100 bytes and keeps its whole receive buffer allocated.
 */

/**
 * Chunks smaller than this are copied into a shared block. For larger ones, the overhead of a separate chunk is
 * negligible.
 */
const smallBytes = 4096;
const blockBytes = 32_768;

export class ByteQueue {
  readonly #chunks: Uint8Array[] = [];
  /**
   * The queue's own buffer into which small chunks are currently copied, if any. `#filled` is the number of bytes used
   * in it.
   */
  #block: Uint8Array | undefined;
  #filled = 0;
  #bytes = 0;

  /** Bytes in the queue. */
  get bytes(): number {
    return this.#bytes;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#bytes += bytes.length;
    if (bytes.length < smallBytes) {
      if (this.#block !== undefined && this.#filled + bytes.length <= blockBytes) {
        this.#append(this.#block, bytes);
        return;
      }
      const last = this.#chunks.at(-1);
      if (this.#block === undefined && last !== undefined && last.length < smallBytes) {
        this.#chunks.pop();
        this.#begin(last);
        this.#append(this.#block!, bytes);
        return;
      }
      if (last !== undefined) {
        this.#begin(bytes);
        return;
      }
    }
    this.#seal();
    this.#chunks.push(bytes);
  }

  /** Puts bytes back to the front. */
  unshift(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#bytes += bytes.length;
    this.#chunks.unshift(bytes);
  }

  /** Removes and returns the next chunk, or undefined if the queue is empty. */
  shift(): Uint8Array | undefined {
    const chunk = this.#chunks.shift();
    if (chunk === undefined) return undefined;
    const taken = this.#chunks.length === 0 && this.#block !== undefined ? chunk.subarray(0, this.#filled) : chunk;
    if (this.#chunks.length === 0) this.#block = undefined;
    this.#bytes -= taken.length;
    return taken;
  }

  clear(): void {
    this.#chunks.length = 0;
    this.#block = undefined;
    this.#bytes = 0;
  }

  #begin(first: Uint8Array): void {
    this.#seal();
    this.#block = new Uint8Array(blockBytes);
    this.#filled = 0;
    this.#chunks.push(this.#block);
    this.#append(this.#block, first);
  }

  #append(block: Uint8Array, bytes: Uint8Array): void {
    block.set(bytes, this.#filled);
    this.#filled += bytes.length;
  }

  /** Trims the current block to its used bytes before another chunk follows it. */
  #seal(): void {
    if (this.#block === undefined) return;
    this.#chunks[this.#chunks.length - 1] = this.#block.subarray(0, this.#filled);
    this.#block = undefined;
  }
}
