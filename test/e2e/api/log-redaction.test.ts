// Tests that the redaction of secrets in the log neither fails nor stalls on text that comes from API callers.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { manage, primaryAcl, waitForAcls } from '../../helpers/agents/acl.ts';

/** In a serialized log line, the end of this text looks like the JSON key of a secret. */
const output = 'missing "Token":';
let agent: TestAgent;

beforeAll(async () => {
  agent = await TestAgent.start({ mode: 'dev', config: { acl: primaryAcl, log_level: 'debug' } });
  await waitForAcls(agent);
});
afterAll(() => agent?.close());

test('a TTL check accepts an output that ends like the JSON key of a secret', async () => {
  await manage(agent, 'PUT', '/v1/agent/check/register', { Name: 'ttl', TTL: '1h', Status: 'passing' });
  await manage(agent, 'PUT', '/v1/agent/check/update/ttl', { Status: 'critical', Output: output });
  expect(await manage(agent, 'GET', '/v1/agent/checks')).toHaveProperty('ttl.Output', output);
});

test('the failure of an HTTP check is logged although its output ends like the JSON key of a secret', async () => {
  const target = createServer((_, response) => response.writeHead(500).end(output));
  onTestFinished(() => void target.close());
  await once(target.listen(0, '127.0.0.1'), 'listening');
  const HTTP = `http://127.0.0.1:${(target.address() as AddressInfo).port}/`;
  await manage(agent, 'PUT', '/v1/agent/check/register', { Name: 'http', HTTP, Interval: '1s', Status: 'passing' });
  await expect.poll(() => agent.log, { timeout: 30_000 }).toMatch(/check=http .*missing/);
});

// With a quadratic algorithm, the redaction of this path would take minutes and exceed the test timeout.
test('a denied request for a long key that starts with "secret/" is logged promptly', async () => {
  expect((await agent.get(`/v1/kv/secret/${'a'.repeat(500_000)}`)).status).toBe(403);
  await waitUntil('the log line', () => agent.log.includes('/v1/kv/secret/'));
});

test('a URL password that contains a slash reaches neither the output of a check nor the log', async () => {
  await manage(agent, 'PUT', '/v1/agent/check/register', { Name: 'slash', TTL: '1h', Status: 'passing' });
  const Output = 'cannot connect to postgres://app:k3J/9xQ@db/x';
  await manage(agent, 'PUT', '/v1/agent/check/update/slash', { Status: 'critical', Output });
  const checks = await manage(agent, 'GET', '/v1/agent/checks');
  expect(checks).toHaveProperty('slash.Output', 'cannot connect to postgres://app:xxxxx@db/x');
  await agent.get('/v1/kv/denied?api_key=9xQ&db_pass=9xQ');
  await waitUntil('the log line', () => agent.log.includes('/v1/kv/denied'));
  expect(agent.log).not.toContain('9xQ');
});
