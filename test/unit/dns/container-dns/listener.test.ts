// Tests whom container DNS serves, what it reports, and how it behaves while the agent starts and stops.
import { setTimeout } from 'node:timers/promises';
import { describe, expect, test, vi } from 'vitest';
import { defaultDnsOptions } from '../../../../src/dns/index.ts';
import { responseCode } from '../../../../src/dns/wire/message.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { hasLoopbackRange } from '../../../helpers/loopback.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { queryTcp, queryUdp } from '../../../helpers/dns-client.ts';
import { addressesOf, gateway, outsideAddress, queryFor, startContainerDns, startUpstream } from './fixture.ts';

const timeoutMs = 30_000;

describe.each([
  ['at once', (isLocal: boolean) => isLocal],
  ['later', (isLocal: boolean) => new Promise<boolean>((resolve) => setImmediate(resolve, isLocal))],
])('if a client is classified %s', (_, classify) => {
  test.runIf(hasLoopbackRange)('another machine gets no response over UDP, and nothing is forwarded', async () => {
    const { client, connect, upstream } = await startContainerDns({
      networks: { isLocal: (address) => classify(address === gateway) },
      prepareFor: () => Promise.resolve(),
    });
    const stranger = await connect('127.0.0.2');
    void stranger.ask('stranger.example.org');
    void stranger.ask('n1.node.consul');
    expect(addressesOf(await client.ask('www.example.org'))).toEqual([outsideAddress]);
    expect(stranger.replies).toEqual([]);
    expect(upstream.queries.map(({ name }) => name)).toEqual(['www.example.org']);
  });

  test.each([true, false])('a TCP connection is served only if the client is local (%s)', async (isLocal) => {
    const { port } = await startContainerDns({ networks: { isLocal: () => classify(isLocal) } });
    expect((await queryTcp(port, queryFor('n1.node.consul'), timeoutMs)) !== null).toBe(isLocal);
  });
});

test('the query of a new network waits until its containers can connect', async () => {
  let isPrepared = false;
  const prepareFor = async (): Promise<void> => {
    await setTimeout(20);
    isPrepared = true;
  };
  const { client } = await startContainerDns({ prepareFor });
  await client.ask('n1.node.consul');
  expect(isPrepared).toBe(true);
});

describe('if the table does not serve the network of a client', () => {
  const virtual = { addressOf: () => Promise.resolve('198.18.0.1') };

  test('a virtual name fails, even if its response is cached, and other names resolve', async () => {
    let failure: Error | undefined = undefined;
    const { client, clock } = await startContainerDns({
      virtual,
      prepareFor: () => failure && Promise.reject(failure),
    });
    await clock.advance(5000);
    for (let round = 0; round < 3; round++) await client.ask('db.virtual.consul');
    failure = new Error('nft failed');
    expect((await client.ask('db.virtual.consul')).code).toBe(responseCode.SERVFAIL);
    expect(addressesOf(await client.ask('n1.node.consul'))).toEqual(['10.0.0.1']);
    expect(addressesOf(await client.ask('www.example.org'))).toEqual([outsideAddress]);
  });

  test('the queries are answered 3.5 s after their arrival, however long their admission has taken', async () => {
    let admit = (_isLocal: boolean): void => undefined;
    const admission = new Promise<boolean>((resolve) => (admit = resolve));
    const isLocal = vi.fn(() => admission);
    const prepareFor = (): Promise<void> => new Promise(() => undefined);
    const { client, clock } = await startContainerDns({ virtual, networks: { isLocal }, prepareFor });
    await clock.advance(5000);
    const replies = Promise.all([client.ask('db.virtual.consul'), client.ask('n1.node.consul')]);
    await waitUntil('both queries', () => isLocal.mock.calls.length === 2);
    await clock.advance(2000);
    admit(true);
    await clock.advance(1400);
    expect(client.replies).toEqual([]);
    await clock.advance(100);
    expect((await replies).map(({ code }) => code)).toEqual([responseCode.SERVFAIL, responseCode.NOERROR]);
  });
});

