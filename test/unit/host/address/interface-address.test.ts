import { expect, test } from 'vitest';
import { decideAdvertise } from '../../../../src/host/address/index.ts';
import {
  addressOnNetwork,
  externalAddresses,
  interfaceAddress,
  type InterfaceChoice,
  primaryAddress,
} from '../../../../src/host/address/interface-address.ts';
import { address, bridge, docker, host, hostWith, network, settings } from '../environment/fixtures.ts';

const addressOf = ({ address: result }: InterfaceChoice): string | undefined =>
  result.state === 'found' ? result.value : undefined;

test('an address is not external if it is link-local, on lo or on an interface that is down', () => {
  const interfaces = [
    address('eth0', '169.254.1.5/16'),
    address('lo', '10.9.9.9/32'),
    { ...address('eth1', '10.0.0.5/24'), up: false },
  ];
  expect(externalAddresses({ ...host, interfaces }, 4)).toEqual([]);
});

test.each<[string, 4 | 6, string[], string | undefined]>([
  ['a bridge is used if the host has nothing else', 4, ['docker0 172.17.0.1/16'], '172.17.0.1'],
  ['a bridge is not used if the host has an IPv6 address', 4, ['docker0 172.17.0.1/16', 'eth0 2a00::5/64'], undefined],
  ['a public IPv6 address precedes a unique local one', 6, ['eth0 fd00::5/64 *', 'eth1 2a00::5/64'], '2a00::5'],
  ["without a default route, Docker's subnet is avoided", 4, ['eth0 172.17.0.2/16', 'eth1 10.0.0.5/24'], '10.0.0.5'],
  [
    'the private address of the default interface precedes its public one and a VPN in the shared address space',
    4,
    ['eth0 203.0.113.5/24 *', 'tailscale0 100.64.0.5/32', 'eth0 10.0.0.5/24'],
    '10.0.0.5',
  ],
  [
    'two public addresses without a default route are ambiguous',
    4,
    ['eth0 203.0.113.5/24', 'eth1 203.0.114.5/24'],
    undefined,
  ],
])('%s', (_title, family, specs, expected) => {
  expect(addressOf(interfaceAddress(hostWith(...specs), family))).toBe(expected);
});

test.each([
  ['Tailscale', ['tailscale0 100.64.0.5/32', 'eth1 10.1.0.5/24'], '10.1.0.5'],
  ['an anchor address', ['eth0 10.10.0.5/16', 'eth1 10.1.0.5/24'], '10.1.0.5'],
  ['an anchor address with a label', ['eth0:1 10.10.0.5/16', 'eth1 10.1.0.5/24'], '10.1.0.5'],
  ['a floating private address', ['eth1 10.1.0.5/24', 'eth1 10.1.0.99/32'], '10.1.0.5'],
  ['a tunnel', ['eth1 10.1.0.5/24', 'wg0 10.8.0.5/24'], '10.1.0.5'],
  ['two VPNs in the shared address space', ['tailscale0 100.64.0.5/32', 'wt0 100.90.0.5/16'], '100.64.0.5'],
  ['only bridges', ['virbr0 192.168.122.1/24', 'docker0 172.17.0.1/16'], '203.0.113.5'],
])('a host with a public default route and %s takes the expected address', (_title, specs, expected) => {
  expect(addressOf(interfaceAddress(hostWith('eth0 203.0.113.5/24 *', ...specs), 4))).toBe(expected);
});

test('a public floating address does not make a private default route public', () => {
  const facts = hostWith('eth0 203.0.113.9/32 *', 'eth0 10.0.0.5/24', 'wg0 10.8.0.5/24');
  expect(addressOf(interfaceAddress({ ...facts, outboundAddress: '10.0.0.5' }, 4))).toBe('10.0.0.5');
});

test.each([
  ['a stable address', ['eth0 2a00::a/64 temporary *', 'eth0 2a00::5/128'], '2a00::5'],
  ['a stable address that is still tentative', ['eth0 2a00::a/64 temporary *', 'eth0 2a00::5/64 tentative'], '2a00::5'],
  ['the new prefix', ['eth0 2a00::a/64 deprecated *', 'eth0 fd00::5/64', 'eth0 2a01::5/64'], '2a01::5'],
  ['the current temporary address', ['eth0 2a00::a/64 deprecated *', 'eth0 2a00::b/64 temporary'], '2a00::b'],
  ['the only address, although it is temporary', ['eth0 2a00::a/64 temporary *'], '2a00::a'],
  ['the only address, although it is deprecated', ['eth0 2a00::a/64 deprecated *'], '2a00::a'],
])('a first start and a restart with an expiring IPv6 address take %s', (_title, specs, expected) => {
  const facts = hostWith(...specs);
  const choices = [interfaceAddress(facts, 6), addressOnNetwork(facts, 4, address('eth0', '2a00::a/64'))];
  expect([...choices.map(addressOf), primaryAddress(facts, '2a00::a')?.address]).toEqual(Array(3).fill(expected));
});

