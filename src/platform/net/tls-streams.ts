/**
 * Upgrades existing streams to TLS, because the protocol on port 8300 begins with a plain-text byte. The stream is
 * wrapped in a Duplex for the TLS module of Node.js, and the resulting socket is wrapped as a stream again.
 */
import { Duplex } from 'node:stream';
import { connect, createServer, type DetailedPeerCertificate, type Server, type TLSSocket } from 'node:tls';
import type { Stream, TlsClient, TlsServer, TlsStream } from '../../base/interfaces/index.ts';
import { TcpStream } from './tcp-network.ts';

export interface TlsIdentity {
  /** The CAs for verifying peers as PEM, or "" for none. */
  readonly ca: string;
  /** The certificate and its chain in PEM, or "" if there is none. */
  readonly cert: string;
  /** The private key in PEM, or "" if there is none. */
  readonly key: string;
}

export interface TlsSettings {
  /** Called for each handshake, so that a renewed certificate applies to the next connection. */
  readonly identity: () => TlsIdentity;
  /** `tls_min_version` as a Node.js version name. */
  readonly minVersion?: 'TLSv1' | 'TLSv1.1' | 'TLSv1.2' | 'TLSv1.3';
  /** `tls_cipher_suites` as colon-separated OpenSSL names. */
  readonly ciphers?: string;
}

const minVersionDefault = 'TLSv1.2';

export function createTlsClient(settings: TlsSettings): TlsClient {
  return {
    get certificate() {
      return settings.identity().cert;
    },
    connect: (stream, { serverName, verify = true, sendCloseNotify = true, alpn, timeoutMs }) => {
      const { ca, cert, key } = settings.identity();
      const duplex = new StreamDuplex(stream);
      const socket = connect({
        socket: duplex,
        ...context(settings, { ca, cert, key }),
        rejectUnauthorized: verify,
        ...(serverName === null
          ? { checkServerIdentity: () => undefined }
          : { servername: serverName, ...(verify ? {} : { checkServerIdentity: () => undefined }) }),
        ...(alpn === undefined ? {} : { ALPNProtocols: [...alpn] }),
      });
      return handshake(duplex, stream, { timeoutMs, sendCloseNotify }, (resolve, reject) => {
        socket.on('error', reject);
        socket.once('secureConnect', () => resolve(socket));
      }).catch((error: unknown) => {
        // The socket's own error is preferred. If certificate verification fails, the Duplex closes before the socket
        // emits that error, so the handshake would otherwise report only "EOF".
        throw socket.errored ?? error;
      });
    },
  };
}

export function createTlsServer(settings: TlsSettings): TlsServer {
  /**
   * A pool of idle Node.js TLS servers, which only perform handshakes and never listen on a port. Each handles one
   * handshake at a time, because its events do not identify the underlying connection.
   */
  const idleServers = new Map<string, Server[]>();
  return {
    get mutual() {
      const { ca, cert, key } = settings.identity();
      return ca !== '' && cert !== '' && key !== '';
    },
    accept: async (stream, { clientCertificate, alpn, timeoutMs }) => {
      const identity = settings.identity();
      const kind = JSON.stringify([identity, clientCertificate, alpn]);
      // Idle servers that were created with a previous certificate are discarded.
      for (const other of idleServers.keys())
        if (!other.startsWith(`[${JSON.stringify(identity)}`)) idleServers.delete(other);
      const waiting = idleServers.get(kind) ?? [];
      idleServers.set(kind, waiting);
      const server =
        waiting.pop() ??
        createServer({
          ...context(settings, identity),
          requestCert: clientCertificate !== 'ignored',
          rejectUnauthorized: clientCertificate === 'required',
          handshakeTimeout: timeoutMs,
          ...(alpn === undefined ? {} : { ALPNProtocols: [...alpn] }),
        });
      const duplex = new StreamDuplex(stream);
      const tlsStream = await handshake(duplex, stream, { timeoutMs, sendCloseNotify: true }, (resolve, reject) => {
        server.once('secureConnection', resolve);
        server.once('tlsClientError', reject);
        server.emit('connection', duplex);
      });
      // A server whose handshake failed is not reused, because it could emit a late error during the next handshake.
      server.removeAllListeners('tlsClientError');
      waiting.push(server);
      return tlsStream;
    },
  };
}

