/**
 * A TLS connection on top of an existing stream. The server RPC protocol on port 8300 needs this, because it starts TLS
 * on an open connection.
 */
import type { Stream } from './stream.ts';

export interface TlsStream extends Stream {
  /** The protocol negotiated by ALPN, or null if there is none. */
  readonly alpn: string | null;
  /** The peer's certificates (DER, leaf first). Empty unless the handshake verified the leaf. */
  peerChain(): readonly Uint8Array[];
}

export interface TlsServer {
  /** Whether the server can request client certificates, which needs a CA, a certificate and a key. */
  readonly mutual: boolean;
  /**
   * Performs the server side of the handshake on `stream`.
   * @param options.clientCertificate with 'required', the handshake fails without a certificate from the configured CA.
   * With 'optional', a certificate is requested, but the handshake succeeds without one.
   * @param options.alpn protocols to choose from.
   * @param options.timeoutMs the timeout for the whole handshake.
   * @throws Error if the handshake fails, which destroys the stream.
   */
  accept(
    stream: Stream,
    options: {
      readonly clientCertificate: 'required' | 'optional' | 'ignored';
      readonly alpn?: readonly string[];
      readonly timeoutMs: number;
    },
  ): Promise<TlsStream>;
}

export interface TlsClient {
  /** The certificate that new connections present in PEM, or "" if there is none. */
  readonly certificate: string;
  /**
   * Performs the client side of the handshake on `stream`.
   * @param options.serverName the name to send as SNI and to require in the certificate. null sends no name and only
   * checks that the configured CA signed the certificate.
   * @param options.verify false accepts any certificate.
   * @param options.sendCloseNotify if false, `end` half-closes the underlying connection without a close_notify alert.
   * Use it if the peer stops reading after the data and would never read the alert.
   * @param options.timeoutMs the timeout for the whole handshake.
   * @throws Error if the handshake fails, which destroys the stream.
   */
  connect(
    stream: Stream,
    options: {
      readonly serverName: string | null;
      readonly verify?: boolean;
      readonly sendCloseNotify?: boolean;
      readonly alpn?: readonly string[];
      readonly timeoutMs: number;
    },
  ): Promise<TlsStream>;
}
