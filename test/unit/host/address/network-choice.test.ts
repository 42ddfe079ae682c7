import { describe, expect, test } from 'vitest';
import {
  chooseNetwork,
  chooseNetworkAlone,
  decideAdvertise,
  hostNetworkOf,
  type JoinRoute,
  type NetworkHistory,
} from '../../../../src/host/address/index.ts';
import type { EnvironmentFacts } from '../../../../src/host/environment/index.ts';
import { hostWith, settings } from '../environment/fixtures.ts';

/** Returns the address with which the agent starts, or `waits`. */
function start(facts: EnvironmentFacts, history: NetworkHistory, joinSource?: string): string | null {
  const routes: JoinRoute[] = joinSource === undefined ? [] : [{ destination: '10.8.0.1', source: joinSource }];
  const { preferred, missing } = chooseNetwork(facts, { bindAddr: '0.0.0.0', history, joinRoutes: routes });
  return missing === undefined ? decideAdvertise(facts, settings, preferred).address : 'waits';
}

const publicEth0 = 'eth0 203.0.113.5/24 *';
const lan = 'eth0 192.168.1.5/24 *';
const wg0 = 'wg0 10.8.0.5/24';
const eth1 = 'eth1 10.8.0.5/24';
const tailscale = 'tailscale0 100.64.0.5/32';

describe.each([
  ['a private interface and Tailscale', [publicEth0, eth1, tailscale], '203.0.113.5'],
  ['a floating private address', [publicEth0, 'eth1 10.8.0.99/24', eth1], '203.0.113.5'],
  ['a private anchor address on the public interface', [publicEth0, 'eth0 10.10.0.5/16', eth1], '10.10.0.5'],
  ['a LAN behind NAT and WireGuard', [lan, wg0], '192.168.1.5'],
])('a host with %s', (_title, specs, releasedChoice) => {
  const facts = hostWith(...specs);

  test('takes the address from which it reaches the join address', () => {
    expect(start(facts, {}, '10.8.0.5')).toBe('10.8.0.5');
  });

  test('waits while that network is missing', () => {
    const network = hostNetworkOf(facts, '10.8.0.5');
    const rest = hostWith(...specs.filter((spec) => !spec.includes(' 10.8.')));
    expect(start(rest, { network }, rest.interfaces[1]!.address)).toBe('waits');
    expect(start(rest, { network })).toBe('waits');
  });

  test('keeps the address of an earlier release at the upgrade and at later starts', () => {
    for (const history of [
      { earlierAgent: { address: releasedChoice } },
      { earlierAgent: { address: undefined } },
      { network: hostNetworkOf(facts, releasedChoice) },
    ]) {
      expect(start(facts, history, '10.8.0.5')).toBe(releasedChoice);
    }
  });
});

test('the only private address is taken even if the join address is public', () => {
  expect(start(hostWith(publicEth0, eth1), {}, '203.0.113.5')).toBe('10.8.0.5');
});

