/**
 * An in-memory stream pair. Bytes move only when the test calls `step` or `settle`, in chunks of a size that the test
 * chooses. A paused end accepts nothing, so the other end's queue fills. The stream closes when both directions have
 * ended.
 */
import type { SocketAddress, Stream, StreamEvents } from '../../src/base/interfaces/index.ts';

const queueMax = 1024 * 1024;

export class MemoryStream implements Stream {
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  peer!: MemoryStream;
  #events: StreamEvents | undefined;
  #queue: Uint8Array[] = [];
  #queued = 0;
  #waits = false;
  #paused = false;
  #ended = false;
  #endDelivered = false;
  closed = false;
  #closeError: Error | null = null;
  #closeDelivered = false;

  constructor(local: SocketAddress, remote: SocketAddress) {
    this.local = local;
    this.remote = remote;
  }

  subscribe(events: StreamEvents): void {
    this.#events = events;
    this.#deliverClose();
  }

  get queuedBytes(): number {
    return this.#queued;
  }

  write(bytes: Uint8Array): boolean {
    if (this.closed || this.#ended) return true;
    this.#queue.push(Uint8Array.from(bytes));
    this.#queued += bytes.length;
    this.#waits = this.#queued > queueMax;
    return !this.#waits;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
  }

  end(): void {
    this.#ended = true;
  }

  destroy(error: Error | null = null): void {
    if (this.closed) return;
    this.closed = true;
    this.#closeError = error;
    this.#queue = [];
    this.#queued = 0;
    this.#deliverClose();
  }

  /**
   * Delivers one queued chunk of at most `chunkBytes`, or the end of the stream, to the other end.
   * @returns true if anything was delivered.
   */
  step(chunkBytes = Infinity): boolean {
    if (this.closed && !this.peer.closed) {
      this.peer.destroy(null);
      return true;
    }
    if (this.peer.#events === undefined || this.peer.#paused || this.peer.closed) return false;
    const bytes = this.#queue.shift();
    if (bytes === undefined) {
      if (!this.#ended || this.#endDelivered) return false;
      this.#endDelivered = true;
      this.peer.#events.onEnd();
      if (this.peer.#endDelivered) {
        this.destroy();
        this.peer.destroy();
      }
      return true;
    }
    this.#queued -= bytes.length;
    const chunk = bytes.subarray(0, chunkBytes);
    if (chunk.length < bytes.length) {
      this.#queue.unshift(bytes.subarray(chunk.length));
      this.#queued += bytes.length - chunk.length;
    }
    this.peer.#events.onData(chunk);
    if (this.#waits && this.#queued <= queueMax / 2 && !this.closed) {
      this.#waits = false;
      this.#events?.onDrain();
    }
    return true;
  }

  #deliverClose(): void {
    if (!this.closed || this.#closeDelivered || this.#events === undefined) return;
    this.#closeDelivered = true;
    this.#events.onClose(this.#closeError);
  }
}

export interface StreamPair {
  readonly a: MemoryStream;
  readonly b: MemoryStream;
  /** Delivers data in both directions until nothing more can be delivered. */
  readonly settle: (chunkBytes?: number) => void;
}

export function streamPair(): StreamPair {
  const left: SocketAddress = { address: '127.0.0.1', port: 1000 };
  const right: SocketAddress = { address: '127.0.0.2', port: 8300 };
  const a = new MemoryStream(left, right);
  const b = new MemoryStream(right, left);
  a.peer = b;
  b.peer = a;
  return {
    a,
    b,
    settle: (chunkBytes) => {
      while ([a.step(chunkBytes), b.step(chunkBytes)].includes(true));
    },
  };
}

/** Records the events of a stream. */
export class Recorder implements StreamEvents {
  readonly chunks: Uint8Array[] = [];
  ended = false;
  drained = 0;
  closed: { readonly error: Error | null } | undefined;

  get bytes(): Buffer {
    return Buffer.concat(this.chunks);
  }

  onData(bytes: Uint8Array): void {
    this.chunks.push(bytes);
  }

  onEnd(): void {
    this.ended = true;
  }

  onDrain(): void {
    this.drained++;
  }

  onClose(error: Error | null): void {
    this.closed = { error };
  }
}

/** Subscribes a new recorder. */
export function record(stream: Stream): Recorder {
  const recorder = new Recorder();
  stream.subscribe(recorder);
  return recorder;
}
