// Compares the ACL endpoints of Portolan and Consul 1.8.7 in a secondary datacenter, with and without token
// replication.
import { generateKeyPairSync } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../../helpers/agents/cluster-kind.ts';
import { Cluster, type Kind, type Member } from '../../helpers/agents/cluster.ts';
import { Network } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';

const needs = clusterPrerequisites('interop: ACLs of a secondary datacenter');
const master = '5b7c6a4e-6a7b-4b0e-9f59-0d3b4f3f6d01';
const anonymous = '00000000-0000-0000-0000-000000000002';
const unknown = '10000000-0000-0000-0000-000000000002';

const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const method = {
  Name: 'jwt',
  Type: 'jwt',
  Config: { JWTValidationPubKeys: [publicKey.export({ type: 'spki', format: 'pem' })], BoundIssuer: 'x' },
  MaxTokenTTL: '5m',
};

interface Step {
  readonly call: string;
  readonly body?: object;
  readonly token?: string;
}

/** The steps run in order and may depend on earlier writes. `NAME` is replaced by the secondary's name. */
const steps: readonly Step[] = [
  { call: 'PUT /v1/acl/token', body: { Local: true, Description: 'local' } },
  { call: 'PUT /v1/acl/token', body: { Description: 'global' } },
  { call: 'PUT /v1/acl/policy', body: { Name: 'NAME' } },
  { call: 'PUT /v1/acl/policy?dc=nowhere', body: { Name: 'NAME-nowhere' } },
  { call: 'PUT /v1/acl/role', body: { Name: 'NAME' } },
  { call: `GET /v1/acl/token/${anonymous}` },
  { call: 'GET /v1/acl/token/self' },
  { call: `PUT /v1/acl/token/${anonymous}/clone`, body: {} },
  { call: `PUT /v1/acl/token/${unknown}/clone`, body: {} },
  { call: `DELETE /v1/acl/token/${unknown}` },
  { call: `DELETE /v1/acl/token/${anonymous}` },
  { call: 'PUT /v1/acl/bootstrap' },
  { call: 'GET /v1/acl/auth-methods' },
  { call: 'GET /v1/acl/auth-method/none' },
  { call: 'PUT /v1/acl/auth-method', body: method },
  { call: 'PUT /v1/acl/auth-method', body: { ...method, Name: 'global', TokenLocality: 'global' } },
  { call: 'PUT /v1/acl/binding-rule', body: { AuthMethod: 'jwt', BindType: 'service', BindName: 'web' } },
  { call: `DELETE /v1/acl/binding-rule/${unknown}` },
  { call: 'DELETE /v1/acl/auth-method/none' },
  { call: 'POST /v1/acl/login', body: { AuthMethod: 'none', BearerToken: 'x' }, token: '' },
  { call: 'POST /v1/acl/logout' },
  { call: 'GET /v1/acl/policy/name/global-management' },
  { call: 'GET /v1/acl/list' },
  { call: 'GET /v1/acl/replication' },
  { call: 'GET /v1/kv/k', token: unknown },
];

describe.runIf(needs)('a secondary datacenter', () => {
  let cluster: Cluster;

  const add = (datacenter: string, kind: Kind, more: object): Member =>
    cluster.add({
      name: datacenter,
      kind,
      server: true,
      config: { datacenter, primary_datacenter: 'main', bootstrap_expect: 1, retry_join: [], ...more },
    });
  const acl = { enabled: true, default_policy: 'deny' };

  beforeAll(async () => {
    cluster = new Cluster({ network: new Network(), consul: needs!.consul });
    const main = add('main', 'consul', { acl: { ...acl, tokens: { master, default: master } } });
    const branches = (['consul', 'portolan'] as const).flatMap((kind) =>
      [true, false].map((enable_token_replication) =>
        add(`${kind}-${enable_token_replication ? 'tokens' : 'policies'}`, kind, {
          acl: { ...acl, enable_token_replication, tokens: { replication: master, default: master } },
          retry_join_wan: [main.address],
          retry_interval_wan: '1s',
        }),
      ),
    );
    await cluster.startAll([main]);
    await Promise.all(branches.map((branch) => cluster.startAll([branch])));
    await Promise.all(branches.map(ready));
  });
  afterAll(() => cluster?.close());

  test.each(['tokens', 'policies'])('the ACL endpoints respond as in Consul when %s are replicated', async (copies) => {
    const transcripts = await Promise.all(
      ['consul', 'portolan'].map(async (kind) => {
        const branch = cluster.member(`${kind}-${copies}`);
        const responses: string[] = [];
        for (const step of steps) responses.push(`${step.call}: ${await runStep(branch, step)}`);
        return responses;
      }),
    );
    expect(transcripts[1]).toEqual(transcripts[0]);
  });
});

/** Waits until the first round of replication is complete. */
async function ready(branch: Member): Promise<void> {
  await waitUntil(
    () => `${branch.name} to replicate ACLs\n${branch.logTail}`,
    async () => {
      const status = await branch.get<{
        ReplicationType: string;
        ReplicatedIndex: number;
        ReplicatedTokenIndex: number;
      }>('/v1/acl/replication');
      // Also check for a policy, because a Consul server can report a replicated index before it has any policy.
      if ((await branch.request('GET', '/v1/acl/policy/name/global-management')).status !== 200) return false;
      return status.ReplicatedIndex > 0 && (status.ReplicationType === 'policies' || status.ReplicatedTokenIndex > 0);
    },
  );
}

/** Returns the status and body of a response, without values that differ between runs. */
async function runStep(branch: Member, { call, body, token }: Step): Promise<string> {
  const [verb = '', path = ''] = call.split(' ');
  const { status, text } = await branch.request(verb, path, {
    ...(body === undefined ? {} : { body: JSON.stringify(body).replaceAll('NAME', branch.name) }),
    headers: token === undefined ? {} : { 'X-Consul-Token': token },
  });
  const plain = text
    .replaceAll(branch.name, 'NAME')
    .replaceAll(/(?!0{8})[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}/g, 'UUID')
    .replaceAll(/2\d{3}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    // Mask the last error, because the first replication attempt may fail if the datacenters have not joined yet.
    .replace(/"LastError":"[^"]*"/, '"LastError":…')
    .replaceAll(/"(\w*Index|Hash)":("[^"]*"|\d+)/g, '"$1":…');
  return `${status} ${plain.trim()}`;
}
