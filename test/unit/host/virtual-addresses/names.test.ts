// Tests which names get an address, and which instances their connections go to.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { parseCidr } from '../../../../src/base/lib/index.ts';
import { callMetaKeys } from '../../../../src/base/model/index.ts';
import { containerMeta, SimulatedHost } from './simulated-host.ts';

let host: SimulatedHost;

beforeEach(async () => void (host = await SimulatedHost.start()));
afterEach(() => host.virtual.stop());

const deregister = async (name: string, address: string): Promise<void> => {
  await host.single.call('Catalog.Deregister', { Node: `node-${address}`, ServiceID: `${name}-${address}` });
  await host.settle();
};

describe('addresses', () => {
  test('the targets are in the kernel before the lookup returns', async () => {
    await host.register('web', '10.0.0.1');
    const lookup = host.virtual.addressOf({ datacenter: 'dc1', service: 'web', tag: '' });
    const targets = lookup.then((address) => host.kernel.targets(address));
    await host.clock.advance(0);
    expect(await targets).toEqual({ '10.0.0.1:3000': 1 });
    expect(await host.files.read('virtual-addresses.json')).toContain(await lookup);
  });

  test('only names that the catalog knows get an address, even if no instance is healthy', async () => {
    await host.register('web', '10.0.0.1', { status: 'critical', Tags: ['Blue'] });
    expect([await host.lookUp('missing'), await host.lookUp('web', { tag: 'green' })]).toEqual([undefined, undefined]);
    const addresses = [await host.lookUp('web'), await host.lookUp('web', { tag: 'blue' })];
    expect(new Set(addresses).size).toBe(2);
    for (const address of addresses) {
      expect([address, host.kernel.targets(address)]).toEqual([expect.stringMatching(/^198\.1[89]\./), {}]);
    }
  });

  test('a name has the address that version 0.2.0 gave it', async () => {
    await host.register('web', '10.0.0.1');
    expect(await host.lookUp('web')).toBe('198.19.75.119');
  });

  test('an unknown name fails instead of not existing while the servers do not respond', async () => {
    host.cutOff();
    expect(await host.lookUp('web')).toContain('no servers');
  });

  test('the list of services is read again when the token changes, although no service has changed', async () => {
    let token = '';
    await host.restart({ token: () => token });
    await host.clock.advance(5000);
    host.requests.length = 0;
    token = 'dns-token';
    await host.clock.advance(3000);
    expect(host.requests[0]).toMatchObject({ method: 'Internal.ServiceChanges', Token: 'dns-token' });
  });

  test('the catalog is read with the token and the consistency of DNS', async () => {
    await host.register('web', '10.0.0.1');
    await host.lookUp('web');
    expect(new Set(host.requests.map(({ AllowStale, Token }) => `${AllowStale} ${Token}`))).toEqual(
      new Set(['true dns-token']),
    );
  });

  test('addresses that collide keep their names after a restart', async () => {
    const range = parseCidr('198.18.0.0/28')!;
    const names = Array.from({ length: 14 }, (_, at) => `web-${at}`);
    await host.restart({ range });
    const before = new Map<string, string | undefined>();
    for (const name of names) {
      await host.register(name, '10.0.0.1');
      before.set(name, await host.lookUp(name));
    }
    expect(new Set(before.values()).size).toBe(names.length);
    host.kernel.sets = undefined;
    await host.restart({ range });
    expect(host.kernel.targets(before.get('web-0'))).toEqual({ '10.0.0.1:3000': 1 });
    for (const name of names.toReversed()) expect(await host.lookUp(name)).toBe(before.get(name));
  });

  test.each(['', '[{"datacenter":"d', '{}'])('an address keeps working after its file has become %j', async (text) => {
    await host.register('web', '10.0.0.1');
    const address = await host.lookUp('web');
    host.cutOff();
    await host.files.write('virtual-addresses.json', text);
    await host.restart();
    expect(host.kernel.targets(address)).toEqual({ '10.0.0.1:3000': 1 });
    host.reconnect();
    await host.clock.advance(6000);
    await deregister('web', '10.0.0.1');
    await host.register('web', '10.0.0.2');
    expect(host.kernel.targets(address)).toEqual({ '10.0.0.2:3000': 1 });
  });

  test('without the file, the addresses of full and short names work again when a new cluster gets their services', async () => {
    const Meta = containerMeta('a', 80, { [callMetaKeys.project]: 'my-shop', [callMetaKeys.shortName]: 'db' });
    await host.register('my-shop-db', '10.0.0.1', { Meta });
    const addresses = [await host.lookUp('my-shop-db'), await host.lookUp('my-shop-db', { project: 'my-shop' })];
    const targets = () => addresses.map((address) => Object.keys(host.kernel.targets(address)));
    host.virtual.stop();
    await deregister('my-shop-db', '10.0.0.1');
    await host.files.write('virtual-addresses.json', '[]');
    await host.restart();
    await host.clock.advance(60_000);
    expect(targets()).toEqual([[], []]);
    await host.register('my-shop-db', '10.0.0.2', { Meta });
    expect(targets()).toEqual([['10.0.0.2:3000'], ['10.0.0.2:3000']]);
  });

  test('an address whose name stays unknown for ten minutes is not given to a service that appears later', async () => {
    await host.register('web', '10.0.0.1');
    const address = await host.lookUp('web');
    host.virtual.stop();
    await deregister('web', '10.0.0.1');
    await host.files.write('virtual-addresses.json', '[]');
    await host.restart();
    await host.clock.advance(601_000);
    await host.register('web', '10.0.0.2');
    expect(host.kernel.targets(address)).toEqual({});
  });

  test('an intact table is not written again by an nft that omits the elements beside a chain', async () => {
    host.kernel.omitsElementsBesideChain = true;
    await host.register('web', '10.0.0.1');
    await host.lookUp('web');
    const batches = host.kernel.batches.length;
    await host.clock.advance(10_000);
    expect(host.kernel.batches).toHaveLength(batches);
  });

  test('names that do not change cause no batch and few requests', async () => {
    await host.register('web', '10.0.0.1', { Tags: ['a', 'b'] });
    for (const tag of ['', 'a', 'b']) await host.lookUp('web', { tag });
    const [batches, requests] = [host.kernel.batches.length, host.requests.length];
    await host.clock.advance(330_000);
    // One query for the service and one for the list of services have timed out.
    expect([host.kernel.batches.length - batches, host.requests.length - requests]).toEqual([0, 2]);
  });
});

