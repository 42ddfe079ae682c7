/** The forms of an address, for each protocol. target-host.ts defines the names. */
import { failed, healthy, type Setup, shortTimeout, type Target } from '../support/expectations.ts';
import { grpcServer, okServer } from '../support/servers.ts';
import { closedAddress } from '../support/target-host.ts';

export function addresses(protocol: 'HTTP' | 'TCP' | 'GRPC'): readonly Target[] {
  const createServer = protocol === 'GRPC' ? grpcServer : okServer;
  const checkOf = (address: string) => ({ [protocol]: protocol === 'HTTP' ? `http://${address}/` : address });
  const at =
    (name: string, listenAddress?: string): Setup =>
    async ({ host }) =>
      checkOf(`${name}:${await host.listen(createServer(), listenAddress)}`);

  return [
    healthy('an IPv4 address', at('127.0.0.1')),
    healthy('an IPv6 address', at('[::1]', '::1')),
    healthy('an IPv4 address in brackets', at('[127.0.0.1]')),
    healthy('the unspecified address', at('0.0.0.0')),
    healthy('only a port', at('')),
    healthy('localhost with an IPv4 listener', at('localhost')),
    healthy('localhost with an IPv6 listener', at('localhost', '::1')),
    healthy('a name in the hosts file', at('in-hosts-file')),
    healthy('a name with a final dot', at('app.test.')),
    healthy('a name with capitals and an underscore', at('My_Shop.app.test')),
    healthy('a name in the search domain', at('short')),
    healthy('a CNAME', at('cname.test')),
    healthy('a name with only an IPv6 address', at('ipv6-only.test', '::1')),
    healthy('a name with one closed address', at('two-addresses.test', '127.0.0.2')),
    healthy('a name with a silent IPv6 address', async ({ host }) => {
      const port = await host.listen(createServer());
      host.dropPackets('ip6', port);
      return checkOf(`dual-stack.test:${port}`);
    }),
    failed('an unknown name', at('unknown.test')),
    failed('a listener on another address', at('127.0.0.1', '127.0.0.2')),
    failed('a closed port', () => checkOf(closedAddress)),
    failed('a port behind a firewall', async ({ host }) => {
      const port = await host.listen(createServer());
      host.dropPackets('ip', port);
      return { ...checkOf(`127.0.0.1:${port}`), ...shortTimeout };
    }),
  ];
}
