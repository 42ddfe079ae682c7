// Tests ACL templated policies. Requests go to a client agent, so that both authorizers are tested: the client agent
// checks requests to its own endpoints, and the server checks catalog requests.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent, type TestResponse } from '../../helpers/agents/test-agent.ts';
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
import { createCredentials, type Credentials } from '../../helpers/fuzz/credentials.ts';

const service = (name: string) => ({ TemplateName: 'builtin/service', TemplateVariables: { name } });
const dns = { TemplateName: 'builtin/dns' };
const allowed = [200, 200];
const denied = [403, 403];

let server: TestAgent;
let client: TestAgent;

beforeAll(async () => {
  server = await TestAgent.start({ config: { primary_datacenter: 'dc1', acl: primaryAcl } });
  const acl = { ...denyByDefault, token_ttl: '1ms', role_ttl: '1ms' };
  const retry_join = [`127.0.0.1:${server.ports.serf_lan}`];
  client = await TestAgent.start({ mode: 'client', config: { primary_datacenter: 'dc1', acl, retry_join } });
  await waitForStatus(client, '/v1/acl/tokens', managementToken, 200);
  await manage(client, 'PUT', '/v1/catalog/register', { Node: 'n', Address: '127.0.0.1' });
});
afterAll(() => Promise.all([client?.close(), server?.close()]));

/** Registers the service twice, through the agent API and through the catalog API, and returns both HTTP statuses. */
async function register(Name: string, { SecretID }: Token): Promise<readonly number[]> {
  const inCatalog = { Node: 'n', SkipNodeUpdate: true, Service: { Service: Name } };
  return [
    (await client.put('/v1/agent/service/register', { Name }, SecretID)).status,
    (await client.put('/v1/catalog/register', inCatalog, SecretID)).status,
  ];
}

async function cli(...args: readonly string[]): Promise<string> {
  const env = { CONSUL_HTTP_ADDR: `127.0.0.1:${client.ports.http}`, CONSUL_HTTP_TOKEN: managementToken };
  return (await promisify(execFile)(process.execPath, [bundle, 'acl', ...args], { env })).stdout;
}

test('a token keeps its templated policies in order, and they grant only their permissions', async () => {
  const elsewhere = { ...service('db'), Datacenters: ['dc2'] };
  const token = await createToken(client, { TemplatedPolicies: [service('web'), dns, service('web'), elsewhere] });
  const expected = { TemplatedPolicies: [service('web'), dns, elsewhere] };
  const clone = await manage<Token>(client, 'PUT', `/v1/acl/token/${token.AccessorID}/clone`, {});
  for (const one of [token, clone]) {
    expect(await manage(client, 'GET', `/v1/acl/token/${one.AccessorID}`)).toMatchObject(expected);
    expect([await register('web', one), await register('db', one)]).toEqual([allowed, denied]);
  }
});

test('a change to the templated policies of a role applies to its tokens', async () => {
  const role = await manage<{ ID: string }>(client, 'PUT', '/v1/acl/role', {
    Name: 'r',
    TemplatedPolicies: [service('old')],
  });
  const token = await createToken(client, { Roles: [{ ID: role.ID }] });
  expect(await register('old', token)).toEqual(allowed);
  await manage(client, 'PUT', `/v1/acl/role/${role.ID}`, { Name: 'r', TemplatedPolicies: [service('new')] });
  expect([await register('old', token), await register('new', token)]).toEqual([denied, allowed]);
});

test('a templated policy does not override the intentions = "write" rule of another policy on the same token', async () => {
  const policy = await createPolicy(client, 'service_prefix "w" { policy = "read" intentions = "write" }');
  const { SecretID } = await createToken(client, {
    Policies: [policy],
    TemplatedPolicies: [service('web'), service('db')],
  });
  const deny = async (DestinationName: string): Promise<number> =>
    (
      await client.request(
        'POST',
        '/v1/connect/intentions',
        { SourceName: 'a', DestinationName, Action: 'deny' },
        SecretID,
      )
    ).status;
  expect([await deny('web'), await deny('db')]).toEqual([200, 403]);
});

test.each([
  [{ TemplateName: 'builtin/other' }, 'Invalid templated policy Name: builtin/other'],
  [{ TemplateID: '00000000-0000-0000-0000-000000000006' }, 'requires a TemplateName'],
  [{ ...dns, TemplateID: '00000000-0000-0000-0000-000000000006' }, 'is not the ID of builtin/dns'],
  [{ TemplateName: 'builtin/node' }, 'a name is required'],
  [service('a" { policy = "write" } acl = "write" service "b'), 'may contain only lowercase letters'],
  [{ TemplateName: 'builtin/nomad-client', TemplateVariables: { name: 'n' } }, 'takes no variables'],
])('tokens and roles reject the templated policy %j', async (policy, message) => {
  for (const [path, fields] of [
    ['token', {}],
    ['role', { Name: 'rejected' }],
  ] as const) {
    const response = await client.put(`/v1/acl/${path}`, { ...fields, TemplatedPolicies: [policy] }, managementToken);
    expect(response.text).toContain(message);
  }
});

