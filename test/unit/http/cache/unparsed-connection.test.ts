import { afterEach, beforeEach, expect, test } from 'vitest';
import { CacheGeneration } from '../../../../src/base/lib/index.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { Client, getRequestText } from '../client.ts';
import { type Harness, listen, meta, sendBytes, stopAll } from '../harness.ts';

const path = '/v1/kv/a?raw';
const closing = getRequestText(path, 'Connection: close\r\n');
let cacheGeneration: CacheGeneration;
let harness: Harness;
let value: string;
const clients: Client[] = [];

beforeEach(async () => {
  value = 'one';
  cacheGeneration = new CacheGeneration({ isEnabled: () => true, canServeReads: () => true });
  const entry = { Key: 'a', Flags: 0n, LockIndex: 0, CreateIndex: 5, ModifyIndex: 5 };
  const replies = {
    'KVS.Get': () => ({ ...meta, Entries: [{ ...entry, Value: Buffer.from(value) }] }),
    'KVS.Apply': ({ DirEnt }: { readonly DirEnt: { readonly Value: Uint8Array } }) => {
      value = `${DirEnt.Value.length} bytes`;
      cacheGeneration.clusterChanged();
      return true;
    },
  };
  harness = await listen(replies, {}, {}, undefined, cacheGeneration);
});

afterEach(async () => {
  for (const each of clients.splice(0)) each.close();
  await stopAll();
});

function client(): Client {
  clients.push(new Client(harness));
  return clients.at(-1)!;
}

/** Returns a connection whose only request so far was served from the cache. */
async function servedFromCache(): Promise<Client> {
  await client().get(path);
  const served = client();
  await served.get(path);
  expect(harness.calls).toHaveLength(1);
  return served;
}

const withoutDate = (response: string): string => response.replace(/Date: .*/, '');

test('the first request of a connection gets the same bytes from the cache as from the handler', async () => {
  const first = withoutDate(await client().get(path));
  expect(withoutDate(await client().get(path))).toBe(first);
  expect(harness.calls).toHaveLength(1);
  expect(harness.samples).toHaveLength(2);
});

test('a request with "Connection: close" gets the same bytes from the cache, and its connection is closed', async () => {
  const first = withoutDate(await sendBytes(harness.port, closing));
  expect(first).toMatch(/\r\nConnection: close\r\n\r\none$/);
  expect(withoutDate(await sendBytes(harness.port, closing))).toBe(first);
  expect(harness.calls).toHaveLength(1);
  value = 'two';
  cacheGeneration.clusterChanged();
  expect(await sendBytes(harness.port, closing)).toMatch(/two$/);
});

test('a cache hit honors "Connection: close" even after the connection was passed to the Node.js HTTP parser', async () => {
  await sendBytes(harness.port, closing);
  const parsed = client();
  await parsed.warmUp();
  parsed.send(closing);
  expect(await parsed.nextResponse()).toMatch(/one$/);
  await waitUntil('the end of the connection', () => parsed.isClosed);
});

test('a large request body arrives complete on a connection that has so far received only cached responses', async () => {
  const served = await servedFromCache();
  served.send(`PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 400000\r\n\r\n${'x'.repeat(400_000)}`);
  expect(await served.nextResponse()).toMatch(/true$/);
  expect(await served.get(path)).toMatch(/400000 bytes$/);
});

test('a client that half-closes after its first request gets the cached response', async () => {
  await client().get(path);
  const halfClosed = client();
  halfClosed.socket.end(getRequestText(path));
  expect(await halfClosed.nextResponse()).toMatch(/one$/);
  await waitUntil('the end of the connection', () => halfClosed.isClosed);
});

test('a connection that the client resets does not affect the server', async () => {
  (await servedFromCache()).socket.resetAndDestroy();
  expect(await client().get(path)).toMatch(/one$/);
});

test('stopping the server closes an idle connection that has received only cached responses', async () => {
  const served = await servedFromCache();
  await harness.server.stop();
  await waitUntil('the end of the connection', () => served.isClosed);
});
