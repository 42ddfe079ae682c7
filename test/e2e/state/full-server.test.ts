// Fills a secure server that has a small heap with keys. The tests build on each other.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { TestAgent, TestResponse } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { createSecureServer, initCluster } from '../support/secure-server.ts';

const directory = mkdtempSync(join(tmpdir(), 'portolan-full-server-'));
const timeout = 300_000;
let server: TestAgent;
let admin: string;
let batches = 0;

/** Long names fill the heap, and their tombstones are as large as the keys. */
function writeBatch(): Promise<TestResponse> {
  const prefix = `fill/${batches++}`;
  const operations = Array.from({ length: 64 }, (_, at) => ({
    KV: { Verb: 'set', Key: `${prefix}/${at}/`.padEnd(1000, 'x') },
  }));
  return server.put('/v1/txn', operations, admin);
}

beforeAll(async () => {
  const secrets = await initCluster(directory, 1);
  admin = secrets.adminToken;
  server = await createSecureServer(secrets, {
    config: { performance: { raft_multiplier: 1 } },
    env: { NODE_OPTIONS: '--max-old-space-size=96' },
  });
  await server.start();
  await waitUntil('the tokens', async () => (await server.get('/v1/acl/tokens', admin)).status === 200);
  // The use can fall a little after the first refusal, so the writes continue as those of an application would.
  for (let refusals = 0; refusals < 20;) {
    const { status, text } = await writeBatch();
    if (status !== 200 && status !== 507) throw new Error(text);
    refusals = status === 507 ? refusals + 1 : 0;
  }
}, timeout);
afterAll(async () => {
  await server?.close();
  rmSync(directory, { recursive: true, force: true });
});

test('registrations, sessions and locks continue on a server that keys have filled', { timeout }, async () => {
  expect((await server.put('/v1/agent/service/register', { Name: 'web', Port: 80 }, admin)).status).toBe(200);
  await expect
    .poll(async () => (await server.dns('web.service.consul', 'A')).answers, { timeout: 30_000 })
    .toHaveLength(1);
  const session = await server.put('/v1/session/create', {}, admin);
  expect(session.status).toBe(200);
  const { ID } = session.json as { ID: string };
  expect((await server.put(`/v1/kv/locks/leader?acquire=${ID}`, 'standby', admin)).json).toBe(true);
});

test('a read of all keys returns them', { timeout }, async () => {
  const [list, names] = await Promise.all(['recurse', 'keys'].map((query) => server.get(`/v1/kv/?${query}`, admin)));
  expect((names!.json as string[]).length).toBeGreaterThan(1000);
  expect((list!.json as { Key: string }[]).map(({ Key }) => Key)).toEqual(names!.json);
});

test('the tombstones of deleted keys do not keep the server full', { timeout }, async () => {
  for (let batch = 0; batch < batches; batch++) {
    const operations = Array.from({ length: 64 }, (_, at) => ({
      KV: { Verb: 'delete', Key: `fill/${batch}/${at}/`.padEnd(1000, 'x') },
    }));
    expect((await server.put('/v1/txn', operations, admin)).status).toBe(200);
  }
  // A quarter as many keys as before fit only without the tombstones.
  for (let remaining = batches / 4; remaining > 0; remaining--) {
    await expect.poll(async () => (await writeBatch()).status, { timeout: 60_000, interval: 500 }).toBe(200);
  }
});
