// Tests a client agent with a cluster secret while its only server is missing or replaced.
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decode, encode } from 'dns-packet';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

const timeout = 120_000;
const directory = mkdtempSync(join(tmpdir(), 'portolan-client-certificate-'));
const secret = (name: string): string => join(directory, 'secrets', name);
const recursor = createSocket('udp4');
let server: TestAgent;
let client: TestAgent;
let admin: string;

const waitForWrite = (): Promise<boolean> =>
  waitUntil(
    () => `a write through the client\n${client.log}`,
    async () => (await client.put('/v1/kv/key', 'value', admin).catch(() => undefined))?.status === 200,
    timeout - 10_000,
  );

beforeAll(async () => {
  execFileSync(process.execPath, [bundle, 'cluster', 'init', '-servers=1', secret('')]);
  admin = readFileSync(secret('admin.token'), 'utf8').trim();
  recursor.on('message', (message, { port, address }) => {
    const { id, questions = [] } = decode(message);
    const answers = [{ type: 'A', name: questions[0]!.name, data: '192.0.2.1' } as const];
    recursor.send(encode({ type: 'response', id, questions, answers }), port, address);
  });
  await once(recursor.bind(0, '127.0.0.1'), 'listening');
  // The secret makes the first agent a server.
  server = await TestAgent.create({
    mode: 'client',
    args: [`-cluster-secret-file=${secret('server.secret')}`],
    config: { performance: { raft_multiplier: 1 } },
  });
  client = await TestAgent.create({
    mode: 'client',
    args: [`-cluster-secret-file=${secret('host.secret')}`],
    config: {
      ports: { server: server.ports.server },
      retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
      retry_interval: '1s',
      recursors: [`127.0.0.1:${recursor.address().port}`],
    },
  });
});

afterAll(async () => {
  await Promise.all([server.close(), client.close()]);
  recursor.close();
  rmSync(directory, { recursive: true, force: true });
});

test('a client serves DNS and HTTP before any server runs, and joins when one starts', { timeout }, async () => {
  client.launch();
  await waitUntil('the start', () => client.log.includes('Portolan agent running'));
  expect((await client.dns('example.org', 'A')).answers).toMatchObject([{ data: '192.0.2.1' }]);
  expect(await client.dns('web.service.consul', 'A')).toMatchObject({ rcode: 'SERVFAIL' });
  expect((await client.get('/v1/status/leader')).status).toBe(500);
  await server.start();
  await waitForWrite();
});

test('a client gets a new certificate when its server is replaced with an empty one', { timeout }, async () => {
  await server.stop();
  rmSync(join(server.dataDir, 'raft'), { recursive: true });
  await server.start();
  await waitForWrite();
  expect(client.log.match(/received a signed certificate/g)?.length).toBeGreaterThan(1);
});

test(
  'a restarted client gets its certificate from a remembered server if the join entries fail',
  { timeout },
  async () => {
    // The list of members is written to disk in the background.
    await waitUntil('the saved members', () =>
      readFileSync(join(client.dataDir, 'serf/local.snapshot'), 'utf8').includes(`:${server.ports.serf_lan}`),
    );
    await client.stop();
    client.configure({ retry_join: [] });
    client.launch();
    await waitForWrite();
  },
);