test.each<[string, string[], string[], string, { joinSource?: string }?]>([
  ['a new DHCP lease', [lan], ['eth0 192.168.1.77/24 *'], '192.168.1.77'],
  ['a lease in another LAN', [lan, tailscale], ['eth0 10.20.0.7/16 *', tailscale], '10.20.0.7'],
  ['a renamed interface', [eth1, publicEth0], [publicEth0, 'ens7 10.8.0.5/24'], '10.8.0.5'],
  ['swapped interface names', [eth1, lan], ['eth0 10.8.0.6/24', 'eth1 192.168.1.5/24 *'], '10.8.0.6'],
  ['a new machine', [lan], ['ens5 172.31.4.4/20 *'], '172.31.4.4'],
  ['a new machine without a default route', ['eth0 10.1.0.5/24'], ['ens5 10.2.0.5/24'], '10.2.0.5'],
  [
    'a new machine that reaches the cluster through another interface',
    [wg0, publicEth0],
    [publicEth0, 'eth1 10.9.0.7/24'],
    '10.9.0.7',
    { joinSource: '10.9.0.7' },
  ],
  ['a stored floating address', ['eth0 192.168.1.99/32 *'], [lan, 'eth0 192.168.1.99/32'], '192.168.1.5'],
  ['a stored floating address with a subnet', ['eth0 192.168.1.99/24 *'], [lan, 'eth0 192.168.1.99/24'], '192.168.1.5'],
  [
    'a stored floating address with a label',
    ['eth0:1 192.168.1.99/32'],
    [lan, 'eth0:1 192.168.1.99/32'],
    '192.168.1.5',
  ],
  ['a stored floating address of another subnet', ['eth0 10.7.0.9/32 *'], [lan, 'eth0 10.7.0.9/32'], '192.168.1.5'],
  ['a stored public floating address', ['eth0 198.51.100.9/32 *'], [publicEth0, 'eth0 198.51.100.9/32'], '203.0.113.5'],
  ['a floating address that precedes the lease', [lan], ['eth0 192.168.1.99/32 *', lan], '192.168.1.5'],
  ['a second subnet of the interface', ['eth0 10.8.0.5/24', lan], [lan, 'eth0 10.8.0.5/24'], '10.8.0.5'],
  ['a private address after a public one', ['eth0 10.8.0.5/32'], [publicEth0, 'eth0 10.8.0.5/32'], '10.8.0.5'],
  ['a second interface in the subnet', ['wlan0 192.168.1.6/24'], [lan, 'wlan0 192.168.1.6/24'], '192.168.1.6'],
  ['a newer IPv6 address', ['eth0 fd00::5/64 *'], ['eth0 fd00::77/64 *', 'eth0 fd00::5/64'], 'fd00::5'],
  ['a VPN that was installed later', [publicEth0], [publicEth0, tailscale], '203.0.113.5'],
  ['a new public address', [publicEth0], ['ens3 198.51.100.7/24 *'], '198.51.100.7'],
  ['a tunnel that the first start lacked', [publicEth0], [publicEth0, wg0], '10.8.0.5', { joinSource: '10.8.0.5' }],
  ['a new machine with only IPv6', ['eth0 fd00::5/64 *'], ['ens5 fd01::5/64 *'], 'fd01::5'],
  [
    'a new lease and a new network that leads to the join address',
    [lan],
    ['eth0 192.168.1.77/24 *', wg0],
    '10.8.0.5',
    { joinSource: '10.8.0.5' },
  ],
  [
    'a renamed interface and a new lease in a large subnet',
    ['eth1 10.8.0.5/20', lan],
    [lan, 'ens7 10.8.9.5/20'],
    '10.8.9.5',
  ],
  ['a late tunnel beside a neighboring subnet', [wg0, 'eth1 10.8.1.5/24'], ['eth1 10.8.1.5/24'], 'waits'],
  ['late DHCP beside IPv6 on another interface', [lan], ['ens5 fd00::5/64 *'], 'waits'],
  ['late DHCP', [lan], [], 'waits'],
  ['late DHCP beside a storage network', [lan, 'eth1 10.50.0.5/24'], ['eth1 10.50.0.5/24'], 'waits'],
  ['late DHCP beside IPv6', [lan], ['eth0 fd00::5/64 *'], 'waits'],
  ['a backup default route', [lan, 'eth1 10.50.0.5/24'], ['eth1 10.50.0.5/24 *'], 'waits'],
  ['a late tunnel beside a new VPN', [wg0, publicEth0], [publicEth0, tailscale], 'waits'],
  [
    'a late tunnel beside a network with a wider route',
    [wg0, publicEth0, 'eth1 10.0.0.2/32'],
    [publicEth0, 'eth1 10.0.0.2/32'],
    'waits',
    { joinSource: '10.0.0.2' },
  ],
  ['a late public address beside a private one', [publicEth0, eth1, tailscale], [eth1], 'waits'],
  ['only the public address of the same interface', ['eth0 10.8.0.5/24 *'], [publicEth0], 'waits'],
])('a restart with %s', (_title, before, after, expected, { joinSource } = {}) => {
  const network = hostNetworkOf(hostWith(...before), /\s([^/]+)/.exec(before[0]!)![1]!);
  expect(start(hostWith(...after), { network }, joinSource)).toBe(expected);
});

