// @schedule light
import { expect, onTestFinished, test } from 'vitest';
import { waitUntil } from '../../helpers/wait.ts';
import { startAclAgent } from '../support/acl-agent.ts';
import { manage } from '../../helpers/agents/acl.ts';

/** The test waits for the shortest lifetime that a token may have, which is one minute. The agent is idle meanwhile. */
const timeoutMs = 180_000;

test('an expired token gets no cached response and no leaf certificate', { timeout: timeoutMs }, async () => {
  const agent = await startAclAgent('agent');
  onTestFinished(() => agent.close());
  await manage(agent, 'PUT', '/v1/catalog/register', { Node: 'n', Address: '192.0.2.1', Service: { Service: 'db' } });
  await waitUntil('the CA', async () => (await agent.get('/v1/connect/ca/roots')).text.includes('BEGIN'));
  const token = { ServiceIdentities: [{ ServiceName: 'db' }], ExpirationTTL: '1m' };
  const { SecretID } = await manage<{ SecretID: string }>(agent, 'PUT', '/v1/acl/token', token);
  const paths = ['/v1/health/service/db?cached', '/v1/agent/connect/ca/leaf/db'];
  const readAll = () => Promise.all(paths.map((path) => agent.get(path, SecretID)));
  await readAll();
  expect(await readAll()).toMatchObject(paths.map(() => ({ status: 200, headers: { 'x-cache': 'HIT' } })));

  const isExpired = async (): Promise<boolean> => (await agent.get('/v1/acl/token/self', SecretID)).status === 403;
  await waitUntil('the token to expire', isExpired, timeoutMs);
  expect((await readAll()).map(({ status }) => status)).toEqual([403, 403]);
});
