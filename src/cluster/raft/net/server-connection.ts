/**
 * Serves an incoming Raft connection. Requests are dispatched on arrival without waiting for earlier responses, so that
 * entries that arrive together are written together. Responses are sent in request order.
 */
import { MsgpackStreamSplitter } from '../../../base/codec/msgpack/index.ts';
import type { Clock, Logger, Stream, Timer } from '../../../base/interfaces/index.ts';
import { ByteQueue, type PeerMemoryBudget } from '../../../base/lib/index.ts';
import type { RaftRequest } from '../messages.ts';
import { validateRequest } from '../validate-request.ts';
import type { RaftReply, SnapshotBody } from './transport.ts';
import { decodeRequest, encodeReply, type RaftRpc, rpcOfType, validateProtocolVersion } from './wire.ts';

/** The timeout of one request and its response. */
export const requestTimeoutMs = 10_000;

/** The timeout of a snapshot transfer grows with its size: it is one request timeout for every this many bytes. */
export const snapshotBytesPerTimeout = 256 * 1024;

/**
 * The maximum total size of partially received requests across all connections from one address, in bytes. It equals
 * the maximum request size.
 */
export const unfinishedBytesMax = 64 * 1024 * 1024;

/** The maximum request size, in bytes. It is twice the size of a full batch of 64 entries of 512 KiB each. */
const requestBytesMax = 64 * 1024 * 1024;

/** The maximum number and total size of requests that await a response. Above either limit, reading pauses. */
const pendingRequestsMax = 128;
const pendingBytesMax = 64 * 1024 * 1024;

/** The maximum number of snapshot bytes that are buffered ahead of the disk. */
const readAheadBytesMax = 4 * 1024 * 1024;

export interface ServerConnectionOptions {
  readonly handler: (request: RaftRequest, body: SnapshotBody | undefined) => Promise<RaftReply>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The memory budget for partially received requests, which all connections share. */
  readonly unfinished: PeerMemoryBudget;
  readonly onClosed: () => void;
}

export class ServerConnection {
  readonly #stream: Stream;
  readonly #options: ServerConnectionOptions;
  readonly #values = new MsgpackStreamSplitter(requestBytesMax);
  #rpc: RaftRpc | undefined;
  #body: IncomingSnapshotBody | undefined;
  #pendingRequests = 0;
  #pendingBytes = 0;
  /** The size of the partially received request, as last reported to the budget. */
  #unfinished = 0;
  #bodyTimer: Timer | undefined;
  /** Settles when all responses so far have been written. */
  #responsesWritten: Promise<void> = Promise.resolve();
  #closed = false;

  constructor(stream: Stream, options: ServerConnectionOptions) {
    this.#stream = stream;
    this.#options = options;
  }

