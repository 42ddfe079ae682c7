/**
 * Accepts connections on the server RPC port (8300), reads the protocol selector byte and dispatches each connection to
 * its handler. As in Consul, connections that are invalid, too slow or over a limit are closed without a response.
 */
import { X509Certificate } from 'node:crypto';
import type { Clock, Logger, Stream, TlsServer } from '../../base/interfaces/index.ts';
import { CertificateDeadlines, ConnectionLimit, messageOf, rateLimitedLogger } from '../../base/lib/index.ts';
import { PeekableStream } from './peekable-stream.ts';
import { alpnProtocols, type Protocol, selectorMax, selectors } from './protocol-selector.ts';
import { StreamLimit } from './stream-limit.ts';
import { YamuxSession } from './yamux.ts';

/**
 * The default of `limits.rpc_handshake_timeout`. It covers reading the protocol selector byte, the TLS handshake and
 * the second selector byte inside TLS.
 */
const handshakeTimeoutMsDefault = 5_000;
/** The default of `limits.rpc_max_conns_per_client`, which counts all connections from one address. */
const connectionsPerClientMaxDefault = 100;
/**
 * The default of `limits.rpc_max_streams_per_client`. It exceeds a server's limit on blocking queries, so that blocking
 * queries cannot use up the streams that a client needs for other calls.
 */
const streamsPerClientMaxDefault = 131_072;
/** The maximum total number of connections. It is twice what a cluster with 10,000 clients needs. */
const connectionsMax = 20_000;
/**
 * The maximum number of connections that are in their handshake or have no certificate yet. It is a small part of
 * `connectionsMax`, so that callers without a credential cannot use up that limit.
 */
const unauthenticatedMax = 2_048;
/** The lifetime of a connection on which a client requests its first certificate, in ms. It carries one call. */
const insecureLifetimeMs = 60_000;

/**
 * The maximum number of addresses that are remembered as having been warned about for using gRPC streaming. When the
 * set is full, it is cleared and the warnings repeat.
 */
const grpcClientsMax = 10_000;

/** The handler of each protocol. Connections for a protocol without a handler are closed. */
interface RpcProtocolHandlers {
  /** Handles net/rpc on a plain RPC connection (first byte 0) or on one stream of a multiplexed connection. */
  readonly rpc: (stream: Stream) => void;
  readonly raft?: (stream: Stream) => void;
  readonly snapshot?: (stream: Stream) => void;
  /** Handles net/rpc for clients that have no certificate yet, which may call only a few methods. */
  readonly insecure?: (stream: Stream) => void;
}

export interface RpcAcceptorOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly handlers: RpcProtocolHandlers;
  /** Null if there is no certificate, which disables TLS. */
  readonly tls: TlsServer | null;
  /** `verify_incoming`: requires TLS with a client certificate signed by the cluster's CA. */
  readonly verifyIncoming: boolean;
  /**
   * Implements `verify_server_hostname` by throwing unless the peer may use Raft. It receives the peer's verified
   * certificate chain, which is empty without TLS.
   */
  readonly authorizeRaft?: (peerChain: readonly Uint8Array[]) => void;
  readonly handshakeTimeoutMs?: number;
  /** 0 or less means no limit. */
  readonly connectionsPerClientMax?: number;
  readonly streamsPerClientMax?: number;
}

/** The result of a connection's handshake. */
interface Selection {
  readonly stream: Stream;
  readonly protocol: Protocol | 'insecure';
  /** The client's verified certificates (DER, leaf first), if it has presented any. */
  readonly peerChain: readonly Uint8Array[];
}

export class RpcAcceptor {
  readonly #options: RpcAcceptorOptions;
  readonly #handshakeTimeoutMs: number;
  readonly #perClientMax: number;
  readonly #connections = new Set<Stream>();
  readonly #perClient = new Map<string, number>();
  readonly #grpcClients = new Set<string>();
  readonly #logger: Logger;
  readonly #streamLimit: StreamLimit;
  readonly #unauthenticated = new ConnectionLimit({ total: unauthenticatedMax, perAddress: Infinity });
  readonly #certificateDeadlines: CertificateDeadlines;
  #closed = false;

