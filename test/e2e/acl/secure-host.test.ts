// Tests the guards of a cluster from `cluster init`, with one server and one invited client. The tests build on each other.
import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ACLToken, memberMetaKeys, type Node } from '../../../src/base/model/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { openConnections } from '../support/idle-connections.ts';
import { createSecureServer, initCluster } from '../support/secure-server.ts';

const directory = mkdtempSync(join(tmpdir(), 'portolan-secure-host-'));
const secretFile = join(directory, 'secrets/web-1.secret');
const timeout = 120_000;
let server: TestAgent;
let client: TestAgent;
let admin: string;

async function portolan(...args: readonly string[]): Promise<string> {
  const env = { PORTOLAN_HTTP_ADDR: `127.0.0.1:${server.ports.http}`, PORTOLAN_HTTP_TOKEN: admin };
  return (await promisify(execFile)(process.execPath, [bundle, ...args], { cwd: directory, env })).stdout;
}

/** Returns the services of the invited host's node and its revocation mark, or undefined if the node is missing. */
async function host(): Promise<{ services: string[]; revoked: string | undefined } | undefined> {
  const found = (await server.get('/v1/catalog/node/web-1', admin)).json as { Node: Node; Services: object } | null;
  return found
    ? { services: Object.keys(found.Services), revoked: found.Node.Meta?.[memberMetaKeys.revoked] }
    : undefined;
}

const addresses = async (name: string): Promise<unknown[]> =>
  ((await client.dns(name, 'A')).answers ?? []).map((answer) => 'data' in answer && answer.data);

beforeAll(async () => {
  const secrets = await initCluster(directory, 1);
  admin = secrets.adminToken;
  server = await createSecureServer(secrets, { config: { performance: { raft_multiplier: 1 } } });
  await server.start();
  await waitUntil('the tokens', async () => (await server.get('/v1/acl/tokens', admin)).status === 200);
  await portolan('cluster', 'invite', 'secrets', 'web-1');
  client = await TestAgent.start({
    mode: 'client',
    args: [`-cluster-secret-file=${secretFile}`],
    config: {
      node_name: 'web-1',
      retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
      retry_interval: '1s',
      ports: { server: server.ports.server },
      services: [{ name: 'web', port: 80, tags: ['\u001b]0;title\u0007\u009b31m'] }],
    },
  });
  await waitUntil('the service', async () => (await host())?.services.includes('web') === true);
}, 240_000);
afterAll(async () => {
  await Promise.all([client?.close(), server?.close()]);
  rmSync(directory, { recursive: true, force: true });
});

test('requests without a token that change nothing do not reach the Raft log', async () => {
  const lastIndex = async (): Promise<number> => {
    const { Stats } = (await server.get('/v1/agent/self', admin)).json as { Stats: { raft: Record<string, string> } };
    return Number(Stats.raft['last_log_index']);
  };
  const session = '11111111-0000-4000-8000-000000000000';
  const rounds = 30;
  const before = await lastIndex();
  for (let round = 0; round < rounds; round++) {
    const responses = [
      await server.put('/v1/catalog/register', { Node: 'web-1', SkipNodeUpdate: true }),
      await server.put(`/v1/session/destroy/${session}`),
      await server.request('POST', '/v1/query', { Session: session, Service: { Service: 'web' } }),
    ];
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 500]);
  }
  // The agents themselves can add a few entries meanwhile, such as coordinates.
  expect((await lastIndex()) - before).toBeLessThan(rounds);
});

test('a local program with hundreds of connections does not lock out the CLI', async () => {
  await openConnections(
    server.ports.http,
    300,
    Buffer.from('GET /v1/status/leader HTTP/1.1\r\nHost: localhost\r\n\r\n'),
  );
  expect(await portolan('members')).toContain('web-1');
});

test.each([['-tags'], ['-format=json']])('catalog services %s escapes control characters', async (flag) => {
  expect(await portolan('catalog', 'services', flag)).toContain(String.raw`\u001b]0;title\u0007\u009b31m`);
});

test('a client that has served no lookup resolves its own service and node during an outage', { timeout }, async () => {
  // This request returns after the client has loaded the token's permissions. It does not use the service view.
  expect((await client.get('/v1/agent/services')).json).toHaveProperty('web');
  process.kill(server.pid!, 'SIGSTOP');
  try {
    await expect.poll(() => addresses('web.service.consul'), { timeout: timeout / 2 }).toEqual(['127.0.0.1']);
    expect(await addresses('web-1.node.consul')).toEqual(['127.0.0.1']);
  } finally {
    process.kill(server.pid!, 'SIGCONT');
  }
});

test('a client that restarts during an outage fails lists instead of returning them empty', { timeout }, async () => {
  process.kill(server.pid!, 'SIGSTOP');
  try {
    await client.stop();
    client.launch();
    const response = await waitUntil('the API', () => client.get('/v1/agent/services', admin).catch(() => undefined));
    expect(response).toMatchObject({ status: 403, text: expect.stringContaining('no server responds') });
  } finally {
    process.kill(server.pid!, 'SIGCONT');
  }
  await waitUntil('the client', async () => (await client.get('/v1/agent/services', admin)).status === 200, timeout);
});

test('revoking a replaced secret keeps the services of the host', async () => {
  await portolan('cluster', 'invite', 'secrets', 'db-1');
  copyFileSync(join(directory, 'secrets/db-1.secret'), join(directory, 'secrets/old.secret'));
  rmSync(join(directory, 'secrets/db-1.secret'));
  await portolan('cluster', 'invite', 'secrets', 'db-1');
  await server.put('/v1/catalog/register', { Node: 'db-1', Address: '192.0.2.1', Service: { Service: 'db' } }, admin);
  expect(await portolan('cluster', 'revoke', 'secrets', 'old')).toContain('db-1 keeps its services');
  expect((await server.get('/v1/catalog/service/db', admin)).json).toHaveLength(1);
});

test('revoking a host removes its services, marks its node and keeps other tokens out', async () => {
  await expect.poll(host, { timeout }).toMatchObject({ services: ['web'] });
  expect(await portolan('cluster', 'revoke', 'secrets', 'web-1')).toContain('Removed 1 service of the node web-1');
  expect(await host()).toEqual({ services: [], revoked: 'true' });
  const identity = { ServiceIdentities: [{ ServiceName: 'web' }] };
  const { SecretID } = (await server.put('/v1/acl/token', identity, admin)).json as ACLToken;
  const registration = { Node: 'web-1', SkipNodeUpdate: true, Service: { Service: 'web' } };
  expect((await server.put('/v1/catalog/register', registration, SecretID)).status).toBe(403);
});

test('the mark returns when the revoked host has left and joins again', { timeout }, async () => {
  await client.stop('SIGTERM');
  await expect.poll(host, { timeout }).toBeUndefined();
  client.launch();
  // Without a certificate the agent does not join by itself, but it still has the gossip key.
  await waitUntil('the join', async () => {
    return (await server.put(`/v1/agent/join/127.0.0.1:${client.ports.serf_lan}`, undefined, admin)).status === 200;
  });
  await expect.poll(host, { timeout }).toEqual({ services: [], revoked: 'true' });
});

test('a new invitation ends the revocation', { timeout }, async () => {
  rmSync(secretFile);
  await portolan('cluster', 'invite', 'secrets', 'web-1');
  expect(await host()).toEqual({ services: [], revoked: undefined });
  expect((await server.get('/v1/acl/roles', admin)).json).toEqual([]);
  await client.restart();
  await expect.poll(host, { timeout }).toEqual({ services: ['web'], revoked: undefined });
});