  start(): void {
    this.#stream.subscribe({
      onData: (bytes) => this.#receive(bytes),
      onEnd: () => this.close(),
      onDrain: () => {},
      onClose: () => this.close(),
    });
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#bodyTimer?.cancel();
    this.#countUnfinished(0);
    this.#body?.fail(new Error('short read'));
    this.#stream.destroy();
    this.#options.onClosed();
  }

  #receive(bytes: Uint8Array): void {
    if (this.#closed) return;
    try {
      if (this.#body === undefined) this.#values.push(bytes);
      else this.#feedBody(bytes);
      this.#parse();
      if (!this.#countUnfinished(this.#values.bufferedBytes)) {
        throw new Error(`the incomplete requests from this address exceed ${this.#options.unfinished.bytesMax} bytes`);
      }
    } catch (error) {
      this.#closeWithError(error);
    }
    this.#applyBackpressure();
  }

  #closeWithError(error: unknown): void {
    this.#options.logger.warn('closing a raft connection', { from: this.#stream.remote.address, error });
    this.close();
  }

  #countUnfinished(bytes: number): boolean {
    const grown = bytes - this.#unfinished;
    this.#unfinished = bytes;
    return this.#options.unfinished.change(this.#stream.remote.address, grown);
  }

  #parse(): void {
    while (this.#body === undefined && !this.#closed) {
      const value = this.#values.next();
      if (value === undefined) return;
      if (this.#rpc === undefined) {
        // Type bytes are valid msgpack integers, so the msgpack stream parser yields them as values.
        this.#rpc = value.length === 1 ? rpcOfType(value[0]!) : undefined;
        if (this.#rpc === undefined) throw new Error(`unknown raft request ${value[0]}`);
        continue;
      }
      const request = decodeRequest(this.#rpc, value);
      const problem = validateRequest(request);
      if (problem !== undefined) throw new Error(`invalid ${this.#rpc} request: ${problem}`);
      this.#rpc = undefined;
      this.#dispatch(request, value.length);
    }
  }

  #dispatch(message: RaftRequest, bytes: number): void {
    let body: IncomingSnapshotBody | undefined;
    if (message.rpc === 'installSnapshot') {
      body = new IncomingSnapshotBody(message.request.Size, () => this.#applyBackpressure());
      this.#body = body;
      this.#feedBody(this.#values.rest());
      if (this.#body !== undefined) this.#watchBody(body);
    }
    const versionError = validateProtocolVersion(message);
    this.#pendingRequests++;
    this.#pendingBytes += bytes;
    const handled: Promise<RaftReply | { readonly error: string; readonly message: null }> =
      versionError === undefined
        ? this.#options.handler(message, body)
        : Promise.resolve({ error: versionError, message: null });
    // The unread part of a body is discarded so that the next request can be parsed.
    const reply = handled.finally(() => body?.discard());
    const before = this.#responsesWritten;
    this.#responsesWritten = (async () => {
      try {
        const bytes = encodeReply(await reply);
        await body?.received;
        await before;
        if (!this.#closed) this.#stream.write(bytes);
      } catch {
        // The server is shutting down or the body was truncated. Close the connection, as hashicorp/raft does.
        this.close();
      } finally {
        this.#pendingRequests--;
        this.#pendingBytes -= bytes;
        this.#applyBackpressure();
      }
    })();
  }

  /** Passes bytes to the snapshot body. Bytes after its end belong to the next request. */
  #feedBody(bytes: Uint8Array): void {
    const body = this.#body!;
    const rest = body.push(bytes);
    if (!body.complete) return;
    this.#body = undefined;
    this.#bodyTimer?.cancel();
    if (rest.length > 0) this.#values.push(rest);
  }

  /**
   * Closes the connection if a snapshot arrives so slowly that the sender's own timeout would expire. A stalled
   * transfer must end, because only one snapshot can be installed at a time.
   */
  #watchBody(body: IncomingSnapshotBody): void {
    const { missing } = body;
    this.#bodyTimer = this.#options.clock.after(requestTimeoutMs, () => {
      const isSlow = missing - body.missing < snapshotBytesPerTimeout;
      if (isSlow && body.bufferedBytes <= readAheadBytesMax)
        this.#closeWithError(new Error('timed out waiting for the rest of a snapshot'));
      else this.#watchBody(body);
    });
  }

  /** Applies backpressure by pausing the stream while too much data is pending. */
  #applyBackpressure(): void {
    if (this.#closed) return;
    const isFull = this.#pendingRequests >= pendingRequestsMax || this.#pendingBytes >= pendingBytesMax;
    if (isFull || (this.#body?.bufferedBytes ?? 0) > readAheadBytesMax) this.#stream.pause();
    else this.#stream.resume();
  }
}

/** The streamed body of an incoming snapshot. */
class IncomingSnapshotBody implements SnapshotBody {
  readonly size: number;
  /** Resolves when the whole body has been received. */
  readonly received: Promise<void>;
  readonly #onRead: () => void;
  #resolveReceived!: () => void;
  #rejectReceived!: (error: Error) => void;
  #missing: number;
  readonly #chunks = new ByteQueue();
  #discarded = false;
  #error: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(size: number, onRead: () => void) {
    this.size = size;
    this.#missing = size;
    this.#onRead = onRead;
    this.received = new Promise((resolve, reject) => {
      this.#resolveReceived = resolve;
      this.#rejectReceived = reject;
    });
    this.received.catch(() => {});
  }

  /** The number of bytes that have not arrived yet. */
  get missing(): number {
    return this.#missing;
  }

  get complete(): boolean {
    return this.#missing === 0;
  }

  get bufferedBytes(): number {
    return this.#chunks.bytes;
  }

  /** @returns The bytes after the end of the body. */
  push(bytes: Uint8Array): Uint8Array {
    const bodyBytes = bytes.subarray(0, this.#missing);
    this.#missing -= bodyBytes.length;
    if (!this.#discarded) this.#chunks.push(bodyBytes);
    if (this.#missing === 0) this.#resolveReceived();
    this.#wake?.();
    return bytes.subarray(bodyBytes.length);
  }

  fail(error: Error): void {
    this.#error = error;
    this.#rejectReceived(error);
    this.#wake?.();
  }

  discard(): void {
    this.#discarded = true;
    this.#chunks.clear();
    this.#onRead();
  }

  get chunks(): AsyncIterable<Uint8Array> {
    return this.#read();
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) {
        this.#onRead();
        yield chunk;
      } else if (this.#error !== undefined) {
        throw this.#error;
      } else if (this.#missing === 0 || this.#discarded) {
        return;
      } else {
        await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    }
  }
}
