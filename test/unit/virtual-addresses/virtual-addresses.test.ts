// Tests virtual addresses against an in-memory server and a stand-in for `nft` that records its input.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { defaultDnsOptions } from '../../../src/dns/index.ts';
import { ContainerNetworks } from '../../../src/environment/index.ts';
import type { DockerEngine, ProcessRunner } from '../../../src/interfaces/index.ts';
import { parseCidr } from '../../../src/lib/index.ts';
import { VirtualAddresses, type VirtualAddressesOptions } from '../../../src/virtual-addresses/index.ts';
import { silentLogger } from '../../helpers/logger.ts';
import { RecordingProblems } from '../../helpers/problems.ts';
import { MemoryFiles } from '../../helpers/sim/memory-files.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { type SingleServer, singleServer } from '../server/single-server.ts';

const dayMs = 86_400_000;
let single: SingleServer;
let virtual: VirtualAddresses;
let files: MemoryFiles;
let problems: RecordingProblems;
/** The batches that `nft -f` has accepted. */
let batches: string[];
let nftError: string | undefined;
let routes: Record<string, string>;

const processRunner: ProcessRunner = {
  run: async (argv, { input }) => {
    const isBatch = argv.includes('-f');
    if (isBatch && nftError === undefined) batches.push(Buffer.from(input!).toString());
    const output = Buffer.from(nftError ?? (argv.includes('-j') ? '{"nftables":[]}' : 'return'));
    return { exitCode: nftError === undefined ? 0 : 1, signal: null, output, outputBytesTotal: 0, timedOut: false };
  },
};

/** Formats `routes` like /proc/net/route. */
function routeTable(): string {
  const hex = (value: number): string =>
    Buffer.from(Uint32Array.of(value).buffer).reverse().readUInt32LE().toString(16).padStart(8, '0').toUpperCase();
  return Object.entries(routes)
    .map(([device, text]) => {
      const { network, prefixLength } = parseCidr(text)!;
      return `${device}\t${hex(Number(network.value))}\t00000000\t0001\t0\t0\t0\t${hex(-1 << (32 - prefixLength))}`;
    })
    .join('\n');
}

async function start(options: Partial<VirtualAddressesOptions> = {}): Promise<void> {
  virtual?.stop();
  const { clock, server } = single;
  const inspectNetwork = async (id: string) => {
    if (id.startsWith('c')) throw new Error('denied');
    return { Internal: id.startsWith('b') };
  };
  const engines = [{ inspectNetwork } as unknown as DockerEngine];
  virtual = new VirtualAddresses({
    ...{ clock, files, problems, processRunner, path: '', random: new SeededRandom(1), logger: silentLogger },
    range: parseCidr('198.18.0.0/15')!,
    namesMax: 100,
    caller: server.caller,
    token: () => '',
    dns: () => ({ ...defaultDnsOptions, nodeName: 'here', datacenter: 'dc1' }),
    networks: new ContainerNetworks({
      clock,
      engines,
      readRoutes: routeTable,
      interfaces: () => [],
      extraInterfaces: [],
    }),
    hasUserlandProxy: async () => true,
    metrics: { count() {}, gauge() {}, sample() {} },
    ...options,
  });
  await virtual.start();
  await clock.advance(200);
}

async function register(
  name: string,
  Address: string,
  { status = 'passing', Node = 'there', ...fields }: Record<string, unknown> = {},
): Promise<void> {
  const ID = `${name}-${Address}`;
  const Service = { ID, Service: name, Address, Port: 3000, ...fields };
  await single.call('Catalog.Register', {
    Node,
    Address: '10.0.0.9',
    Service,
    Check: { CheckID: ID, Name: ID, ServiceID: ID, Status: status },
  } as never);
  await single.clock.advance(200);
}

async function lookUp(service: string, tag = ''): Promise<string | undefined> {
  const address = virtual.addressOf({ datacenter: 'dc1', service, tag }).catch(String);
  await single.clock.advance(200);
  return await address;
}

/** Returns the DNAT rules of the latest batch that wrote the address's chain. */
function rulesOf(address: string | undefined): string[] {
  const chain = `ip portolan to_${address?.replaceAll('.', '_')}`;
  const lines = batches.findLast((batch) => batch.includes(`flush chain ${chain}\n`))?.split('\n') ?? [];
  return lines
    .filter((line) => line.startsWith(`add rule ${chain} meta`))
    .map((line) => line.replace(/.* random /, ''));
}

beforeEach(async () => {
  [single, files, problems] = [singleServer(), new MemoryFiles(), new RecordingProblems()];
  [batches, nftError, routes] = [[], undefined, { docker0: '172.17.0.0/16' }];
  await single.server.start();
  await start();
});

afterEach(() => virtual.stop());

test('the rule is in the kernel before the lookup returns', async () => {
  await register('web', '10.0.0.1');
  const rules = virtual.addressOf({ datacenter: 'dc1', service: 'web', tag: '' }).then(rulesOf);
  await single.clock.advance(200);
  expect(await rules).toEqual(['mod 1 < 1 dnat to 10.0.0.1:3000']);
});

test('only names that the catalog knows get an address, even if no instance is healthy', async () => {
  await register('web', '10.0.0.1', { status: 'critical', Tags: ['blue'] });
  expect([await lookUp('missing'), await lookUp('web', 'green')]).toEqual([undefined, undefined]);
  const addresses = [await lookUp('web'), await lookUp('web', 'blue')];
  expect(new Set(addresses).size).toBe(2);
  for (const address of addresses)
    expect([address, rulesOf(address)]).toEqual([expect.stringMatching(/^198\.1[89]\./), []]);
});

