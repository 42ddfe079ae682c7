// Tests what the secrets of `cluster invite` permit, and the replacement of a cluster whose server secret has leaked.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { decodeClusterSecret } from '../../../src/base/config/index.ts';
import type { ACLPolicy, ACLToken } from '../../../src/base/model/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'portolan-invite-'));
let server: TestAgent;
let admin: string;

async function portolan(...args: readonly string[]): Promise<string> {
  const env = { PORTOLAN_HTTP_ADDR: `127.0.0.1:${server?.ports.http}` };
  return (await promisify(execFile)(process.execPath, [bundle, ...args], { cwd: directory, env })).stdout;
}

async function startCluster(secrets: string): Promise<void> {
  await portolan('cluster', 'init', '-servers=1', secrets);
  admin = readFileSync(join(directory, secrets, 'admin.token'), 'utf8').trim();
  server = await TestAgent.start({
    mode: 'client',
    config: { bind_addr: '0.0.0.0', advertise_addr: '127.0.0.1', performance: { raft_multiplier: 1 } },
    args: [`-cluster-secret-file=${join(directory, secrets, 'server.secret')}`],
  });
  await waitUntil('the tokens', async () => (await server.get('/v1/acl/tokens', admin)).status === 200);
}

/** Invites a host, registers its node and returns its token. */
async function invite(name: string, ...flags: readonly string[]): Promise<string> {
  await portolan('cluster', 'invite', ...flags, 'secrets', name);
  const tokens = (await server.get('/v1/acl/tokens', admin)).json as ACLToken[];
  const { AccessorID } = tokens.find(({ Description }) => Description.includes(`${name}.secret`))!;
  const { SecretID } = (await server.get(`/v1/acl/token/${AccessorID}`, admin)).json as ACLToken;
  expect((await server.put('/v1/catalog/register', { Node: name, Address: '10.0.0.1' }, SecretID)).status).toBe(200);
  return SecretID;
}

const registration = (Node: string, fields: object): object => ({
  Node,
  Address: 'x',
  SkipNodeUpdate: true,
  ...fields,
});
const register = async (node: string, service: string, token: string): Promise<number> =>
  (await server.put('/v1/catalog/register', registration(node, { Service: { Service: service } }), token)).status;
const check = { Node: 'db-1', CheckID: 'alive', Name: 'alive', ServiceID: 'db', Status: 'critical' };
let webToken: string;

beforeAll(async () => {
  await startCluster('secrets');
  webToken = await invite('web-1');
  const Check = { ...check, Status: 'passing' };
  const body = registration('db-1', { Service: { Service: 'db', Port: 5432 }, Check });
  expect((await server.put('/v1/catalog/register', body, await invite('db-1'))).status).toBe(200);
}, 180_000);
afterAll(async () => {
  await server?.close();
  rmSync(directory, { recursive: true, force: true });
});

test('a server with a cluster secret does not warn about its ports', () => {
  expect(server.log).not.toContain('beyond loopback');
});

test.each([
  ['replace a service', '/v1/catalog/register', registration('db-1', { Service: { Service: 'db', Port: 1 } })],
  ['fail a check', '/v1/catalog/register', registration('db-1', { Check: check })],
  ['remove a service', '/v1/catalog/deregister', { Node: 'db-1', ServiceID: 'db' }],
  ['remove a check', '/v1/catalog/deregister', { Node: 'DB-1', CheckID: 'alive' }],
  ['add a service', '/v1/txn', [{ Service: { Verb: 'set', Node: 'db-1', Service: { Service: 'other' } } }]],
  ['set a check', '/v1/txn', [{ Check: { Verb: 'set', Check: check } }]],
])('an invited host cannot %s on another node', async (_, path, body) => {
  expect((await server.put(path, body, webToken)).text).toContain('Permission denied');
  expect((await server.get('/v1/health/service/db?passing')).json).toMatchObject([{ Service: { Port: 5432 } }]);
});

test("an invited host has the cluster's default for the resident check shell", () => {
  const text = readFileSync(join(directory, 'secrets/web-1.secret'), 'utf8');
  expect(decodeClusterSecret(text, 'web-1.secret').residentCheckShell).toBe(true);
});

test('an invited host can register any service on its own node', async () => {
  expect(await register('web-1', 'anything', webToken)).toBe(200);
});

test('other tokens still need no node permission for a service', async () => {
  await server.put('/v1/acl/policy', { Name: 'own', Rules: 'service_prefix "" { policy = "write" }' }, admin);
  for (const token of [
    { Policies: [{ Name: 'own' }], NodeIdentities: [{ NodeName: 'web-1', Datacenter: 'dc1' }] },
    { Policies: [{ Name: 'portolan-register-services' }] },
  ]) {
    const { SecretID } = (await server.put('/v1/acl/token', token, admin)).json as ACLToken;
    expect(await register('db-1', 'external', SecretID)).toBe(200);
  }
});

test('-service limits a host to the named services, and revoking it deletes the policy', async () => {
  const policyNames = async (): Promise<string[]> =>
    ((await server.get('/v1/acl/policies', admin)).json as ACLPolicy[]).map(({ Name }) => Name);
  const before = await policyNames();
  const token = await invite('web-2', '-service=web', '-service=web-*');
  for (const name of ['web', 'web-443']) expect(await register('web-2', name, token)).toBe(200);
  for (const name of ['db', 'website']) expect(await register('web-2', name, token)).toBe(403);
  expect(await register('web-1', 'web', token)).toBe(403);
  await portolan('cluster', 'revoke', 'secrets', 'web-2');
  expect(await policyNames()).toEqual(before);
});

test('a replaced cluster has the exported keys and rejects the old management token', async () => {
  const leaked = admin;
  await server.put('/v1/kv/color', 'blue', admin);
  writeFileSync(join(directory, 'kv.json'), await portolan('kv', 'export', '-token-file=secrets/admin.token'));
  await server.close();
  await startCluster('new');
  await portolan('kv', 'import', '-token-file=new/admin.token', '@kv.json');
  expect((await server.get('/v1/kv/color?raw', admin)).text).toBe('blue');
  expect((await server.get('/v1/kv/color', leaked)).status).toBe(403);
});