test('a deprecated private address is kept beside a stable public one', () => {
  const facts = hostWith('eth0 2a00::5/64 *', 'eth0 fd00::5/64 deprecated');
  expect(addressOf(addressOnNetwork(facts, 6, address('eth0', 'fd00::5/64')))).toBe('fd00::5');
});

test('a first start prefers a stable private address to a deprecated public one', () => {
  expect(addressOf(interfaceAddress(hostWith('eth0 2a00::5/64 deprecated *', 'eth0 fd00::5/64'), 6))).toBe('fd00::5');
});

test('a network is recognized by the address, then by the subnet, and then by the interface', () => {
  const specs = ['eth0 10.9.0.5/24', 'eth1 10.0.0.7/24', 'eth0 10.0.0.6/24', 'eth2 10.0.0.5/24'];
  const used = address('eth0', '10.0.0.5/24');
  const choices = [4, 3, 2, 1].map((count) => addressOf(addressOnNetwork(hostWith(...specs.slice(0, count)), 4, used)));
  expect(choices).toEqual(['10.0.0.5', '10.0.0.6', '10.0.0.7', '10.9.0.5']);
});

test.each([
  ['eth0 10.0.0.5/24', 'eth0:1 10.0.0.9/24', '10.0.0.5'],
  ['eth0 10.0.0.5/16', 'eth0 10.0.0.9/24', '10.0.0.5'],
  ['eth0 10.0.0.5/24', 'eth0 10.0.0.9/16', '10.0.0.9'],
  ['eth1 10.0.0.5/24', 'eth0 10.0.0.9/24', '10.0.0.9'],
])('after %s, the primary address of %s is %s', (first, second, expected) => {
  expect(primaryAddress(hostWith(first, second), '10.0.0.9')?.address).toBe(expected);
});

test('the ingress network and a network without an address provide no overlay address', () => {
  const networks = [network('ingress', '10.0.0.5'), network('mesh', '')];
  const facts = { ...bridge, docker: docker({ networkMode: 'mesh', isSwarmTask: true, networks }) };
  expect(decideAdvertise(facts, settings)).toMatchObject({ mode: 'overlay', origin: { kind: 'interface' } });
});

test.each<[string, 4 | 6, string[], string?]>([
  ['the only private IPv4 address', 4, ['eth0 203.0.113.5/24 *', 'eth1 10.0.0.5/24']],
  ['the only public IPv6 address', 6, ['eth0 fd00::5/64 *', 'eth1 2a00::5/64']],
  ['it has the default route', 4, ['eth0 10.1.0.5/24', 'eth1 10.0.0.5/24 *']],
  ['the only private IPv4 address outside the Docker bridge', 4, ['eth0 172.17.9.2/16', 'eth1 172.16.0.5/24']],
  ['the only IPv4 address', 4, ['eth1 203.0.113.5/24']],
  ['the only IPv6 address', 6, ['eth1 fd00::5/64']],
  ['it has the default route', 4, ['eth1 203.0.113.5/24', 'eth0 10.1.0.5/24', 'eth1 10.0.0.5/24'], 'eth1'],
])('an address is chosen with the explanation "%s" for IPv%i among %j', (detail, family, specs, outboundInterface) => {
  const facts = { ...hostWith(...specs), outboundInterface };
  const value = facts.interfaces.at(-1)!.address;
  expect(interfaceAddress(facts, family)).toEqual({ address: { state: 'found', value }, name: 'eth1', detail });
});

test('among several addresses of one interface, the first one is chosen', () => {
  const facts = hostWith('eth0 10.0.0.5/24 *', 'eth0 10.0.0.6/24');
  const choices = [
    interfaceAddress(facts, 4),
    interfaceAddress({ ...facts, defaultInterface: null, outboundInterface: 'eth0' }, 4),
    addressOnNetwork(facts, 4, address('eth0', '10.0.0.9/24')),
    addressOnNetwork(facts, 4, address('eth0', '10.9.0.9/24')),
  ];
  expect(choices.map(addressOf)).toEqual(['10.0.0.5', '10.0.0.5', '10.0.0.5', '10.0.0.5']);
});

test('an interface that has lost its address is still named', () => {
  expect(addressOnNetwork(hostWith(), 4, address('eth0', '10.0.0.5/24'))).toEqual({
    address: { state: 'absent', why: 'eth0 has lost the address 10.0.0.5' },
    name: 'eth0',
  });
});

test('without /proc, the outbound interface decides among several public addresses', () => {
  const facts = { ...hostWith('en0 203.0.113.5/24', 'en1 198.51.100.5/24'), outboundInterface: 'en1' };
  expect(addressOf(interfaceAddress(facts, 4))).toBe('198.51.100.5');
});
