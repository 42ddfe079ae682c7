// Tests the endpoints that only newer Consul versions have. The expected responses come from the documentation of those
// versions.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { emptyPolicy, emptyRole, emptyToken, type CallName } from '../../../../src/base/model/index.ts';
import { type SingleServer, singleServer } from '../../../helpers/sim/single-server.ts';
import { type FakeReply, type Harness, start, stopAll } from '../harness.ts';

const master = '5ec2e7a0-0000-4000-8000-00000000dead';
const asMaster = { 'X-Consul-Token': master };

let single: SingleServer;
let http: Harness;
beforeEach(async () => {
  single = singleServer({ acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken: master } });
  await single.server.start();
  const names: readonly CallName[] = [
    'ACL.PolicyRead',
    'ACL.RoleRead',
    'ACL.TokenRead',
    'Catalog.ListDatacenters',
    'Catalog.ListNodes',
    'Internal.NodeDump',
    'Operator.ServerHealth',
    'Status.Leader',
  ];
  const reply = (name: CallName): FakeReply => {
    return (request: never, signal) => single.server.caller.call(name, request, signal);
  };
  const acl = {
    enabled: true,
    defaultAllows: false,
    defaultToken: () => '',
    resolve: async (token: string) => single.server.resolveToken(token),
    setToken: async (...given: readonly string[]) => void http.agentCalls.push(['setToken', ...given]),
  };
  const replies = Object.fromEntries(names.map((name) => [name, reply(name)]));
  http = await start(replies, {}, { acl });
});
afterEach(stopAll);

const read = async (path: string, headers = asMaster): Promise<unknown> => {
  const response = await http.get(path, headers);
  expect(response.status).toBe(200);
  return JSON.parse(response.body);
};

async function register(node: string, Service: string, parts: object = {}): Promise<void> {
  const service = { ID: Service, Service, Kind: '', Tags: null, Address: '', Port: 1, Meta: null, ...parts };
  await single.call('Catalog.Register', {
    Token: master,
    Node: node,
    Address: '10.0.0.1',
    NodeMeta: { rack: node },
    Service: {
      TaggedAddresses: null,
      Weights: null,
      EnableTagOverride: false,
      Proxy: { MeshGateway: {}, Expose: {} },
      Connect: {},
      ...service,
    },
  });
}

// The Go client of newer Consul versions always sends fields that Consul 1.8 lacks, with empty values. The agent must
// accept those requests.
describe('requests from a current Go client', () => {
  const check = {
    ...{ Node: 'n1', CheckID: 'c1', Name: 'c', Status: 'passing', Notes: '', Output: '', ServiceID: 'web1' },
    ...{ ServiceName: '', ServiceTags: null, Type: '', ExposedPort: 0, CreateIndex: 0, ModifyIndex: 0 },
    Definition: {
      ...{ Interval: '10s', Timeout: '1s', DeregisterCriticalServiceAfter: '0s', HTTP: 'http://x/', Header: null },
      ...{ Method: '', Body: '', TLSServerName: '', TLSSkipVerify: false, TCP: '', UDP: '', GRPC: '' },
      ...{ OSService: '', GRPCUseTLS: false },
    },
  };
  const registration = {
    ...{ ID: '', Node: 'n1', Address: '10.0.0.9', TaggedAddresses: null, NodeMeta: null, Datacenter: '' },
    SkipNodeUpdate: false,
    Service: {
      ...{ ID: 'web1', Service: 'web', Tags: null, Meta: null, Port: 80, Address: '' },
      ...{ Weights: { Passing: 1, Warning: 1 }, EnableTagOverride: false },
    },
    Check: null,
    Checks: [check],
  };
  const query = (Targets: unknown): object => ({
    ...{ ID: '', Name: 'q', Session: '', Token: '', DNS: { TTL: '' }, Template: { Type: '', Regexp: '' } },
    Service: {
      ...{ Service: 'web', Near: '', Failover: { NearestN: 0, Datacenters: null, Targets }, IgnoreCheckIDs: null },
      ...{ OnlyPassing: false, Tags: null, NodeMeta: null, ServiceMeta: null, Connect: false },
    },
  });

  test.each([
    ['PUT', '/v1/catalog/register', registration],
    ['PUT', '/v1/txn', [{ Check: { Verb: 'set', Check: check } }]],
    ['POST', '/v1/query', query(null)],
    ['PUT', '/v1/query/8f246b77-f3e1-ff88-5b48-8ec93abf3e05', query(null)],
  ])('%s %s is accepted', async (method, path, body) => {
    const done = (): unknown => ({ Results: [], Errors: null });
    const { send, calls } = await start({
      'Catalog.Register': done,
      'Txn.Apply': done,
      'PreparedQuery.Apply': () => 'id',
    });
    expect(await send(method, path, { body: JSON.stringify(body) })).toMatchObject({ status: 200 });
    expect(calls).toHaveLength(1);
  });

  test('unsupported failover targets are rejected instead of ignored', async () => {
    const { send, calls } = await start();
    const response = await send('POST', '/v1/query', { body: JSON.stringify(query([{ Datacenter: 'dc2' }])) });
    expect([response.status, response.body]).toEqual([400, expect.stringContaining('Targets')]);
    expect(calls).toEqual([]);
  });
});

