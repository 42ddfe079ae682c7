import { request } from 'node:http';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { startAclAgent } from '../support/acl-agent.ts';
import { createTokenWithRules, managementToken } from '../../helpers/agents/acl.ts';

const otherNodeId = '0000000a-0000-4000-8000-000000000000';
const ttl = { TTL: '10h', Status: 'passing' };
const proxyOf = (name: string) => ({ Kind: 'connect-proxy', Port: 1, Proxy: { DestinationServiceName: name } });

let agent: TestAgent;
/** A token that may write the services `web*` and the nodes `mine` and `EXT`. */
let web: string;

async function manage(path: string, body?: unknown): Promise<void> {
  const { status, text } = await agent.put(path, body, managementToken);
  expect(status, text).toBe(200);
}

const readState = async (): Promise<string[]> => {
  const paths = ['/v1/internal/ui/nodes', '/v1/agent/services', '/v1/agent/checks', '/v1/session/list'];
  return await Promise.all(paths.map(async (path) => (await agent.get(path, managementToken)).text));
};

beforeAll(async () => {
  agent = await startAclAgent('agent');
  const rules = ['service_prefix "web"', 'node "mine"', 'node "EXT"', 'session "EXT"'];
  web = (await createTokenWithRules(agent, rules.map((rule) => `${rule} { policy = "write" }`).join('\n'))).secret;
  const services = [
    { Name: 'web', Check: { CheckID: 'web-check', ...ttl } },
    { Name: 'db', Check: { CheckID: 'db-check', ...ttl } },
    { ID: 'zz-sidecar-proxy', Name: 'db' },
    { Name: 'web2', Connect: { SidecarService: { Name: 'db-proxy', Check: ttl } } },
  ];
  for (const service of services) await manage('/v1/agent/service/register', service);
  await manage('/v1/agent/check/register', { Name: 'disk', ...ttl });
  const node = { Node: 'ext', ID: otherNodeId, Address: '192.0.2.1' };
  for (const name of ['web', 'db']) {
    const Check = { CheckID: `${name}-check`, ServiceID: name };
    await manage('/v1/catalog/register', { ...node, Service: { Service: name }, Check });
  }
  await manage('/v1/catalog/register', { ...node, Check: { CheckID: 'disk', ServiceName: 'web' } });
});
afterAll(() => agent?.close());

const service = (body: object) => ['/v1/agent/service/register', { Name: 'web', ...body }] as const;
const sidecar = (body: object, ID = 'web') => service({ ID, Connect: { SidecarService: { Check: ttl, ...body } } });
const check = (body: object) => ['/v1/agent/check/register', { Name: 'c', ServiceID: 'web', ...body }] as const;
const catalog = (body: object) => ['/v1/catalog/register', { Node: 'ext', SkipNodeUpdate: true, ...body }] as const;
const txn = (...ops: object[]) => ['/v1/txn', ops] as const;
const txnCheck = (Verb: string, body: object) => ({ Check: { Verb, Check: { Node: 'ext', ...body } } });

