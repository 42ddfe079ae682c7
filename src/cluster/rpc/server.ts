/**
 * The net/rpc server. It handles the requests of one stream sequentially, as clients expect. Streams are independent of
 * each other.
 */
import { decodeShape, MsgpackStreamSplitter, type Shape } from '../../base/codec/index.ts';
import type { Clock, SocketAddress, Logger, Stream } from '../../base/interfaces/index.ts';
import {
  messageOf,
  PeerMemoryBudget,
  rateLimitedLogger,
  type Reservation,
  SharedMemoryBudget,
  sliceMsMax,
  yieldToEventLoop,
} from '../../base/lib/index.ts';
import { methodNotFound } from '../../base/model/index.ts';
import {
  encodeErrorReply,
  encodeLongReply,
  encodeReply,
  headBytesMax,
  isLongReply,
  type MethodTable,
  requestHead,
} from './message.ts';
import { rpcErrorKindOf } from './rpc-error.ts';

/** The request size limit, in bytes. It is far above real requests: a transaction or KV value has at most 512 KiB. */
const requestBytesDefault = 8 * 1024 * 1024;
/**
 * The maximum number of list elements and map entries in one request. A registration with the most checks allowed has
 * about 25,000.
 */
const requestElementsMax = 131_072;
/** The memory limit for the partially received requests of all clients, as a multiple of the maximum request size. */
const unfinishedLargestRequests = 4;
/**
 * The request size limit for callers without a certificate, in bytes. Their requests hold a signing request and a
 * token.
 */
const insecureRequestBytesMax = 32 * 1024;
/** The memory limit for the partially received requests of all callers without a certificate, in bytes. */
const insecureUnfinishedBytesMax = 4 * 1024 * 1024;
/** The longest wait for a client to read the part of a response that was written, in ms. */
const writeDeadlineMs = 60_000;
/** The number of pipelined request bytes that are buffered before the stream is paused. */
const readAheadBytesMax = 1024 * 1024;
/**
 * The memory limit for all streams of one client address, in bytes. It counts pending and partial requests and unread
 * responses. Even many agents behind one address stay far below it.
 */
const clientBytesMax = 256 * 1024 * 1024;

interface RpcContext {
  /** The address of the client. */
  readonly remote: SocketAddress;
  /** Aborted when the stream closes and the response is no longer needed. */
  readonly signal: AbortSignal;
}

/**
 * Handles one call. A thrown error becomes the error text of the response.
 * @param request The request, already decoded with the method's schema in `shapes`.
 * @returns The reply, which the server encodes with the method's schema.
 */
export type RpcHandler = (method: string, request: unknown, context: RpcContext) => Promise<unknown>;

export interface RpcServer {
  /** Serves a stream until it ends. */
  serve(stream: Stream): void;
}

export function createRpcServer(options: {
  readonly shapes: MethodTable;
  readonly handler: RpcHandler;
  readonly logger: Logger;
  readonly clock: Clock;
  /**
   * Returns the current size limit of a KV value or transaction, in bytes. A high value raises the limit of a request.
   */
  readonly payloadBytesMax?: () => number;
  /** Whether the callers have no certificate, in which case much lower size limits apply. */
  readonly isInsecure?: boolean;
}): RpcServer {
  const { isInsecure = false } = options;
  const logger = rateLimitedLogger(options.logger, options.clock);
  const services = new Set(Object.keys(options.shapes).map((method) => method.slice(0, method.lastIndexOf('.'))));
  const budget = new PeerMemoryBudget(clientBytesMax);
  const requestBytesMax = (): number =>
    isInsecure ? insecureRequestBytesMax : Math.max(requestBytesDefault, 2 * (options.payloadBytesMax?.() ?? 0));
  const unfinished = new SharedMemoryBudget(() =>
    isInsecure ? insecureUnfinishedBytesMax : unfinishedLargestRequests * requestBytesMax(),
  );
  const shared = { ...options, logger, services, budget, requestBytesMax, unfinished };
  return { serve: (stream) => new StreamHandler(stream, shared) };
}

interface StreamHandlerOptions {
  readonly shapes: MethodTable;
  readonly services: ReadonlySet<string>;
  readonly handler: RpcHandler;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly budget: PeerMemoryBudget;
  readonly requestBytesMax: () => number;
  readonly unfinished: SharedMemoryBudget;
}

