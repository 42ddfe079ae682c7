// Tests that Consul 1.8.7 can use records written by Portolan, even if they contain fields from later Consul versions.
// Consul 1.8.7 ignores those fields. Ignoring them must never give a token more permissions.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../../helpers/agents/cluster-kind.ts';
import { entriesWithProxySettings } from '../../helpers/agents/config-entries.ts';
import { managementToken, primaryAcl, type Token } from '../../helpers/agents/acl.ts';
import { createCredentials, type Credentials } from '../../helpers/fuzz/credentials.ts';
import { Cluster, type HttpResponse, type Kind, type Member, ports } from '../../helpers/agents/cluster.ts';
import { Network } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';

const needs = clusterPrerequisites('interop');
const headers = { 'X-Consul-Token': managementToken };
const TemplatedPolicies = [{ TemplateName: 'builtin/service', TemplateVariables: { Name: 'web' } }];
/** The timeout of a setup or of a wait on a busy machine, in ms. */
const timeoutMs = 180_000;

describe.runIf(needs)('records with newer fields', { timeout: timeoutMs }, () => {
  let cluster: Cluster;
  let credentials: Credentials;
  let portolan: Member;
  /** Tokens that have only templated policies. */
  let tokens: readonly Token[];
  let tokenWithIdentity: Token;

  /**
   * Starts a server and waits until it accepts the management token. The server joins the member `join`. Without that
   * argument, it bootstraps a new cluster.
   */
  async function startServer(name: string, kind: Kind, config: object, join?: Member): Promise<Member> {
    const role = join === undefined ? { bootstrap: true, retry_join: [] } : { retry_join: [join.address] };
    const server = cluster.add({ name, kind, server: true, config: { ...role, ...config } });
    server.start();
    await waitForStatus(server, '/v1/acl/tokens');
    return server;
  }

  async function waitForStatus(server: Member, path: string): Promise<void> {
    await waitUntil(
      () => `${path} on ${server.logTail}`,
      async () => (await server.request('GET', path, { headers }).catch(() => undefined))?.status === 200,
      timeoutMs,
    );
  }

  function login(server: Member, sub: string): Promise<HttpResponse> {
    const BearerToken = credentials.signJwt(JSON.stringify({ sub, nbf: 1, exp: 4_000_000_000 }));
    return server.request('POST', '/v1/acl/login', { body: { AuthMethod: 'm', BearerToken } });
  }

  /**
   * Registers the service `web` on the server with the token, and returns the HTTP status. The server authorizes the
   * request with its own copy of the token.
   */
  async function register(server: Member, { SecretID }: Token): Promise<number> {
    const options = { body: { Name: 'web' }, headers: { 'X-Consul-Token': SecretID } };
    return (await server.request('PUT', '/v1/agent/service/register', options)).status;
  }

  async function expectOlderFieldsOnly(consul: Member): Promise<void> {
    await waitForStatus(consul, `/v1/acl/token/${tokenWithIdentity.AccessorID}?stale`);
    await waitUntil(
      'a service identity to work',
      async () => (await register(consul, tokenWithIdentity)) === 200,
      timeoutMs,
    );
    for (const token of tokens) {
      await waitForStatus(consul, `/v1/acl/token/${token.AccessorID}?stale`);
      expect(await register(consul, token)).toBe(403);
    }
    for (const { Kind, Name } of entriesWithProxySettings) {
      expect(await consul.get(`/v1/config/${Kind}/${Name}?stale`, { headers })).toMatchObject({ Kind, Name });
    }
    const resolver = await consul.get('/v1/config/service-resolver/web?stale', { headers });
    expect(resolver).toMatchObject({ ConnectTimeout: '1s' });
    expect(resolver).not.toHaveProperty('RequestTimeout');
  }

  beforeAll(async () => {
    credentials = await createCredentials();
    const config = {
      primary_datacenter: 'dc1',
      acl: primaryAcl,
      performance: { raft_multiplier: 5 },
      autopilot: { server_stabilization_time: '1s' },
    };
    cluster = new Cluster({ network: new Network(), consul: needs!.consul, config });
    portolan = await startServer('portolan', 'portolan', {});

    const put = <T>(path: string, body: object): Promise<T> => portolan.put<T>(path, body, { headers });
    for (const entry of entriesWithProxySettings) await put('/v1/config', entry);
    await put('/v1/acl/role', { Name: 'web', TemplatedPolicies });
    await put('/v1/acl/policy', { Name: 'restricted', Rules: 'service "web" { policy = "deny" }' });
    const Config = { JWTValidationPubKeys: [credentials.publicKey], ClaimMappings: { sub: 'name' } };
    await put('/v1/acl/auth-method', { Name: 'm', Type: 'jwt', Config });
    for (const rule of [
      {
        Selector: 'value.name == web',
        BindType: 'templated-policy',
        BindName: 'builtin/service',
        BindVars: { Name: 'web' },
      },
      { Selector: 'value.name != web', BindType: 'service', BindName: 'web' },
      { Selector: 'value.name == restricted', BindType: 'policy', BindName: 'restricted' },
    ]) {
      await put('/v1/acl/binding-rule', { AuthMethod: 'm', ...rule });
    }
    tokens = [
      await put<Token>('/v1/acl/token', { TemplatedPolicies }),
      await put<Token>('/v1/acl/token', { Roles: [{ Name: 'web' }] }),
      JSON.parse((await login(portolan, 'web')).text) as Token,
    ];
    tokenWithIdentity = JSON.parse((await login(portolan, 'other')).text) as Token;
  }, timeoutMs);
  afterAll(() => cluster?.close());

  test('a voting Consul server applies records with newer fields, and grants no permissions for templated policies', async () => {
    const follower = await startServer('follower', 'consul', {}, portolan);
    await waitUntil(
      'two voters',
      async () => {
        const { text } = await portolan.request('GET', '/v1/operator/raft/configuration?stale', { headers });
        return text.match(/"Voter":true/g)?.length === 2;
      },
      timeoutMs,
    );
    // With two voters, a write is committed only after the Consul server has accepted all earlier entries.
    await waitUntil(
      'a write',
      () => follower.put<boolean>('/v1/kv/mixed', '1', { headers }).catch(() => false),
      timeoutMs,
    );
    for (const token of tokens) expect(await register(portolan, token)).toBe(200);
    await expectOlderFieldsOnly(follower);
  });

  test('Consul restores a Portolan snapshot, and rejects logins that match a binding rule with a newer bind type', async () => {
    const consul = await startServer('restored', 'consul', {});
    const snapshot = await fetch(`http://${portolan.address}:${ports.http}/v1/snapshot?stale`, { headers });
    const body = new Uint8Array(await snapshot.arrayBuffer());
    expect(await consul.request('PUT', '/v1/snapshot', { body, headers, timeoutMs })).toMatchObject({ status: 200 });
    await expectOlderFieldsOnly(consul);
    expect((await login(consul, 'other')).status).toBe(200);
    // These logins must fail, because they match binding rules of a type that Consul does not know. Skipping such a
    // rule would be unsafe: the user `restricted` would get a service identity, but not the policy that denies it
    // access.
    for (const name of ['web', 'restricted']) {
      expect((await login(consul, name)).text).toContain('unknown binding rule bind type');
    }
  });

  test('if the default ACL policy is allow and the cluster has a Consul server, a token with templated policies cannot be created', async () => {
    const config = { datacenter: 'dc2', primary_datacenter: 'dc2', acl: { ...primaryAcl, default_policy: 'allow' } };
    const leader = await startServer('allowing', 'portolan', config);
    const create = (): Promise<HttpResponse> =>
      leader.request('PUT', '/v1/acl/token', { body: { TemplatedPolicies }, headers });
    expect((await create()).status).toBe(200);
    await startServer('joining', 'consul', config, leader);
    expect((await create()).text).toContain('the server joining runs Consul 1.8.7, which ignores their restrictions');
  });
});
