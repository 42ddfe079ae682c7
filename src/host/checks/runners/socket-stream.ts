import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

/**
 * Presents a connected socket to the HTTP client as a plain stream. Node.js 24 takes a socket with unread data for a
 * stale one from a pool, and fails the request. A new connection has such data if the server's part of the TLS handshake
 * arrives quickly, or if the server responds without waiting for the request.
 *
 * The socket's owner still has to destroy it.
 */
export class SocketStream extends Duplex {
  readonly #socket: Socket;

  constructor(socket: Socket) {
    super();
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      if (!this.push(chunk)) socket.pause();
    });
    socket.on('end', () => this.push(null));
    socket.on('error', (error) => this.destroy(error));
    socket.on('close', () => {
      // After a regular end, the client may still have buffered data to read.
      if (!socket.readableEnded) this.destroy();
    });
  }

  override _read(): void {
    this.#socket.resume();
  }

  /** Keeps the headers and the body in one packet. A request is small, so it needs no backpressure. */
  override _writev(writes: readonly { readonly chunk: Buffer }[], done: () => void): void {
    this.#socket.write(Buffer.concat(writes.map(({ chunk }) => chunk)));
    done();
  }
}
