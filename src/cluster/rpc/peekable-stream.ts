/**
 * Wraps a stream so that its first byte can be read before the handler for its protocol subscribes. Data and end events
 * are buffered while there is no subscriber, so that nothing is lost in between. The handler then keeps using the
 * wrapper.
 */
import type { SocketAddress, Stream, StreamEvents } from '../../base/interfaces/index.ts';

export class PeekableStream implements Stream {
  readonly #inner: Stream;
  readonly #onClosed: (() => void) | undefined;
  readonly #buffered: Uint8Array[] = [];
  #events: StreamEvents | undefined;
  #firstByte: { resolve(byte: number): void; reject(error: Error): void } | undefined;
  #paused = false;
  #ended = false;
  #endDelivered = false;
  #closed: { readonly error: Error | null } | undefined;
  #closeDelivered = false;
  #delivering = false;

  /** @param onClosed Called when the stream closes, regardless of the current subscriber. */
  constructor(inner: Stream, onClosed?: () => void) {
    this.#inner = inner;
    this.#onClosed = onClosed;
    inner.subscribe({
      onData: (bytes) => this.#onData(bytes),
      onEnd: () => {
        this.#ended = true;
        this.#firstByte?.reject(new Error('EOF'));
        this.#deliver();
      },
      onDrain: () => this.#events?.onDrain(),
      onClose: (error) => {
        this.#closed = { error };
        this.#onClosed?.();
        this.#firstByte?.reject(error ?? new Error('EOF'));
        this.#deliver();
      },
    });
  }

  get local(): SocketAddress {
    return this.#inner.local;
  }

  get remote(): SocketAddress {
    return this.#inner.remote;
  }

  get queuedBytes(): number {
    return this.#inner.queuedBytes;
  }

  /**
   * Reads the first byte. It must be called before `subscribe`.
   * @param keep Returns whether to leave the byte in the stream for the next reader.
   * @throws Error `EOF` if the stream ends first.
   */
  firstByte(keep: (byte: number) => boolean = () => false): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#firstByte = {
        resolve: (byte) => {
          this.#firstByte = undefined;
          if (!keep(byte)) this.#dropFirst();
          resolve(byte);
        },
        reject,
      };
      const first = this.#buffered[0]?.[0];
      if (first !== undefined) this.#firstByte.resolve(first);
      else if (this.#closed !== undefined || this.#ended) reject(this.#closed?.error ?? new Error('EOF'));
      else this.#inner.resume();
    });
  }

  subscribe(events: StreamEvents): void {
    this.#events = events;
    this.#deliver();
    if (!this.#paused) this.#inner.resume();
  }

  write(bytes: Uint8Array): boolean {
    return this.#inner.write(bytes);
  }

  pause(): void {
    this.#paused = true;
    this.#inner.pause();
  }

  resume(): void {
    this.#paused = false;
    this.#deliver();
    if (!this.#paused) this.#inner.resume();
  }

  end(): void {
    this.#inner.end();
  }

  destroy(): void {
    this.#inner.destroy();
  }

  #onData(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#buffered.push(bytes);
    if (this.#firstByte !== undefined) this.#firstByte.resolve(bytes[0]!);
    // Without a subscriber, pause the stream so that the peer sees backpressure until the next reader attaches.
    if (this.#events === undefined) this.#inner.pause();
    else this.#deliver();
  }

  #dropFirst(): void {
    const rest = this.#buffered[0]!.subarray(1);
    if (rest.length > 0) this.#buffered[0] = rest;
    else this.#buffered.shift();
  }

  #deliver(): void {
    const events = this.#events;
    if (events === undefined || this.#delivering) return;
    this.#delivering = true;
    while (!this.#paused && this.#closed === undefined && this.#buffered.length > 0)
      this.#events?.onData(this.#buffered.shift()!);
    if (this.#ended && !this.#endDelivered && !this.#paused && this.#closed === undefined) {
      this.#endDelivered = true;
      this.#events?.onEnd();
    }
    this.#delivering = false;
    if (this.#closed === undefined || this.#closeDelivered) return;
    this.#closeDelivered = true;
    this.#events?.onClose(this.#closed.error);
  }
}
