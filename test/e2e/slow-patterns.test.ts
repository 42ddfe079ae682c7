import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';

const token = 'management-token';
let agent: TestAgent;

beforeAll(async () => {
  const acl = { enabled: true, default_policy: 'allow', tokens: { master: token } };
  agent = await TestAgent.start({ mode: 'dev', config: { acl }, nodeArgs: ['--max-old-space-size=96'] });
});
afterAll(() => agent?.close());

// With a quadratic algorithm, parsing this host would take minutes and exceed the test timeout.
test('a Kubernetes host with many slashes is rejected promptly', async () => {
  const method = { Name: 'k', Type: 'kubernetes', Config: { Host: `${'/'.repeat(900_000)}x`, CACert: 'none' } };
  expect((await agent.put('/v1/acl/auth-method', method, token)).text).toContain('kubernetes ca cert');
});

test('many different filters with large regular expressions do not exhaust memory through the filter cache', async () => {
  const terms = Array.from({ length: 25 }, () => 'Node matches "[a-z]{999}"').join(' or ');
  for (let n = 0; n < 100; n++) {
    const filter = encodeURIComponent(`Node == "${n}" or ${terms}`);
    expect((await agent.get(`/v1/catalog/nodes?filter=${filter}`)).status).toBe(200);
  }
});

// If each empty group were expanded, compiling this pattern would take minutes and exceed the test timeout.
test('a filter with nested repetitions of empty groups is refused promptly', async () => {
  const pattern = `${'('.repeat(13)}${'()'.repeat(1900)}){1000}${')+'.repeat(12)}^no-such-node$`;
  const response = await agent.get(`/v1/catalog/nodes?filter=${encodeURIComponent(`Node matches "${pattern}"`)}`);
  expect([response.status, response.text]).toEqual([500, expect.stringContaining('expression too large')]);
});

test('a query template whose pattern is too large to compile is not created', async () => {
  const Template = { Type: 'name_prefix_match', Regexp: `(?i)${String.raw`[B-\x{1E942}]`.repeat(290)}` };
  const response = await agent.request('POST', '/v1/query', { Name: 'q', Template, Service: { Service: 'web' } });
  expect(response.text).toContain('Invalid prepared query: Bad Regexp: error parsing regexp: expression too large');
  expect((await agent.get('/v1/query')).json).toEqual([]);
});

// Each output is within the limit for one record, so only the measured CPU time can end this filter.
test('a filter that is slow on every check is refused', async () => {
  const Checks = Array.from({ length: 400 }, (_, n) => ({
    Name: `check-${n}`,
    Output: (BigInt(n + 1000) ** 190n).toString(2),
  }));
  await agent.put('/v1/catalog/register', { Node: 'slow', Address: '192.0.2.1', Checks }, token);
  const filtered = (pattern: string) =>
    agent.get(`/v1/health/node/slow?filter=${encodeURIComponent(`Output matches "${pattern}"`)}`);
  expect((await filtered('1.{900}x')).text).toContain('too expensive');
  expect((await filtered('^1[01]+$')).json).toHaveLength(400);
});
