// Tests which callers get a tag and which tags a private port admits. test/engine/calls-by-name/private-ports.test.ts
// makes the real connections.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { containerMeta, SimulatedHost } from './simulated-host.ts';

const subnets: Record<string, string> = { edge: '172.20.0', back: '172.21.0', front: '172.22.0' };
const privateMeta = (networks: string, port = 5432) =>
  containerMeta('db', port, { 'portolan-cluster-port': String(50_000 + port), 'portolan-private-to': networks });
const localDb = { Service: 'db', Port: 55_432, Meta: privateMeta('back') };
const localPort = { serviceId: 'db', port: 5432, clusterPort: 55_432, publishedOn: undefined, privateTo: ['back'] };
const [firstKey, secondKey] = [1, 2].map((byte) => new Uint8Array(32).fill(byte)) as [Uint8Array, Uint8Array];
let host: SimulatedHost;
let lastIndex = 0;

function addNetwork(name: string, bridge = `br-${name}`, options = {}): void {
  const Options = { 'com.docker.network.bridge.name': bridge, ...options };
  const others = host.networks!.filter((each) => each.Options!['com.docker.network.bridge.name'] !== bridge);
  host.networks = [...others, { Id: name, Name: name, Driver: 'bridge', Options }];
  if (!host.routes.some(([device]) => device === bridge)) host.routes.push([bridge, `${subnets[name]}.0/24`]);
  host.links[bridge] = ++lastIndex;
}

/** Starts a container, or replaces the one with that number. The agent gets no event. @returns its first address. */
function startContainer(number: number, ...networks: string[]): string {
  const endpoints = networks.map((network) => {
    const [bridgePort, MacAddress] = [
      `veth${number}${network}`,
      `aa:00:00:00:${subnets[network]!.split('.')[1]}:0${number}`,
    ];
    host.links[bridgePort] = ++lastIndex;
    host.kernel.fdb[MacAddress] = bridgePort;
    host.kernel.masters[bridgePort] = `br-${network}`;
    return [
      network,
      { IPAddress: `${subnets[network]}.${number}`, MacAddress, Gateway: `${subnets[network]}.1` },
    ] as const;
  });
  const container = {
    Id: `c${number}`,
    State: { Running: true },
    NetworkSettings: { Networks: Object.fromEntries(endpoints) },
  };
  host.containers = [...host.containers.filter(({ Id }) => Id !== container.Id), container];
  return endpoints[0]![1].IPAddress;
}

/** Follows the bridge table and the chain `write_tag`. */
function tagOf(address: string | undefined, bridge: string, bridgePort = 'unknown'): string | undefined {
  const group = new RegExp(`"${bridgePort}" \\. \\S+ : (\\d+)`).exec(host.kernel.bridgeTable)?.[1];
  const lookUp = (map: string, key: string) => host.kernel.sets!.get(map)!.get(`${key} . ${address}`);
  return lookUp('container_grants', `${group}`) ?? lookUp('network_grants', `"${bridge}"`);
}

const isAdmitted = (tag: string | undefined): boolean =>
  host.kernel.keys('tags').includes(tag!) && host.kernel.keys('admitted').includes(`172.17.0.2 . 5432 . ${tag}`);

beforeEach(async () => {
  host = await SimulatedHost.start();
  host.links = { docker0: ++lastIndex };
  await host.gossipKeys.replace([firstKey]);
  for (const name of Object.keys(subnets)) addNetwork(name);
  await host.restart();
});
afterEach(() => host.virtual.stop());