  constructor(options: RpcAcceptorOptions) {
    this.#options = options;
    this.#logger = rateLimitedLogger(options.logger.named('rpc'), options.clock);
    this.#certificateDeadlines = new CertificateDeadlines(options.clock);
    this.#handshakeTimeoutMs = options.handshakeTimeoutMs ?? handshakeTimeoutMsDefault;
    const { connectionsPerClientMax = connectionsPerClientMaxDefault } = options;
    this.#perClientMax = connectionsPerClientMax > 0 ? connectionsPerClientMax : Infinity;
    const streamsMax = options.streamsPerClientMax ?? streamsPerClientMaxDefault;
    this.#streamLimit = new StreamLimit(streamsMax, options.clock, this.#logger);
  }

  /** The number of open connections. */
  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Handles a new connection. It never throws. */
  accept(connection: Stream): void {
    const from = connection.remote.address;
    // Connections without a credential give way, so that they cannot lock out an agent with the same address.
    const isFull = (this.#perClient.get(from) ?? 0) >= this.#perClientMax && !this.#unauthenticated.evictOldest(from);
    if (this.#closed || isFull || this.#connections.size >= connectionsMax) {
      if (!this.#closed) this.#logger.error('rejecting RPC conn because the connection limit is reached', { from });
      connection.destroy();
      return;
    }
    this.#perClient.set(from, (this.#perClient.get(from) ?? 0) + 1);
    this.#connections.add(connection);
    const { clock } = this.#options;
    const destroy = (): void => connection.destroy();
    const release = this.#unauthenticated.admit(from, destroy);
    let deadline = clock.after(this.#handshakeTimeoutMs, destroy);
    let stopWatching: (() => void) | undefined;
    const handover = new PeekableStream(connection, () => {
      release();
      deadline.cancel();
      stopWatching?.();
      this.#connections.delete(connection);
      const left = this.#perClient.get(from)! - 1;
      if (left === 0) this.#perClient.delete(from);
      else this.#perClient.set(from, left);
    });
    this.#select(handover)
      .then(({ stream, protocol, peerChain }) => {
        // A connection that closed during the handshake needs no deadline.
        if (this.#connections.has(connection)) {
          deadline.cancel();
          if (protocol === 'insecure') deadline = clock.after(insecureLifetimeMs, destroy);
          else release();
          stopWatching = this.#closeAtExpiry(connection, peerChain[0]);
        }
        this.#dispatch(stream, protocol, peerChain);
      })
      .catch((error: unknown) => {
        const err = messageOf(error);
        if (error instanceof GrpcUnsupportedError) this.#logGrpcRejection(from);
        else if (error instanceof RaftUnauthorizedError) this.#logger.warn('refused a Raft connection', { from, err });
        else if (err !== 'EOF') this.#logger.warn('failed to read the first byte of a connection', { from, err });
        connection.destroy();
      });
  }

  /** Closes all connections, so that clients with pending calls get an error. */
  close(): void {
    this.#closed = true;
    for (const connection of this.#connections) connection.destroy();
  }

  /**
   * Warns that the blocking and cached health queries of an agent that uses gRPC will fail. The agent keeps
   * reconnecting, so the warning is logged only once per address.
   */
  #logGrpcRejection(from: string): void {
    const isKnown = this.#grpcClients.has(from);
    if (this.#grpcClients.size >= grpcClientsMax) this.#grpcClients.clear();
    this.#grpcClients.add(from);
    const level = isKnown ? 'debug' : 'warn';
    this.#logger[level]('a newer Consul agent requested gRPC streaming, which is not supported', {
      from,
      fix: 'set use_streaming_backend = false on that agent',
    });
  }

  /** @returns a function that cancels the closing, if the client has a certificate. */
  #closeAtExpiry(connection: Stream, certificate: Uint8Array | undefined): (() => void) | undefined {
    if (certificate === undefined) return undefined;
    const from = connection.remote.address;
    return this.#certificateDeadlines.watch(new X509Certificate(certificate), () => {
      this.#logger.info('closing a connection because its client certificate has expired', { from });
      connection.destroy();
    });
  }

  async #select(handover: PeekableStream): Promise<Selection> {
    const { tls, verifyIncoming } = this.#options;
    const isNativeTls = (byte: number): boolean => byte > selectorMax && tls?.mutual === true;
    const byte = await handover.firstByte(isNativeTls);
    if (isNativeTls(byte)) return this.#acceptNativeTls(handover);
    if (byte === selectors.tls) return this.#acceptWrappedTls(handover);
    if (byte === selectors.insecure) return this.#acceptInsecure(handover);
    if (byte === selectors.grpc) throw new GrpcUnsupportedError();
    if (verifyIncoming) throw new Error('rejected a non-TLS connection because verify_incoming is set');
    return { stream: handover, protocol: protocolOf(byte), peerChain: [] };
  }

  async #acceptWrappedTls(handover: PeekableStream): Promise<Selection> {
    const { tls, verifyIncoming, authorizeRaft } = this.#options;
    if (tls === null) throw new Error('TLS connection attempted, server not configured for TLS');
    // If Raft connections must be authorized, every connection is asked for a client certificate, because the
    // handshake comes before the byte that selects Raft. The certificate is optional unless `verifyIncoming` is set.
    const modeUnlessRequired = authorizeRaft === undefined ? 'ignored' : 'optional';
    const stream = await tls.accept(handover, {
      clientCertificate: verifyIncoming ? 'required' : modeUnlessRequired,
      timeoutMs: this.#handshakeTimeoutMs,
    });
    const peerChain = stream.peerChain();
    const inner = new PeekableStream(stream);
    return { stream: inner, protocol: protocolOf(await inner.firstByte()), peerChain };
  }

  async #acceptNativeTls(handover: PeekableStream): Promise<Selection> {
    const stream = await this.#options.tls!.accept(handover, {
      clientCertificate: 'required',
      alpn: Object.keys(alpnProtocols),
      timeoutMs: this.#handshakeTimeoutMs,
    });
    const protocol = stream.alpn === null ? undefined : alpnProtocols[stream.alpn];
    if (protocol === undefined) throw new Error('the TLS connection did not negotiate a supported protocol');
    return { stream, protocol, peerChain: stream.peerChain() };
  }

  async #acceptInsecure(handover: PeekableStream): Promise<Selection> {
    const { tls, handlers } = this.#options;
    if (tls === null || handlers.insecure === undefined) throw new Error('insecure RPC is not enabled on this server');
    const stream = await tls.accept(handover, { clientCertificate: 'ignored', timeoutMs: this.#handshakeTimeoutMs });
    return { stream, protocol: 'insecure', peerChain: [] };
  }

  #dispatch(stream: Stream, protocol: Selection['protocol'], peerChain: Selection['peerChain']): void {
    const { handlers } = this.#options;
    if (protocol === 'raft') this.#authorizeRaft(peerChain);
    if (protocol === 'multiplex') {
      this.#multiplex(stream);
      return;
    }
    const handler = handlers[protocol];
    if (handler === undefined) throw new Error(`this server does not support the protocol ${protocol}`);
    handler(stream);
  }

  #multiplex(connection: Stream): void {
    const from = connection.remote.address;
    YamuxSession.serve(connection, {
      clock: this.#options.clock,
      onStream: this.#options.handlers.rpc,
      admitsStream: (session) => this.#streamLimit.admits(from, connection, session),
      onClose: () => this.#streamLimit.remove(from, connection),
    });
  }

  #authorizeRaft(peerChain: Selection['peerChain']): void {
    try {
      this.#options.authorizeRaft?.(peerChain);
    } catch (error) {
      throw new RaftUnauthorizedError(messageOf(error), { cause: error });
    }
  }
}

class GrpcUnsupportedError extends Error {}
class RaftUnauthorizedError extends Error {}

function protocolOf(byte: number): Protocol {
  switch (byte) {
    case selectors.rpc:
      return 'rpc';
    case selectors.raft:
      return 'raft';
    case selectors.multiplex:
      return 'multiplex';
    case selectors.snapshot:
      return 'snapshot';
    case selectors.grpc:
      throw new GrpcUnsupportedError();
    default:
      throw new Error(`unrecognized RPC byte: ${byte}`);
  }
}
