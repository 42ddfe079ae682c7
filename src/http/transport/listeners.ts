/** Opens and closes the addresses that the HTTP API is served at: TCP, unix sockets, and either with TLS before it. */
import { chmod, unlink } from 'node:fs/promises';
import { createServer, type IncomingMessage, type RequestListener, type Server, type ServerResponse } from 'node:http';
import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Clock, Logger } from '../../interfaces/index.ts';
import { invariant } from '../../lib/index.ts';
import type { ShortCut } from '../cache/fast-path.ts';
import { textType } from '../response.ts';
import { addressOf, type Connections, keepAliveTimeoutMs } from './connections.ts';
import { answerLast } from './lingering-close.ts';
import { Pipelining } from './pipelining.ts';
import { TlsDoor, type TlsOptions } from './tls-acceptor.ts';

/** Where to listen. */
export type HttpListener = (
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }
  /** `mode` as in chmod, 0 = what the umask gives. */
  | { readonly kind: 'unix'; readonly path: string; readonly mode: number }
) & {
  /** HTTPS, by `tls` of the options. */
  readonly tls?: boolean;
};

/** What Node.js says of bytes that are no request. */
export type Unreadable = Error & { readonly code?: string; readonly rawPacket?: unknown };

/** Longest request line and headers together; Go's default. */
const headerBytesMax = 1024 * 1024;
/** Longest wait for the headers of a request that has begun. */
const headersTimeoutMs = 60_000;
/** Longest wait for a whole request; how long its answer takes is another matter. */
const requestTimeoutMs = 300_000;
/** How often both are looked at. */
const timeoutCheckMs = 5_000;
/** Silence after which the system asks whether the other end is still there. */
const tcpKeepAliveMs = 15_000;
/** How long a stop waits for answers that are being written. */
const stopGraceMs = 2_000;

export class Listeners {
  readonly #parts: ConstructorParameters<typeof Listeners>[0];
  readonly #servers: Server[] = [];
  readonly #tlsDoors: TlsDoor[] = [];

  #first: Server | null = null;
  #onRequest: RequestListener = () => undefined;
  #pipelining: Pipelining | null = null;
  readonly #unreadable = new WeakSet<Duplex>();

  constructor(parts: {
    readonly connections: Connections;
    readonly shortCut: ShortCut;
    readonly onUnreadable: (error: Unreadable, socket: Duplex) => void;
    /** null when no listener has TLS. */
    readonly tls: () => TlsOptions | null;
    readonly clock: Clock;
    readonly logger: Logger;
  }) {
    this.#parts = parts;
  }