describe('usage', () => {
  test('the usage endpoint counts services, instances and nodes, including the server itself', async () => {
    await register('a', 'web');
    await register('b', 'web', { Connect: { Native: true } });
    await register('b', 'web-proxy', { Kind: 'connect-proxy', Proxy: { DestinationServiceName: 'web' } });
    const usage = {
      Services: 3,
      ServiceInstances: 4,
      ConnectServiceInstances: {
        'connect-native': 1,
        'connect-proxy': 1,
        'ingress-gateway': 0,
        'mesh-gateway': 0,
        'terminating-gateway': 0,
      },
      BillableServiceInstances: 2,
      Nodes: 3,
    };
    expect(await read('/v1/operator/usage')).toMatchObject({ Usage: { dc1: usage }, KnownLeader: true });
    expect(await read('/v1/operator/usage?global')).toMatchObject({ Usage: { dc1: usage } });
  });

  test('the usage endpoint returns 403 without operator:read', async () => {
    expect(await http.get('/v1/operator/usage')).toMatchObject({
      status: 403,
      body: 'Permission denied: Missing operator:read',
    });
  });
});

test('the autopilot state lists the servers by ID', async () => {
  const ID = '01000000-0000-4000-8000-000000000001';
  const server = {
    ID,
    Name: 'a',
    Address: '10.0.0.1:8300',
    SerfStatus: 'alive',
    Version: '1.8.7',
    Leader: true,
    LastContact: 5e6,
    LastTerm: 2,
    LastIndex: 9,
    Healthy: true,
    Voter: true,
    StableSince: Date.UTC(2026, 0, 2, 3, 4, 5),
  };
  const health = { Healthy: true, FailureTolerance: 0, Servers: [server] };
  const nodes = { Nodes: [{ Node: 'a', Meta: { rack: 'r1' } }] };
  http = await start({ 'Operator.ServerHealth': () => health, 'Catalog.ListNodes': () => nodes });
  expect(await read('/v1/operator/autopilot/state')).toEqual({
    Healthy: true,
    FailureTolerance: 0,
    OptimisticFailureTolerance: 0,
    Servers: {
      [ID]: {
        ID,
        Name: 'a',
        Address: '10.0.0.1:8300',
        NodeStatus: 'alive',
        Version: '1.8.7',
        LastContact: '5ms',
        LastTerm: 2,
        LastIndex: 9,
        Healthy: true,
        StableSince: '2026-01-02T03:04:05Z',
        ReadReplica: false,
        Status: 'leader',
        Meta: { rack: 'r1' },
        NodeType: 'voter',
      },
    },
    Leader: ID,
    Voters: [ID],
  });
});

test.each([
  ['', {}],
  ['?id=s2', { ID: 's2' }],
])('POST transfer-leader%s calls the RPC with the given target, if any', async (query, fields) => {
  http = await start({ 'Operator.TransferLeader': () => ({ Success: true }) });
  const response = await http.send('POST', `/v1/operator/raft/transfer-leader${query}`);
  expect(response).toMatchObject({ status: 200, body: '{"Success":true}' });
  expect(http.calls.map(({ request }) => request)).toEqual([{ Datacenter: 'dc1', ...fields }]);
});

