// Starts the address detection repeatedly on one data directory, while the host's networks and the members change.
import { describe, expect, test } from 'vitest';
import { type Addresses, findAddresses } from '../../../../src/agent/startup/addresses.ts';
import { loadConfig } from '../../../../src/base/config/index.ts';
import type { MemberEvent } from '../../../../src/cluster/gossip/index.ts';
import type { Member } from '../../../../src/base/model/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { hostWith } from '../../host/environment/fixtures.ts';

const refreshMs = 30_000;
const hourMs = 3_600_000;

/** A host and its data directory. Its interfaces are given as for `hostWith`. */
class Host {
  readonly files = new MemoryFiles();
  #clock = new VirtualClock({ drain: () => new Promise(setImmediate) });
  #facts = hostWith();
  #agent: Addresses | undefined;

  /** Replaces the running agent. Returns the node's address, or `waits`. */
  async start(settings: object, specs: readonly string[], downMs = 0): Promise<string> {
    // The timers of the previous agent stay on its own clock.
    const wallStartMs = this.#clock.wallMs() + downMs;
    const clock = (this.#clock = new VirtualClock({ wallStartMs, drain: () => new Promise(setImmediate) }));
    this.#facts = hostWith(...specs);
    const text = JSON.stringify({ node_name: 'n0', data_dir: '/data', ...settings });
    const files = [{ path: 'agent.json', text, format: 'json' }] as const;
    const { config } = loadConfig({ flags: {}, files, host: { hostname: 'n0', interfaces: [] } });
    const isOwn = (address: string): boolean => this.#facts.interfaces.some((each) => each.address === address);
    const routes = (): string => `${this.#facts.defaultInterface} 00000000 0100000A 0003 0 0 0 00000000`;
    this.#agent = await new Promise((resolve, reject) => {
      findAddresses(config, {
        probes: {
          clock,
          docker: null,
          http: () => Promise.reject(new Error('no request is expected')),
          interfaces: () => this.#facts.interfaces,
          hostname: () => 'n0',
          variables: {},
          readFile: async (path) => (path === '/proc/net/route' ? routes() : undefined),
          fileExists: async () => false,
        },
        files: this.files,
        logger: recordingLogger().logger,
        problems: new RecordingProblems(),
        resolveHost: async () => ['127.0.1.1'],
        sourceAddressTo: async (destination) => (isOwn(destination) ? destination : undefined),
        isBindable: async (address) => isOwn(address),
        startStandby: async () => {
          resolve(undefined);
          return async () => undefined;
        },
      }).then(resolve, reject);
    });
    await this.#agent?.hostAddress.start(() => undefined, { isNeeded: true });
    return this.#agent?.nodeAddress ?? 'waits';
  }

  /** Returns the address of the services after one refresh with each set of interfaces. */
  async serviceAddressesWith(...changes: readonly (readonly string[])[]): Promise<readonly (string | undefined)[]> {
    const addresses = [];
    for (const specs of changes) {
      this.#facts = hostWith(...specs);
      await this.#clock.advance(refreshMs);
      addresses.push(this.#agent!.hostAddress.current.ipv4);
    }
    return addresses;
  }

  async gossip(type: MemberEvent['type'], Name: string, pool: 'lan' | 'wan' = 'lan'): Promise<void> {
    this.#agent!.otherMembers.membersChanged({ type, members: [{ Name } as Member] }, pool);
    await new Promise(setImmediate);
  }
}

const soleServer = { server: true, bootstrap_expect: 1 };
const readmeAgent = { ...soleServer, bind_addr: '127.0.0.1' };
const wifi = 'wlan0 192.168.1.5/24 *';
const dock = 'eth0 10.20.0.7/16 *';
const publicEth0 = 'eth0 203.0.113.5/24 *';
const tailscale = 'tailscale0 100.64.0.5/32';
const [tunnelUp, tunnelDown] = [[publicEth0, tailscale], [publicEth0]];

