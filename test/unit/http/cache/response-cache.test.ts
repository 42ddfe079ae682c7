// Tests which responses are cached and when they are invalidated. test/chaos/response-cache.test.ts checks that the
// fast path returns the same bytes for any stream of requests.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { wholeAnswer } from '../../../../src/http/cache/raw-response.ts';
import { RememberedAnswers } from '../../../../src/http/cache/response-cache.ts';
import { type HttpOptions, httpOptionDefaults } from '../../../../src/http/index.ts';
import { Validity } from '../../../../src/lib/index.ts';
import { emptyService } from '../../../../src/model/index.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { Client, questionOf } from '../client.ts';
import { type Harness, listen, stopAll } from '../harness.ts';

let validity: Validity;
let leads: boolean;
let value: string;
let harness: Harness;
const clients: Client[] = [];

beforeEach(async () => {
  leads = true;
  value = 'one';
  validity = new Validity({ isOn: () => true, answersReads: () => leads });
  harness = await started();
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await stopAll();
});

const settings = { ...httpOptionDefaults, datacenter: 'dc1' };
const meta = { Index: 5, LastContact: 0, KnownLeader: true };
const entry = { Key: 'a', Flags: 0n, LockIndex: 0, CreateIndex: 5, ModifyIndex: 5 };

function started(options: Partial<HttpOptions> = {}): Promise<Harness> {
  return listen(
    {
      'KVS.Get': ({ Key }: { readonly Key: string }) => ({
        ...meta,
        Entries: Key === 'none' ? null : [{ ...entry, Value: Buffer.from(value) }],
      }),
      'Health.ServiceNodes': () => ({ ...meta, Nodes: [] }),
    },
    options,
    {},
    undefined,
    validity,
  );
}

async function client(of = harness): Promise<Client> {
  const made = new Client(of);
  clients.push(made);
  await made.warmUp();
  return made;
}

const withoutDate = (answer: string): string => answer.replace(/Date: .*/, '');
const bodyOf = (answer: string): string => answer.split('\r\n\r\n')[1]!;

/** Sends the same request three times and returns the number of RPCs. */
async function timesAsked(path: string, headers = '', of = harness): Promise<number> {
  const asking = await client(of);
  const before = of.calls.length;
  for (let count = 0; count < 3; count++) await asking.ask(path, headers);
  return of.calls.length - before;
}

test('identical requests make one RPC and get the same bytes', async () => {
  const [one, other] = [await client(), await client()];
  const before = harness.calls.length;
  const first = await one.ask('/v1/kv/a?raw');
  expect(first).toMatch(/^HTTP\/1\.1 200 OK\r\n[^]*\r\n\r\none$/);
  expect(harness.calls.length).toBe(before + 1);
  for (const asking of [one, other, one])
    expect(withoutDate(await asking.ask('/v1/kv/a?raw'))).toBe(withoutDate(first));
  expect(harness.calls.length).toBe(before + 1);
});

test.each([
  [200_000, 1],
  [300_000, 3],
])('three responses of %i bytes make %i RPCs', async (bytes, times) => {
  value = 'x'.repeat(bytes);
  expect(await timesAsked('/v1/kv/a?raw')).toBe(times);
});

test('a cached response has a current Date header', async () => {
  const asking = await client();
  const dates: number[] = [];
  for (let count = 0; count < 3; count++) {
    await asking.ask('/v1/kv/a');
    dates.push(Date.parse(/Date: (.*)\r/.exec(await asking.ask('/v1/kv/a'))![1]!));
    await harness.clock.advance(1_000);
  }
  expect(dates.map((date) => date - dates[0]!)).toEqual([0, 1_000, 2_000]);
});

test('cached responses are counted in the metrics', async () => {
  const asking = await client();
  const before = harness.samples.length;
  for (let count = 0; count < 5; count++) await asking.ask('/v1/kv/a');
  expect(harness.samples.slice(before)).toEqual(Array.from({ length: 5 }, () => 'http.GET.v1.kv._'));
  // The Raft server counts the first query, and this test has none.
  expect(harness.counts).toEqual({ 'rpc.query': 4 });
});

describe('a cached response is not served', () => {
  test.each<[string, () => void | Promise<void>]>([
    ['after a write, a leader change or a restore', () => validity.clusterChanged()],
    ['after a change to the configuration or tokens', () => validity.allChanged()],
    ['while this server is not the leader', () => void (leads = false)],
    ['after a reload', () => harness.server.reload({ ...settings, responseHeaders: { 'X-New': 'yes' } })],
  ])('%s', async (_, change) => {
    // Both clients get the cached response first. They also share the one that replaces it.
    const [one, other] = [await client(), await client()];
    for (const asking of [one, other, one, other]) expect(bodyOf(await asking.ask('/v1/kv/a?raw'))).toBe('one');
    value = 'two';
    expect(bodyOf(await one.ask('/v1/kv/a?raw'))).toBe('one');
    await change();
    for (const asking of [one, other, one, other]) expect(bodyOf(await asking.ask('/v1/kv/a?raw'))).toBe('two');
  });

  test('after a local service has changed', async () => {
    const asking = await client();
    const list = async (): Promise<string> => bodyOf(await asking.ask('/v1/agent/services'));
    expect([await list(), await list()]).toEqual(['{}', '{}']);
    harness.services.set('web', { ...emptyService, ID: 'web', Service: 'web', CreateIndex: 0, ModifyIndex: 0 });
    harness.changed();
    validity.agentChanged();
    expect([await list(), await list()]).toEqual([expect.stringContaining('"web"'), expect.stringContaining('"web"')]);
  });
});

