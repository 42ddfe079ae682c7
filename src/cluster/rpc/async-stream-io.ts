/** Provides promise-based reads and writes on a stream, for snapshot transfers. */
import type { Clock, Stream, Timer } from '../../base/interfaces/index.ts';
import { ByteQueue } from '../../base/lib/index.ts';

/** The number of unread bytes at which the stream is paused. */
const readAheadBytesMax = 1024 * 1024;
/** The stream is destroyed if a read or write makes no progress for this long. */
const stallMs = 60_000;
/** How long to keep discarding a peer's input after the local side has ended. */
const lingerMs = 10_000;

/** Takes ownership of a stream. A graceful end is reported as the end of the data, and an abrupt close as an error. */
export class AsyncStreamIo {
  readonly #stream: Stream;
  readonly #clock: Clock;
  readonly #chunks = new ByteQueue();
  #ended = false;
  #closed: { readonly error: Error | null } | undefined;
  /** Callbacks that wake a pending read or write. */
  #wake: (() => void) | undefined;
  #drained: (() => void) | undefined;

  constructor(stream: Stream, clock: Clock) {
    this.#stream = stream;
    this.#clock = clock;
    stream.subscribe({
      onData: (bytes) => {
        this.#chunks.push(bytes);
        if (this.#chunks.bytes > readAheadBytesMax) stream.pause();
        this.#wake?.();
      },
      onEnd: () => {
        this.#ended = true;
        this.#wake?.();
      },
      onDrain: () => this.#drained?.(),
      onClose: (error) => {
        this.#closed = { error };
        this.#wake?.();
        this.#drained?.();
      },
    });
  }

  /**
   * Returns the next chunk, or null at the end.
   * @param options.noTimeout Disables the stall timeout, for when the peer may be busy.
   * @throws Error if the stream has failed.
   */
  async next(options: { readonly noTimeout?: boolean } = {}): Promise<Uint8Array | null> {
    for (;;) {
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) {
        if (this.#chunks.bytes <= readAheadBytesMax) this.#stream.resume();
        return chunk;
      }
      if (this.#ended) return null;
      this.#check();
      await this.#wait('wake', options.noTimeout === true ? null : stallMs);
    }
  }

  /** Puts bytes back to the front. */
  unread(bytes: Uint8Array): void {
    this.#chunks.unshift(bytes);
  }

  /** Iterates over the remaining chunks. */
  async *rest(): AsyncGenerator<Uint8Array, void, void> {
    for (let chunk = await this.next(); chunk !== null; chunk = await this.next()) yield chunk;
  }

  /** Yields the remaining chunks. The stream is destroyed when the iteration completes or the caller stops early. */
  async *restAndClose(): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* this.rest();
    } finally {
      this.#stream.destroy();
    }
  }

  /** Writes and waits while the stream is full. @throws Error if the stream has failed. */
  async write(bytes: Uint8Array): Promise<void> {
    this.#check();
    if (this.#stream.write(bytes)) return;
    await this.#wait('drained', stallMs);
    this.#check();
  }

  /** Half-closes the stream. */
  end(): void {
    this.#stream.end();
  }

  /**
   * Half-closes the stream and discards input until the peer closes it. The stream is destroyed if the queued output
   * does not shrink within `lingerMs`.
   */
  async finish(): Promise<void> {
    this.end();
    let queued = this.#stream.queuedBytes;
    const watch = (): Timer =>
      this.#clock.after(lingerMs, () => {
        const before = queued;
        queued = this.#stream.queuedBytes;
        if (queued >= before) this.#stream.destroy();
        else timer = watch();
      });
    let timer = watch();
    while (this.#closed === undefined) {
      this.#chunks.clear();
      this.#stream.resume();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    timer.cancel();
  }

  destroy(): void {
    this.#stream.destroy();
  }

  /** Waits for an event. After `limitMs`, the stream is destroyed, which also ends the wait. */
  async #wait(what: 'wake' | 'drained', limitMs: number | null): Promise<void> {
    const timer = limitMs === null ? undefined : this.#clock.after(limitMs, () => this.#stream.destroy());
    await new Promise<void>((resolve) => {
      if (what === 'wake') this.#wake = resolve;
      else this.#drained = resolve;
    });
    timer?.cancel();
  }

  #check(): void {
    if (this.#closed !== undefined) throw this.#closed.error ?? new Error('EOF');
  }
}