describe.each([
  ['no join address', soleServer],
  ['its own name as the join address', { ...soleServer, retry_join: ['n0'] }],
  ['its first address as the join address', { ...soleServer, retry_join: ['100.64.0.5', '192.168.1.5'] }],
])('a sole server with %s', (_title, settings) => {
  test.each([
    ['a new DHCP lease', [wifi], ['wlan0 192.168.1.77/24 *'], '192.168.1.77'],
    ['Tailscale removed', tunnelUp, tunnelDown, '203.0.113.5'],
    ['a new machine with a /32 address', tunnelUp, [publicEth0, 'enp7s0 10.0.0.2/32'], '10.0.0.2'],
    ['a new machine with only a public address', [wifi], [publicEth0], '203.0.113.5'],
    ['the default route on its other interface', [wifi, 'eth0 10.20.0.7/16'], [dock], '10.20.0.7'],
    ['a second private network', tunnelUp, [...tunnelUp, 'eth1 10.0.0.2/24'], '100.64.0.5'],
    ['two networks and no default route', [tailscale], [tailscale, 'eth1 10.0.0.2/24'], '100.64.0.5'],
    ['no network', [wifi], [], '127.0.0.1'],
  ])('starts with %s', async (_case, before, after, expected) => {
    const host = new Host();
    await host.start(settings, before);
    await host.gossip('member-join', 'n0');
    await host.gossip('member-join', 'n0.dc1', 'wan');
    expect(await host.start(settings, after)).toBe(expected);
  });
});

test('a sole server takes its own join address again when that network returns', async () => {
  const host = new Host();
  const settings = { ...soleServer, retry_join: ['100.64.0.5'] };
  const addresses = [];
  for (const specs of [[wifi, tailscale], [wifi], [wifi, tailscale]]) addresses.push(await host.start(settings, specs));
  expect(addresses).toEqual(['100.64.0.5', '192.168.1.5', '100.64.0.5']);
});

test('a sole server waits for its bind address instead of listening on another one', async () => {
  const host = new Host();
  const settings = { ...soleServer, bind_addr: '100.64.0.5' };
  await host.start(settings, tunnelUp);
  expect(await host.start(settings, tunnelDown)).toBe('waits');
});

describe.each([
  ['on loopback', readmeAgent],
  ['on all addresses', { ...soleServer, retry_join: ['n0'] }],
])('the services of a running sole server %s', (_title, settings) => {
  const docker0 = 'docker0 172.17.0.1/16';

  test.each([
    ['a dock in another subnet', [wifi], [dock], '192.168.1.5', '10.20.0.7'],
    ['the Wi-Fi when a VPN disconnects', ['tun0 10.9.0.2/24 *', wifi], [wifi], '10.9.0.2', '192.168.1.5'],
    ['the public address when Tailscale stops', tunnelUp, tunnelDown, '100.64.0.5', '203.0.113.5'],
    ["Docker's bridge while the host is offline", [wifi, docker0], [docker0], '192.168.1.5', '172.17.0.1'],
  ])('move to %s at the second refresh, and return', async (_case, before, after, first, moved) => {
    const host = new Host();
    await host.start(settings, before);
    const addresses = await host.serviceAddressesWith(after, before, after, after, after, before);
    expect(addresses).toEqual([first, first, first, moved, moved, first]);
  });

  test('do not move to a VPN that connects later', async () => {
    const host = new Host();
    await host.start(settings, [wifi]);
    const connected = ['tun0 10.9.0.2/24 *', dock];
    const addresses = await host.serviceAddressesWith([dock], [dock], connected, connected);
    expect(addresses.slice(1)).toEqual(Array(3).fill('10.20.0.7'));
  });
});