function context({ minVersion = minVersionDefault, ciphers }: TlsSettings, { ca, cert, key }: TlsIdentity) {
  return {
    minVersion,
    ...(ciphers === undefined ? {} : { ciphers }),
    ...(ca === '' ? {} : { ca }),
    ...(cert === '' ? {} : { cert }),
    ...(key === '' ? {} : { key }),
  };
}

async function handshake(
  duplex: StreamDuplex,
  stream: Stream,
  { timeoutMs, sendCloseNotify }: { readonly timeoutMs: number; readonly sendCloseNotify: boolean },
  run: (resolve: (socket: TLSSocket) => void, reject: (error: Error) => void) => void,
): Promise<TlsStream> {
  let timer: NodeJS.Timeout | undefined;
  try {
    const socket = await new Promise<TLSSocket>((resolve, reject) => {
      timer = setTimeout(() => reject(new Error('TLS handshake timeout')), timeoutMs);
      // A disconnect is detected here, because the TLS module notices it only on a real socket and not on a Duplex.
      for (const over of ['end', 'close']) duplex.once(over, () => reject(new Error('EOF')));
      run(resolve, reject);
    });
    socket.once('end', () => duplex.wasRead());
    return sendCloseNotify ? new TlsSocketStream(socket, stream) : new TransportEndingStream(socket, stream);
  } catch (error) {
    stream.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

class TlsSocketStream extends TcpStream implements TlsStream {
  readonly alpn: string | null;
  readonly #socket: TLSSocket;

  constructor(socket: TLSSocket, underlying: Stream) {
    super(socket, underlying);
    this.alpn = socket.alpnProtocol === false ? null : socket.alpnProtocol;
    this.#socket = socket;
  }

  peerChain(): readonly Uint8Array[] {
    if (!this.#socket.authorized) return [];
    const chain = new Set<Uint8Array>();
    // The loop stops at a repeated certificate, because a root is its own issuer. It also stops at the empty object
    // that Node.js returns for a peer without a certificate.
    let certificate: Partial<DetailedPeerCertificate> | undefined = this.#socket.getPeerCertificate(true);
    while (certificate?.raw !== undefined && !chain.has(certificate.raw)) {
      chain.add(certificate.raw);
      certificate = certificate.issuerCertificate;
    }
    return [...chain];
  }
}

/**
 * A TLS stream whose `end` sends no TLS close_notify alert. It flushes all writes and then half-closes the underlying
 * connection.
 */
class TransportEndingStream extends TlsSocketStream {
  readonly #socket: TLSSocket;
  readonly #underlying: Stream;
  #ended = false;

  constructor(socket: TLSSocket, underlying: Stream) {
    super(socket, underlying);
    this.#socket = socket;
    this.#underlying = underlying;
  }

  override write(bytes: Uint8Array): boolean {
    return this.#ended || super.write(bytes);
  }

  override end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#socket.write('', () => this.#underlying.end());
  }
}

/** Adapts a stream to the Duplex that the TLS module requires. */
class StreamDuplex extends Duplex {
  readonly #stream: Stream;
  #drained: (() => void) | undefined;
  #ended = false;
  #closed = false;
  #wasRead = false;

  constructor(stream: Stream) {
    // Destroying the Duplex ends TLS at once and discards unread data, so it must not happen automatically.
    super({ allowHalfOpen: true, autoDestroy: false });
    this.#stream = stream;
    stream.subscribe({
      onData: (bytes) => {
        if (!this.push(bytes)) stream.pause();
      },
      onEnd: () => {
        this.#ended = true;
        this.push(null);
      },
      onDrain: () => this.#drained?.(),
      onClose: (error) => {
        this.#closed = true;
        if (error !== null || !this.#ended || this.#wasRead) this.destroy(error ?? undefined);
      },
    });
  }

  /** Called when the TLS stream has been read to its end. */
  wasRead(): void {
    this.#wasRead = true;
    if (this.#closed) this.destroy();
  }

  override _read(): void {
    this.#stream.resume();
  }

  override _write(bytes: Uint8Array, _encoding: string, done: () => void): void {
    if (this.#stream.write(bytes)) {
      done();
      return;
    }
    this.#drained = () => {
      this.#drained = undefined;
      done();
    };
  }

  override _final(done: () => void): void {
    this.#stream.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#stream.destroy();
    done(error);
  }
}
