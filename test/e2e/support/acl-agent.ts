/** Starts agents whose ACLs deny by default, for tests of registrations. */
import { TestAgent, type TestAgentOptions } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { managementToken, primaryAcl } from '../../helpers/agents/acl.ts';

export function aclConfig(nodeName: string, tokens: object = {}): object {
  return { node_name: nodeName, acl: { ...primaryAcl, tokens: { ...primaryAcl.tokens, ...tokens } } };
}

/** Resolves when the management token works and the leader has registered the node. */
export async function startAclAgent(
  nodeName: string,
  mode: TestAgentOptions['mode'] = 'dev',
  config: object = {},
): Promise<TestAgent> {
  const agent = await TestAgent.start({ mode, config: { ...aclConfig(nodeName), ...config } });
  await waitUntil('the consul service', async () => {
    const { text } = await agent.get('/v1/health/service/consul', managementToken);
    return text.includes('serfHealth');
  });
  return agent;
}