describe('targets', () => {
  test('the slots follow health and weights without another lookup', async () => {
    const Weights = { Passing: 10, Warning: 0 };
    await host.register('web', '10.0.0.1', { Weights });
    const address = await host.lookUp('web');
    await host.register('web', '10.0.0.2');
    expect(host.kernel.targets(address)).toEqual({ '10.0.0.1:3000': 10, '10.0.0.2:3000': 1 });
    await host.register('web', '10.0.0.1', { Weights, status: 'warning' });
    expect(host.kernel.targets(address)).toEqual({ '10.0.0.2:3000': 1 });
    await host.register('web', '10.0.0.2', { status: 'critical' });
    expect(host.kernel.targets(address)).toEqual({ '10.0.0.1:3000': 1 });
    expect(host.kernel.keys('numbers')).toEqual(['10.0.0.1 . 3000']);
  });

  test('with only_passing, an instance with a warning gets no connections', async () => {
    host.dns = { ...host.dns, onlyPassing: true };
    await host.register('web', '10.0.0.1', { status: 'warning' });
    await host.register('web', '10.0.0.2');
    expect(await host.targets('web')).toEqual(['10.0.0.2:3000']);
  });

  test('a tagged name reaches only the instances with its tag', async () => {
    await host.register('db', '10.0.0.1', { Tags: ['primary'] });
    await host.register('db', '10.0.0.2', { Tags: ['standby'] });
    expect(await host.targets('db', 1, { tag: 'primary' })).toEqual(['10.0.0.1:3000']);
  });

  test.each([
    ['127.0.0.1', {}, 'loopback'],
    ['169.254.0.9', {}, 'link-local'],
    ['224.0.0.1', {}, 'multicast'],
    ['198.19.0.1', {}, 'range of the virtual addresses'],
    ['fd00::1', {}, 'IPv6'],
    ['1.2.3.4:1\nflush ruleset', {}, 'host name'],
    ['10.0.0.1', { Port: 0 }, 'no port'],
    ['10.0.0.1', { Meta: containerMeta('a', '53/udp') }, 'UDP'],
    ['172.17.0.2', {}, 'another host'],
  ])('the agent skips an instance at %j %j', async (address, fields, reason) => {
    await host.register('web', address, { Node: 'there', NodeAddress: '10.0.0.9', ...fields });
    expect(await host.targets('web')).toEqual([]);
    const [{ instances } = { instances: [] }] = await host.virtual.status();
    expect(instances).toMatchObject([{ excluded: expect.stringContaining(reason), target: '' }]);
  });

  test.each(['::ffff:198.51.100.7', '198.51.100.07'])('%s is an IPv4 address', async (address) => {
    await host.register('web', address, { Node: 'there' });
    expect(await host.targets('web')).toEqual(['198.51.100.7:3000']);
  });

  test("a cluster port replaces Docker's port, unless it is not a port", async () => {
    await host.register('web', '10.0.0.1', { Meta: containerMeta('a', 80, { 'portolan-cluster-port': '56001' }) });
    await host.register('web', '10.0.0.2', { Meta: containerMeta('b', 80, { 'portolan-cluster-port': '1 } flush' }) });
    expect(await host.targets('web')).toEqual(['10.0.0.1:56001', '10.0.0.2:3000']);
  });

  test('a retry goes to another host', async () => {
    for (const address of ['10.0.0.1', '10.0.0.2']) {
      for (const Port of [1, 2, 3]) await host.register('web', address, { ID: `web-${Port}`, Port });
    }
    const hosts = host.kernel.ring(await host.lookUp('web'), '10.0.0.1:1').map((target) => target.split(':')[0]);
    expect(hosts).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.1', '10.0.0.2', '10.0.0.1', '10.0.0.2']);
  });

  test('a single target gets no retry', async () => {
    await host.register('web', '10.0.0.1');
    await host.lookUp('web');
    expect(host.kernel.keys('replicated')).toEqual([]);
  });
});

