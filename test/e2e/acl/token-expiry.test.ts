import { expect, onTestFinished, test } from 'vitest';
import { waitUntil } from '../../helpers/wait.ts';
import { aclConfig } from '../support/acl-agent.ts';
import { manage, waitForAcls } from '../../helpers/agents/acl.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';

/** Makes SIGUSR2 advance the agent's wall clock by the shortest lifetime that a token may have, which is one minute. */
const clockJump = `const now = Date.now; process.on('SIGUSR2', () => { Date.now = () => now() + 60_000; });`;

test('an expired token gets no cached response and no leaf certificate', async () => {
  const nodeArgs = [`--import=data:text/javascript,${encodeURIComponent(clockJump)}`];
  const agent = await TestAgent.start({ mode: 'dev', config: aclConfig('agent'), nodeArgs });
  onTestFinished(() => agent.close());
  await waitForAcls(agent);
  await manage(agent, 'PUT', '/v1/catalog/register', { Node: 'n', Address: '192.0.2.1', Service: { Service: 'db' } });
  await waitUntil('the CA', async () => (await agent.get('/v1/connect/ca/roots')).text.includes('BEGIN'));
  const token = { ServiceIdentities: [{ ServiceName: 'db' }], ExpirationTTL: '1m' };
  const { SecretID } = await manage<{ SecretID: string }>(agent, 'PUT', '/v1/acl/token', token);
  const paths = ['/v1/health/service/db?cached', '/v1/agent/connect/ca/leaf/db'];
  const readAll = () => Promise.all(paths.map((path) => agent.get(path, SecretID)));
  await readAll();
  expect(await readAll()).toMatchObject(paths.map(() => ({ status: 200, headers: { 'x-cache': 'HIT' } })));

  process.kill(agent.pid!, 'SIGUSR2');
  const isExpired = async (): Promise<boolean> => (await agent.get('/v1/acl/token/self', SecretID)).status === 403;
  await waitUntil('the token to expire', isExpired);
  expect((await readAll()).map(({ status }) => status)).toEqual([403, 403]);
});
