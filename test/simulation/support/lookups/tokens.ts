// The ACL settings and tokens of the simulated lookups.
import { emptyPolicy, emptyToken } from '../../../../src/base/model/index.ts';
import type { ServerCluster } from '../server-cluster.ts';

export interface Tokens {
  readonly management: string;
  /** It may read all services and nodes. */
  readonly reader: string;
  /** It may write all nodes, and the service `app`. */
  readonly host: string;
}

export const noTokens: Tokens = { management: '', reader: '', host: '' };
export const aclTokens: Tokens = {
  management: '5ec2e7a0-0000-4000-8000-000000000001',
  reader: '5ec2e7a0-0000-4000-8000-000000000002',
  host: '5ec2e7a0-0000-4000-8000-000000000003',
};

const ttlsMs = { tokenTtlMs: 30_000, roleTtlMs: 30_000, policyTtlMs: 30_000 };
const denyByDefault = { enabled: true, defaultPolicy: 'deny' } as const;
export const serverAcl = {
  ...denyByDefault,
  keyListPolicy: false,
  masterToken: aclTokens.management,
  remote: { ...denyByDefault, ...ttlsMs, downPolicy: 'extend-cache' },
} as const;

export function aclConfig(tokens: Tokens): string {
  return tokens === noTokens ? '' : 'acl { enabled = true default_policy = "deny" }';
}

export async function createTokens(cluster: ServerCluster): Promise<void> {
  const rules = {
    reader: 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }',
    host: 'node_prefix "" { policy = "write" } service_prefix "" { policy = "read" } service "app" { policy = "write" }',
  };
  const leader = cluster.leader!;
  const Token = aclTokens.management;
  for (const Name of ['reader', 'host'] as const) {
    const Policy = { ...emptyPolicy, Name, Rules: rules[Name] };
    const { ID } = await cluster.call(leader, 'ACL.PolicySet', { Token, Policy });
    const ACLToken = { ...emptyToken, SecretID: aclTokens[Name], Policies: [{ ID, Name: '' }] };
    await cluster.call(leader, 'ACL.TokenSet', { Token, Create: true, ACLToken });
  }
}