interface Head {
  readonly ServiceMethod: string;
  readonly Seq: bigint;
}

class StreamHandler {
  readonly #stream: Stream;
  readonly #options: StreamHandlerOptions;
  readonly #input: MsgpackStreamSplitter;
  readonly #unfinished: Reservation;
  readonly #abort = new AbortController();
  #head: Head | undefined;
  #busy = false;
  /** The end of the time slice of the pipelined requests, in monotonic ms. */
  #sliceEndMs: number | undefined;
  /** The size of the request that is being handled. */
  #requestBytes = 0;
  /** The memory use of this stream, as last reported to the budget. */
  #reservedBytes = 0;
  /** Whether the client has closed its side. */
  #ended = false;
  /** Whether the server has finished with this stream. */
  #finished = false;
  /** Called when the stream drains. The next response to a slow client waits for it. */
  #drained: (() => void) | undefined;

  constructor(stream: Stream, options: StreamHandlerOptions) {
    this.#stream = stream;
    this.#options = options;
    this.#input = new MsgpackStreamSplitter(options.requestBytesMax(), requestElementsMax);
    this.#unfinished = options.unfinished.reserve(stream.remote.address, () =>
      this.#abandon('unfinished requests exceed their memory budget', { bytes_max: options.unfinished.bytesMax }),
    );
    stream.subscribe({
      onData: (bytes) => {
        if (this.#finished) return;
        this.#input.push(bytes);
        if (this.#busy && this.#input.bufferedBytes > readAheadBytesMax) stream.pause();
        this.#next();
        this.#updateBudget();
      },
      onEnd: () => {
        this.#ended = true;
        if (!this.#busy) this.#finish();
      },
      onDrain: () => this.#drained?.(),
      onClose: () => {
        this.#finished = true;
        this.#release();
        this.#drained?.();
        this.#abort.abort(new Error('the client disconnected'));
      },
    });
  }

  /** Starts the next request if it has been received completely. */
  #next(): void {
    if (this.#busy || this.#finished) return;
    let body: Uint8Array | undefined;
    try {
      this.#head ??= this.#readHead();
      if (this.#head === undefined) return;
      // A reload can change the limit while the stream is open.
      body = this.#input.next(this.#options.requestBytesMax());
    } catch (error) {
      // The stream is closed. The client gets an error response only if the request header could be read.
      this.#options.logger.debug('closing an RPC stream', { from: this.#stream.remote.address, err: errorText(error) });
      if (this.#head === undefined) this.#finish();
      else
        this.#reject(this.#head, `rpc: error reading the request of ${this.#head.ServiceMethod}: ${errorText(error)}`);
      return;
    }
    if (body === undefined) return;
    const head = this.#head;
    this.#head = undefined;
    this.#busy = true;
    this.#requestBytes = body.length;
    void this.#handleInTurn(head, body).finally(() => {
      this.#busy = false;
      this.#requestBytes = 0;
      if (this.#finished) return;
      this.#stream.resume();
      this.#next();
      this.#updateBudget();
      if (this.#ended && !this.#busy) this.#finish();
    });
  }

  /** Handles a request. If further requests are buffered, they share one time slice with it. */
  async #handleInTurn(head: Head, body: Uint8Array): Promise<void> {
    const { clock } = this.#options;
    if (this.#input.bufferedBytes > 0) this.#sliceEndMs ??= clock.monotonicMs() + sliceMsMax;
    await this.#handle(head, body);
    if (this.#input.bufferedBytes === 0) this.#sliceEndMs = undefined;
    if (this.#sliceEndMs === undefined || clock.monotonicMs() < this.#sliceEndMs) return;
    this.#sliceEndMs = undefined;
    await yieldToEventLoop(clock);
  }

  #readHead(): Head | undefined {
    const bytes = this.#input.next(headBytesMax);
    return bytes === undefined ? undefined : decodeShape(requestHead, bytes);
  }

  async #handle(head: Head, body: Uint8Array): Promise<void> {
    const method = head.ServiceMethod;
    const shape = Object.hasOwn(this.#options.shapes, method) ? this.#options.shapes[method] : undefined;
    if (shape === undefined) return this.#reject(head, unknownMethodText(method, this.#options.services));
    let request: unknown;
    try {
      request = decodeShape(shape.request, body);
    } catch (error) {
      return this.#reject(head, `rpc: error decoding the request of ${method}: ${errorText(error)}`);
    }
    let response: Uint8Array;
    try {
      const reply = await this.#options.handler(method, request, {
        remote: this.#stream.remote,
        signal: this.#abort.signal,
      });
      const replyShape = shape.reply as Shape<unknown, unknown>;
      if (isLongReply(reply)) return await this.#send(encodeLongReply(method, head.Seq, replyShape, reply));
      response = encodeReply(method, head.Seq, replyShape, reply);
    } catch (error) {
      response = encodeErrorReply(method, head.Seq, { text: errorText(error), forwardedKind: rpcErrorKindOf(error) });
    }
    if (this.#finished || this.#stream.write(response)) return;
    this.#updateBudget();
    await this.#drain();
  }

  /** Sends a large response in chunks, respecting backpressure and yielding to the event loop between chunks. */
  async #send(chunks: Iterator<Uint8Array, void>): Promise<void> {
    // Yield to the event loop before encoding, because the handler may already have run for a full time slice.
    await yieldToEventLoop(this.#options.clock);
    // An encoding error in the first chunk becomes an error response. A later one destroys the stream, because a
    // partial response is unusable.
    let chunk = chunks.next();
    try {
      for (; chunk.done !== true; chunk = chunks.next()) {
        if (this.#finished) return;
        if (!this.#stream.write(chunk.value)) {
          this.#updateBudget();
          await this.#drain();
        }
        await yieldToEventLoop(this.#options.clock);
      }
    } catch (error) {
      this.#options.logger.error('failed to send a complete RPC response', { error });
      this.#release();
      this.#stream.destroy();
    }
  }

  /** Reports this stream's memory use to the budget, and closes the stream if its client exceeds the limit. */
  #updateBudget(): void {
    if (this.#finished) return;
    const { budget } = this.#options;
    const { remote, queuedBytes } = this.#stream;
    const now = this.#input.bufferedBytes + this.#requestBytes + queuedBytes;
    const grown = now - this.#reservedBytes;
    this.#reservedBytes = now;
    if (budget.change(remote.address, grown)) this.#unfinished.resize(this.#input.bufferedBytes);
    else
      this.#abandon('the client exceeded its RPC buffer limit', {
        bytes_max: budget.bytesMax,
      });
  }

  #abandon(reason: string, limit: Readonly<Record<string, number>>): void {
    this.#options.logger.warn(`closing an RPC stream: ${reason}`, { from: this.#stream.remote.address, ...limit });
    this.#finished = true;
    this.#release();
    this.#stream.destroy();
  }

  #release(): void {
    this.#options.budget.change(this.#stream.remote.address, -this.#reservedBytes);
    this.#reservedBytes = 0;
    this.#unfinished.resize(0);
  }

  #drain(): Promise<void> {
    if (this.#finished) return Promise.resolve();
    return new Promise((resolve) => {
      const deadline = this.#options.clock.after(writeDeadlineMs, () =>
        this.#abandon('the client is not reading the response', { deadline_ms: writeDeadlineMs }),
      );
      this.#drained = () => {
        deadline.cancel();
        this.#drained = undefined;
        resolve();
      };
    });
  }

  /** Responds to an invalid call with an error and ends the stream. */
  #reject(head: Head, error: string): void {
    if (this.#finished) return;
    this.#stream.write(encodeErrorReply(head.ServiceMethod, head.Seq, { text: error }));
    this.#finish();
  }

  #finish(): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#release();
    this.#stream.end();
    // Resume so that further input is discarded rather than buffered.
    this.#stream.resume();
  }
}

/** Returns Consul's error text for an unknown method. Consul clients match on it to fall back to older methods. */
function unknownMethodText(method: string, services: ReadonlySet<string>): string {
  const dot = method.lastIndexOf('.');
  if (dot < 0) return `rpc: service/method request ill-formed: ${method}`;
  return services.has(method.slice(0, dot)) ? `${methodNotFound} ${method}` : `rpc: can't find service ${method}`;
}

/** Returns the error text of a response. It is never empty, because an empty text signals success. */
function errorText(error: unknown): string {
  const text = messageOf(error);
  return text === '' ? 'rpc: the call failed' : text;
}
