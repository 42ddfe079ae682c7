// Tests which resolvers of containers `doctor` reports. test/engine/calls-by-name/firewalls.test.ts makes a real query.
import { expect, test } from 'vitest';
import { findDeadResolvers } from '../../../../src/cli/diagnosis/dead-resolvers.ts';

const usual = '172.17.0.1';

interface Situation {
  /** The resolvers of the container `web`. */
  readonly resolvers?: readonly string[];
  readonly ownResolvers?: readonly string[];
  /** The gateway of each bridge network, as Docker lists it. */
  readonly gateways?: Readonly<Record<string, string>>;
  /** The address of each interface of the host. */
  readonly interfaces?: Readonly<Record<string, string>>;
  /** Further routes, as the device, destination and mask of `/proc/net/route`. */
  readonly routes?: readonly (readonly [string, string, string])[];
  readonly servers?: readonly string[];
}

/** By default, the default bridge has been moved with `bip`, and no DNS server responds. */
async function examine({
  resolvers = [usual],
  ownResolvers = [],
  gateways = { bridge: '10.200.0.1' },
  interfaces = { docker0: '10.200.0.1' },
  routes = [],
  servers = [],
}: Situation): Promise<{ reports: string[]; asked: string[] }> {
  const asked: string[] = [];
  const containers = [{ name: 'web', owner: { HostConfig: { Dns: resolvers } } }];
  const networks = Object.entries(gateways).map(([Name, Gateway]) => ({
    ...{ Name, Driver: 'bridge' },
    IPAM: { Config: [{ Gateway, Subnet: Gateway.replace(/1$/, '0/16') }] },
  }));
  const routeTable = [['eth0', '00000000', '00000000'], ...routes]
    .map(([device, destination, mask]) => `${device} ${destination} 0100000A 0003 0 0 0 ${mask}`)
    .join('\n');
  const system = {
    interfaces: () => Object.entries(interfaces).map(([name, address]) => ({ name, address })),
    readFile: async () => routeTable,
    async query(_name: string, { host }: { readonly host: string }) {
      asked.push(host);
      return { addresses: [], error: servers.includes(host) ? 'NXDOMAIN' : 'no response' };
    },
  };
  const found = await findDeadResolvers(system as never, { containers, networks, ownResolvers } as never);
  return { reports: found.map(({ cause, remedy }) => `${cause} ${remedy}`), asked };
}

const withoutAddress = { gateways: { bridge: usual }, interfaces: {} };

test.each<[string, Situation, RegExp]>([
  ['the default bridge has another address', {}, /^The resolver of web is 172.17.0.1\. This host does not.*10.200.0.1/],
  ['it is not the first resolver', { resolvers: ['192.0.2.53', usual] }, /^The resolver of web is 172.17.0.1/],
  ['daemon.json sets it', { resolvers: [], ownResolvers: [usual] }, /^The resolver of this container.*daemon\.json/],
  ['a VPN has replaced the default route', { routes: [['tun0', '00000080', '00000080']] }, /10.200.0.1/],
  [
    'another network has taken the address',
    { gateways: { bridge: '10.200.0.1', shop: usual }, interfaces: { docker0: '10.200.0.1', 'br-1': usual } },
    /belongs to the interface br-1.*10.200.0.1/,
  ],
  ['docker0 has lost its address', withoutAddress, /"ip address add 172.17.0.1\/16 dev docker0"/],
  [
    'docker0 has lost its address, and a wider route covers it',
    { ...withoutAddress, routes: [['tun0', '000010AC', '0000F0FF']] },
    /has lost its address/,
  ],
  ['docker0 has lost an address from bip', { resolvers: ['10.200.0.1'], interfaces: {} }, /add 10.200.0.1\/16 dev/],
  ['Docker has no default bridge', { gateways: {}, interfaces: {} }, /\(docker0\) has no address/],
])('a silent resolver is reported if %s', async (_, situation, report) => {
  expect((await examine(situation)).reports).toEqual([expect.stringMatching(report)]);
});

test('a resolver that responds is not reported', async () => {
  expect(await examine({ servers: [usual] })).toEqual({ reports: [], asked: [usual] });
});

test.each<[string, Situation]>([
  ["the default bridge's address", { resolvers: ['10.200.0.1'] }],
  ['another machine', { resolvers: ['192.0.2.53', '172.20.0.1', 'fd00::1'] }],
  ["a router in Docker's usual range", { routes: [['eth0', '000011AC', '0000FFFF']] }],
])('%s is neither asked nor reported', async (_, situation) => {
  expect(await examine(situation)).toEqual({ reports: [], asked: [] });
});
