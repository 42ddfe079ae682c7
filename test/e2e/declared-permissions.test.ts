/**
 * Verifies that every HTTP route and RPC method enforces the permissions that the route table and `callPermissions`
 * declare for it. The agent's ACLs deny by default.
 */
import { generateKeyPairSync } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { makeCertificateRequest } from '../../src/base/codec/index.ts';
import { routes } from '../../src/http/routes/route-table.ts';
import { serverMethods } from '../../src/cluster/rpc/server-methods.ts';
import { callPermissions, type Permission } from '../../src/cluster/server/index.ts';
import { TestAgent, type TestResponse } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';
import { createTokenWithRules, manage, managementToken, primaryAcl, waitForAcls } from '../helpers/agents/acl.ts';
import { connectRpc, type TestRpc } from './support/rpc.ts';

/** The name given to every protected test object, so that a leak can be found by searching a response for it. */
const name = 'classified';
const agentNode = 'agent-node';
const protectedData = new RegExp(`${name}|${agentNode}`);
const gossipKey = 'pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=';
const uuid = '11111111-2222-4333-8444-555555555555';
const hclSecret = 'a1f3c0de-0000-4000-8000-0000000000aa';
const refusal = /Permission denied|denied (by|due to) ACLs/;

let agent: TestAgent;
let rpc: TestRpc;
const created = { session: '', intention: '', query: '', accessor: '', csr: '' };
const intention = { SourceName: name, DestinationName: name, SourceType: 'consul', Action: 'allow' };
const query = { Name: name, Service: { Service: name } };
const coordinate = { Node: name, Coord: { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Error: 1.5, Height: 1e-5 } };
const ends = `?source=${name}&destination=${name}`;

beforeAll(async () => {
  agent = await TestAgent.start({
    config: { node_name: agentNode, acl: primaryAcl, connect: { enabled: true }, ui: true },
    args: ['-encrypt', gossipKey, `-hcl=acl { tokens { replication = "${hclSecret}" } }`],
  });
  rpc = connectRpc(agent);
  await waitForAcls(agent);
  const put = (path: string, body?: unknown) => manage<{ ID: string }>(agent, 'PUT', path, body);
  const services = [
    { Service: name, Connect: { Native: true } },
    { Service: `${name}-ingress`, Kind: 'ingress-gateway' },
    { Service: `${name}-mesh`, Kind: 'mesh-gateway', Port: 1 },
  ];
  for (const Service of services) await put('/v1/catalog/register', { Node: name, Address: '10.0.0.1', Service });
  const Check = { Name: name, ServiceID: name, Status: 'passing' };
  await put('/v1/catalog/register', { Node: name, Address: '10.0.0.1', Check });
  await put('/v1/coordinate/update', coordinate);
  await put('/v1/agent/service/register', { Name: name, Check: { CheckID: name, TTL: '1h' } });
  await put('/v1/agent/check/register', { Name: `${name}-node`, TTL: '1h' });
  await put(`/v1/agent/check/pass/${name}?note=service-output`);
  await put(`/v1/agent/check/pass/${name}-node?note=node-output`);
  await put(`/v1/kv/${name}`, name);
  await put(`/v1/event/fire/${name}`);
  await put('/v1/config', { Kind: 'service-defaults', Name: name });
  const Listeners = [{ Port: 80, Services: [{ Name: name }] }];
  await put('/v1/config', { Kind: 'ingress-gateway', Name: `${name}-ingress`, Listeners });
  created.session = (await put('/v1/session/create', { Node: name, Checks: [] })).ID;
  created.intention = (await manage<{ ID: string }>(agent, 'POST', '/v1/connect/intentions', intention)).ID;
  created.query = (await manage<{ ID: string }>(agent, 'POST', '/v1/query', query)).ID;
  created.accessor = (await manage<{ AccessorID: string }>(agent, 'GET', '/v1/acl/token/self')).AccessorID;
  const { TrustDomain } = await waitUntil('the CA', async () => {
    const { json, text } = await agent.get('/v1/connect/ca/roots');
    return text.includes('BEGIN') && (json as { TrustDomain: string });
  });
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const uri = `spiffe://${TrustDomain}/ns/default/dc/dc1/svc/${name}`;
  created.csr = await makeCertificateRequest(privateKey, name, { uri });
  await waitForName(`/v1/catalog/node/${agentNode}`);
  await waitUntil('the host report', async () => {
    const reply = await rpc.call('Internal.HostReports', {
      Datacenter: 'dc1',
      Node: agentNode,
      Token: managementToken,
    });
    return (reply as { Reports: readonly unknown[] }).Reports.length > 0;
  });
});
afterAll(async () => {
  rpc?.close();
  await agent?.close();
});

