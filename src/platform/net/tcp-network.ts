/** Implements {@link StreamNetwork} over TCP, with half-close and backpressure in both directions. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import type {
  SocketAddress,
  Stream,
  StreamEvents,
  StreamListener,
  StreamNetwork,
} from '../../base/interfaces/index.ts';
import { goConnectionError, goSocketError, hostPort, unmappedAddress } from '../../base/lib/index.ts';

/** The listen backlog. */
const backlog = 1_024;

/**
 * A host that is reset closes no connection, so the kernel probes each one that has been idle for this long, in ms.
 * It is Go's default.
 */
const keepAliveIdleMs = 15_000;
const socketOptions = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveIdleMs };

export class TcpNetwork implements StreamNetwork {
  connect(
    to: SocketAddress,
    options: { readonly timeoutMs: number; readonly from?: string; readonly signal?: AbortSignal },
  ): Promise<Stream> {
    const { timeoutMs, from, signal } = options;
    return new Promise((resolve, reject) => {
      const target = hostPort(to.address, to.port);
      if (signal?.aborted === true) {
        reject(signal.reason as Error);
        return;
      }
      const socket = connect({
        host: to.address,
        port: to.port,
        ...socketOptions,
        ...(from === undefined ? {} : { localAddress: from }),
      });
      socket.pause();
      const fail = (error: Error): void => {
        settle();
        socket.on('error', () => {});
        socket.destroy();
        reject(error);
      };
      const onAbort = (): void => fail(signal!.reason as Error);
      const onError = (error: NodeJS.ErrnoException): void =>
        fail(new Error(goConnectionError(error, target), { cause: error }));
      const onConnect = (): void => {
        settle();
        resolve(new TcpStream(socket));
      };
      const timer = setTimeout(() => fail(new Error(`dial tcp ${target}: i/o timeout`)), timeoutMs);
      const settle = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
        socket.off('error', onError);
        socket.off('connect', onConnect);
      };
      signal?.addEventListener('abort', onAbort, { once: true });
      socket.on('error', onError);
      socket.on('connect', onConnect);
    });
  }

  listen(at: SocketAddress, onStream: (stream: Stream) => void): Promise<StreamListener> {
    const server = createServer({ ...socketOptions, pauseOnConnect: true }, (socket) =>
      onStream(new TcpStream(socket)),
    );
    return new Promise((resolve, reject) => {
      server.once('error', (error) =>
        reject(new Error(`listen tcp ${hostPort(at.address, at.port)}: ${goSocketError(error)}`, { cause: error })),
      );
      server.listen({ host: at.address, port: at.port, backlog, exclusive: true }, () => {
        server.removeAllListeners('error');
        // Server errors are ignored, because a failed accept, for example without free descriptors, affects only that
        // connection.
        server.on('error', () => {});
        resolve({ local: { address: at.address, port: portOf(server) }, close: () => closeServer(server) });
      });
    });
  }
}

function portOf(server: Server): number {
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    // The promise resolves without waiting for the close callback, which would fire only after all accepted connections
    // have closed.
    server.close(() => {});
    resolve();
  });
}

/** Wraps a TCP or TLS socket. */
export class TcpStream implements Stream {
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  readonly #socket: Socket;
  #events: StreamEvents | undefined;
  #isPaused = false;
  #error: Error | null = null;
  #isClosed = false;
  #isCloseDelivered = false;
  #isCorked = false;

  /**
   * @param socket a connected, paused socket.
   * @param ends the local and remote addresses, if the socket does not report them.
   */
  constructor(socket: Socket, ends: Pick<Stream, 'local' | 'remote'> = endsOf(socket)) {
    this.#socket = socket;
    this.local = ends.local;
    this.remote = ends.remote;
    socket.on('error', (error) => (this.#error = error));
    socket.on('close', () => {
      this.#isClosed = true;
      this.#deliverClose();
    });
  }

  get queuedBytes(): number {
    return this.#socket.writableLength;
  }

  subscribe(events: StreamEvents): void {
    const isFirst = this.#events === undefined;
    this.#events = events;
    if (!isFirst) return;
    const socket = this.#socket;
    socket.on('data', (bytes: Buffer) => this.#events!.onData(bytes));
    socket.on('end', () => {
      this.#events!.onEnd();
    });
    socket.on('drain', () => this.#events!.onDrain());
    if (!this.#isPaused) socket.resume();
    if (this.#isClosed) queueMicrotask(() => this.#deliverClose());
  }

  /**
   * Queues bytes. Writes within one tick are batched with `cork`, so that many concurrent RPCs cost one system call.
   */
  write(bytes: Uint8Array): boolean {
    const socket = this.#socket;
    if (socket.destroyed || socket.writableEnded) return true;
    if (!this.#isCorked) {
      this.#isCorked = true;
      socket.cork();
      setImmediate(() => this.#uncork());
    }
    return socket.write(bytes);
  }

  pause(): void {
    this.#isPaused = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#events !== undefined) this.#socket.resume();
  }

  end(): void {
    if (!this.#socket.writableEnded) this.#socket.end();
  }

  destroy(): void {
    // A protocol's final message is often written just before the stream is destroyed, so it is flushed first.
    this.#uncork();
    this.#socket.destroy();
  }

  #uncork(): void {
    if (!this.#isCorked) return;
    this.#isCorked = false;
    this.#socket.uncork();
  }

  #deliverClose(): void {
    if (this.#events === undefined || this.#isCloseDelivered) return;
    this.#isCloseDelivered = true;
    this.#events.onClose(this.#error);
  }
}

function endsOf(socket: Socket): Pick<Stream, 'local' | 'remote'> {
  return {
    local: { address: unmappedAddress(socket.localAddress ?? ''), port: socket.localPort ?? 0 },
    remote: { address: unmappedAddress(socket.remoteAddress ?? ''), port: socket.remotePort ?? 0 },
  };
}