test('new recursors take effect within 2 s, and the responses of the old ones are discarded', async () => {
  const [old, next] = [await startUpstream(true), await startUpstream(true)];
  let options = { ...defaultDnsOptions, nodeName: 'n', datacenter: 'dc1', recursors: [old.address] };
  const { clock, client } = await startContainerDns({ options: () => options });
  await client.ask('www.example.org');
  options = { ...options, recursors: [next.address] };
  await clock.advance(2000);
  await client.ask('www.example.org');
  expect([old.queries.length, next.queries.length]).toEqual([1, 1]);
});

describe('problems', () => {
  const listing = (address: string) => (path: string) =>
    Promise.resolve(path === '/etc/resolv.conf' ? `nameserver ${address}\n` : undefined);

  test('a missing bridge is reported until it appears', async () => {
    let address: string | undefined = undefined;
    const { dns, clock, problems, client } = await startContainerDns({ gateway: () => address });
    expect(problems.current[0]?.cause).toContain('no default bridge');
    address = gateway;
    await clock.advance(2000);
    await waitUntil('the problem to end', () => problems.current.length === 0);
    expect(dns.address).toBe(gateway);
    expect(addressesOf(await client.ask('n1.node.consul'))).toEqual(['10.0.0.1']);
  });

  test('a bridge that loses its address is reported, and the server keeps listening', async () => {
    let address: string | undefined = gateway;
    const { dns, clock, problems } = await startContainerDns({ gateway: () => address });
    address = undefined;
    await clock.advance(2000);
    expect([problems.current[0]?.cause, dns.address]).toEqual([expect.stringContaining('no default bridge'), gateway]);
  });

  test('a port that is in use is reported', async () => {
    const { port } = await startContainerDns();
    const { problems } = await startContainerDns({ port });
    expect(problems.current[0]?.remedy).toContain('Another DNS server uses this address');
  });

  test("a resolv.conf that lists only the agent is reported, with the mount for the host's file", async () => {
    const { problems, client } = await startContainerDns({ recursors: [], readFile: listing(gateway) });
    expect(problems.current[0]?.remedy).toContain('/host/etc/resolv.conf');
    expect((await client.ask('www.example.org')).code).toBe(responseCode.REFUSED);
  });

  test('a resolver that forwards to the agent is reported and not used', async () => {
    let startLoop = (_port: number): void => undefined;
    const loopPort = new Promise<number>((resolve) => (startLoop = resolve));
    let probes = 0;
    const { port, problems, client } = await startContainerDns({
      recursors: [],
      readFile: listing('127.0.0.53'),
      // The response to the second query shows that the probe before it has arrived.
      sendProbe: async (_, name) => {
        probes++;
        void queryUdp(await loopPort, queryFor(name), 1000);
        await client.ask('n1.node.consul');
      },
    });
    startLoop(port);
    await waitUntil('the problem', () => problems.current.length > 0);
    expect(problems.current[0]?.cause).toContain('127.0.0.53 forwards its queries back');
    expect((await client.ask('www.example.org')).code).toBe(responseCode.REFUSED);
    expect(probes).toBe(1);
  });

  test('resolvers that do not respond are reported until one does', async () => {
    const { clock, upstream, problems, client } = await startContainerDns();
    upstream.isPrompt = false;
    for (const name of ['a', 'b', 'c']) void client.ask(`${name}.example.org`);
    await upstream.received(3);
    await clock.advance(4000);
    expect(problems.current[0]?.cause).toContain(`No resolver responds (${upstream.address})`);
    upstream.isPrompt = true;
    await client.ask('d.example.org');
    await clock.advance(2000);
    expect(problems.current).toEqual([]);
  });
});