function waitForName(path: string): Promise<unknown> {
  return waitUntil(path, async () => (await agent.get(path, managementToken)).text.includes(name));
}

/**
 * Waits for the coordinate and the federation state, which the leader writes after a delay of up to 10 s. Only the
 * tests that search responses for protected objects need them, so the earlier tests run during that delay.
 */
function waitForDelayedWrites(): Promise<unknown> {
  return Promise.all(['/v1/coordinate/nodes', '/v1/internal/federation-states/mesh-gateways'].map(waitForName));
}

const namedResources = ['agent', 'event', 'key', 'node', 'query', 'session'];
const singleResources = ['acl', 'keyring', 'operator'];

/** Rules that give each resource the access that `accessTo` returns. */
function rulesFor(accessTo: (resource: string) => string): string {
  return [
    ...namedResources.map((resource) => `${resource}_prefix "" { policy = "${accessTo(resource)}" }`),
    ...singleResources.map((resource) => `${resource} = "${accessTo(resource)}"`),
    `service_prefix "" { policy = "${accessTo('service')}" intentions = "${accessTo('intention')}" }`,
  ].join('\n');
}

const tokens = new Map<string, string>();
async function tokenWith(rules: string): Promise<string> {
  if (!tokens.has(rules)) tokens.set(rules, (await createTokenWithRules(agent, rules)).secret);
  return tokens.get(rules)!;
}

function tokenWithOnly(rights: readonly string[]): Promise<string> {
  return tokenWith(
    rulesFor((resource) => ['write', 'read'].find((access) => rights.includes(`${resource}:${access}`)) ?? 'deny'),
  );
}

function tokenWithAllBut(rights: readonly string[]): Promise<string> {
  return tokenWith(
    rulesFor((resource) => {
      if (rights.includes(`${resource}:read`)) return 'deny';
      // A token without query:read also loses acl:write, because that permission would let it read all prepared
      // queries.
      return rights.includes(`${resource}:write`) || (resource === 'acl' && rights.includes('query:read'))
        ? 'read'
        : 'write';
    }),
  );
}

/** Reads the data that a write could change, so that a test can verify that a denied request changed nothing. */
function state(): Promise<unknown[]> {
  const paths = [
    ...['services', 'checks'].map((list) => `/v1/agent/${list}`),
    ...['auth-methods', 'binding-rules', 'roles'].map((list) => `/v1/acl/${list}`),
    ...['service-defaults', 'service-intentions'].map((kind) => `/v1/config/${kind}`),
    `/v1/internal/ui/node/${name}`,
    '/v1/catalog/services',
    '/v1/kv/?recurse',
    '/v1/session/list',
    '/v1/query',
    '/v1/event/list',
    '/v1/connect/ca/configuration',
    '/v1/operator/autopilot/configuration',
    '/v1/acl/tokens',
    '/v1/acl/policies',
  ];
  return Promise.all(paths.map((path) => manage(agent, 'GET', path)));
}