test('the CLI creates, appends, replaces and removes the templated policies of a token', async () => {
  const token = JSON.parse(await cli('token', 'create', '-templated-policy=builtin/dns', '-format=json')) as Token;
  const update = async (...flags: readonly string[]): Promise<unknown> => {
    const output = await cli('token', 'update', `-id=${token.AccessorID}`, '-format=json', ...flags);
    return (JSON.parse(output) as { TemplatedPolicies?: unknown }).TemplatedPolicies;
  };
  expect(await update('-append-templated-policy=builtin/service', '-var=name:a')).toMatchObject([dns, service('a')]);
  expect(await update('-replace-templated-policy=builtin/service', '-var=name:b')).toMatchObject([service('b')]);
  expect(await update('-replace-templated-policy=')).toBeUndefined();
});

test('a secondary datacenter replicates a token update that changes only the variable of a templated policy', async () => {
  const acl = { ...denyByDefault, enable_token_replication: true, tokens: { replication: managementToken } };
  const retry_join_wan = [`127.0.0.1:${server.ports.serf_wan}`];
  const secondary = await TestAgent.start({
    config: { datacenter: 'dc2', primary_datacenter: 'dc1', acl, retry_join_wan },
  });
  onTestFinished(() => secondary.close());
  const { AccessorID, SecretID } = await createToken(client, {});
  for (const name of ['first', 'second']) {
    await manage(client, 'PUT', `/v1/acl/token/${AccessorID}`, { TemplatedPolicies: [service(name)] });
    await waitUntil(
      `the permission for ${name}`,
      async () => (await secondary.put('/v1/agent/service/register', { Name: name }, SecretID)).status === 200,
    );
  }
  expect((await secondary.put('/v1/agent/service/register', { Name: 'first' }, SecretID)).status).toBe(403);
});

describe('binding rules', () => {
  let credentials: Credentials;

  async function createMethod(Name: string): Promise<(sub: string) => Promise<TestResponse>> {
    const Config = { JWTValidationPubKeys: [credentials.publicKey], ClaimMappings: { sub: 'name' } };
    await manage(client, 'PUT', '/v1/acl/auth-method', { Name, Type: 'jwt', Config });
    return (sub) => {
      const BearerToken = credentials.signJwt(JSON.stringify({ sub, nbf: 1, exp: 4_000_000_000 }));
      return client.request('POST', '/v1/acl/login', { AuthMethod: Name, BearerToken });
    };
  }

  beforeAll(async () => {
    credentials = await createCredentials();
    await createMethod('unused');
  });

  test("a binding rule for a templated policy takes the policy's variable from a JWT claim, also after a snapshot restore", async () => {
    const login = await createMethod('template');
    const flags = ['-method=template', '-bind-type=templated-policy', '-bind-name=builtin/service'];
    const created = await cli('binding-rule', 'create', ...flags, '-bind-vars=name=app-${value.name}', '-format=json');
    const { ID } = JSON.parse(created) as { ID: string };
    expect(await cli('binding-rule', 'update', `-id=${ID}`, '-description=d')).toContain(
      'BindVars:     name=app-${value.name}\n',
    );
    const before = (await login('Web')).json as Token;

    const snapshot = await fetch(`http://127.0.0.1:${server.ports.http}/v1/snapshot?token=${managementToken}`);
    await manage(server, 'PUT', '/v1/snapshot', Buffer.from(await snapshot.arrayBuffer()));
    for (const token of [before, (await login('web')).json as Token]) {
      expect([await register('app-web', token), await register('web', token)]).toEqual([allowed, denied]);
    }
    expect((await login('x" { policy = "write" } service "web')).text).toContain('may contain only lowercase letters');
  });

  test('a login succeeds through a binding rule of type policy only if the policy named after the claim exists', async () => {
    const login = await createMethod('policy');
    await manage(client, 'PUT', '/v1/acl/policy', { Name: 'team-a', Rules: 'service "a" { policy = "write" }' });
    await manage(client, 'PUT', '/v1/acl/binding-rule', {
      AuthMethod: 'policy',
      BindType: 'policy',
      BindName: 'team-${value.name}',
    });
    expect(await register('a', (await login('a')).json as Token)).toEqual(allowed);
    expect((await login('b')).status).toBe(403);
  });

  test.each([
    [{ BindType: 'templated-policy', BindName: 'builtin/${value.name}' }, 'Invalid templated policy Name'],
    [{ BindType: 'templated-policy', BindName: 'builtin/service' }, 'a name is required'],
    [{ BindType: 'templated-policy', BindName: 'builtin/node', BindVars: { Name: '${value.x}' } }, 'invalid BindVars'],
    [{ BindType: 'service', BindName: 'web', BindVars: { Name: 'web' } }, 'BindVars requires the BindType'],
    [{ BindType: 'policy', BindName: 'a b' }, 'invalid BindName'],
  ])('the rule %j is rejected', async (rule, message) => {
    const response = await client.put('/v1/acl/binding-rule', { AuthMethod: 'unused', ...rule }, managementToken);
    expect(response.text).toContain(message);
  });
});