describe('during a start', () => {
  test('outside names resolve at once, and names in the catalog wait', async () => {
    const { dns, client, catalog } = await startContainerDns({ isReady: false });
    const held = client.ask('n1.node.consul');
    expect(addressesOf(await client.ask('www.example.org'))).toEqual([outsideAddress]);
    expect(catalog.calls).toEqual([]);
    dns.markReady();
    expect(addressesOf(await held)).toEqual(['10.0.0.1']);
  });

  test('a start that takes over 15 s fails the waiting lookups, and later ones at once', async () => {
    const { clock, client } = await startContainerDns({ isReady: false });
    const held = client.ask('n1.node.consul');
    await client.ask('www.example.org');
    await clock.advance(15_000);
    expect((await held).code).toBe(responseCode.SERVFAIL);
    expect((await client.ask('n1.node.consul')).code).toBe(responseCode.SERVFAIL);
  });

  test('a lookup is repeated until the agent has found its servers, for at most 5 s', async () => {
    const { clock, client, catalog } = await startContainerDns();
    catalog.fail = new Error('No known Consul servers');
    const held = client.ask('n1.node.consul');
    await client.ask('www.example.org');
    await clock.advance(4500);
    catalog.fail = null;
    await clock.advance(500);
    expect(addressesOf(await held)).toEqual(['10.0.0.1']);
    catalog.fail = new Error('No known Consul servers');
    expect((await client.ask('n1.node.consul')).code).toBe(responseCode.SERVFAIL);
  });
});

describe('during a stop', () => {
  test('lookups still succeed, and one that fails gets no response', async () => {
    const { dns, clock, client, catalog } = await startContainerDns();
    await clock.advance(5000);
    dns.markStopping();
    expect(addressesOf(await client.ask('n1.node.consul'))).toEqual(['10.0.0.1']);
    catalog.fail = new Error('the agent is shutting down');
    void client.ask('n1.node.consul');
    await client.ask('www.example.org');
    expect(client.replies).toHaveLength(2);
  });

  test('the socket stays open until beforeClose has finished', async () => {
    const beforeClose = vi.fn<(address: string) => Promise<void>>();
    const { dns, port, client } = await startContainerDns({ beforeClose });
    let addresses: unknown[] = [];
    beforeClose.mockImplementationOnce(async () => void (addresses = addressesOf(await client.ask('www.example.org'))));
    await dns.stop();
    expect(beforeClose).toHaveBeenCalledExactlyOnceWith(gateway);
    expect(addresses).toEqual([outsideAddress]);
    expect(await queryTcp(port, queryFor('n1.node.consul'), timeoutMs)).toBeNull();
  });
});

describe('virtual addresses', () => {
  test.each(['A', 'AAAA'] as const)(
    'an %s response is cached until a name loses its address, or for a minute',
    async (type) => {
      const addressOf = vi.fn(() => Promise.resolve('198.18.0.1'));
      const { client, clock, cacheGeneration } = await startContainerDns({ virtual: { addressOf } });
      const lookUpTwice = async (): Promise<void> => {
        for (const name of ['db.virtual.consul', 'db.virtual.consul']) {
          expect(addressesOf(await client.ask(name, type))).toEqual(type === 'A' ? ['198.18.0.1'] : []);
        }
      };
      await lookUpTwice();
      cacheGeneration.clusterChanged();
      await lookUpTwice();
      expect(addressOf).toHaveBeenCalledTimes(1);
      cacheGeneration.allChanged();
      await lookUpTwice();
      expect(addressOf).toHaveBeenCalledTimes(2);
      await clock.advance(60_000);
      await lookUpTwice();
      expect(addressOf).toHaveBeenCalledTimes(3);
    },
  );

  test('an unknown name is not cached', async () => {
    const addressOf = vi.fn<() => Promise<string | undefined>>().mockResolvedValueOnce(undefined);
    const { client } = await startContainerDns({ virtual: { addressOf } });
    expect((await client.ask('db.virtual.consul')).code).toBe(responseCode.NXDOMAIN);
    addressOf.mockResolvedValue('198.18.0.1');
    expect(addressesOf(await client.ask('db.virtual.consul'))).toEqual(['198.18.0.1']);
  });

  test('without the feature, the log names the missing flag', async () => {
    const { logger, lines } = recordingLogger();
    const { client } = await startContainerDns({ logger });
    expect((await client.ask('db.misspelled.name.consul')).code).toBe(responseCode.NXDOMAIN);
    expect(lines.join('\n')).not.toContain('-virtual-addresses');
    expect((await client.ask('db.virtual.consul')).code).toBe(responseCode.NXDOMAIN);
    expect(lines.join('\n')).toMatch(/WARN .*db\.virtual\.consul.* -virtual-addresses/);
  });
});
