/** Parses the registry URI of the standalone registrator, in the syntax of gliderlabs/registrator. */
import { CliError } from '../../command.ts';

export interface Registry {
  /** The agent's address. If it is "", the environment or the default applies. */
  readonly httpAddr: string;
  /** Whether HTTPS is used, regardless of the scheme that the environment selects. */
  readonly requiresTls?: true;
  /** The key prefix for the key-value store. Undefined if services are registered with the agent. */
  readonly kvPrefix?: string;
}

const supportedUris =
  'consul://HOST:PORT, consul-tls://HOST:PORT, consul-unix:///PATH, consulkv://HOST:PORT/PREFIX or consulkv-unix:///PATH:/PREFIX';

const unsupportedBackends: ReadonlyMap<string, string> = new Map([
  ['etcd', 'etcd'],
  ['skydns2', 'SkyDNS 2'],
  ['zookeeper', 'ZooKeeper'],
]);

/** @throws CliError if the URI is invalid or its backend is not supported. */
export function parseRegistryUri(uri: string): Registry {
  const [, scheme = '', rest = ''] = /^([a-z\d-]+):(?:\/\/(.*))?$/i.exec(uri.trim()) ?? [];
  const withPrefix = (httpAddr: string, path: string): Registry => {
    const segments = path.split('/').filter((segment) => segment !== '');
    if (segments.length > 0) return { httpAddr, kvPrefix: segments.join('/') };
    const example = scheme === 'consulkv' ? 'consulkv://127.0.0.1:8500/services' : 'consulkv-unix:///PATH:/services';
    throw new CliError(`${uri} has no key prefix; add one, as in ${example}`);
  };
  const [host = ''] = rest.split('/', 1);
  const [socket = ''] = rest.split(':', 1);
  switch (scheme) {
    case 'consul':
      return { httpAddr: host };
    case 'consul-tls':
      return { httpAddr: host, requiresTls: true };
    case 'consul-unix':
      return { httpAddr: `unix://${rest}` };
    case 'consulkv':
      return withPrefix(host, rest.slice(host.length));
    case 'consulkv-unix':
      return withPrefix(`unix://${socket}`, rest.slice(socket.length + 1));
  }
  const backend = unsupportedBackends.get(scheme);
  const problem =
    backend === undefined ? `unrecognized backend: ${uri}` : `the ${backend} backend (${scheme}://) is not supported`;
  throw new CliError(`${problem}; use ${supportedUris}`);
}
