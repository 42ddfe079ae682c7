/** ACL setup for end-to-end tests. */
import { randomUUID } from 'node:crypto';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

export const managementToken = 'a1f3c0de-0000-4000-8000-00000000beef';

export const denyByDefault = {
  enabled: true,
  default_policy: 'deny',
  tokens: { master: managementToken, agent: managementToken },
};

/** Sends a request with the management token and returns the JSON body. @throws Error unless the status is 200. */
export async function manage<T = unknown>(agent: TestAgent, method: string, path: string, body?: unknown): Promise<T> {
  const response = await agent.request(method, path, body, managementToken);
  if (response.status !== 200) throw new Error(`${method} ${path}: ${response.status} ${response.text}`);
  return response.json as T;
}

export async function waitForAcls(agent: TestAgent): Promise<void> {
  await waitUntil(
    'the management token',
    async () => (await agent.get('/v1/acl/tokens', managementToken)).status === 200,
  );
}

export interface TestToken {
  readonly secret: string;
  delete(): Promise<unknown>;
  setRules(rules: string): Promise<unknown>;
}

/** Creates a token with a policy of its own. */
export async function createToken(agent: TestAgent, rules: string): Promise<TestToken> {
  const Name = randomUUID();
  const { ID } = await manage<{ ID: string }>(agent, 'PUT', '/v1/acl/policy', { Name, Rules: rules });
  const token = await manage<{ AccessorID: string; SecretID: string }>(agent, 'PUT', '/v1/acl/token', {
    Policies: [{ ID }],
  });
  return {
    secret: token.SecretID,
    delete: () => manage(agent, 'DELETE', `/v1/acl/token/${token.AccessorID}`),
    setRules: (Rules) => manage(agent, 'PUT', `/v1/acl/policy/${ID}`, { Name, Rules }),
  };
}