test.each([
  ['a VPN that connected after its start', '10.8.0.5', [publicEth0, eth1, tailscale], '10.8.0.5'],
  ['a late tunnel', '10.8.0.5', [publicEth0], 'waits'],
  ['a new DHCP lease', '192.168.1.4', [lan], '192.168.1.5'],
  ['a floating address', '192.168.1.99', [lan, 'eth0 192.168.1.99/32'], '192.168.1.5'],
  ['an agent that ran on a bridge', '172.17.0.2', [publicEth0], '203.0.113.5'],
  ['an agent that ran on the last address of a bridge', '172.17.255.254', [publicEth0], '203.0.113.5'],
  ["a late network next to the subnet of Docker's bridge", '172.16.0.5', [publicEth0], 'waits'],
  ['an agent that ran on a Podman bridge', '10.88.3.2', [publicEth0, 'podman0 10.88.0.1/16'], '203.0.113.5'],
  ['a new address on a host with only IPv6', 'fd00::4', ['eth0 fd00::5/64 *'], 'fd00::5'],
  ['an agent that ran on loopback', '127.0.0.1', [publicEth0], '203.0.113.5'],
])('an upgrade with %s', (_title, earlier, specs, expected) => {
  expect(start(hostWith(...specs), { earlierAgent: { address: earlier } })).toBe(expected);
});

test('an upgrade returns to the tunnel if the earlier agent has started without it', () => {
  const history = { earlierAgent: { address: '203.0.113.5' } };
  const facts = hostWith(publicEth0, wg0);
  expect([start(facts, history, '10.8.0.5'), start(facts, history, '203.0.113.5')]).toEqual([
    '10.8.0.5',
    '203.0.113.5',
  ]);
});

/** Returns the history of an agent that has used the first of these interfaces. */
function historyOn(...specs: readonly string[]): NetworkHistory {
  const facts = hostWith(...specs);
  return { network: hostNetworkOf(facts, facts.interfaces[1]!.address) };
}