  /** For fastify: the server of the first listener. It knows itself what to do with the unreadable there. */
  readonly createFirst = (onRequest: RequestListener): Server => {
    const pipelining = new Pipelining((incoming, response) => {
      if (incoming.httpVersion === '1.1' && incoming.headers.host === undefined)
        this.#refuseHostless(incoming, response);
      else onRequest(incoming, response);
    });
    this.#pipelining = pipelining;
    this.#onRequest = (incoming, response) => {
      if (this.#parts.connections.isRefused(incoming.socket)) this.#tellTooMany(incoming, response);
      else {
        this.#parts.shortCut.see(incoming, response);
        pipelining.take(incoming, response);
      }
    };
    return (this.#first = this.#create());
  };

  /** @returns the address, with the port chosen for port 0. @throws Error of the system, naming the address. */
  async open(listener: HttpListener): Promise<string> {
    const { connections } = this.#parts;
    const server = this.#first ?? this.#create().on('clientError', this.refuse);
    this.#first = null;
    if (listener.tls === true) this.#putTlsBefore(server);
    else server.on('connection', (socket) => connections.take(socket));
    if (listener.kind === 'unix') await unlink(listener.path).catch(() => undefined);
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      const bound = (): void => {
        server.off('error', reject);
        resolve();
      };
      if (listener.kind === 'unix') server.listen(listener.path, bound);
      else server.listen(listener.port, listener.host, bound);
    });
    this.#servers.push(server);
    if (listener.kind === 'unix') {
      if (listener.mode !== 0) await chmod(listener.path, listener.mode);
      return listener.path;
    }
    const address = server.address();
    const port = typeof address === 'object' && address !== null ? address.port : listener.port;
    return isIP(listener.host) === 6 ? `[${listener.host}]:${port}` : `${listener.host}:${port}`;
  }

  /** Bytes that are no request have come: what is said of them follows the answers to what came before. */
  readonly refuse = (error: Unreadable, socket: Duplex): void => {
    // All that comes behind them is unreadable, too; and nothing is said behind an answer that is to be the last.
    if (this.#unreadable.has(socket) || error.code === 'HPE_CLOSED_CONNECTION') return;
    this.#unreadable.add(socket);
    this.#pipelining?.whenAnswered(socket, () => this.#parts.onUnreadable(error, socket));
  };

  /** Serves a connection that comes over none of the addresses. */
  accept(connection: Duplex): void {
    const server = this.#first ?? this.#servers[0];
    invariant(server !== null && server !== undefined, 'there is a server before there are connections');
    server.emit('connection', connection);
  }

  /** Takes no more connections, gives answers that are being written a moment, and closes everything. */
  async close(): Promise<void> {
    const servers = this.#servers.splice(0);
    const closed = Promise.all(
      servers.map(
        (server) =>
          new Promise<void>((resolve) => {
            server.close(() => resolve());
            server.closeIdleConnections();
          }),
      ),
    );
    const grace = this.#parts.clock.after(stopGraceMs, () => {
      for (const server of servers) server.closeAllConnections();
      for (const door of this.#tlsDoors) door.stop();
    });
    await closed;
    grace.cancel();
  }

  /** Takes other certificates and demands into force. @throws Error for those that cannot be used. */
  reload(options: TlsOptions): void {
    for (const door of this.#tlsDoors) door.reload(options);
  }

  #create(): Server {
    const server = createServer(
      {
        maxHeaderSize: headerBytesMax,
        requestTimeout: requestTimeoutMs,
        headersTimeout: headersTimeoutMs,
        connectionsCheckingInterval: timeoutCheckMs,
        keepAliveTimeout: keepAliveTimeoutMs,
        keepAlive: true,
        // Node.js would refuse them before the answers to what came before them.
        requireHostHeader: false,
        keepAliveInitialDelay: tcpKeepAliveMs,
      },
      this.#onRequest,
    );
    // Of all that Node.js sees nothing under way on.
    server.on('timeout', (socket) => {
      if (!this.#parts.shortCut.isWaiting(socket)) socket.destroy();
    });
    server.on('connection', (socket) => {
      socket.once('end', () => {
        // The parser says so, too, but not while it waits for a slow client to take an answer.
        if (this.#pipelining?.isWithinRequest(socket)) this.refuse(new Error('the request is cut off'), socket);
      });
    });
    // A client that closes its half behind its last request still gets its answers.
    Object.assign(server, { httpAllowHalfOpen: true });
    return server;
  }

  /** What the server would read from a connection it reads from what TLS makes of it. */
  #putTlsBefore(server: Server): void {
    const { connections, clock, logger } = this.#parts;
    const options = this.#parts.tls();
    invariant(options !== null, 'an HTTPS listener comes with TLS settings');
    const listeners = server.listeners('connection');
    server.removeAllListeners('connection');
    const door = new TlsDoor({
      options,
      clock,
      logger,
      onSecure: (socket) => {
        for (const listener of listeners) Reflect.apply(listener, server, [socket]);
      },
    });
    this.#tlsDoors.push(door);
    server.on('connection', (socket) => {
      connections.take(socket);
      if (!socket.destroyed) door.accept(socket);
    });
  }

  #refuseHostless(incoming: IncomingMessage, response: ServerResponse): void {
    const { clock, connections } = this.#parts;
    const reason = Buffer.from('400 Bad Request: missing required Host header');
    response.writeHead(400, { 'Content-Type': textType, 'Content-Length': reason.length, Connection: 'close' });
    answerLast({ incoming, response, socket: incoming.socket }, reason, { clock, onGone: connections.onGone });
  }

  #tellTooMany(incoming: IncomingMessage, response: ServerResponse): void {
    const { socket } = incoming;
    const { clock, connections } = this.#parts;
    const reason = Buffer.from(
      `Too many connections from ${addressOf(socket)}: more than limits.http_max_conns_per_client allows`,
    );
    response.writeHead(429, { 'Content-Type': textType, 'Content-Length': reason.length, Connection: 'close' });
    answerLast({ incoming, response, socket }, reason, { clock, onGone: connections.onGone });
  }
}
