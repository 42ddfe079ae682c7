/**
 * Limits the memory for the partially received request headers of all HTTP/1 connections. Node.js buffers them inside
 * its parser without an event, so their size is estimated periodically from the bytes that each socket has read.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, Logger, Timer } from '../../base/interfaces/index.ts';
import { rateLimitedLogger, type Reservation, SharedMemoryBudget } from '../../base/lib/index.ts';
import { addressOf } from './connections.ts';

/** The maximum size of the request line and headers, which is Go's default. */
export const headerBytesMax = 1024 * 1024;
/** The memory limit for all unfinished headers, in bytes. */
const unfinishedBytesMax = 32 * headerBytesMax;
/** The interval between estimates, in ms. None is made while too few connections are open to reach the limit. */
const checkIntervalMs = 250;

interface Connection {
  /** The number of received bytes that belong to earlier requests. */
  parsedBytes: number;
  /** The latest request, until its body has arrived. */
  request: IncomingMessage | undefined;
  reservation: Reservation | undefined;
}

export class UnfinishedHeaders {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #isParserIdle: (socket: Socket) => boolean;
  readonly #budget = new SharedMemoryBudget(() => unfinishedBytesMax);
  readonly #connections = new Map<Socket, Connection>();
  #timer: Timer | undefined;

  constructor(deps: {
    readonly clock: Clock;
    readonly logger: Logger;
    /** Returns true if the parser is known to hold no bytes, although the socket may have read further requests. */
    readonly isParserIdle: (socket: Socket) => boolean;
  }) {
    this.#clock = deps.clock;
    this.#logger = rateLimitedLogger(deps.logger, deps.clock);
    this.#isParserIdle = deps.isParserIdle;
  }

  /** Watches a connection from the time at which the parser is attached to it. */
  add(socket: Socket): void {
    const connection: Connection = { parsedBytes: socket.bytesRead, request: undefined, reservation: undefined };
    this.#connections.set(socket, connection);
    socket.once('close', () => {
      connection.reservation?.resize(0);
      this.#connections.delete(socket);
    });
    this.#schedule();
  }

  /** Records that the headers of a request are complete. */
  onParsed(request: IncomingMessage): void {
    const connection = this.#connections.get(request.socket);
    if (connection === undefined) return;
    const { 'content-length': length, 'transfer-encoding': encoding } = request.headers;
    // The length of a chunked body is unknown, so it counts as headers from its end until the next request.
    connection.parsedBytes = request.socket.bytesRead + Number(length ?? 0);
    connection.request = length === undefined && encoding === undefined ? undefined : request;
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#connections.size * headerBytesMax <= unfinishedBytesMax) return;
    this.#timer = this.#clock.after(checkIntervalMs, () => {
      this.#timer = undefined;
      for (const [socket, connection] of this.#connections) this.#check(socket, connection);
      this.#schedule();
    });
  }

  #check(socket: Socket, connection: Connection): void {
    if (socket.destroyed) return;
    if (connection.request?.complete === true) connection.request = undefined;
    if (this.#isParserIdle(socket)) connection.parsedBytes = socket.bytesRead;
    const bytes = connection.request === undefined ? Math.max(0, socket.bytesRead - connection.parsedBytes) : 0;
    if (bytes > 0) connection.reservation ??= this.#budget.reserve(addressOf(socket), () => this.#evict(socket));
    connection.reservation?.resize(Math.min(bytes, headerBytesMax));
  }

  #evict(socket: Socket): void {
    const fields = { from: addressOf(socket), bytes_max: unfinishedBytesMax };
    this.#logger.warn('closing a connection because unfinished request headers exceed their memory budget', fields);
    socket.destroy();
  }
}