test.each<[string, NetworkHistory, string[], string | undefined, string]>([
  ['a join route from a bridge is ignored', {}, [lan, wg0, 'docker0 172.17.0.1/16'], '172.17.0.1', '192.168.1.5'],
  ['a join route in the other IP family is ignored', {}, [lan, wg0, 'wg0 fd00::5/64'], 'fd00::5', '192.168.1.5'],
  ['a host with only IPv6 follows the join route', {}, ['eth0 fd01::5/64 *', 'wg0 fd00::5/64'], 'fd00::5', 'fd00::5'],
  [
    "an earlier agent's public address is kept although the default route leads to the join address",
    { earlierAgent: { address: '203.0.114.5' } },
    [publicEth0, 'eth1 203.0.114.5/24'],
    '203.0.113.5',
    '203.0.114.5',
  ],
  [
    'a lost public address gives way to a large subnet that contains the join address',
    historyOn(publicEth0, eth1),
    ['eth1 10.8.1.5/20 *'],
    '10.8.1.5',
    '10.8.1.5',
  ],
  [
    'a lost public address is awaited if the join address is in a neighboring subnet',
    historyOn(publicEth0, eth1),
    ['eth1 10.8.1.5/24 *'],
    '10.8.1.5',
    'waits',
  ],
  [
    'a private address is kept when a new network leads to the join address',
    historyOn(lan),
    [lan, wg0],
    '10.8.0.5',
    '192.168.1.5',
  ],
  [
    'a public address is kept when its interface gets a private one',
    historyOn(publicEth0),
    [publicEth0, 'eth0 10.8.0.5/24'],
    '10.8.0.5',
    '203.0.113.5',
  ],
  [
    'a public join route does not replace a missing tunnel',
    historyOn(wg0, lan),
    [lan, 'eth2 203.0.113.5/24'],
    '203.0.113.5',
    'waits',
  ],
  [
    'a new default route does not replace a missing tunnel',
    historyOn(wg0, tailscale),
    [lan, tailscale],
    '192.168.1.5',
    'waits',
  ],
  [
    'a lost public address gives way to the subnet of the join address',
    historyOn(publicEth0, eth1),
    [`${eth1} *`],
    '10.8.0.5',
    '10.8.0.5',
  ],
  [
    'a changed public address stays on its interface',
    historyOn(publicEth0, eth1),
    ['eth0 203.0.113.6/24 *', eth1],
    '10.8.0.5',
    '203.0.113.6',
  ],
  [
    'a lost public address gives way to another public one',
    historyOn(publicEth0, 'eth1 203.0.114.5/24'),
    ['eth1 203.0.114.5/24'],
    undefined,
    '203.0.114.5',
  ],
  ['a lost public address gives way to a new private network', historyOn(publicEth0), [eth1], undefined, '10.8.0.5'],
  ['a lost LAN is not replaced by a network without the default route', historyOn(lan), [wg0], undefined, 'waits'],
  [
    'a lost LAN is replaced by a new one with the default route',
    historyOn(lan, wg0),
    ['ens5 10.1.0.5/24 *', wg0],
    undefined,
    '10.1.0.5',
  ],
  [
    "an earlier agent's lost public address is not awaited",
    { earlierAgent: { address: '203.0.114.5' } },
    [publicEth0],
    undefined,
    '203.0.113.5',
  ],
  [
    "an earlier agent's address on a bridge is not awaited",
    { earlierAgent: { address: '10.88.0.1' } },
    [publicEth0, 'podman0 10.88.0.1/16'],
    undefined,
    '203.0.113.5',
  ],
  [
    "an earlier agent's private address is awaited on a host with only a bridge",
    { earlierAgent: { address: '10.8.0.5' } },
    ['podman0 10.88.0.1/16'],
    undefined,
    'waits',
  ],
  [
    "an earlier agent's private address is kept despite the join route",
    { earlierAgent: { address: '100.64.0.5' } },
    [`${eth1} *`, tailscale],
    '10.8.0.5',
    '100.64.0.5',
  ],
])('%s', (_title, history, specs, joinSource, expected) => {
  expect(start(hostWith(...specs), history, joinSource)).toBe(expected);
});

test.each<[string, NetworkHistory, string[], string]>([
  [
    'stays on its private network instead of taking a public address',
    historyOn(eth1),
    [publicEth0, eth1, tailscale],
    '10.8.0.5',
  ],
  ['stays on its private network if the choice is ambiguous', historyOn(eth1), [eth1, tailscale], '10.8.0.5'],
  ['moves to a private network with the default route', historyOn(eth1), [lan, eth1], '192.168.1.5'],
  ['does not wait for a missing network', historyOn(eth1), [publicEth0], '203.0.113.5'],
  [
    'does not keep a public network',
    historyOn('eth1 203.0.114.5/24'),
    [publicEth0, 'eth1 203.0.114.5/24'],
    '203.0.113.5',
  ],
  [
    "does not keep an earlier agent's address",
    { earlierAgent: { address: '100.64.0.5' } },
    [lan, tailscale],
    '192.168.1.5',
  ],
  [
    'moves to a private IPv6 network with the default route',
    historyOn('wg0 fd00::5/64'),
    ['eth0 fd01::5/64 *', 'wg0 fd00::5/64'],
    'fd01::5',
  ],
  ['needs no history', {}, [publicEth0], '203.0.113.5'],
])('an agent without other members %s', (_title, history, specs, expected) => {
  const facts = hostWith(...specs);
  const { preferred, missing } = chooseNetworkAlone(facts, { bindAddr: '0.0.0.0', history, joinRoutes: [] });
  expect([missing, decideAdvertise(facts, settings, preferred).address]).toEqual([undefined, expected]);
});