describe('the cache is bypassed for', () => {
  test('no request with only supported parameters (control case)', async () => {
    expect(await timesAsked('/v1/kv/a?stale&dc=dc1&pretty')).toBe(1);
  });

  test.each([
    ['a consistent read', '/v1/kv/a?consistent'],
    ['a read sorted by distance', '/v1/health/service/web?near=_agent'],
    ['a read from the agent cache', '/v1/health/service/web?cached'],
    ['an unknown parameter', '/v1/kv/a?new'],
    ['another datacenter', '/v1/kv/a?dc=dc2'],
    ['a missing key', '/v1/kv/none'],
    ['a browser request', '/v1/kv/a', 'Accept-Language: de\r\nConnection: keep-alive\r\n'],
    ['a blocking query that times out', '/v1/kv/a?index=5&wait=1ms'],
  ])('%s', async (_, path, headers = '') => {
    expect(await timesAsked(path, headers)).toBe(3);
  });

  test('every request while debug logging is enabled', async () => {
    const loud = await listen({ 'KVS.Get': () => ({ ...meta, Entries: [{ ...entry, Value: null }] }) });
    expect(await timesAsked('/v1/kv/a', '', loud)).toBe(3);
  });

  test('configured headers that Node.js also generates', async () => {
    const other = await started({ responseHeaders: { Date: 'any' } });
    expect(await timesAsked('/v1/kv/a', '', other)).toBe(3);
  });
});

test('a response with a higher index than requested is cached', async () => {
  expect(await timesAsked('/v1/kv/a?index=4')).toBe(1);
});

test('a client that half-closes after its request gets the cached response', async () => {
  const asking = await client();
  await asking.ask('/v1/kv/a?raw');
  asking.socket.end(questionOf('/v1/kv/a?raw'));
  expect(bodyOf(await asking.answer())).toBe('one');
});

test('the second request of a connection can be served from the cache', async () => {
  const [one, other] = [new Client(harness), new Client(harness)];
  clients.push(one, other);
  for (const asking of [one, other]) await asking.ask('/v1/kv/warm');
  const before = harness.calls.length;
  for (const asking of [one, other]) expect(bodyOf(await asking.ask('/v1/kv/a?raw'))).toBe('one');
  expect(harness.calls.length).toBe(before + 1);
});

test.each([
  ['the body', 'PUT /v1/kv/b HTTP/1.1\r\nHost: h\r\nContent-Length: 38\r\n\r\n'],
  ['a header', 'GET /v1/kv/none HTTP/1.1\r\nHost: h\r\nX: '],
])('cached request bytes are not served when they are %s of an unfinished request', async (_, begun) => {
  const known = questionOf('/v1/kv/a?raw');
  await (await client()).ask('/v1/kv/a?raw');
  const asking = new Client(harness);
  clients.push(asking);
  asking.send(known + begun);
  expect(bodyOf(await asking.answer())).toBe('one');
  asking.send(known);
  expect(bodyOf(await asking.answer())).not.toBe('one');
});

test('an omitted space that hides one byte of the next request does not break parsing', async () => {
  const asking = new Client(harness);
  clients.push(asking);
  asking.send(`${questionOf('/v1/kv/a?raw').replace(': ', ':')}G`);
  expect(bodyOf(await asking.answer())).toBe('one');
  asking.send(questionOf('/v1/kv/none').slice(1));
  expect(await asking.answer()).toMatch(/^HTTP\/1\.1 404 /);
});

test('a client over the connection limit gets a 429 even for a cached response', async () => {
  const few = await started({ maxConnsPerClient: 2 });
  for (let count = 0; count < 2; count++) await (await client(few)).ask('/v1/kv/a');
  const third = new Client(few);
  clients.push(third);
  expect(await third.ask('/v1/kv/a')).toMatch(/^HTTP\/1\.1 429 /);
});

test('the cache holds at most 4,096 responses', () => {
  const answers = new RememberedAnswers({
    validity,
    clock: harness.clock,
    logger: { ...silentLogger, wants: () => false },
    options: () => settings,
  });
  const bytesOf = (name: number): Buffer => Buffer.from(questionOf(`/v1/kv/${name}`));
  const edition = validity.ofCluster(false)!;
  for (let name = 0; name <= 4096; name++) {
    const bytes = bytesOf(name);
    const question = { bytes, text: bytes.toString('latin1'), waitedMs: 0, isLeft: false };
    const answer = wholeAnswer(200, ['Content-Length', '0'], null, 0)!;
    answers.keep({ question, kind: 'cluster', edition, settings, index: 0, waitMs: 0 }, answer, []);
  }
  expect([0, 1, 4096].map((name) => answers.find(bytesOf(name)) !== undefined)).toEqual([false, true, true]);
});

test('the size limit of the cache includes the requests', () => {
  const logger = { ...silentLogger, wants: () => false };
  const answers = new RememberedAnswers({ validity, clock: harness.clock, logger, options: () => settings });
  const bytesOf = (name: number): Buffer => Buffer.from(questionOf(`/v1/kv/${name}/${'x'.repeat(3900)}`));
  const edition = validity.ofCluster(false)!;
  // The responses alone take about 8 MiB.
  for (let name = 0; name < 4000; name++) {
    const bytes = bytesOf(name);
    const question = { bytes, text: bytes.toString('latin1'), waitedMs: 0, isLeft: false };
    const answer = wholeAnswer(200, ['Content-Length', '2000'], Buffer.alloc(2000), 0)!;
    answers.keep({ question, kind: 'cluster', edition, settings, index: 0, waitMs: 0 }, answer, []);
  }
  expect([0, 3999].map((name) => answers.find(bytesOf(name)) !== undefined)).toEqual([false, true]);
});
