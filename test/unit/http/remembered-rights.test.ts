// With ACLs, a cached response is served only to requests with the same token, and only while its permissions are
// unchanged.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Validity } from '../../../src/lib/index.ts';
import { type ACLToken, type CallName, emptyPolicy, emptyToken } from '../../../src/model/index.ts';
import { singleServer, type Single } from '../server/single.ts';
import { Client, questionOf } from './client.ts';
import { type FakeReply, type Harness, listen, stopAll } from './harness.ts';

const master = '5ec2e7a0-0000-4000-8000-00000000dead';
const reads: readonly CallName[] = ['KVS.Get'];
/** The minimum TTL of a token. */
const ttlMs = 60_000;

let single: Single;
let harness: Harness;
let policy: string;
const clients: Client[] = [];

beforeEach(async () => {
  single = singleServer({
    acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken: master },
  });
  const { server, call } = single;
  await server.start();
  const validity = new Validity({
    isOn: () => true,
    answersReads: () => true,
    rights: () => server.rightsEdition,
  });
  harness = await listen(
    Object.fromEntries(
      reads.map((name) => [name, (request: never, signal?: AbortSignal) => server.caller.call(name, request, signal)]),
    ) as Partial<Record<CallName, FakeReply>>,
    {},
    {},
    undefined,
    validity,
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
  const made = { ...emptyPolicy, ID: id, Name: 'reader', Rules: rules };
  return (await single.call('ACL.PolicySet', { Token: master, Policy: made })).ID;
}

async function token(wanted: Partial<ACLToken> = {}): Promise<ACLToken> {
  return await single.call('ACL.TokenSet', {
    Token: master,
    Create: true,
    ACLToken: { ...emptyToken, ...wanted, Policies: [{ ID: policy, Name: '' }] },
  });
}

/** Returns a client whose connection uses the fast path. */
async function client(secret: string): Promise<(path?: string) => Promise<string>> {
  const made = new Client(harness);
  clients.push(made);
  const ask = async (path = '/v1/kv/a?raw'): Promise<string> => {
    const answer = await made.ask(path, `X-Consul-Token: ${secret}\r\n`);
    return `${answer.slice(9, 12)} ${answer.split('\r\n\r\n')[1]}`;
  };
  for (let count = 0; count < 3; count++) await ask();
  return ask;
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
  const ask = await client('');
  for (let count = 0; count < 2; count++) expect(await ask(`/v1/kv/a?raw&token=${SecretID}`)).toBe('200 1');
  expect(await ask('/v1/kv/a?raw&token=nobody')).toBe('403 ACL not found');
});

test.each<[string, (made: ACLToken) => Promise<unknown>, string]>([
  ["the token's policy changes", () => policyWith('key "b" { policy = "read" }', policy), '403 Permission denied'],
  [
    'the token is deleted',
    ({ AccessorID }) => single.call('ACL.TokenDelete', { Token: master, TokenID: AccessorID }),
    '403 ACL not found',
  ],
  ['the token expires', () => single.clock.advance(ttlMs), '403 ACL not found'],
])('a cached response is invalidated when %s', async (_, change, refusal) => {
  const made = await token({ ExpirationTTL: ttlMs * 1e6 });
  const ask = await client(made.SecretID);
  expect(await ask()).toBe('200 1');
  await change(made);
  expect(await ask()).toBe(refusal);
});

test('a request with a deleted token does not join an earlier blocking query', async () => {
  const made = await token();
  const waits = '/v1/kv/a?raw&index=1000&wait=10s';
  const [first, second] = [new Client(harness), new Client(harness)];
  clients.push(first, second);
  const header = `X-Consul-Token: ${made.SecretID}\r\n`;
  for (const asking of [first, second]) {
    for (let count = 0; count < 3; count++) await asking.ask('/v1/kv/a?raw', header);
  }
  const before = harness.calls.length;
  first.send(questionOf(waits, header));
  while (harness.calls.length === before) await new Promise(setImmediate);
  await single.call('ACL.TokenDelete', { Token: master, TokenID: made.AccessorID });
  expect(await second.ask(waits, header)).toMatch(/^HTTP\/1\.1 403 /);
});
