import { expect, onTestFinished, test } from 'vitest';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

test('a service that is deregistered and registered again during a sync loses its old checks in the catalog', async () => {
  const server = await TestAgent.start();
  onTestFinished(() => server.close());
  const retry_join = [`127.0.0.1:${server.ports.serf_lan}`];
  // The service is in the configuration, so its appearance in the catalog shows that the first full sync has run.
  const service = { name: 'web', check: { id: 'old', ttl: '1h' } };
  const client = await TestAgent.start({ mode: 'client', config: { retry_join, service } });
  onTestFinished(() => client.close());
  const register = (Name: string, CheckID: string) =>
    client.put('/v1/agent/service/register', { Name, Check: { CheckID, TTL: '1h' } });
  const catalogCheckIds = async (): Promise<string> =>
    ((await server.get('/v1/health/checks/web')).json as HealthCheck[]).map(({ CheckID }) => CheckID).join();
  const isLocal = async (id: string): Promise<boolean> => (await client.get(`/v1/agent/service/${id}`)).status === 200;
  await waitUntil('the old check', async () => (await catalogCheckIds()) === 'old');

  // While the server is suspended, the sync of the other service cannot finish. The next sync gets both changes of web.
  process.kill(server.pid!, 'SIGSTOP');
  await register('other', 'other');
  // The client delays each response while it waits for the sync, so the test waits for the local state instead.
  const responses = [client.put('/v1/agent/service/deregister/web')];
  await waitUntil('the local deregistration of web', async () => !(await isLocal('web')));
  responses.push(register('web', 'new'));
  await waitUntil('the local registration of web', () => isLocal('web'));
  process.kill(server.pid!, 'SIGCONT');
  await Promise.all(responses);

  await waitUntil('the new check', async () => (await catalogCheckIds()).includes('new'));
  // A later registration shows that the sync has ended. Waiting any longer would let a full sync repair the catalog.
  await register('later', 'later');
  await waitUntil('the next sync', async () => (await server.get('/v1/catalog/services')).text.includes('later'));
  expect(await catalogCheckIds()).toBe('new');
});
