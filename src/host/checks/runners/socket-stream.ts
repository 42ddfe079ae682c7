import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { ResponseBudget } from './response-budget.ts';
import { HeadScanner } from './response-head.ts';

/** The parser gets at most this many bytes at once, so that the limits apply before it has done much work. */
const sliceBytesMax = 16 * 1024;
/** The parser gets the rest of a line that is longer than this in one piece, so that it copies the line only once. */
const partialLineBytesMax = 1024;

/**
 * Presents a connected socket to the HTTP client as a plain stream, and bounds the work that the server can cause.
 *
 * The client cannot use the socket itself. Node.js takes a socket with unread data for a stale one from a pool, and
 * fails the request. A new connection has such data if the server's part of the TLS handshake arrives quickly, or if the
 * server responds without waiting for the request.
 *
 * The socket's owner still has to destroy it.
 */
export class SocketStream extends Duplex {
  readonly #socket: Socket;
  readonly #budget: ResponseBudget;
  readonly #head: HeadScanner;
  /** The pieces of a long header line that the parser has not got yet. */
  #partialLine: Buffer[] = [];
  #isYielding = false;
  #wantsData = true;

  constructor(socket: Socket, budget: ResponseBudget) {
    super();
    this.#socket = socket;
    this.#budget = budget;
    this.#head = new HeadScanner(budget);
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('end', () => this.push(null));
    socket.on('error', (error) => {
      // A paused socket can still hold the end of a response that the server has sent before its reset.
      const rest = socket.removeAllListeners('data').read() as Buffer | null;
      if (rest !== null) this.#receive(rest);
      this.destroy(error);
    });
    socket.on('close', () => {
      // After a regular end, the client may still have buffered data to read.
      if (!socket.readableEnded) this.destroy();
    });
  }

  override _read(): void {
    this.#wantsData = true;
    if (!this.#isYielding) this.#socket.resume();
  }

  /** Keeps the headers and the body in one packet. The request is already in memory, so it needs no backpressure. */
  override _writev(writes: readonly { readonly chunk: Buffer }[], done: () => void): void {
    this.#socket.write(Buffer.concat(writes.map(({ chunk }) => chunk)));
    done();
  }

  #receive(chunk: Buffer): void {
    this.#budget.reads++;
    this.#enforceBudget();
    for (let at = 0; at < chunk.length && !this.destroyed; at += sliceBytesMax) {
      const slice = chunk.length <= sliceBytesMax ? chunk : chunk.subarray(at, at + sliceBytesMax);
      if (this.#head.isComplete) this.#forward(slice);
      else this.#receiveHead(slice);
    }
    if (this.destroyed || !this.#wantsData) this.#socket.pause();
    else if (chunk.length >= sliceBytesMax) this.#yield();
  }

  #receiveHead(slice: Buffer): void {
    this.#head.scan(slice);
    this.#enforceBudget();
    if (this.destroyed) return;
    if (this.#head.lineBytes > slice.length + partialLineBytesMax) return void this.#partialLine.push(slice);
    const pieces = this.#partialLine;
    this.#partialLine = [];
    this.#forward(pieces.length === 0 ? slice : Buffer.concat([...pieces, slice]));
  }

  #enforceBudget(): void {
    const { excess } = this.#budget;
    if (excess !== undefined) this.destroy(new Error(excess));
  }

  #forward(bytes: Buffer): void {
    this.#wantsData = this.push(bytes);
  }

  /** Lets other work run first. Node.js would otherwise read up to 2 MiB from each socket in one turn of its loop. */
  #yield(): void {
    this.#isYielding = true;
    this.#socket.pause();
    setImmediate(() => {
      this.#isYielding = false;
      if (this.#wantsData && !this.destroyed) this.#socket.resume();
    });
  }
}
