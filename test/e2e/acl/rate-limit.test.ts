// A client agent asks the servers about every unknown token, and these requests count towards its RPC rate limit.
import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { startAclAgent } from '../support/acl-agent.ts';
import { managementToken, primaryAcl } from '../../helpers/agents/acl.ts';

test('an exhausted RPC rate limit does not apply the down policy to unknown tokens', async () => {
  const server = await startAclAgent('server', 'server');
  onTestFinished(() => server.close());
  const acl = { ...primaryAcl, down_policy: 'allow', tokens: { agent: managementToken } };
  const client = await TestAgent.start({
    mode: 'client',
    config: { acl, limits: { rpc_rate: 2, rpc_max_burst: 10 }, retry_join: [`127.0.0.1:${server.ports.serf_lan}`] },
  });
  onTestFinished(() => client.close());
  const statusWithUnknownToken = async (): Promise<number> => (await client.get('/v1/agent/self', randomUUID())).status;
  await waitUntil('the server to reject a token', async () => (await statusWithUnknownToken()) === 403);

  const statuses = await Promise.all(Array.from({ length: 50 }, statusWithUnknownToken));
  expect(statuses).toContain(429);
  expect(statuses.filter((status) => status !== 403 && status !== 429)).toEqual([]);
});
