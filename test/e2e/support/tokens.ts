/** Creates ACL records on a test agent. */
import { randomUUID } from 'node:crypto';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

export const managementSecret = '7f0c1d52-3c5e-4a53-9d0e-5b1f6a2c8e01';
export const denyByDefault = { enabled: true, default_policy: 'deny' } as const;
/** The `acl` block of a server in the primary datacenter. */
export const primaryAcl = { ...denyByDefault, tokens: { master: managementSecret, agent: managementSecret } } as const;

export interface Token {
  readonly AccessorID: string;
  readonly SecretID: string;
}

/** Sends a request with the management token and returns the JSON body. Throws unless the status is 200. */
export async function manage<T>(agent: TestAgent, method: string, path: string, body?: unknown): Promise<T> {
  const response = await agent.request(method, path, body, managementSecret);
  if (response.status !== 200) throw new Error(`${method} ${path}: ${response.status} ${response.text}`);
  return response.json as T;
}

export async function createPolicy(agent: TestAgent, Rules: string): Promise<{ readonly ID: string }> {
  const { ID } = await manage<{ ID: string }>(agent, 'PUT', '/v1/acl/policy', { Name: randomUUID(), Rules });
  return { ID };
}

export function createToken(agent: TestAgent, fields: object): Promise<Token> {
  return manage(agent, 'PUT', '/v1/acl/token', fields);
}

export async function waitForStatus(agent: TestAgent, path: string, token: string, status: number): Promise<void> {
  await waitUntil(
    () => `status ${status} of ${path}\n${agent.log}`,
    async () => (await agent.get(path, token).catch(() => undefined))?.status === status,
  );
}
