import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import {
  createPolicy,
  createToken,
  denyByDefault,
  manage,
  managementToken,
  primaryAcl,
  type Token,
  waitForStatus,
} from '../../helpers/agents/acl.ts';

const management = { Policies: [{ Name: 'global-management' }] };
const self = '/v1/agent/self';
const agents: TestAgent[] = [];
afterAll(() => Promise.all(agents.map((agent) => agent.close())));

async function start(config: object, mode: 'server' | 'client' = 'server'): Promise<TestAgent> {
  const agent = await TestAgent.start({ mode, config: { primary_datacenter: 'main', ...config } });
  agents.push(agent);
  return agent;
}

async function startDatacenters(secondaryAcl: object): Promise<[TestAgent, TestAgent]> {
  const primary = await start({ datacenter: 'main', acl: primaryAcl });
  const secondary = await start({
    datacenter: 'branch',
    acl: { ...denyByDefault, ...secondaryAcl },
    retry_join_wan: [`127.0.0.1:${primary.ports.serf_wan}`],
  });
  await waitForStatus(secondary, self, managementToken, 200);
  return [primary, secondary];
}

describe('without token replication', () => {
  const acl = { ...denyByDefault, token_ttl: '1ms' };
  let primary: TestAgent;
  let secondary: TestAgent;
  let client: TestAgent;

  beforeAll(async () => {
    [primary, secondary] = await startDatacenters(acl);
    const retry_join = [`127.0.0.1:${secondary.ports.serf_lan}`];
    client = await start({ datacenter: 'branch', acl, retry_join }, 'client');
    await waitForStatus(client, self, managementToken, 200);
  });

  test('a secondary datacenter rejects a local token of the primary', async () => {
    const { SecretID } = await createToken(primary, { ...management, Local: true });
    expect((await primary.get(self, SecretID)).status).toBe(200);
    for (const agent of [secondary, client]) {
      expect((await agent.get(self, SecretID)).status).toBe(403);
      expect((await agent.get('/v1/snapshot', SecretID)).status).toBe(403);
      expect((await agent.put('/v1/kv/a', '1', SecretID)).status).toBe(403);
    }
    expect((await primary.put('/v1/kv/a?dc=branch', '1', SecretID)).status).toBe(403);
  });

  test('a secondary datacenter applies the down policy while the primary has ACLs disabled', async () => {
    const policy = await createPolicy(primary, 'key "own" { policy = "write" }');
    const { SecretID } = await createToken(primary, { Policies: [policy] });
    expect((await secondary.put('/v1/kv/own', '1', SecretID)).status).toBe(200);

    primary.configure({ datacenter: 'main', primary_datacenter: 'main', acl: { enabled: false } });
    await primary.restart();
    await waitForStatus(secondary, '/v1/catalog/nodes?dc=main', '', 200);
    for (const secret of [undefined, randomUUID(), SecretID]) {
      expect((await secondary.put('/v1/kv/other', '1', secret)).status).toBe(403);
      expect((await secondary.get(self, secret)).status).toBe(403);
      expect((await client.get(self, secret)).status).toBe(403);
    }
    expect((await secondary.put('/v1/kv/own', '2', SecretID)).status).toBe(200);
  });
});

describe('with token replication', () => {
  let primary: TestAgent;
  let secondary: TestAgent;
  const acl = { ...denyByDefault, enable_token_replication: true };
  let local: Token;
  let global: Token;

  beforeAll(async () => {
    [primary, secondary] = await startDatacenters({ ...acl, tokens: { replication: managementToken } });
    await waitForReplication(secondary);
    global = await createToken(primary, management);
    await waitForStatus(secondary, self, global.SecretID, 200);
    local = await createToken(secondary, { ...management, Local: true });
  });

  test('a secondary datacenter keeps accepting an outdated token until a replication token is set, and then replaces it', async () => {
    await secondary.stop();
    await manage(primary, 'DELETE', `/v1/acl/token/${global.AccessorID}`);
    const recreated = await createToken(primary, { ...management, AccessorID: global.AccessorID });
    await primary.stop();

    secondary.configure({ datacenter: 'branch', primary_datacenter: 'main', acl });
    await secondary.start();
    await waitForStatus(secondary, self, local.SecretID, 200);
    expect((await secondary.put('/v1/kv/a', '1', global.SecretID)).status).toBe(200);
    await primary.start();
    await manage(secondary, 'PUT', '/v1/agent/token/replication', { Token: managementToken });
    await manage(secondary, 'PUT', `/v1/agent/join/127.0.0.1:${primary.ports.serf_wan}?wan=1`);
    await waitForStatus(secondary, self, recreated.SecretID, 200);
    expect((await secondary.get(self, global.SecretID)).status).toBe(403);
  });
});

test('a follower without the replication token accepts the local tokens of its datacenter', async () => {
  const acl = { ...denyByDefault, enable_token_replication: true };
  const [, leader] = await startDatacenters({ ...acl, tokens: { replication: managementToken } });
  await waitForReplication(leader);
  const { SecretID } = await createToken(leader, { ...management, Local: true });
  const retry_join = [`127.0.0.1:${leader.ports.serf_lan}`];
  const follower = await start({ datacenter: 'branch', acl, bootstrap: false, retry_join });
  await waitForStatus(follower, self, SecretID, 200);
  expect((await follower.get('/v1/acl/tokens?stale', SecretID)).status).toBe(200);
});

async function waitForReplication(secondary: TestAgent): Promise<void> {
  await waitUntil('the first replication of policies and tokens', async () => {
    const status = (await secondary.get('/v1/acl/replication')).json as Record<string, number> | undefined;
    return Boolean(status?.['ReplicatedIndex'] && status['ReplicatedTokenIndex']);
  });
}