describe('HTTP routes', () => {
  type Sample = readonly [suffix: string, body?: unknown];
  /**
   * Returns a valid path suffix and body for each route pattern. If a pattern is not listed and ends with a slash, the
   * test requests the object named `classified`.
   */
  const samples = (): Readonly<Record<string, Sample>> => ({
    '/': [''],
    '/debug/pprof/': [''],
    '/debug/pprof/profile': ['?seconds=0.01'],
    '/debug/pprof/trace': ['?seconds=0.01'],
    '/v1/acl/login': ['', { AuthMethod: 'missing', BearerToken: 'x' }],
    '/v1/acl/token/': [created.accessor],
    '/v1/acl/rules/translate/': [created.accessor],
    '/v1/acl/policy/': [uuid],
    '/v1/acl/role/': [uuid],
    '/v1/acl/binding-rule/': [uuid],
    '/v1/acl/update': ['', { ID: uuid }],
    '/v1/acl/info/': [uuid],
    '/v1/agent/join/': [`127.0.0.1:${agent.ports.serf_lan}`],
    '/v1/agent/maintenance': ['?enable=true'],
    '/v1/agent/token/': ['default', { Token: managementToken }],
    '/v1/agent/service/register': ['', { Name: 'new' }],
    '/v1/agent/service/maintenance/': [`${name}?enable=true`],
    '/v1/agent/check/register': ['', { Name: 'new', TTL: '1h' }],
    '/v1/agent/check/update/': [name, { Status: 'critical' }],
    '/v1/agent/connect/authorize': [
      '',
      { Target: name, ClientCertURI: `spiffe://${uuid}.consul/ns/default/dc/dc1/svc/a` },
    ],
    '/v1/catalog/register': ['', { Node: 'new', Address: '10.0.0.2', Service: { Service: 'new' } }],
    '/v1/catalog/deregister': ['', { Node: name }],
    '/v1/health/state/': ['any'],
    '/v1/txn': ['', [{ KV: { Verb: 'delete', Key: name } }]],
    '/v1/session/destroy/': [created.session],
    '/v1/session/renew/': [created.session],
    '/v1/session/info/': [created.session],
    '/v1/connect/intentions': ['', { ...intention, SourceName: 'new' }],
    '/v1/connect/intentions/match': [`?by=source&name=${name}`],
    '/v1/connect/intentions/check': [ends],
    '/v1/connect/intentions/exact': [ends, { Action: 'deny' }],
    '/v1/connect/intentions/': [created.intention, intention],
    '/v1/config': ['', { Kind: 'service-defaults', Name: 'new' }],
    '/v1/config/': [`service-defaults/${name}`],
    '/v1/query': ['', { ...query, Name: 'new' }],
    '/v1/query/': [created.query, query],
    '/v1/coordinate/update': ['', coordinate],
    '/v1/operator/raft/peer': [`?id=${uuid}`],
    '/v1/operator/keyring': ['', { Key: gossipKey }],
    '/v1/internal/acl/authorize': ['', []],
    '/v1/internal/federation-state/': ['dc1'],
  });

  type Route = (typeof routes)[number];
  const ofKind = <K extends Permission['kind']>(kind: K) =>
    routes.filter((route): route is Route & { permission: { kind: K } } => route.permission.kind === kind);

  async function send({ pattern, method }: Route, token?: string): Promise<Pick<TestResponse, 'status' | 'text'>> {
    if (pattern === '/v1/agent/monitor' || pattern === '/v1/agent/metrics/stream') {
      const headers = { 'Content-Type': 'application/json; charset=utf-8', 'X-Consul-Token': token ?? '' };
      const response = await fetch(`http://127.0.0.1:${agent.ports.http}${pattern}`, { headers });
      await response.body?.cancel();
      return { status: response.status, text: '' };
    }
    const [suffix, body = {}] = samples()[pattern] ?? [pattern.endsWith('/') ? name : ''];
    const hasBody = method === 'PUT' || method === 'POST' || pattern === '/v1/operator/keyring';
    const path = `${pattern}${suffix}`;
    if (method === 'DELETE' && hasBody) {
      const init = { method, body: JSON.stringify(body), headers: { 'X-Consul-Token': token ?? '' } };
      const response = await fetch(`http://127.0.0.1:${agent.ports.http}${path}`, init);
      return { status: response.status, text: await response.text() };
    }
    return await agent.request(method, path, hasBody && method !== 'GET' ? body : undefined, token);
  }

  const isDenied = ({ status, text }: Pick<TestResponse, 'status' | 'text'>): boolean =>
    (status === 403 && !text.includes('ACL not found')) || (status >= 400 && refusal.test(text));

  test.each(ofKind('required'))(
    '$method $pattern is denied to a token that lacks its declared permissions',
    async (route) => {
      const others = await tokenWithAllBut(route.permission.rights);
      const before = route.method === 'GET' ? undefined : await state();
      expect(await send(route)).toSatisfy(isDenied);
      expect(await send(route, others)).toSatisfy(isDenied);
      expect(route.method === 'GET' ? undefined : await state()).toEqual(before);
    },
  );

  test.each(ofKind('required').filter(({ method }) => method === 'GET'))(
    '$method $pattern is allowed for a token that has only its declared permissions',
    async (route) => {
      expect(await send(route, await tokenWithOnly(route.permission.rights))).not.toSatisfy(isDenied);
    },
  );

  // Virtual addresses need nftables, so a unit test of the endpoint covers their filter.
  test.each(ofKind('filtered').filter(({ pattern }) => pattern !== '/v1/agent/virtual-addresses'))(
    '$method $pattern returns protected objects only to a token that has its declared permissions',
    async (route) => {
      await waitForDelayedWrites();
      const { rights } = route.permission;
      const permitted = await send(route, await tokenWithOnly(rights));
      expect(permitted.status).toBe(200);
      for (const token of [undefined, await tokenWithAllBut(rights)]) {
        const { status, text } = await send(route, token);
        expect([200, 404]).toContain(status);
        expect(text).not.toMatch(protectedData);
        expect(text).not.toBe(permitted.text);
      }
    },
  );

  test.each(ofKind('credential'))(
    '$method $pattern returns no data and changes nothing without the credential that it requires',
    async (route) => {
      const before = await state();
      const { status, text } = await send(route);
      expect(status >= 400 || text.trim() === '[]').toBe(true);
      expect(await state()).toEqual(before);
    },
  );

  test.each(ofKind('public').filter(({ pattern }) => pattern !== '/v1/acl/bootstrap'))(
    '$method $pattern needs no token and shows no protected object',
    async (route) => {
      const { status, text } = await send(route);
      expect(status).toBeLessThan(400);
      expect(text).not.toContain(name);
    },
  );

  test('bootstrap fails once a management token exists', async () => {
    expect((await agent.put('/v1/acl/bootstrap')).text).toContain('no longer allowed');
  });

  test('no response shows a token or key from the configuration or the command line', async () => {
    const token = await tokenWith(rulesFor(() => 'read').replace('keyring = "read"', ''));
    for (const route of routes.filter(({ method }) => method === 'GET')) {
      const { text } = await send(route, token);
      const shown = [managementToken, hclSecret, gossipKey].filter((secret) => text.includes(secret));
      expect({ route: route.pattern, shown }).toEqual({ route: route.pattern, shown: [] });
    }
    expect((await agent.get('/debug/pprof/cmdline', token)).text).toContain(agent.configFile);
  });

  test.each([
    ['DELETE', `/v1/config/service-intentions/${name}`, undefined],
    ['DELETE', '/v1/config/service-intentions/missing', undefined],
    ['DELETE', '/v1/connect/intentions/exact?source=a&destination=missing', undefined],
    ['PUT', '/v1/config', { Kind: 'service-intentions', Name: name, Sources: [{ Name: name, Action: 'allow' }] }],
  ])('%s %s needs intention:write even if nothing would change', async (method, path, body) => {
    for (const token of [undefined, await tokenWithAllBut(['intention:write'])]) {
      expect((await agent.request(method, path, body, token)).status).toBe(403);
    }
  });

  test('deleting an intention that does not exist succeeds with intention:write', async () => {
    const token = await tokenWithOnly(['intention:write']);
    expect((await agent.request('DELETE', '/v1/config/service-intentions/missing', undefined, token)).status).toBe(200);
  });

  test.each([
    [['agent:read'], []],
    [['agent:read', 'service:read'], ['service-output']],
    [['agent:read', 'node:read'], ['node-output']],
  ])('with the permissions %j, the timeline shows the check outputs %j', async (rights, outputs) => {
    const { text } = await agent.get('/v1/agent/timeline', await tokenWithOnly(rights));
    expect(['service-output', 'node-output'].filter((output) => text.includes(output))).toEqual(outputs);
  });
});

