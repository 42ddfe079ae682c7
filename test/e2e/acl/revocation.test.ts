/**
 * Tests that a token that is deleted or loses a permission gets no more data from blocking queries, caches and streams.
 */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestAgent, type TestResponse } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import {
  createTokenWithRules,
  manage,
  managementToken,
  primaryAcl,
  type TestToken,
  waitForAcls,
} from '../../helpers/agents/acl.ts';
import { connectRpc } from '../support/rpc.ts';

const baseRules = 'node_prefix "" { policy = "read" }';
const rules = `${baseRules}
  service_prefix "" { policy = "write" } key_prefix "" { policy = "read" } event_prefix "" { policy = "read" }
  agent_prefix "" { policy = "write" } query_prefix "" { policy = "read" } acl = "write"`;

let server: TestAgent;
let client: TestAgent;
let serial = 0;

beforeAll(async () => {
  const shared = {
    dns_config: { use_cache: true },
    telemetry: { prometheus_retention_time: '1h', disable_hostname: true },
  };
  server = await TestAgent.start({ config: { ...shared, acl: primaryAcl, connect: { enabled: true } } });
  const acl = { ...primaryAcl, tokens: { agent: managementToken }, token_ttl: '1ms', policy_ttl: '1ms' };
  const retry_join = [`127.0.0.1:${server.ports.serf_lan}`];
  client = await TestAgent.start({ mode: 'client', config: { ...shared, acl, retry_join } });
  await waitForAcls(server);
  await manage(server, 'PUT', '/v1/catalog/register', { Node: 'n', Address: '10.0.0.1', Service: { Service: 'db' } });
  await manage(server, 'POST', '/v1/query', { Name: 'db', Service: { Service: 'db' } });
  await waitUntil('the CA', async () => (await server.get('/v1/connect/ca/roots')).text.includes('BEGIN'));
});
afterAll(() => Promise.all([client?.close(), server?.close()]));

async function blockingQueries(): Promise<number> {
  const { text } = await server.get('/v1/agent/metrics?format=prometheus', managementToken);
  return Number(/^consul_rpc_queries_blocking (\d+)/m.exec(text)?.[1] ?? 0);
}

/** Starts a blocking query, and returns once the server's metrics show that the query is waiting there. */
async function blockOnServer<T>(start: () => Promise<T>): Promise<{ result: Promise<T> }> {
  const before = await blockingQueries();
  const result = start();
  await waitUntil('the query to block', async () => (await blockingQueries()) > before);
  return { result };
}

/**
 * Starts a query that blocks in the agent, and returns once the agent has authorized it. The agent gives no signal for
 * that, so this function waits until two later requests with the same token have completed.
 */
async function blockOnAgent(
  agent: TestAgent,
  path: string,
  token: TestToken,
): Promise<{ result: Promise<TestResponse> }> {
  const result = agent.get(path, token.secret);
  await agent.get('/v1/agent/self', token.secret);
  await agent.get('/v1/agent/self', token.secret);
  return { result };
}

const indexOf = (response: TestResponse): string => String(response.headers['x-consul-index']);