test.each([
  ['precedes', ['192.168.1.5', '10.8.0.5']],
  ['follows', ['10.8.0.5', '192.168.1.5']],
])("the cluster's network is chosen if a join address behind the default route %s its own", (_title, sources) => {
  const joinRoutes = sources.map((source) => ({
    destination: source === '10.8.0.5' ? '10.8.0.1' : '10.50.0.1',
    source,
  }));
  expect(chooseNetwork(hostWith(lan, wg0), { bindAddr: '0.0.0.0', history: {}, joinRoutes }).preferred).toEqual({
    address: { state: 'found', value: '10.8.0.5' },
    name: 'wg0',
    detail: 'it has the route to the join address',
  });
});

test('without a private route to a join address, the route to the first one decides', () => {
  const facts = hostWith(publicEth0, 'eth1 203.0.114.5/24');
  const joinRoutes = ['203.0.114.5', '203.0.113.5'].map((source) => ({ destination: '198.51.100.1', source }));
  expect(chooseNetwork(facts, { bindAddr: '0.0.0.0', history: {}, joinRoutes }).preferred?.name).toBe('eth1');
});

test.each([
  ['0.0.0.0', '203.0.113.5'],
  ['::', '2a00::5'],
])('with the bind address %s, an agent stays on its dual-stack interface with %s', (bindAddr, value) => {
  const history = historyOn(publicEth0);
  expect(chooseNetwork(hostWith(publicEth0, 'eth0 2a00::5/64'), { bindAddr, history, joinRoutes: [] })).toEqual({
    preferred: { address: { state: 'found', value }, name: 'eth0', detail: 'it was already in use' },
  });
});

test.each<[string, NetworkHistory, string[], object]>([
  ['a lost public address is not awaited on a host without a network', historyOn(publicEth0), [], {}],
  ['a lost private network is named', historyOn(wg0), [], { missing: { ...historyOn(wg0).network, name: 'wg0' } }],
  [
    "an earlier agent's address is awaited although a public interface has a subnet that contains it",
    { earlierAgent: { address: '10.8.0.5' } },
    ['eth0 8.0.0.5/6 *'],
    { missing: { address: '10.8.0.5' } },
  ],
])('%s', (_title, history, specs, expected) => {
  expect(chooseNetwork(hostWith(...specs), { bindAddr: '0.0.0.0', history, joinRoutes: [] })).toEqual(expected);
});

test('a network is described by its interface and by the other external interfaces', () => {
  const facts = hostWith(lan, 'eth0 2a00::5/64', wg0, 'wg0 fd00::5/64', 'docker0 172.17.0.1/16');
  expect(hostNetworkOf(facts, '2a00::5')).toEqual({
    name: 'eth0',
    family: 6,
    address: '2a00::5',
    prefixLength: 64,
    hasDefaultRoute: true,
    otherInterfaces: ['wg0'],
  });
});

test('among several private networks with a route to a join address, the first one is chosen', () => {
  const joinRoutes = ['100.64.0.5', '10.8.0.5'].map((source) => ({ destination: '10.50.0.1', source }));
  const { preferred } = chooseNetwork(hostWith(lan, wg0, tailscale), { bindAddr: '0.0.0.0', history: {}, joinRoutes });
  expect(preferred?.name).toBe('tailscale0');
});

test('an agent without other members prefers a private route to its join address to its previous network', () => {
  const input = {
    bindAddr: '0.0.0.0',
    history: historyOn(tailscale),
    joinRoutes: [{ destination: '10.8.0.1', source: '10.8.0.5' }],
  };
  expect(chooseNetworkAlone(hostWith(publicEth0, wg0, tailscale), input).preferred?.name).toBe('wg0');
});

test('an interface that has only an IPv6 address counts as another interface of an IPv4 network', () => {
  expect(hostNetworkOf(hostWith(lan, 'wg0 fd00::5/64'), '192.168.1.5')?.otherInterfaces).toEqual(['wg0']);
});