describe('a token that may write only its own services and nodes', () => {
  test.each<[string, string, unknown]>([
    ['a proxy for another service', ...service(proxyOf('db'))],
    ['a sidecar for another service', ...sidecar({ Proxy: { DestinationServiceName: 'db' } })],
    ['a sidecar for another instance', ...sidecar({ Proxy: { DestinationServiceID: 'db' } })],
    ['a sidecar that replaces another service', ...sidecar({}, 'zz')],
    ['a sidecar with the check ID of another service', ...sidecar({ Check: { CheckID: 'db-check', ...ttl } })],
    ['the ID of another service in upper case', ...service({ ID: 'DB' })],
    ['the ID of the consul service', ...service({ ID: 'consul' })],
    ['a service that reuses the check ID of another service', ...service({ Check: { CheckID: 'db-check', ...ttl } })],
    ['a service whose check has the ID of a node check', ...service({ Check: { CheckID: 'disk', ...ttl } })],
    ['the check ID of another service in different letter case', ...check({ ID: 'DB-check', ...ttl })],
    ['a check with the ID of the gossip check, serfHealth', ...check({ ID: 'serfHealth', ...ttl })],
    ['the maintenance check of the node', ...check({ ID: '_node_maintenance', ...ttl })],
    ['the maintenance check of another service', ...check({ ID: '_service_maintenance:db', ...ttl })],
    ['an alias check of a service that the token may not read', ...check({ AliasService: 'db' })],
    ['the removal of a sidecar that belongs to another service', '/v1/agent/service/deregister/web2', undefined],
    [
      'a check that would remove the sidecar of another service',
      ...check({ ServiceID: 'web2', DeregisterCriticalServiceAfter: '1m', ...ttl }),
    ],
    ['a catalog proxy for another service', ...catalog({ Service: { Service: 'web-p', ...proxyOf('db') } })],
    ['the catalog check of another service', ...catalog({ Check: { CheckID: 'db-check', ServiceID: 'web' } })],
    [
      'a catalog check that omits its ID and uses the ID of a node check as its name',
      ...catalog({ Checks: [{ Name: 'disk', ServiceID: 'web' }] }),
    ],
    ['a catalog node with the ID of another node', ...catalog({ Node: 'mine', ID: otherNodeId })],
    [
      'a node check in the catalog whose ServiceName is another service',
      ...catalog({ Node: 'mine', Check: { CheckID: 'c', ServiceName: 'db' } }),
    ],
    ['the deregistration of another node by its name in upper case', '/v1/catalog/deregister', { Node: 'EXT' }],
    ['a transaction that turns its own check into a node check', ...txn(txnCheck('set', { CheckID: 'web-check' }))],
    [
      "a transaction that deletes a node check whose ServiceName is the token's service",
      ...txn(txnCheck('delete', { CheckID: 'disk' })),
    ],
    ...['set', 'cas', 'delete', 'delete-cas'].map((verb): [string, string, unknown] => [
      `txn: ${verb} of the check of another service`,
      ...txn(txnCheck(verb, { CheckID: 'db-check', ServiceID: 'web' })),
    ]),
    [
      'a transaction with the ID of another node',
      ...txn({ Node: { Verb: 'set', Node: { Node: 'mine', ID: otherNodeId } } }),
    ],
    [
      'a session on another node whose name is given in upper case',
      '/v1/session/create',
      { Node: 'EXT', NodeChecks: [] },
    ],
  ])('a request for %s is denied and changes nothing', async (_, path, body) => {
    const before = await readState();
    const response = await agent.put(path, body, web);
    expect(response.text).toContain('Permission denied');
    expect(response.status).toBe(path === '/v1/txn' ? 409 : 403);
    expect(await readState()).toEqual(before);
  });
});

test('a rule that denies a service also denies its name in different letter case', async () => {
  const rules = 'service_prefix "" { policy = "write" }\nservice "db" { policy = "deny" }';
  const { secret } = await createTokenWithRules(agent, rules);
  expect((await agent.put(...service({ ID: 'x', Name: 'DB' }), secret)).status).toBe(403);
  expect((await agent.put(...service({ ID: 'x', Name: 'Other' }), secret)).status).toBe(200);
});

test('a token may register a sidecar for its own service, and may register a new service together with its check in one transaction', async () => {
  expect((await agent.put(...sidecar({}, 'web3'), web)).status).toBe(200);
  expect((await agent.get('/v1/health/connect/web', managementToken)).text).toContain('web3-sidecar-proxy');
  const newService = { Service: { Verb: 'set', Node: 'ext', Service: { Service: 'web4' } } };
  const response = await agent.put(...txn(newService, txnCheck('set', { CheckID: 'c4', ServiceID: 'web4' })), web);
  expect(response.status, response.text).toBe(200);
});

test('the permission for a check update is evaluated after the whole request body has arrived', async () => {
  await manage(...check({ ID: 'moved', ...ttl }));
  const headers = { 'X-Consul-Token': web };
  const path = '/v1/agent/check/update/moved';
  const update = request({ host: '127.0.0.1', port: agent.ports.http, method: 'PUT', path, headers, agent: false });
  const status = new Promise((resolve) => update.on('response', (response) => resolve(response.resume().statusCode)));
  await new Promise((resolve) => update.write('{"Status":', resolve));
  await readState();
  await manage(...check({ ID: 'moved', ServiceID: 'db', ...ttl }));
  update.end('"critical"}');
  expect(await status).toBe(403);
});

test.each([
  ['script', { Args: ['true'], Interval: '1s' }],
  ['docker', { Args: ['true'], DockerContainerID: 'other', Interval: '1s' }],
])('a %s check of a sidecar is rejected while script checks are disabled', async (_, Check) => {
  for (const SidecarService of [{ Check }, { Checks: [ttl, Check] }]) {
    const response = await agent.put(...service({ Name: 'scripted', Connect: { SidecarService } }), managementToken);
    expect(response).toMatchObject({ status: 500, text: expect.stringContaining('Scripts are disabled') });
    expect((await agent.get('/v1/agent/services', managementToken)).text).not.toContain('scripted');
  }
});

test('a deny rule for the sessions of a node matches the node name case-insensitively', async () => {
  const { secret } = await createTokenWithRules(
    agent,
    'session_prefix "" { policy = "write" }\nsession "ext" { policy = "deny" }',
  );
  const created = await agent.put('/v1/session/create', { Node: 'EXT', NodeChecks: [] }, managementToken);
  for (const verb of ['renew', 'destroy']) {
    const response = await agent.put(`/v1/session/${verb}/${(created.json as { ID: string }).ID}`, '', secret);
    expect(response.status, verb).toBe(403);
  }
});
