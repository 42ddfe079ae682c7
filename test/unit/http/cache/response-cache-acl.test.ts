// Tests the response cache with ACLs. A cached response is served only to requests with the same token, and only while
// the permissions of that token are unchanged.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { CacheGeneration } from '../../../../src/base/lib/index.ts';
import { type ACLToken, type CallName, emptyPolicy, emptyToken } from '../../../../src/base/model/index.ts';
import { singleServer, type SingleServer } from '../../../helpers/sim/single-server.ts';
import { Client, getRequestText } from '../client.ts';
import { type FakeReply, type Harness, listen, stopAll } from '../harness.ts';

const master = '5ec2e7a0-0000-4000-8000-00000000dead';
const reads: readonly CallName[] = ['KVS.Get'];
/** The shortest lifetime (ExpirationTTL) that a token may have, in ms. */
const ttlMs = 60_000;

let single: SingleServer;
let harness: Harness;
let policy: string;
const clients: Client[] = [];

beforeEach(async () => {
  single = singleServer({
    acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken: master },
  });
  const { server, call } = single;
  await server.start();
  const cacheGeneration = new CacheGeneration({
    isEnabled: () => true,
    canServeReads: () => true,
    aclGeneration: () => server.aclGeneration,
  });
  harness = await listen(
    Object.fromEntries(
      reads.map((name) => [name, (request: never, signal?: AbortSignal) => server.caller.call(name, request, signal)]),
    ) as Partial<Record<CallName, FakeReply>>,
    {},
    {},
    undefined,
    cacheGeneration,
  );
  await call('KVS.Apply', { Token: master, Op: 'set', DirEnt: { Key: 'a', Value: Buffer.from('1'), Flags: 0n } });
  policy = await policyWith('key "a" { policy = "read" }');
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await stopAll();
  single.server.stop();
});

async function policyWith(rules: string, id = ''): Promise<string> {
  const created = { ...emptyPolicy, ID: id, Name: 'reader', Rules: rules };
  return (await single.call('ACL.PolicySet', { Token: master, Policy: created })).ID;
}

async function token(wanted: Partial<ACLToken> = {}): Promise<ACLToken> {
  return await single.call('ACL.TokenSet', {
    Token: master,
    Create: true,
    ACLToken: { ...emptyToken, ...wanted, Policies: [{ ID: policy, Name: '' }] },
  });
}

/**
 * Returns a GET function for a client with this token. It first sends three requests, so that the response for this
 * token is already cached when the test starts.
 */
async function client(secret: string): Promise<(path?: string) => Promise<string>> {
  const created = new Client(harness);
  clients.push(created);
  const get = async (path = '/v1/kv/a?raw'): Promise<string> => {
    const response = await created.get(path, `X-Consul-Token: ${secret}\r\n`);
    return `${response.slice(9, 12)} ${response.split('\r\n\r\n')[1]}`;
  };
  for (let count = 0; count < 3; count++) await get();
  return get;
}

test('only requests with the same token get the cached response', async () => {
  const { SecretID } = await token();
  const [one, same, stranger] = [await client(SecretID), await client(SecretID), await client('nobody')];
  const before = harness.calls.length;
  expect([await one(), await same(), await one()]).toEqual(['200 1', '200 1', '200 1']);
  expect(harness.calls.length).toBe(before);
  expect(await stranger()).toBe('403 ACL not found');
});

test('a token in the URL is part of the cache key', async () => {
  const { SecretID } = await token();
  const get = await client('');
  for (let count = 0; count < 2; count++) expect(await get(`/v1/kv/a?raw&token=${SecretID}`)).toBe('200 1');
  expect(await get('/v1/kv/a?raw&token=nobody')).toBe('403 ACL not found');
});

test.each<[string, (created: ACLToken) => Promise<unknown>, string]>([
  ["the token's policy changes", () => policyWith('key "b" { policy = "read" }', policy), '403 Permission denied'],
  [
    'the token is deleted',
    ({ AccessorID }) => single.call('ACL.TokenDelete', { Token: master, TokenID: AccessorID }),
    '403 ACL not found',
  ],
  ['the token expires', () => single.clock.advance(ttlMs), '403 ACL not found'],
])('a cached response is invalidated when %s', async (_, change, expected) => {
  const created = await token({ ExpirationTTL: ttlMs * 1e6 });
  const get = await client(created.SecretID);
  expect(await get()).toBe('200 1');
  await change(created);
  expect(await get()).toBe(expected);
});

test('a request with a deleted token gets a 403 instead of sharing an identical blocking query that is in progress', async () => {
  const created = await token();
  const waits = '/v1/kv/a?raw&index=1000&wait=10s';
  const [first, second] = [new Client(harness), new Client(harness)];
  clients.push(first, second);
  const header = `X-Consul-Token: ${created.SecretID}\r\n`;
  for (const requester of [first, second]) {
    for (let count = 0; count < 3; count++) await requester.get('/v1/kv/a?raw', header);
  }
  const before = harness.calls.length;
  first.send(getRequestText(waits, header));
  while (harness.calls.length === before) await new Promise(setImmediate);
  await single.call('ACL.TokenDelete', { Token: master, TokenID: created.AccessorID });
  expect(await second.get(waits, header)).toMatch(/^HTTP\/1\.1 403 /);
});