test('with the bind address ::, the IPv6 route to the join address decides on a dual-stack host', () => {
  const facts = hostWith(lan, 'eth0 fd01::5/64', 'wg0 fd00::5/64');
  const joinRoutes = [{ destination: 'fd00::1', source: 'fd00::5' }];
  expect(chooseNetwork(facts, { bindAddr: '::', history: {}, joinRoutes }).preferred?.name).toBe('wg0');
});

test('with the bind address ::, an agent without other members keeps the IPv6 address of its private network', () => {
  const facts = hostWith('eth0 2a00::5/64 *', eth1, 'eth1 fd00::5/64');
  expect(chooseNetworkAlone(facts, { bindAddr: '::', history: historyOn(eth1), joinRoutes: [] })).toEqual({
    preferred: { address: { state: 'found', value: 'fd00::5' }, name: 'eth1', detail: 'it was already in use' },
  });
});

test.each<[string, string, NetworkHistory]>([
  ['a restart that moves to the tunnel', 'it has the route to the join address', historyOn(publicEth0)],
  [
    'an upgrade that moves to the tunnel',
    'it has the route to the join address',
    { earlierAgent: { address: '203.0.113.5' } },
  ],
  ['an upgrade that stays on the tunnel', 'it was already in use', { earlierAgent: { address: '10.8.0.5' } }],
])('%s gives the reason "%s"', (_title, detail, history) => {
  const joinRoutes = [{ destination: '10.8.0.1', source: '10.8.0.5' }];
  expect(chooseNetwork(hostWith(publicEth0, wg0), { bindAddr: '0.0.0.0', history, joinRoutes })).toEqual({
    preferred: { address: { state: 'found', value: '10.8.0.5' }, name: 'wg0', detail },
  });
});

test('without /proc, the outbound interface does not replace a missing network', () => {
  const facts = { ...hostWith('en1 10.1.0.5/24', 'utun3 10.8.0.2/24'), outboundInterface: 'utun3' };
  expect(start(facts, historyOn('en0 192.168.1.5/24'))).toBe('waits');
});

test.each([
  ['its only private network', ['eth0 2a00::5/64 *', 'wg0 fd00::5/64'], 'fd00::5', 'fd00::5'],
  ['a second public network', ['eth0 2a00::5/64 *', 'eth1 2a01::5/64', 'wg0 fd00::5/64'], '2a01::5', '2a01::5'],
  ['a temporary address', ['eth0 2a00::5/64 *', 'eth1 fd00::5/64', 'eth1 fd00::a/64 temporary'], 'fd00::a', 'fd00::5'],
  ['a private network beside public IPv4', [publicEth0, 'wg0 fd00::5/64'], 'fd00::5', 'fd00::5'],
])('a host that joins over IPv6 through %s takes that network, and keeps it', (_title, specs, source, expected) => {
  const facts = hostWith(...specs);
  const histories = [{}, { network: hostNetworkOf(facts, expected) }];
  expect(histories.map((history) => start(facts, history, source))).toEqual([expected, expected]);
});

test.each([
  ['the same address', 'eth0 203.0.113.5/24 *', '203.0.113.5'],
  ['a new machine', 'ens3 198.51.100.7/24 *', '198.51.100.7'],
])('a member on a public network stays there with %s, although it has private networks', (_title, spec, expected) => {
  expect(start(hostWith(spec, eth1, tailscale), historyOn(publicEth0, eth1, tailscale))).toBe(expected);
});

test('a member gives up a temporary address only after it has left, or when the address is gone', () => {
  const stable = 'eth0 2a00::5/64 *';
  const facts = hostWith(stable, 'eth0 2a00::a/64 temporary');
  const network = hostNetworkOf(facts, '2a00::a');
  expect([
    start(facts, { network }),
    start(facts, { network, hasLeft: true }),
    start(hostWith(stable, 'eth0 2a00::b/64 temporary'), { network }),
  ]).toEqual(['2a00::a', '2a00::5', '2a00::5']);
});