describe('ports', () => {
  const registerPort = (name: string, address: string, port: number, more: Record<string, unknown> = {}) =>
    host.register(name, address, {
      ID: `${name}-${port}`,
      Port: 30_000 + port,
      Meta: containerMeta(
        address,
        port,
        name.endsWith(`-${port}`) ? { 'portolan-base-name': name.split('-')[0]! } : {},
      ),
      ...more,
    });

  test('the dialed port selects the port of a container with several, and each has its own health', async () => {
    for (const port of [4222, 8222]) await registerPort('bus', '10.0.0.1', port);
    const all = () => Promise.all([4222, 8222, 80].map((port) => host.targets('bus', port)));
    expect(await all()).toEqual([['10.0.0.1:34222'], ['10.0.0.1:38222'], []]);
    await registerPort('bus', '10.0.0.1', 8222, { status: 'critical' });
    expect(await all()).toEqual([['10.0.0.1:34222'], [], []]);
  });

  test('a name covers the services with its port suffixes, and keeps its address when a second port appears', async () => {
    await registerPort('queue', '10.0.0.1', 5672);
    const address = await host.lookUp('queue');
    for (const port of [5672, 15_672]) await registerPort(`queue-${port}`, '10.0.0.2', port);
    expect(Object.keys(host.kernel.targets(address, 5672)).sort()).toEqual(['10.0.0.1:35672', '10.0.0.2:35672']);
    expect(host.kernel.targets(address, 15_672)).toEqual({ '10.0.0.2:45672': 1 });
    expect(await host.targets('queue-5672', 1)).toEqual(['10.0.0.2:35672']);
    await host.single.call('Catalog.Deregister', { Node: 'node-10.0.0.1' });
    await host.settle();
    expect([await host.lookUp('queue'), await host.targets('queue', 1)]).toEqual([address, []]);
  });

  test('a name that only ends with a number is not part of another name', async () => {
    await host.register('web-1', '10.0.0.1', { Meta: containerMeta('a', 1) });
    await host.register('web-2', '10.0.0.1', { Meta: containerMeta('b', 80, { 'portolan-base-name': 'web' }) });
    expect(await host.lookUp('web')).toBeUndefined();
    await registerPort('web-80', '10.0.0.1', 80);
    expect(await host.targets('web', 80)).toEqual(['10.0.0.1:30080']);
  });

  test('containers with one port accept any port, also while a new version moves to another one', async () => {
    await registerPort('web', '10.0.0.1', 80);
    await registerPort('web', '10.0.0.2', 8080);
    expect(await host.targets('web', 80)).toEqual(['10.0.0.1:30080']);
    expect(await host.targets('web', 3000)).toEqual(['10.0.0.1:30080', '10.0.0.2:38080']);
    await registerPort('web', '10.0.0.1', 80, { status: 'critical' });
    expect(await host.targets('web', 80)).toEqual(['10.0.0.2:38080']);
  });
});

