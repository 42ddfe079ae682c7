import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';
import { shell } from './commands/command-process.ts';

let server: TestAgent;
let client: TestAgent;

beforeAll(async () => {
  server = await TestAgent.start();
  client = await TestAgent.start({ mode: 'client', config: { retry_join: [`127.0.0.1:${server.ports.serf_lan}`] } });
});
afterAll(() => Promise.all([client?.close(), server?.close()]));

test('a service that is registered on a client resolves on the server', async () => {
  const service = { Name: 'web', Address: '127.0.0.7', Port: 80 };
  expect((await client.put('/v1/agent/service/register', service)).status).toBe(200);
  const record = await waitUntil(
    'the A record',
    async () => (await server.dns('web.service.consul', 'A')).answers?.[0],
  );
  expect(record).toMatchObject({ data: '127.0.0.7' });
});

// A lazily loaded part of the bundle has its own error classes, so only the built program shows this fault.
test('members reports an invalid filter without a stack trace', async () => {
  const { code, stderr } = await shell(server, '$PORTOLAN members -filter=Name').result();
  expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringMatching(/^Error in -filter: .*\n$/) });
});

test('an acknowledged write survives kill -9 of the server', async () => {
  expect((await client.put('/v1/kv/greeting', 'hello')).json).toBe(true);
  await server.restart();
  expect((await server.get('/v1/kv/greeting?raw')).text).toBe('hello');
});
