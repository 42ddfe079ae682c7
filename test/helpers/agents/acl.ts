/** Provides the ACL configuration of test agents, and creates policies and tokens on them. */
import { randomUUID } from 'node:crypto';
import type { TestAgent } from './test-agent.ts';
import { waitUntil } from '../wait.ts';

export const managementToken = 'a1f3c0de-0000-4000-8000-00000000beef';
export const denyByDefault = { enabled: true, default_policy: 'deny' } as const;
/** The `acl` block of an agent in the primary datacenter. The management token is also the agent token. */
export const primaryAcl = { ...denyByDefault, tokens: { master: managementToken, agent: managementToken } } as const;

/** Sends a request with the management token and returns the JSON body. @throws Error unless the status is 200. */
export async function manage<T = unknown>(agent: TestAgent, method: string, path: string, body?: unknown): Promise<T> {
  const response = await agent.request(method, path, body, managementToken);
  if (response.status !== 200) throw new Error(`${method} ${path}: ${response.status} ${response.text}`);
  return response.json as T;
}

export async function waitForStatus(agent: TestAgent, path: string, token: string, status: number): Promise<void> {
  await waitUntil(
    () => `status ${status} of ${path}\n${agent.log}`,
    async () => (await agent.get(path, token).catch(() => undefined))?.status === status,
  );
}

export async function waitForAcls(agent: TestAgent): Promise<void> {
  await waitForStatus(agent, '/v1/acl/tokens', managementToken, 200);
}

export interface Token {
  readonly AccessorID: string;
  readonly SecretID: string;
}

export async function createPolicy(agent: TestAgent, Rules: string): Promise<{ readonly ID: string }> {
  const { ID } = await manage<{ ID: string }>(agent, 'PUT', '/v1/acl/policy', { Name: randomUUID(), Rules });
  return { ID };
}

export function createToken(agent: TestAgent, fields: object): Promise<Token> {
  return manage(agent, 'PUT', '/v1/acl/token', fields);
}

export interface TestToken {
  readonly secret: string;
  delete(): Promise<unknown>;
  setRules(rules: string): Promise<unknown>;
}

/** Creates a token with a policy of its own. */
export async function createTokenWithRules(agent: TestAgent, rules: string): Promise<TestToken> {
  const Name = randomUUID();
  const { ID } = await manage<{ ID: string }>(agent, 'PUT', '/v1/acl/policy', { Name, Rules: rules });
  const token = await createToken(agent, { Policies: [{ ID }] });
  return {
    secret: token.SecretID,
    delete: () => manage(agent, 'DELETE', `/v1/acl/token/${token.AccessorID}`),
    setRules: (Rules) => manage(agent, 'PUT', `/v1/acl/policy/${ID}`, { Name, Rules }),
  };
}