describe('RPC methods', () => {
  beforeAll(async () => {
    await waitForDelayedWrites();
  });

  const entry = { Kind: 'service-defaults', Name: name };
  /** The request fields that are sent to every RPC method. `samples` adds the fields that a specific method needs. */
  const common = { Node: name, ServiceName: name, Name: name, Since: 0, Checksum: 0 };
  const samples = (): Readonly<Record<string, object>> => ({
    'Catalog.Register': { Address: '10.0.0.2' },
    'Health.ChecksInState': { State: 'any' },
    'KVS.Apply': { Op: 'delete', DirEnt: { Key: name } },
    'KVS.Get': { Key: name },
    'Session.Apply': { Op: 'destroy', Session: { ID: created.session } },
    'Session.Get': { SessionID: created.session },
    'Session.Renew': { SessionID: created.session },
    'Txn.Apply': { Ops: [{ KV: { Verb: 'delete', DirEnt: { Key: name } } }] },
    'Txn.Read': { Ops: [{ KV: { Verb: 'get-tree', DirEnt: { Key: name } } }] },
    'Internal.KeyringOperation': { Operation: 'list' },
    'Internal.HostReports': { Node: agentNode },
    'PreparedQuery.Apply': { Op: 'delete', Query: { ID: created.query } },
    'PreparedQuery.Get': { QueryID: created.query },
    'PreparedQuery.Explain': { QueryIDOrName: created.query },
    'PreparedQuery.Execute': { QueryIDOrName: created.query },
    'PreparedQuery.ExecuteRemote': { Query: query },
    'ConnectCA.Sign': { CSR: created.csr },
    'Intention.Apply': { Op: 'delete', Intention: { ID: created.intention } },
    'Intention.Get': { IntentionID: created.intention },
    'Intention.Match': { Match: { Type: 'source', Entries: [{ Namespace: 'default', Name: name }] } },
    'Intention.Check': { Check: intention },
    'ConfigEntry.Apply': { Op: 'upsert', Entry: entry },
    'ConfigEntry.Delete': { Op: 'delete', Entry: entry },
    'ConfigEntry.Get': entry,
    'ConfigEntry.List': { Kind: entry.Kind },
    'FederationState.Get': { TargetDatacenter: 'dc1' },
    'ACL.TokenRead': { TokenIDType: 'accessor', TokenID: created.accessor },
    'ACL.PolicyResolve': { PolicyIDs: ['00000000-0000-0000-0000-000000000001'] },
  });
  const methods = Object.entries(callPermissions)
    .filter(([method]) => Object.hasOwn(serverMethods, method))
    .map(([method, permission]) => ({ method, permission }));
  const ofKind = <K extends Permission['kind']>(kind: K) =>
    methods.filter((one): one is typeof one & { permission: { kind: K } } => one.permission.kind === kind);

  /**
   * Calls an RPC method and returns its reply or error as text. A prepared query repeats the requested service name in
   * its reply. That name is removed, so that it is not mistaken for leaked data.
   */
  const call = (method: string, Token = ''): Promise<string> =>
    rpc.call(method, { ...common, ...samples()[method], Token }).then(
      (reply) =>
        JSON.stringify(reply ?? null, (key, value: unknown) => {
          if (key === 'Service' && value === name) return undefined;
          return value instanceof Map ? [...value] : typeof value === 'bigint' ? String(value) : value;
        }),
      String,
    );

  test.each(ofKind('required'))(
    '$method is denied to a token that lacks its declared permissions',
    async ({ method, permission }) => {
      const others = await tokenWithAllBut(permission.rights);
      expect(await call(method)).toMatch(refusal);
      expect(await call(method, others)).toMatch(refusal);
    },
  );

  test.each(ofKind('filtered'))(
    '$method returns protected objects only to a token that has its declared permissions',
    async ({ method, permission }) => {
      expect(await call(method, await tokenWithOnly(permission.rights))).toMatch(protectedData);
      expect(await call(method)).not.toMatch(protectedData);
      expect(await call(method, await tokenWithAllBut(permission.rights))).not.toMatch(protectedData);
    },
  );

  test.each([...ofKind('public'), ...ofKind('credential')])('$method shows no protected object', async ({ method }) => {
    expect(await call(method)).not.toMatch(new RegExp(`${name}|${managementToken}|global-management`));
  });
});
