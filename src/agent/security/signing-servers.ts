/** Finds the servers that can sign a client agent's certificate, and sends them the request. */
import type { Config } from '../../base/config/index.ts';
import type { Clock, StreamNetwork, TlsClient } from '../../base/interfaces/index.ts';
import { callOnce, createRpcDialer, insecureMethods, selectors } from '../../cluster/rpc/index.ts';
import { rpcSourceAddress } from '../rpc-source-address.ts';
import type { AutoEncryptOptions } from './auto-encrypt.ts';
import { serverNameOf } from './server-name.ts';

/**
 * Returns a function that sends a certificate signing request to one server. Each call opens a new connection.
 * @param deps.tls verifies servers against the configured CAs and those of the current certificate.
 */
export function createRemoteSigner(
  config: Config,
  deps: { readonly clock: Clock; readonly streams: StreamNetwork; readonly tls: TlsClient },
): AutoEncryptOptions['sign'] {
  return async ({ address, port = config.ports.server }, request, { verify, verifyHostname, signal }) => {
    const serverName = (dc: string): string | null =>
      config.tls.verifyServerHostname || verifyHostname ? serverNameOf(config, dc) : null;
    const dial = createRpcDialer({
      network: deps.streams,
      from: (server) => rpcSourceAddress(config, server),
      tls: { client: deps.tls, verify, serverName },
    });
    const to = { name: address, datacenter: config.datacenter, address, port };
    const stream = await dial(to, selectors.insecure, signal);
    const method = { name: 'AutoEncrypt.Sign', ...insecureMethods['AutoEncrypt.Sign'] };
    return callOnce(stream, method, request, { clock: deps.clock, signal });
  };
}

/**
 * Resolves join entries to the IP addresses of their hosts. Entries and hosts that cannot be resolved are skipped,
 * because the name of a stopped server often has no DNS record.
 * @param discover returns the addresses of an entry, each as `host`, `host:port` or `[v6]:port`.
 * @throws the first error if no address was found.
 */
export async function serverHosts(
  entries: readonly string[],
  discover: (entry: string) => Promise<readonly string[]>,
  resolve: (host: string) => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const errors: unknown[] = [];
  const skip = (error: unknown): readonly string[] => {
    errors.push(error);
    return [];
  };
  const addresses = (await Promise.all(entries.map((entry) => discover(entry).catch(skip)))).flat();
  const hosts = addresses.map((address) => /^\[(.+)\](?::\d+)?$|^([^:]+):\d+$/.exec(address) ?? [address, address]);
  const found = (await Promise.all(hosts.map(([, v6, host]) => resolve(v6 ?? host!).catch(skip)))).flat();
  if (found.length === 0 && errors.length > 0) throw errors[0];
  return found;
}
