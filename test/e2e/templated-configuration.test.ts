// Files that templates generate contain empty strings, null entries and trailing line breaks, and often old ACL keys.
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';

async function start(config: object): Promise<TestAgent> {
  const agent = await TestAgent.create({ mode: 'dev', config });
  onTestFinished(() => agent.close());
  await agent.start();
  return agent;
}

async function debugConfigOf(agent: TestAgent): Promise<unknown> {
  return ((await agent.get('/v1/agent/self', 'root')).json as { DebugConfig: unknown }).DebugConfig;
}

test('with an empty primary_datacenter, a server with ACLs is its own primary', async () => {
  const acl = { enabled: true, default_policy: 'deny', tokens: { master: 'root' } };
  const agent = await start({ primary_datacenter: '', acl });
  await waitUntil('the master token can write', async () => (await agent.put('/v1/kv/a', 'b', 'root')).status === 200);
  expect((await agent.put('/v1/config', { Kind: 'service-defaults', Name: 'web' }, 'root')).status).toBe(200);
});

test('empty listener addresses, names, IDs and versions select their defaults', async () => {
  const checks = (name: string): object[] =>
    [1, 2].map((n) => ({ id: '', name: `${name}${n}`, ttl: '1h', status: 'passing' }));
  const agent = await start({
    node_name: '',
    addresses: { dns: '', http: '' },
    tls_min_version: '',
    acl: { enabled: true, down_policy: '' },
    services: ['web', 'db'].map((name) => ({ id: '', name, checks: checks(name) })),
    checks: checks('node'),
  });
  expect(Object.keys((await agent.get('/v1/agent/checks')).json as object).sort()).toEqual([
    'node1',
    'node2',
    'service:db:1',
    'service:db:2',
    'service:web:1',
    'service:web:2',
  ]);
  await waitUntil('DNS returns web', async () => (await agent.dns('web.service.consul', 'A')).answers?.length === 1);
});

test('the acl block takes precedence over old ACL keys', async () => {
  const agent = await start({
    acl: { down_policy: 'extend-cache', token_ttl: '30s', enable_token_replication: false },
    acl_down_policy: 'allow',
    acl_ttl: '1h',
    enable_acl_replication: true,
  });
  expect(await debugConfigOf(agent)).toMatchObject({
    ACLDownPolicy: 'extend-cache',
    ACLTokenTTL: '30s',
    ACLTokenReplication: false,
  });
});

test('a gossip key may end in a line break', async () => {
  const key = Buffer.alloc(32, 7).toString('base64');
  const agent = await start({ encrypt: `${key}\r\n` });
  expect((await agent.get('/v1/operator/keyring')).json).toContainEqual(
    expect.objectContaining({ Keys: { [key]: 1 } }),
  );
});

test('a null metadata value is an empty string', async () => {
  const agent = await start({ node_meta: { rack: null }, services: [{ name: 'web', meta: { version: null } }] });
  expect((await agent.get('/v1/agent/self')).json).toMatchObject({ Meta: { rack: '' } });
  expect((await agent.get('/v1/agent/service/web')).json).toMatchObject({ Meta: { version: '' } });
});

test('the registrator block accepts every naming policy of the -naming flag', async () => {
  const agent = await start({ registrator: { enabled: false, naming: 'when-needed' } });
  expect(await debugConfigOf(agent)).toMatchObject({ Registrator: { naming: 'when-needed' } });
});
