/** Dials a server's RPC port: it connects, negotiates TLS if configured and sends the protocol selector byte. */
import type { SocketAddress, Stream, StreamNetwork, TlsClient } from '../../base/interfaces/index.ts';
import { type Selector, selectors } from './protocol-selector.ts';

/** The timeout for connecting. The TLS handshake gets the same time again. */
const dialTimeoutMs = 10_000;

export interface RpcDialerOptions {
  readonly network: StreamNetwork;
  /** Returns the source address, by which a server may identify its clients. By default, the kernel chooses one. */
  readonly from?: (to: RpcServerAddress) => string | undefined;
  /** Null disables TLS. */
  readonly tls: {
    readonly client: TlsClient;
    /** `verify_outgoing`. If it is false, any certificate is accepted. */
    readonly verify: boolean;
    /** `verify_server_hostname`: returns the expected name, `server.<dc>.<domain>`, or null to skip the check. */
    readonly serverName: (datacenter: string) => string | null;
  } | null;
}

/** A server as gossip describes it. */
export interface RpcServerAddress extends SocketAddress {
  /** The node name, which identifies the server together with its address. */
  readonly name: string;
  readonly datacenter: string;
}

/**
 * Opens a connection for the protocol that `selector` names, including Raft and snapshots.
 * @throws Error
 */
export type RpcDial = (to: RpcServerAddress, selector: Exclude<Selector, 3>, signal?: AbortSignal) => Promise<Stream>;

export function createRpcDialer({ network, from, tls }: RpcDialerOptions): RpcDial {
  return async (to, selector, signal) => {
    const source = from?.(to);
    const connection = await network.connect(
      { address: to.address, port: to.port },
      {
        timeoutMs: dialTimeoutMs,
        ...(source === undefined ? {} : { from: source }),
        ...(signal === undefined ? {} : { signal }),
      },
    );
    const insecure = selector === selectors.insecure;
    if (tls === null) {
      if (insecure) {
        connection.destroy();
        throw new Error('this request requires TLS, which is not configured: set ca_file');
      }
      connection.write(Uint8Array.of(selector));
      return connection;
    }
    connection.write(Uint8Array.of(insecure ? selectors.insecure : selectors.tls));
    const stream = await tls.client.connect(connection, {
      serverName: tls.serverName(to.datacenter),
      verify: tls.verify,
      timeoutMs: dialTimeoutMs,
      // The TLS close alert is omitted on snapshot connections. A Consul server closes the socket without reading the
      // alert, and unread input makes its kernel reset the connection and drop unsent data.
      sendCloseNotify: selector !== selectors.snapshot,
    });
    // A normal TLS connection now sends a second selector byte, which names the protocol inside TLS. A connection with
    // the `insecure` selector carries only RPC calls, so it needs no second byte.
    if (!insecure) stream.write(Uint8Array.of(selector));
    return stream;
  };
}