describe("the service's host", () => {
  beforeEach(() => host.setLocal([localDb], [localPort]));

  test("admits its networks and the hosts' programs", async () => {
    const address = await host.lookUp('db');
    const tags = [tagOf(address, 'br-back'), host.kernel.sets!.get('host_tag')!.get('tcp'), tagOf(address, 'br-edge')];
    expect(tags.map(isAdmitted)).toEqual([true, true, false]);
    expect(host.kernel.keys('admitted')).toHaveLength(2);
  });

  test('has the tags of each step of a key rotation when that is confirmed', async () => {
    const address = await host.lookUp('db');
    const tags = [tagOf(address, 'br-back')];
    for (const keys of [[firstKey, secondKey], [secondKey, firstKey], [secondKey]]) {
      // Another host may be one step behind.
      const step = host.gossipKeys.replace(keys).then(() => {
        tags.push(tagOf(address, 'br-back'));
        return tags.slice(-2).map(isAdmitted);
      });
      await host.settle();
      expect(await step).toEqual([true, true]);
    }
    expect(isAdmitted(tags[0])).toBe(false);
  });

  test('leaves version 0.4.0 nothing to restore, in the file or in the table', async () => {
    expect(JSON.parse((await host.files.read('cluster-port-rules.json'))!).ports).toEqual([]);
    expect([host.kernel.keys('cluster_ports'), host.kernel.keys('private_cluster_ports')]).toEqual([[], ['55432']]);
  });

  test.each(['with', 'without'])(
    'keeps the port and its guard after a restart %s its file, until Docker responds',
    async (kind) => {
      const sets = ['private_cluster_ports', 'private_targets', 'admitted', 'cluster_ports'];
      const before = sets.map((set) => host.kernel.keys(set));
      await host.setLocal([localDb], undefined);
      host.virtual.stop();
      if (kind === 'without') await host.files.remove('cluster-port-rules.json');
      await host.restart();
      expect(sets.map((set) => host.kernel.keys(set))).toEqual(before);
    },
  );

  test('denies all callers if the kernel cannot change packets', async () => {
    host.kernel.reject = (batch) => (batch.includes('tcp ackseq set') ? 'Error: Operation not permitted' : undefined);
    await host.restart();
    expect(host.kernel.ruleset).toContain('ct status dnat ip daddr . tcp dport @private_targets goto admit');
    expect(/chain admit \{[^}]*\}/.exec(host.kernel.ruleset)![0]).not.toContain('return');
    expect(host.problems.current).toMatchObject([
      {
        subject: 'kernel',
        cause: expect.stringContaining('private ports'),
        remedy: expect.stringMatching(/ports: ordinary.*LXC/),
      },
    ]);
    expect(host.virtual.hasPrivatePorts).toBe(false);
  });
});

describe('the cluster port of a derived, published port', () => {
  const Meta = containerMeta('web', 80, {
    'portolan-cluster-port': '56001',
    'portolan-cluster-access': 'members',
    'portolan-derived': 'true',
  });

  test('is replaced by the published port for another datacenter', async () => {
    await host.register('web', '10.0.0.1', { Port: 8080, Meta });
    expect([await host.targets('web'), await host.targets('web', 1, { datacenter: 'dc2' })]).toEqual([
      ['10.0.0.1:56001'],
      ['10.0.0.1:8080'],
    ]);
  });
});

