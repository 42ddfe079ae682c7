/**
 * Node.js allocates small buffers as slices of a shared pool, which has 8 KiB or, from version 24, 64 KiB. One slice
 * keeps its whole pool in memory. Bytes that are kept for long must therefore be copied or be counted with their pool.
 */

/** Copies bytes into a buffer that has its own allocation. */
export function unpooledCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Returns the bytes themselves if they fill their allocation, and a copy otherwise. */
export function unpooled(bytes: Uint8Array): Uint8Array {
  return bytes.length === bytes.buffer.byteLength ? bytes : unpooledCopy(bytes);
}

/** Counts the memory that a changing set of slices keeps alive. An allocation that several slices share counts once. */
export class RetainedBytes {
  readonly #slices = new Map<ArrayBufferLike, number>();
  #total = 0;

  get total(): number {
    return this.#total;
  }

  add({ buffer }: Uint8Array): void {
    const count = this.#slices.get(buffer) ?? 0;
    if (count === 0) this.#total += buffer.byteLength;
    this.#slices.set(buffer, count + 1);
  }

  remove({ buffer }: Uint8Array): void {
    const count = this.#slices.get(buffer)! - 1;
    if (count > 0) this.#slices.set(buffer, count);
    else {
      this.#slices.delete(buffer);
      this.#total -= buffer.byteLength;
    }
  }
}
