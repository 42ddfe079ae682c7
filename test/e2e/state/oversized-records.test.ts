// Earlier releases and Consul have no field limits. The records that they stored above the limits must stay writable.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { appendToLog, command } from '../support/raft-log.ts';

const longName = 'n'.repeat(5000);
const longText = 't'.repeat(70_000);
const manyTags = Array.from({ length: 4100 }, (_, index) => `tag-${index}`);
const node = { Node: 'old', Address: '10.0.0.1' };
const service = { ID: 'web', Service: 'web', Tags: manyTags };
const check = { Node: 'old', CheckID: longName, Name: 'long', Status: 'passing' };
const queryId = '11111111-2222-3333-4444-555555555555';
const query = { ID: queryId, Name: longName, Service: { Service: 'web' } };
const fileCheck = { id: 'from-file', name: 'from-file', ttl: '1h', notes: longText };

let agent: TestAgent;

beforeAll(async () => {
  const config = { node_name: 'local' };
  agent = await TestAgent.start({ config });
  await agent.stop('SIGTERM');
  const localCheck = { Node: 'local', CheckID: 'from-file', Name: 'from-file', Status: 'critical', Notes: longText };
  await appendToLog(agent.dataDir, [
    command('Register', { ...node, Service: service, Check: check }),
    command('Register', { Node: 'local', Address: '127.0.0.1', SkipNodeUpdate: true, Check: localCheck }),
    command('KVS', { Op: 'set', DirEnt: { Key: longText } }),
    command('PreparedQuery', { Op: 'create', Query: query }),
  ]);
  agent.configure({ ...config, checks: [fileCheck, { ...fileCheck, id: 'new' }] });
  await agent.start();
}, 120_000);
afterAll(() => agent?.close());

test.each([
  ['a service', '/v1/catalog/register', { ...node, Service: { ...service, Tags: [...manyTags, 'more'] } }],
  ['a check', '/v1/catalog/register', { ...node, Check: { ...check, Status: 'critical' } }],
  [
    'a check with the tags of its service',
    '/v1/catalog/register',
    { ...node, Check: { Name: 'a', ServiceID: 'web', ServiceTags: manyTags } },
  ],
  ['a service in a transaction', '/v1/txn', [{ Service: { Verb: 'set', Node: 'old', Service: service } }]],
  ['a key', `/v1/kv/${longText}`, 'value'],
  ['a prepared query', `/v1/query/${queryId}`, query],
])('%s above the limits can be updated', async (_, path, body) => {
  expect(await agent.put(path, body)).toMatchObject({ status: 200 });
});

test('the update of an oversized record does not exempt the other operations of its transaction', async () => {
  const set = (Key: string): object => ({ KV: { Verb: 'set', Key } });
  expect((await agent.put('/v1/txn', [set(longText), set(`${longText}2`)])).text).toContain('Field limit exceeded');
});

test('a local check above the limits can be registered again, and its status reaches the catalog', async () => {
  const definition = { ID: 'from-file', Name: 'from-file', TTL: '2h', Notes: longText };
  expect((await agent.put('/v1/agent/check/register', definition)).status).toBe(200);
  await agent.put('/v1/agent/check/warn/from-file');
  await waitUntil('the status', async () => (await agent.get('/v1/health/state/warning')).text.includes('from-file'));
});

test('a registration that the servers reject is a problem until it is removed', async () => {
  const problems = async (): Promise<string> => (await agent.get('/v1/agent/problems')).text;
  await waitUntil('the problem', async () => /registration_blocked.*Field limit exceeded/s.test(await problems()));
  await agent.put('/v1/agent/check/deregister/new');
  await waitUntil('the end of the problem', async () => !(await problems()).includes('registration_blocked'));
});

test('a service with 140 KB of tags is registered, and leaves DNS when its check fails', async () => {
  const Tags = Array.from({ length: 140 }, (_, index) => String(index).padEnd(1000, 't'));
  const definition = { Name: 'tagged', Tags, Check: { TTL: '1h', Status: 'passing' } };
  expect((await agent.put('/v1/agent/service/register', definition)).status).toBe(200);
  const responseCode = async (): Promise<number> => (await agent.dns('tagged.service.consul', 'A')).flags! & 0xf;
  await waitUntil('the service', async () => (await responseCode()) === 0);
  await agent.put('/v1/agent/check/fail/service:tagged');
  await waitUntil('NXDOMAIN', async () => (await responseCode()) === 3);
});