describe("a caller's host", () => {
  let address: string | undefined;

  beforeEach(async () => {
    await host.register('db', '10.0.0.1', { Port: 55_432, Meta: privateMeta('back') });
    startContainer(2, 'edge', 'back');
    startContainer(3, 'edge', 'front');
    address = await host.lookUp('db');
  });

  const permitted = (): string[] =>
    [['br-back'], ['br-edge'], ...[2, 3, 4].map((number) => ['br-edge', `veth${number}edge`])]
      .filter(([bridge, port]) => tagOf(address, bridge!, port) !== undefined)
      .map((caller) => caller.at(-1)!);

  test('finds the containers with several networks that started before the name was known', () => {
    expect(permitted()).toEqual(['br-back', 'veth2edge']);
    expect([host.kernel.keys('private_names'), host.kernel.keys('tagged_targets')]).toEqual([
      [address],
      ['10.0.0.1 . 55432'],
    ]);
  });

  test("answers a new container's lookup when the tables have its grant", async () => {
    const client = startContainer(4, 'edge', 'back');
    await host.clock.advance(200);
    const prepared = host.virtual.prepareFor(client)!.then(permitted);
    await host.clock.advance(100);
    expect(await prepared).toContain('veth4edge');
    expect(host.virtual.prepareFor(client)).toBeUndefined();
  });

  test('delays only the first lookup of a container while Docker does not respond', async () => {
    const client = startContainer(4, 'edge', 'back');
    host.networks = undefined;
    await host.clock.advance(200);
    const prepared = host.virtual.prepareFor(client);
    await host.clock.advance(1000);
    await prepared;
    expect(host.virtual.prepareFor(client)).toBeUndefined();
  });

  test('keeps the grant of a quiet container that the bridge has forgotten, across restarts', async () => {
    host.kernel.fdb = {};
    for (let restarts = 0; restarts < 2; restarts++) {
      await host.restart();
      await host.clock.advance(30_000);
      expect(permitted()).toEqual(['br-back', 'veth2edge']);
    }
  });

  test('looks for an unidentified container again when it makes a query', async () => {
    const client = startContainer(4, 'edge', 'back');
    const learned = host.kernel.fdb;
    const query = async (): Promise<string[]> => {
      await host.clock.advance(200);
      void host.virtual.prepareFor(client);
      await host.clock.advance(30_000);
      return permitted();
    };
    host.kernel.fdb = {};
    expect(await query()).not.toContain('veth4edge');
    host.kernel.fdb = learned;
    expect(await query()).toContain('veth4edge');
  });

  test('ends the grant of a container that leaves the network, without an event', async () => {
    delete host.links['veth2back'];
    await host.clock.advance(2500);
    expect(permitted()).toEqual(['br-back']);
  });

  test('gives no grant to the next interface with the same name and addresses', async () => {
    delete host.links['veth2back'];
    startContainer(2, 'edge');
    addNetwork('other', 'br-back');
    await host.clock.advance(2500);
    expect(permitted()).toEqual([]);
  });

  test('gives no grant on a network whose containers may not connect to each other', async () => {
    addNetwork('back', 'br-back', { 'com.docker.network.bridge.enable_icc': 'false' });
    await host.clock.advance(4500);
    expect(permitted()).toEqual([]);
  });

  test('keeps the grants in every write after a restart without servers and Docker', async () => {
    await host.clock.advance(2000);
    host.cutOff();
    host.networks = undefined;
    const seen = new Set<string>();
    host.kernel.onWrite = () => void seen.add([...permitted(), ...host.kernel.keys('tagged_targets')].join());
    await host.restart();
    await host.clock.advance(10_000);
    expect([...seen]).toEqual(['br-back,veth2edge,10.0.0.1 . 55432']);
  });

  test('ends a restored grant if the container has left the network meanwhile', async () => {
    host.virtual.stop();
    host.containers = host.containers.filter(({ Id }) => Id !== 'c2');
    await host.restart();
    expect(permitted()).toEqual(['br-back']);
  });

  test('ends all grants of a name whose instance becomes ordinary', async () => {
    await host.register('db', '10.0.0.1', { Port: 55_432, Meta: containerMeta('db', 5432) });
    expect([permitted(), host.kernel.keys('private_names')]).toEqual([[], []]);
  });

  test("moves the grants when the instance's networks change", async () => {
    await host.register('db', '10.0.0.1', { Port: 55_432, Meta: privateMeta('front') });
    expect(permitted()).toEqual(['veth3edge']);
  });

  test('lets a caller without a tag pass a private instance to reach an ordinary one', async () => {
    await host.register('db', '10.0.0.2', { Port: 5432, Meta: containerMeta('ordinary', 5432) });
    expect(host.kernel.keys('unsuitable')).toEqual([`${host.kernel.numberOf('10.0.0.1:55432')} . 0`]);
  });

  test("does not delay the lookups of the host's own programs", () => {
    expect(host.virtual.prepareFor('172.20.0.1')).toBeUndefined();
  });

  test('finds the containers with several networks after Docker has failed to list them', async () => {
    const { networks } = host;
    host.networks = undefined;
    await host.restart();
    startContainer(4, 'edge', 'back');
    host.networks = networks;
    await host.clock.advance(12_000);
    expect(permitted()).toEqual(['br-back', 'veth2edge', 'veth4edge']);
  });

  test('has both tables again after a flush', async () => {
    Object.assign(host.kernel, { sets: undefined, bridgeTable: '' });
    await host.clock.advance(2000);
    expect(permitted()).toEqual(['br-back', 'veth2edge']);
  });

  test('closes only the dialed ports whose instances are all private', async () => {
    const exporter = containerMeta('db', 9187, { 'portolan-cluster-port': '59187' });
    await host.register('db', '10.0.0.1', { ID: 'exporter', Port: 59_187, Meta: exporter });
    expect([host.kernel.keys('private_names'), host.kernel.keys('private_ports')]).toEqual([[], [`${address} . 5432`]]);
    await host.register('db', '10.0.0.2', { Port: 5432, Meta: containerMeta('ordinary', 5432) });
    expect([host.kernel.keys('private_ports'), host.kernel.keys('tagged_targets')]).toEqual([[], ['10.0.0.1 . 55432']]);
  });

  test('leads each caller past the instances that would refuse it', async () => {
    expect(host.kernel.keys('unsuitable')).toEqual([]);
    await host.register('db', '10.0.0.2', { Port: 55_432, Meta: privateMeta('front') });
    const [onBack, onFront] = ['10.0.0.1:55432', '10.0.0.2:55432'].map((target) => host.kernel.numberOf(target));
    const expected = [`${onBack} . ${tagOf(address, 'br-front')}`, `${onFront} . ${tagOf(address, 'br-back')}`].sort();
    expect(host.kernel.keys('unsuitable')).toEqual(expected);
    await host.restart({ retries: false });
    expect([host.kernel.sets!.has('unsuitable'), host.problems.current]).toEqual([false, []]);
  });

  test('skips the private instances of another datacenter', async () => {
    expect(await host.targets('db', 1, { datacenter: 'dc2' })).toEqual([]);
  });
});

test('a host that calls no private port looks for no bridge port', async () => {
  const client = startContainer(2, 'edge', 'back');
  await host.register('web', '10.0.0.1');
  await host.lookUp('web');
  expect(host.virtual.prepareFor(client)).toBeUndefined();
  expect(host.kernel.commands.filter((command) => command.startsWith('bridge'))).toEqual([]);
});
