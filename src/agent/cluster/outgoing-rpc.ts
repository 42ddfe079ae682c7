/** Creates the dialer and the connection pool for RPCs to the servers (port 8300), with TLS as configured. */
import type { Config } from '../../base/config/index.ts';
import type { Clock, StreamNetwork, TlsClient } from '../../base/interfaces/index.ts';
import { nodeTlsVersions, opensslCipherSuite } from '../../base/lib/index.ts';
import {
  createRpcDialer,
  idleConnectionMsOfClient,
  idleConnectionMsOfServer,
  idleStreamsMaxOfClient,
  idleStreamsMaxOfServer,
  type RpcDial,
  RpcPool,
} from '../../cluster/rpc/index.ts';
import { rpcSourceAddress } from '../rpc-source-address.ts';
import type { AutoEncrypt } from '../security/auto-encrypt.ts';
import { serverNameOf } from '../security/server-name.ts';

export interface OutgoingRpc {
  readonly dial: RpcDial;
  readonly pool: RpcPool;
}

/**
 * @param deps.tls the TLS client, which is used with `verify_outgoing` or an auto-encrypt certificate.
 * @param auto the holder of the auto-encrypt certificate.
 */
export function createOutgoingRpc(
  config: Config,
  deps: { readonly clock: Clock; readonly streams: StreamNetwork; readonly tls: TlsClient },
  auto?: Pick<AutoEncrypt, 'verifyServerHostname' | 'beforeConnecting'>,
): OutgoingRpc {
  const { tls, server } = config;
  const dialNow = createRpcDialer({
    network: deps.streams,
    from: (to) => rpcSourceAddress(config, to),
    // Outgoing connections use TLS only with `verify_outgoing` or auto-encrypt, even if certificates are configured.
    tls:
      tls.verifyOutgoing || auto !== undefined
        ? {
            client: deps.tls,
            verify: true,
            serverName: (datacenter) =>
              tls.verifyServerHostname || auto?.verifyServerHostname === true ? serverNameOf(config, datacenter) : null,
          }
        : null,
  });
  const dial: RpcDial = async (to, ...rest) => {
    await auto?.beforeConnecting(to);
    return dialNow(to, ...rest);
  };
  const pool = new RpcPool({
    clock: deps.clock,
    dial,
    certificate: () => deps.tls.certificate,
    idleStreamsMax: server.enabled ? idleStreamsMaxOfServer : idleStreamsMaxOfClient,
    idleConnectionMs: server.enabled ? idleConnectionMsOfServer : idleConnectionMsOfClient,
  });
  return { dial, pool };
}

/** Returns the minimum version and the ciphers for TLS between agents, as Node.js options. */
export function rpcTlsLimits({ tls }: Config): {
  readonly minVersion: (typeof nodeTlsVersions)[keyof typeof nodeTlsVersions];
  readonly ciphers?: string;
} {
  const { minVersion, cipherSuites } = tls;
  return {
    minVersion: nodeTlsVersions[minVersion as keyof typeof nodeTlsVersions],
    ...(cipherSuites.length === 0 ? {} : { ciphers: cipherSuites.map(opensslCipherSuite).join(':') }),
  };
}