test('an expanded token includes its policies and roles', async () => {
  const policy = (Name: string) =>
    single.call('ACL.PolicySet', { Token: master, Policy: { ...emptyPolicy, Name, Rules: 'operator = "read"' } });
  const [own, ofRole] = [await policy('own'), await policy('of-role')];
  const role = await single.call('ACL.RoleSet', {
    Token: master,
    Role: { ...emptyRole, Name: 'r', Policies: [{ ID: ofRole.ID, Name: '' }] },
  });
  const token = await single.call('ACL.TokenSet', {
    Token: master,
    Create: true,
    ACLToken: { ...emptyToken, Policies: [{ ID: own.ID, Name: '' }], Roles: [{ ID: role.ID, Name: '' }] },
  });
  const path = `/v1/acl/token/${token.AccessorID}`;
  expect(await read(path)).not.toHaveProperty('ExpandedPolicies');
  expect(await read(`${path}?expanded=true`)).toMatchObject({
    ExpandedPolicies: [{ Name: 'own', Rules: 'operator = "read"' }, { Name: 'of-role' }],
    ExpandedRoles: [{ Name: 'r' }],
    AgentACLDefaultPolicy: 'deny',
    ResolvedByAgent: 'n1',
    AccessorID: token.AccessorID,
    Policies: [{ Name: 'own' }],
  });
});

test.each([
  ['agent_recovery', 'agent_master'],
  ['dns', 'dns'],
  ['config_file_service_registration', 'config_file_service_registration'],
])('the agent token %s can be set', async (name, known) => {
  const response = await http.send('PUT', `/v1/agent/token/${name}`, { headers: asMaster, body: '{"Token":"t"}' });
  expect(response.status).toBe(200);
  expect(http.agentCalls).toEqual([['setToken', known, 't']]);
});

describe('templated policies', () => {
  const preview = (name: string, body: string) =>
    http.send('POST', `/v1/acl/templated-policy/preview/${name}`, { headers: asMaster, body });

  test('templated policies are listed and read by name', async () => {
    const all = (await read('/v1/acl/templated-policies')) as Readonly<Record<string, object>>;
    expect(Object.keys(all).sort()).toEqual([
      'builtin/api-gateway',
      'builtin/dns',
      'builtin/node',
      'builtin/nomad-client',
      'builtin/nomad-server',
      'builtin/service',
    ]);
    const one = await read('/v1/acl/templated-policy/name/builtin/service');
    expect(one).toEqual(all['builtin/service']);
    expect(one).toMatchObject({
      TemplateName: 'builtin/service',
      Schema: expect.stringContaining('"name"'),
      Template: expect.stringContaining('service "{{.Name}}-sidecar-proxy" {\n  policy = "write"\n}'),
    });
    expect(all['builtin/dns']).toMatchObject({ Schema: '' });
  });

  // The bodies include two forms that a current Go client sends: a capitalized field name, and null if there are no
  // variables.
  test.each([
    ['builtin/service', '{"Name":"web"}', 'service:write', 'web'],
    ['builtin/node', '{"name":"n7"}', 'node:write', 'n7'],
    ['builtin/nomad-client', 'null', 'service:write', 'any'],
    ['builtin/nomad-server', '{}', 'service:write', 'any'],
  ] as const)(
    'the preview of %s can be stored and grants the expected permissions',
    async (name, body, right, about) => {
      const response = await preview(name, body);
      expect(response.status).toBe(200);
      const policy = JSON.parse(response.body) as { readonly Name: string; readonly Rules: string };
      expect(policy.Name).toMatch(/^synthetic-policy-[0-9a-f]{32}$/);
      const Policy = { ...emptyPolicy, Name: 'kept', Rules: policy.Rules };
      const { ID } = await single.call('ACL.PolicySet', { Token: master, Policy });
      const ACLToken = { ...emptyToken, Policies: [{ ID, Name: '' }] };
      const { SecretID } = await single.call('ACL.TokenSet', { Token: master, Create: true, ACLToken });
      const authorizer = await single.server.resolveToken(SecretID);
      expect(authorizer?.may(right, about)).toBe(true);
      expect(authorizer?.may('session:write', about)).toBe(false);
    },
  );

  test.each([
    ['builtin/unknown', '{}', 'Bad request: Invalid templated policy Name: builtin/unknown'],
    ['builtin/service', '{}', 'Bad request: Invalid name "" for builtin/service'],
    ['builtin/service', JSON.stringify({ name: 'a" { policy = "write" } acl = "write' }), 'Bad request: Invalid name'],
  ])('the preview of %s with %s is rejected', async (name, body, reason) => {
    const response = await preview(name, body);
    expect([response.status, response.body]).toEqual([400, expect.stringContaining(reason)]);
  });

  test('reading templated policies requires acl:read', async () => {
    for (const path of ['templated-policies', 'templated-policy/name/builtin/dns']) {
      expect((await http.get(`/v1/acl/${path}`)).status).toBe(403);
    }
  });
});

test.each(['/v1/peerings', '/v1/exported-services'])('%s returns an empty list', async (path) => {
  expect(await read(path)).toEqual([]);
});