test('the rules follow health and weights without another lookup', async () => {
  await register('web', '10.0.0.1', { Weights: { Passing: 3, Warning: 0 } });
  const address = await lookUp('web');
  await register('web', '10.0.0.2');
  expect(rulesOf(address)).toEqual([expect.stringMatching(/^mod 4 </), expect.stringMatching(/^mod (\d) < \1 /)]);
  expect(rulesOf(address)).toContainEqual(expect.stringContaining('< 3 dnat to 10.0.0.1:'));
  await register('web', '10.0.0.1', { Weights: { Passing: 3, Warning: 0 }, status: 'warning' });
  expect(rulesOf(address)).toEqual(['mod 1 < 1 dnat to 10.0.0.2:3000']);
  await register('web', '10.0.0.2', { status: 'critical' });
  expect(rulesOf(address)).toEqual(['mod 1 < 1 dnat to 10.0.0.1:3000']);
});

test('a change of one service rewrites only its chain', async () => {
  for (const name of ['a', 'b']) {
    await register(name, '10.0.0.1');
    await lookUp(name);
  }
  await register('a', '10.0.0.2');
  expect(batches.at(-1)?.match(/flush chain ip portolan to_/g)).toHaveLength(1);
});

test.each([
  ['127.0.0.1', {}, 'loopback'],
  ['169.254.0.9', {}, 'link-local'],
  ['224.0.0.1', {}, 'multicast'],
  ['198.19.0.1', {}, 'range of the virtual addresses'],
  ['fd00::1', {}, 'IPv6'],
  ['1.2.3.4:1\nflush ruleset', {}, 'host name'],
  ['10.0.0.1', { Port: 0 }, 'no port'],
  ['172.17.0.2', {}, 'another host'],
])('an instance at %j %j is left out', async (address, fields, reason) => {
  await register('web', address, fields);
  expect(rulesOf(await lookUp('web'))).toEqual([]);
  expect((await virtual.status())[0]?.instances).toMatchObject([{ excluded: expect.stringContaining(reason) }]);
});

test('addresses that collide keep their names after a restart', async () => {
  const range = parseCidr('198.18.0.0/28')!;
  const names = Array.from({ length: 14 }, (_, at) => `web-${at}`);
  await start({ range });
  const before = new Map<string, unknown>();
  for (const name of names) {
    await register(name, '10.0.0.1');
    before.set(name, await lookUp(name));
  }
  expect(new Set(before.values()).size).toBe(names.length);
  batches = [];
  await start({ range });
  expect(rulesOf(before.get('web-0') as string)).toHaveLength(1);
  for (const name of names.toReversed()) expect(await lookUp(name)).toBe(before.get(name));
});

test('at the limit, only a name that has been unused for a month loses its address', async () => {
  await start({ namesMax: 2 });
  for (const name of ['kept', 'gone', 'new', 'newer']) await register(name, '10.0.0.1');
  const [kept, gone] = [await lookUp('kept'), await lookUp('gone')];
  await single.call('Catalog.Deregister', { Node: 'there', ServiceID: 'gone-10.0.0.1' });
  single.clock.jumpWall(29 * dayMs);
  await single.clock.advance(10_000);
  expect(await lookUp('new')).toContain('no virtual address is free');
  expect(problems.current).toMatchObject([{ subject: 'max_names' }]);

  single.clock.jumpWall(40 * dayMs);
  await single.clock.advance(10_000);
  expect(await lookUp('new')).toMatch(/^198\./);
  expect(batches.join('')).toContain(`delete element ip portolan services { ${gone} }`);
  expect(await lookUp('newer')).toContain('no virtual address is free');
  expect(await lookUp('kept')).toBe(kept);
});

test('a lookup fails while nft does, and the agent recovers by itself', async () => {
  await register('web', '10.0.0.1');
  nftError = 'netlink: Error: cache initialization failed: Operation not permitted';
  expect(await lookUp('web')).toContain('Operation not permitted');
  expect(problems.current).toMatchObject([{ remedy: expect.stringContaining('--cap-add NET_ADMIN') }]);
  nftError = undefined;
  await single.clock.advance(3000);
  expect(problems.current).toEqual([]);
  expect(rulesOf(await lookUp('web'))).toHaveLength(1);
});

test('only bridges that are known not to be internal may connect', async () => {
  const bridges = ['br-aaaaaaaaaaaa', 'br-bbbbbbbbbbbb', 'br-cccccccccccc', 'br-lan', 'eth0'];
  for (const [at, name] of bridges.entries()) routes[name] = `10.${at}.0.0/24`;
  await single.clock.advance(3000);
  expect(batches.at(-1)?.match(/(?<=containers \{ ")[^"]+/g)).toEqual(['docker0', 'br-aaaaaaaaaaaa']);
  expect(problems.current).toMatchObject([{ cause: expect.stringContaining('br-cccccccccccc') }]);
});

test('a real network in the range is reported, stays reachable and is not used for names', async () => {
  routes = { tun0: '128.0.0.0/1', eth1: '198.18.0.0/16' };
  await single.clock.advance(3000);
  expect(problems.current).toMatchObject([{ cause: expect.stringMatching(/route to 198.18.0.0\/16 on eth1\./) }]);
  expect(batches.at(-1)).toContain('refuse ip daddr 198.18.0.0/16 return');
  for (const name of ['a', 'b', 'c', 'd']) {
    await register(name, '10.0.0.1');
    expect(await lookUp(name)).toMatch(/^198\.19\./);
  }
});
