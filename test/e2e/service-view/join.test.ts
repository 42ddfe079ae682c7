/** Tests a client agent in the first seconds after it has joined a server. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

/** How long the server is suspended, in ms. It is below the 2 s for which a registration waits for the servers. */
const suspensionMs = 300;

test('a registration directly after the join waits until it is in the catalog', async () => {
  const server = await TestAgent.start();
  onTestFinished(() => server.close());
  const client = await TestAgent.create({ mode: 'client' });
  onTestFinished(() => client.close());
  client.launch();
  await waitUntil('the first sync to fail', () => client.log.includes('failed to sync remote state'));
  await waitUntil('the join', async () => {
    const response = await client.put(`/v1/agent/join/127.0.0.1:${server.ports.serf_lan}`).catch(() => undefined);
    return response?.status === 200;
  });
  await waitUntil('the client to know the server', () => client.log.includes('adding server'));

  process.kill(server.pid!, 'SIGSTOP');
  const registered = client.put('/v1/agent/service/register', { Name: 'web' });
  const first = await Promise.race([registered.then(() => 'response'), sleep(suspensionMs, 'resumption')]);
  process.kill(server.pid!, 'SIGCONT');
  expect([first, (await registered).status]).toEqual(['resumption', 200]);
});
