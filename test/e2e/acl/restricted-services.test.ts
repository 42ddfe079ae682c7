// A rule that denies a service or node must also hold when the name is spelled differently, and when a config entry or
// an alias check refers to it.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { startAclAgent } from '../support/acl-agent.ts';
import { createTokenWithRules, manage, managementToken } from '../../helpers/agents/acl.ts';

let agent: TestAgent;
/** This token may access everything except the service `db`, the node `vault` and the prepared query `db`. */
let token: string;

beforeAll(async () => {
  agent = await startAclAgent('agent');
  const rules = Object.entries({ service: 'db', node: 'vault', session: 'vault', query: 'db' }).map(
    ([resource, name]) => `${resource}_prefix "" { policy = "write" } ${resource} "${name}" { policy = "deny" }`,
  );
  token = (await createTokenWithRules(agent, rules.join('\n'))).secret;
  const Check = { CheckID: 'c', Name: 'c', ServiceID: 'DB', Status: 'passing' };
  await manage(agent, 'PUT', '/v1/catalog/register', {
    Node: 'n',
    Address: '192.0.2.1',
    Service: { Service: 'DB' },
    Check,
  });
  await manage(agent, 'PUT', '/v1/catalog/register', { Node: 'VAULT', Address: '192.0.2.2' });
  await manage(agent, 'PUT', '/v1/agent/service/register', { Name: 'DB' });
  await manage(agent, 'PUT', '/v1/session/create', { Node: 'VAULT', NodeChecks: [] });
  await manage(agent, 'PUT', '/v1/config', { Kind: 'proxy-defaults', Name: 'global', Config: { protocol: 'http' } });
  await manage(agent, 'PUT', '/v1/config', { Kind: 'service-defaults', Name: 'DB', Protocol: 'http' });
  await manage(agent, 'POST', '/v1/query', { Name: 'DB', Service: { Service: 'web' } });
  await manage(agent, 'POST', '/v1/connect/intentions', { SourceName: 'Db', DestinationName: 'DB', Action: 'allow' });
});
afterAll(() => agent?.close());

test.each([
  ['/v1/catalog/services', 'DB'],
  ['/v1/catalog/service/db', 'DB'],
  ['/v1/health/service/db', 'DB'],
  ['/v1/health/checks/db', 'DB'],
  ['/v1/catalog/node/n', 'DB'],
  ['/v1/agent/services', 'DB'],
  ['/v1/agent/service/DB', 'DB'],
  ['/v1/config/service-defaults', 'DB'],
  ['/v1/connect/intentions', 'DB'],
  ['/v1/query', 'DB'],
  ['/v1/catalog/nodes', 'VAULT'],
  ['/v1/catalog/node/vault', 'VAULT'],
  ['/v1/session/list', 'VAULT'],
])('%s hides %s from a token whose deny rule has the name in lower case', async (path, name) => {
  expect((await agent.get(path, managementToken)).text).toContain(`"${name}"`);
  expect((await agent.get(path, token)).text).not.toContain(`"${name}"`);
});

test('a token that is denied the service db gets no certificate for DB', async () => {
  expect((await agent.get('/v1/agent/connect/ca/leaf/DB', token)).status).toBe(403);
  expect((await agent.get('/v1/agent/connect/ca/leaf/API', token)).status).toBe(200);
});

test.each([
  ['a route', 'service-router', (Service: string) => ({ Routes: [{ Destination: { Service } }] })],
  ['a split', 'service-splitter', (Service: string) => ({ Splits: [{ Weight: 100, Service }] })],
  ['a redirect', 'service-resolver', (Service: string) => ({ Redirect: { Service } })],
  ['a failover', 'service-resolver', (Service: string) => ({ Failover: { '*': { Service } } })],
])('%s to another service requires service:read on that service', async (_, Kind, fields) => {
  const { secret } = await createTokenWithRules(
    agent,
    'service "web" { policy = "write" } service "api" { policy = "read" }',
  );
  const write = (target: string) => agent.put('/v1/config', { Kind, Name: 'web', ...fields(target) }, secret);
  expect((await write('db')).status).toBe(403);
  expect((await write('api')).status).toBe(200);
});

test('an alias check of another node becomes critical after its token is deleted', async () => {
  const setTarget = (Status: string) =>
    manage(agent, 'PUT', '/v1/catalog/register', {
      Node: 'target',
      Address: '192.0.2.3',
      Check: { Name: 'c', Status },
    });
  const waitForStatus = (status: string): Promise<HealthCheck> =>
    waitUntil(`the alias check to be ${status}`, async () => {
      const { alias } = await manage<Record<string, HealthCheck>>(agent, 'GET', '/v1/agent/checks');
      return alias?.Status === status && alias;
    });
  const owner = await createTokenWithRules(
    agent,
    'node "agent" { policy = "write" } node "target" { policy = "read" }',
  );
  await setTarget('passing');
  await agent.put('/v1/agent/check/register', { Name: 'alias', AliasNode: 'target' }, owner.secret);
  await waitForStatus('passing');

  await owner.delete();
  await setTarget('warning');
  expect((await waitForStatus('critical')).Output).toMatch(/^Node target could not be read: .*ACL not found/);
});

test('a service-intentions request changes nothing if the token may write only one spelling of the destination', async () => {
  const rules = 'service_prefix "" { policy = "read" } service "shop" { policy = "read" intentions = "write" }';
  const { secret } = await createTokenWithRules(agent, rules);
  await manage(agent, 'POST', '/v1/connect/intentions', { SourceName: 'a', DestinationName: 'shop', Action: 'deny' });
  await manage(agent, 'POST', '/v1/connect/intentions', { SourceName: '*', DestinationName: 'SHOP', Action: 'allow' });
  const path = '/v1/config/service-intentions/shop';
  const before = await manage(agent, 'GET', path);

  const Sources = [{ Name: 'b', Action: 'allow' }];
  expect((await agent.put('/v1/config', { Kind: 'service-intentions', Name: 'shop', Sources }, secret)).status).toBe(
    403,
  );
  expect((await agent.request('DELETE', path, undefined, secret)).status).toBe(403);
  expect(await manage(agent, 'GET', path)).toEqual(before);
});
