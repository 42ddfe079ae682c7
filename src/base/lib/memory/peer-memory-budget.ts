/**
 * Limits the memory buffered for one peer across all its connections, such as incomplete messages and unread responses.
 * Each buffer is small, but a peer may have thousands of them.
 */
export class PeerMemoryBudget {
  readonly #bytesMax: number;
  readonly #usage = new Map<string, number>();

  /** @param bytesMax the limit per peer. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The limit per peer, for error and log messages. */
  get bytesMax(): number {
    return this.#bytesMax;
  }

  /** Returns the number of bytes buffered for a peer. */
  usage(peer: string): number {
    return this.#usage.get(peer) ?? 0;
  }

  /**
   * Adds `bytes` to a peer's usage. A negative number releases bytes.
   * @param peer the peer's address, without the port.
   * @returns false if the limit is exceeded. The caller must then abort the operation and release its bytes.
   */
  change(peer: string, bytes: number): boolean {
    if (bytes === 0) return true;
    const usage = this.usage(peer) + bytes;
    if (usage <= 0) this.#usage.delete(peer);
    else this.#usage.set(peer, usage);
    return usage <= this.#bytesMax;
  }
}