describe.each([
  ['deleted', (token: TestToken) => token.delete()],
  ['restricted', (token: TestToken) => token.setRules(baseRules)],
])('after a token is %s', (_, revoke) => {
  // This test uses the client, because only the client has a short token TTL.
  test('a cached prepared query returns no instances after its stored token is revoked', async () => {
    const stored = await createTokenWithRules(server, rules);
    const caller = await createTokenWithRules(server, baseRules);
    const Name = `stored-${serial++}`;
    await manage(server, 'POST', '/v1/query', { Name, Token: stored.secret, Service: { Service: 'db' } });
    await manage(client, 'PUT', '/v1/agent/token/dns', { Token: caller.secret });
    const overHttp = async () =>
      (await client.get(`/v1/query/${Name}/execute?cached`, caller.secret)).text.includes('10.0.0.1');
    const overDns = async () => (await client.dns(`${Name}.query.consul`, 'A')).answers?.length === 1;
    expect([await overHttp(), await overDns()]).toEqual([true, true]);
    await revoke(stored);
    await waitUntil('the HTTP result to expire', async () => !(await overHttp()));
    await waitUntil('the DNS result to expire', async () => !(await overDns()));
  });

  describe.each(['server', 'client'])('on a %s', (role) => {
    const agent = (): TestAgent => (role === 'server' ? server : client);

    test('a blocking query whose token was revoked is denied after the next write, and does not return the new value', async () => {
      const token = await createTokenWithRules(server, rules);
      await manage(server, 'PUT', '/v1/kv/a', 'old');
      const index = indexOf(await agent().get('/v1/kv/a', token.secret));
      const { result } = await blockOnServer(() => agent().get(`/v1/kv/a?raw&index=${index}`, token.secret));
      await revoke(token);
      await manage(server, 'PUT', '/v1/kv/a', 'new');
      expect((await result).status).toBe(403);
    });

    test.each([
      ['/v1/health/service/db?cached', '10.0.0.1'],
      ['/v1/catalog/service/db?cached', '10.0.0.1'],
      ['/v1/catalog/services?cached', '"db"'],
      ['/v1/query/db/execute?cached', '10.0.0.1'],
      ['/v1/discovery-chain/db?cached', 'StartNode'],
      ['/v1/agent/connect/ca/leaf/db', 'PRIVATE KEY'],
    ])('a revoked token gets no cached response from %s', async (path, content) => {
      const token = await createTokenWithRules(server, rules);
      await agent().get(path, token.secret);
      const hit = await agent().get(path, token.secret);
      expect(hit.headers['x-cache']).toBe('HIT');
      expect(hit.text).toContain(content);
      await revoke(token);
      expect((await agent().get(path, token.secret)).text).not.toContain(content);
    });

    test('a blocking query that times out returns no cached response after its token is revoked', async () => {
      const path = '/v1/health/service/db?cached';
      // On a slow machine the query can time out before the revocation. The test then repeats with a longer wait time.
      for (let waitMs = 1000; ; waitMs *= 2) {
        const token = await createTokenWithRules(server, rules);
        const index = indexOf(await agent().get(path, token.secret));
        const startedMs = performance.now();
        const { result } = await blockOnAgent(agent(), `${path}&index=${index}&wait=${waitMs}ms`, token);
        await revoke(token);
        const isRevokedInTime = performance.now() - startedMs < waitMs * 0.9;
        const { text } = await result;
        if (isRevokedInTime) return expect(text).not.toContain('10.0.0.1');
      }
    });

    test('cached DNS records are not returned after the DNS token is revoked', async () => {
      const token = await createTokenWithRules(server, rules);
      await manage(agent(), 'PUT', '/v1/agent/token/dns', { Token: token.secret });
      expect((await agent().dns('db.service.consul', 'A')).answers).toHaveLength(1);
      await revoke(token);
      expect((await agent().dns('db.service.consul', 'A')).answers).toEqual([]);
    });

    test('queries that block in the agent return no data after their token is revoked', async () => {
      const token = await createTokenWithRules(server, rules);
      const Name = `local-${serial++}`;
      await manage(agent(), 'PUT', '/v1/agent/service/register', { Name });
      const { headers } = await agent().get(`/v1/agent/service/${Name}`, token.secret);
      const timelineIndex = indexOf(await agent().get('/v1/agent/timeline', token.secret));
      const service = await blockOnAgent(
        agent(),
        `/v1/agent/service/${Name}?hash=${String(headers['x-consul-contenthash'])}`,
        token,
      );
      const timeline = await blockOnAgent(agent(), `/v1/agent/timeline?index=${timelineIndex}`, token);
      const events = await blockOnAgent(agent(), `/v1/event/list?name=${Name}&index=1`, token);
      await revoke(token);
      await manage(agent(), 'PUT', '/v1/agent/service/register', { Name, Port: 1 });
      await manage(agent(), 'PUT', '/v1/agent/service/register', { Name: `${Name}-other` });
      await manage(agent(), 'PUT', `/v1/event/fire/${Name}`);
      expect((await service.result).status).toBe(403);
      expect((await timeline.result).status).toBe(403);
      expect((await events.result).text).not.toContain(Name);
    });

    test('revoking the token ends its open log stream before another line is sent', async () => {
      const token = await createTokenWithRules(server, rules);
      const path = `/v1/agent/monitor?loglevel=debug&token=${token.secret}`;
      const outgoing = request({ host: '127.0.0.1', port: agent().ports.http, path, agent: false }).end();
      const [stream] = (await once(outgoing, 'response')) as [IncomingMessage];
      let log = '';
      stream.on('data', (chunk: Buffer) => (log += chunk.toString())).on('error', () => undefined);
      await agent().get('/v1/kv/before-revocation');
      await waitUntil('a log line', () => log.includes('before-revocation'));
      await revoke(token);
      await agent().get('/v1/kv/after-revocation');
      await waitUntil('the end of the stream', () => stream.destroyed || log.includes('after-revocation'));
      expect(log).not.toContain('after-revocation');
    });
  });

  test('a check update is denied if its token is revoked while the request body is still being sent', async () => {
    const token = await createTokenWithRules(server, rules);
    const Name = `ttl-${serial++}`;
    await manage(server, 'PUT', '/v1/agent/service/register', { Name, Check: { TTL: '1h' } });
    const path = `/v1/agent/check/update/service:${Name}?token=${token.secret}`;
    const outgoing = request({ host: '127.0.0.1', port: server.ports.http, method: 'PUT', path, agent: false });
    const responded = once(outgoing, 'response');
    outgoing.write('{"Status":');
    await server.get('/v1/agent/self', token.secret);
    await revoke(token);
    outgoing.end('"passing"}');
    const [response] = (await responded) as [IncomingMessage];
    expect(response.resume().statusCode).toBe(403);
  });

  test('a blocking ACL.TokenBatchRead fails and returns no token secrets after its token is revoked', async () => {
    const token = await createTokenWithRules(server, rules);
    const rpc = connectRpc(server);
    const { AccessorID } = await manage<{ AccessorID: string }>(server, 'GET', '/v1/acl/token/self');
    const read = { Token: token.secret, AccessorIDs: [AccessorID] };
    try {
      const { Index } = (await rpc.call('ACL.TokenBatchRead', read)) as { Index: number };
      const { result } = await blockOnServer(() =>
        rpc.call('ACL.TokenBatchRead', { ...read, MinQueryIndex: Index }).then(JSON.stringify, String),
      );
      await revoke(token);
      await createTokenWithRules(server, '');
      expect(await result).toMatch(/Permission denied|ACL not found/);
    } finally {
      rpc.close();
    }
  });
});

test('a blocking query on a local service is denied if the service ID is re-registered with a name that the token may not read', async () => {
  const token = await createTokenWithRules(server, 'service "mine" { policy = "read" }');
  await manage(server, 'PUT', '/v1/agent/service/register', { ID: 'shared', Name: 'mine' });
  const { headers } = await server.get('/v1/agent/service/shared', token.secret);
  const path = `/v1/agent/service/shared?hash=${String(headers['x-consul-contenthash'])}`;
  const { result } = await blockOnAgent(server, path, token);
  await manage(server, 'PUT', '/v1/agent/service/register', { ID: 'shared', Name: 'theirs' });
  expect((await result).status).toBe(403);
});
