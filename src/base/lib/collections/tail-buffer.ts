/** Keeps the last bytes of an output in bounded memory. The end of a check's output usually explains its failure. */
export class TailBuffer {
  readonly #bytesMax: number;
  #chunks: Uint8Array[] = [];
  #kept = 0;
  #total = 0;

  /** @param bytesMax how many bytes are kept, >= 0. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The total number of bytes that were pushed, including dropped ones. */
  get bytesTotal(): number {
    return this.#total;
  }

  /** Appends `chunk` without copying it, so the caller must not modify it afterwards. */
  push(chunk: Uint8Array): void {
    this.#total += chunk.length;
    this.#chunks.push(chunk);
    this.#kept += chunk.length;
    while (this.#kept - this.#chunks[0]!.length >= this.#bytesMax && this.#chunks.length > 1) {
      this.#kept -= this.#chunks.shift()!.length;
    }
  }

  /** The last bytes, at most `bytesMax`. */
  bytes(): Uint8Array {
    const all = Buffer.concat(this.#chunks);
    const tail = all.subarray(Math.max(0, all.length - this.#bytesMax));
    this.#chunks = [tail];
    this.#kept = tail.length;
    return tail;
  }
}
