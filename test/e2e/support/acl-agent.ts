/** Starts agents whose ACLs deny by default, and creates tokens on them. */
import { randomUUID } from 'node:crypto';
import { TestAgent, type TestAgentOptions } from '../../helpers/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

export const managementToken = '5f0c7a52-3c1e-4b7d-9a60-2d8e41b7c9f3';

export function aclConfig(nodeName: string, tokens: object = {}): object {
  const all = { master: managementToken, agent: managementToken, ...tokens };
  return { node_name: nodeName, acl: { enabled: true, default_policy: 'deny', tokens: all } };
}

/** Resolves when the management token works and the leader has registered the node. */
export async function startAclAgent(nodeName: string, mode: TestAgentOptions['mode'] = 'dev'): Promise<TestAgent> {
  const agent = await TestAgent.start({ mode, config: aclConfig(nodeName) });
  await waitUntil('the consul service', async () => {
    const { text } = await agent.get('/v1/health/service/consul', managementToken);
    return text.includes('serfHealth');
  });
  return agent;
}

export interface Token {
  readonly SecretID: string;
  readonly AccessorID: string;
}

export async function createToken(agent: TestAgent, rules: string): Promise<Token> {
  const Name = randomUUID();
  await agent.put('/v1/acl/policy', { Name, Rules: rules }, managementToken);
  const response = await agent.put('/v1/acl/token', { Policies: [{ Name }] }, managementToken);
  if (response.status !== 200) throw new Error(`cannot create a token: ${response.text}`);
  return response.json as Token;
}
