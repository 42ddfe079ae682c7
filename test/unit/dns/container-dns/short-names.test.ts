// Tests that a short name resolves by the caller's Compose project. Each caller has its own loopback address.
import { describe, expect, test, vi } from 'vitest';
import type { ShortNames } from '../../../../src/dns/index.ts';
import { responseCode } from '../../../../src/dns/wire/message.ts';
import { hasLoopbackRange } from '../../../helpers/loopback.ts';
import { decodeReply, queryTcp } from '../../../helpers/dns-client.ts';
import { addressesOf, outsideAddress, queryFor, startContainerDns } from './fixture.ts';

const addresses: Readonly<Record<string, string>> = {
  'shop db': '198.18.0.1',
  'blog db': '198.18.0.2',
  'shop search.master': '198.18.0.3',
  'shop consul': '198.18.0.4',
};

async function setUp(isReady = true) {
  const projects = new Map([
    ['127.0.0.1', 'shop'],
    ['127.0.0.2', 'blog'],
    ['127.0.0.3', 'wiki'],
  ]);
  const projectOf = vi.fn((address: string) => Promise.resolve(projects.get(address)));
  const shortNames: ShortNames = {
    isKnown: (name) => Object.keys(addresses).some((key) => key.endsWith(` ${name}`)),
    addressOf: (project, name) => {
      const address = addresses[`${project} ${name}`];
      return address === undefined ? undefined : Promise.resolve(address);
    },
  };
  return { ...(await startContainerDns({ shortNames, projectOf, isReady })), projects, projectOf, shortNames };
}

test.runIf(hasLoopbackRange)('each project gets its own address, and other callers get the outside name', async () => {
  const { connect } = await setUp();
  const callers = await Promise.all(['127.0.0.4', '127.0.0.3', '127.0.0.2', '127.0.0.1'].map(connect));
  for (let round = 0; round < 3; round++) {
    const replies = await Promise.all(callers.map((caller) => caller.ask('db')));
    expect(replies.flatMap(addressesOf)).toEqual([outsideAddress, outsideAddress, '198.18.0.2', '198.18.0.1']);
  }
});

test("an address that now belongs to another project's container gets that project's response", async () => {
  const { client, projects } = await setUp();
  for (let round = 0; round < 20; round++) await client.ask('db');
  projects.set('127.0.0.1', 'blog');
  expect(addressesOf(await client.ask('db'))).toEqual(['198.18.0.2']);
});

test.each([
  ['DB', '198.18.0.1'],
  ['search.master', '198.18.0.3'],
  ['consul', '198.18.0.4'],
])('%s resolves over UDP and TCP', async (name, address) => {
  const { client, port } = await setUp();
  expect(addressesOf(await client.ask(name))).toEqual([address]);
  expect(addressesOf(decodeReply((await queryTcp(port, queryFor(name), 30_000))!))).toEqual([address]);
});

test.each(['AAAA', 'SRV', 'MX'] as const)('a query of type %s gets an empty response', async (type) => {
  const { client } = await setUp();
  expect(await client.ask('db', type)).toMatchObject({ code: responseCode.NOERROR, answer: [] });
});

test('an outside name needs neither the engine nor the catalog', async () => {
  const { client, projectOf, catalog } = await setUp();
  for (const name of ['intranet', 'db.example.org']) {
    expect(addressesOf(await client.ask(name))).toEqual([outsideAddress]);
  }
  expect(projectOf).not.toHaveBeenCalled();
  expect(catalog.calls).toEqual([]);
});

test.each(['the caller is unknown', 'no address is free'])(
  'a lookup fails and is not forwarded if %s',
  async (reason) => {
    const { client, clock, projectOf, shortNames, upstream } = await setUp();
    await clock.advance(5000);
    if (reason === 'the caller is unknown') projectOf.mockRejectedValue(new Error(reason));
    else vi.spyOn(shortNames, 'addressOf').mockRejectedValue(new Error(reason));
    expect((await client.ask('db')).code).toBe(responseCode.SERVFAIL);
    expect(upstream.queries).toEqual([]);
  },
);

describe('before the short names are loaded', () => {
  test('a name without a dot waits for them', async () => {
    const { dns, client, shortNames } = await setUp(false);
    const isKnown = vi.spyOn(shortNames, 'isKnown').mockReturnValue(false);
    const held = client.ask('db');
    expect(addressesOf(await client.ask('www.example.org'))).toEqual([outsideAddress]);
    isKnown.mockRestore();
    dns.markReady();
    expect(addressesOf(await held)).toEqual(['198.18.0.1']);
  });

  test('a name with a dot waits for them only if it does not exist outside', async () => {
    const { dns, client, upstream } = await setUp(false);
    upstream.isPrompt = false;
    const [short, missing, empty] = [
      client.ask('search.master'),
      client.ask('a.example.org'),
      client.ask('example.org'),
    ];
    await upstream.received(3);
    for (const at of [0, 1]) upstream.respond(at, { code: responseCode.NXDOMAIN });
    upstream.respond(2, { answers: [] });
    expect((await empty).code).toBe(responseCode.NOERROR);
    dns.markReady();
    expect(addressesOf(await short)).toEqual(['198.18.0.3']);
    expect((await missing).code).toBe(responseCode.NXDOMAIN);
  });
});