describe('a member of a larger cluster', () => {
  async function expectToKeepTunnel(host: Host, settings: object): Promise<void> {
    expect(await host.serviceAddressesWith(tunnelDown, tunnelDown, tunnelDown)).toEqual(Array(3).fill('100.64.0.5'));
    expect(await host.start(settings, tunnelDown)).toBe('waits');
  }

  test.each([
    { retry_join: ['100.64.0.1'] },
    { server: true, bootstrap_expect: 3, retry_join: ['100.64.0.1'] },
    { ...soleServer, retry_join_wan: ['100.64.0.1'] },
  ])('with %o keeps its network before it has joined', async (settings) => {
    const host = new Host();
    await host.start(settings, tunnelUp);
    await expectToKeepTunnel(host, settings);
  });

  test.each([
    ['a client', 'member-join', 'lan'],
    ['a failed client', 'member-failed', 'lan'],
    ['a client that has left', 'member-leave', 'lan'],
    ['another datacenter', 'member-join', 'wan'],
  ] as const)('that is the only server and has %s keeps its network', async (_title, type, pool) => {
    const host = new Host();
    await host.start(soleServer, tunnelUp);
    await host.gossip('member-join', 'n1', pool);
    await host.gossip(type, 'n1', pool);
    await expectToKeepTunnel(host, soleServer);
    // Gossip does not list the member after this start.
    await host.start(soleServer, tunnelUp);
    await expectToKeepTunnel(host, soleServer);
  });

  test('remembers absent members for reconnect_timeout from its next start, also across further starts', async () => {
    const host = new Host();
    await host.start(soleServer, tunnelUp);
    await host.gossip('member-join', 'n1');
    expect(await host.start(soleServer, tunnelDown, 1000 * hourMs)).toBe('waits');
    await host.start(soleServer, tunnelUp);
    await host.start(soleServer, tunnelUp, 70 * hourMs);
    expect(await host.start(soleServer, tunnelDown, hourMs)).toBe('waits');
    expect(await host.start(soleServer, tunnelDown, hourMs)).toBe('203.0.113.5');
  });

  test('follows its host again when gossip has removed the last other member', async () => {
    const host = new Host();
    await host.start(soleServer, tunnelUp);
    for (const name of ['n1', 'n2']) await host.gossip('member-join', name);
    await host.gossip('member-reap', 'n1');
    expect(await host.serviceAddressesWith(tunnelDown, tunnelDown)).toEqual(['100.64.0.5', '100.64.0.5']);
    await host.gossip('member-reap', 'n2');
    expect(await host.serviceAddressesWith(tunnelDown, tunnelDown)).toEqual(['100.64.0.5', '203.0.113.5']);
    expect(await host.start(soleServer, tunnelDown)).toBe('203.0.113.5');
  });

  test("returns its services to the node's network if they have left it before the first client joined", async () => {
    const host = new Host();
    await host.start(soleServer, tunnelUp);
    await host.serviceAddressesWith(tunnelDown, tunnelDown);
    await host.gossip('member-join', 'n1');
    expect(await host.serviceAddressesWith(tunnelUp)).toEqual(['100.64.0.5']);
  });
});

describe('the data directory of version 0.4.0', () => {
  const network = { name: 'eth0', family: 4, prefixLength: 32, hasDefaultRoute: true, otherInterfaces: [] };

  test.each([
    ['only the server', 'local', '', '203.0.113.5'],
    ['the server under its former name', 'local', 'alive: n0 127.0.0.1:8301\n', '203.0.113.5'],
    ['a failed client', 'local', 'alive: n1 10.0.0.6:8301\nnot-alive: n1\n', 'waits'],
    ['another datacenter', 'remote', 'alive: n1.dc2 10.1.0.6:8302\n', 'waits'],
  ])('with %s in gossip decides whether the network is kept', async (_title, pool, lines, expected) => {
    const host = new Host();
    await host.files.write('network.json', JSON.stringify({ ...network, address: '10.0.0.5' }));
    await host.files.write(`serf/${pool}.snapshot`, `alive: former 10.0.0.5:8301\n${lines}`);
    expect(await host.start(soleServer, [publicEth0])).toBe(expected);
  });

  test('loses its floating address, and keeps the fields that version 0.4.0 reads', async () => {
    const host = new Host();
    await host.files.write('network.json', JSON.stringify({ ...network, address: '10.20.0.99' }));
    const specs = [dock, 'eth0 10.20.0.99/32'];
    expect(await host.start({ retry_join: ['10.20.0.1'] }, specs)).toBe('10.20.0.7');
    expect(await host.serviceAddressesWith(specs)).toEqual(['10.20.0.7']);
    const stored: unknown = JSON.parse((await host.files.read('network.json'))!);
    expect(stored).toMatchObject({ ...network, address: '10.20.0.7', prefixLength: 16 });
  });
});