describe('other datacenters', () => {
  const inBranch = { datacenter: 'branch' };
  const withClusterPort = (more = {}) => ({
    Meta: containerMeta('a', 80, { 'portolan-cluster-port': '56001', ...more }),
  });

  test('an unpublished port is used only if its host allows other networks', async () => {
    const unpublished = (access: string) => ({
      Port: 56_001,
      ...withClusterPort({ 'portolan-cluster-access': access }),
    });
    await host.register('db', '10.0.0.1', unpublished('members'));
    await host.register('db', '10.0.0.2', unpublished('networks'));
    expect(await host.targets('db', 1, inBranch)).toEqual(['10.0.0.2:56001']);
  });

  test('a published port is used instead of its cluster port', async () => {
    await host.register('web', '10.0.0.1', withClusterPort({ 'portolan-cluster-access': 'members' }));
    await host.register('web', '10.0.0.2', withClusterPort({ 'portolan-cluster-access': 'networks' }));
    await host.register('web', '10.0.0.3', withClusterPort());
    expect(await host.targets('web', 1, inBranch)).toEqual(['10.0.0.1:3000', '10.0.0.2:3000', '10.0.0.3:3000']);
  });

  test('a WAN address is used with the published port', async () => {
    host.dns = { ...host.dns, translateWanAddrs: true };
    const TaggedAddresses = { wan: { Address: '192.0.2.1', Port: 3000 } };
    await host.register('web', '10.0.0.1', { ...withClusterPort(), TaggedAddresses });
    expect(await host.targets('web', 1, inBranch)).toEqual(['192.0.2.1:3000']);
  });

  test("a node with this node's name is not local", async () => {
    await host.register('web', '10.0.0.1', { Node: 'here' });
    expect(await host.targets('web', 1, inBranch)).toEqual(['10.0.0.1:3000']);
  });

  test('outdated targets are reported', async () => {
    await host.register('web', '10.0.0.1');
    await host.lookUp('web', inBranch);
    host.cutOff();
    await host.settle();
    expect(host.problems.current).toMatchObject([{ subject: 'datacenter branch', graceMs: 30_000 }]);
    host.reconnect();
    await host.clock.advance(6000);
    expect(host.problems.current).toEqual([]);
  });
});

describe('short names', () => {
  const registerOf = (project: string, name: string, address: string, isShort = true) =>
    host.register(`${project}-${name}`, address, {
      Meta: containerMeta(address, 5432, {
        'portolan-project': project,
        ...(isShort && { 'portolan-short-name': name }),
      }),
    });
  const lookUp = async (project: string, name: string): Promise<string | undefined> => {
    const address = host.virtual.shortNames.addressOf(project, name);
    await host.clock.advance(1100);
    return await address;
  };

  test("a short name reaches only the caller's project, even if two projects join to the same name", async () => {
    await registerOf('shop', 'api-db', '10.0.0.1');
    await registerOf('shop-api', 'db', '10.0.0.2');
    expect(host.kernel.targets(await lookUp('shop', 'api-db'))).toEqual({ '10.0.0.1:3000': 1 });
    expect(host.kernel.targets(await lookUp('shop-api', 'db'))).toEqual({ '10.0.0.2:3000': 1 });
    expect(await host.virtual.status()).toMatchObject([{ name: 'api-db', project: 'shop' }, { name: 'db' }]);
  });

  test('a service without cluster ports has no short name', async () => {
    await registerOf('shop', 'db', '10.0.0.1', false);
    expect(await lookUp('shop', 'db')).toBeUndefined();
    host.cutOff();
    expect(await lookUp('shop', 'db')).toBeUndefined();
  });

  test('other names cost no catalog read', async () => {
    await registerOf('shop', 'db', '10.0.0.1');
    const { shortNames } = host.virtual;
    const requests = host.requests.length;
    expect(['db', 'www.example.org', 'shop'].map((name) => shortNames.isKnown(name))).toEqual([true, false, false]);
    expect([shortNames.addressOf('blog', 'db'), host.requests.length]).toEqual([undefined, requests]);
  });

  test('a short name keeps its address after a restart during an outage', async () => {
    await registerOf('shop', 'db', '10.0.0.1');
    const address = await lookUp('shop', 'db');
    host.cutOff();
    await host.restart();
    expect([host.virtual.shortNames.isKnown('db'), await lookUp('shop', 'db')]).toEqual([true, address]);
    expect(host.kernel.targets(address)).toEqual({ '10.0.0.1:3000': 1 });
  });
});
