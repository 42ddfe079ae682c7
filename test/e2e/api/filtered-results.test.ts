/** Tests the header that reports results hidden by ACLs, and `filter` on the list of services. */
import { Agent, get } from 'node:http';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { createTokenWithRules, manage, managementToken } from '../../helpers/agents/acl.ts';
import {
  createObjects,
  registerInstance,
  type ServerAndClient,
  startServerAndClient,
  waitForNames,
} from './fixture.ts';

const header = 'x-consul-results-filtered-by-acls';
const resources = ['node', 'service', 'key', 'session', 'query', 'event'];

let agents: ServerAndClient;
/** This token can read everything whose name starts with `open`. */
let limited: string;

beforeAll(async () => {
  agents = await startServerAndClient();
  const rules = resources.map((resource) => `${resource}_prefix "open" { policy = "read" }`).join('\n');
  limited = (await createTokenWithRules(agents.server, rules)).secret;
  const names = ['open', 'secret'];
  await createObjects(agents, names);
  await waitForNames(agents.server, '/v1/internal/federation-states/mesh-gateways', names);
}, 120_000);
afterAll(() => Promise.all([agents.server.close(), agents.client.close()]));

const filteredLists = [
  '/v1/agent/checks',
  '/v1/agent/members',
  '/v1/agent/services',
  '/v1/catalog/connect/open',
  '/v1/catalog/gateway-services/open-gateway',
  '/v1/catalog/node-services/open',
  '/v1/catalog/node-services/secret',
  '/v1/catalog/node/open',
  '/v1/catalog/node/secret',
  '/v1/catalog/nodes',
  '/v1/catalog/service/open',
  '/v1/catalog/service/open?cached',
  '/v1/catalog/services',
  '/v1/catalog/services?cached',
  '/v1/catalog/services?filter=ServiceName==open',
  '/v1/config/service-defaults',
  '/v1/config/service-intentions',
  '/v1/connect/intentions',
  '/v1/coordinate/nodes',
  '/v1/event/list',
  '/v1/health/checks/open',
  '/v1/health/connect/open',
  '/v1/health/ingress/open',
  '/v1/health/node/open',
  '/v1/health/service/open',
  '/v1/health/service/open?cached',
  '/v1/health/service/open?passing&stale',
  '/v1/health/service/open?index=1',
  '/v1/health/service/secret',
  '/v1/health/state/any',
  '/v1/internal/federation-states/mesh-gateways',
  '/v1/internal/ui/gateway-services-nodes/open-gateway',
  '/v1/internal/ui/node/open',
  '/v1/internal/ui/nodes',
  '/v1/internal/ui/services',
  '/v1/internal/ui/summary',
  '/v1/kv/?keys',
  '/v1/kv/?recurse',
  '/v1/kv/secret?recurse',
  '/v1/query',
  '/v1/query/open/execute',
  '/v1/session/list',
  '/v1/session/node/secret',
];

/**
 * Sends a request on a keep-alive connection and returns the X-Consul-Results-Filtered-By-ACLs header. Only on such a
 * connection may the agent serve a cached or shared response.
 */
function headerOnKeepAlive(agent: TestAgent, path: string, token: string): Promise<unknown> {
  const pool = new Agent({ keepAlive: true });
  return new Promise((resolve, reject) => {
    const options = { port: agent.ports.http, path, agent: pool, headers: { 'X-Consul-Token': token } };
    get({ host: '127.0.0.1', ...options }, (response) => resolve(response.headers[header])).on('error', reject);
  }).finally(() => pool.destroy());
}

describe.each(['server', 'client'] as const)('on a %s', (kind) => {
  test.each(filteredLists)(
    '%s sets the filtered-by-ACLs header only for a non-anonymous token that cannot read every result',
    async (path) => {
      const flags = [];
      for (const token of [limited, managementToken, undefined, 'anonymous', limited]) {
        flags.push((await agents[kind].get(path, token)).headers[header]);
      }
      expect(flags).toEqual(['true', undefined, undefined, undefined, 'true']);
    },
  );

  test('a read-only transaction sets the filtered-by-ACLs header if ACLs hide some of its results', async () => {
    const ops = [{ KV: { Verb: 'get-tree', Key: 'secret' } }];
    expect((await agents[kind].put('/v1/txn', ops, limited)).headers[header]).toBe('true');
    expect((await agents[kind].put('/v1/txn', ops, managementToken)).headers[header]).toBeUndefined();
  });

  test('the filtered-by-ACLs header is absent if the token can read every result', async () => {
    for (const path of ['/v1/kv/open?recurse', '/v1/session/node/open', '/v1/event/list?name=open']) {
      expect((await agents[kind].get(path, limited)).headers[header]).toBeUndefined();
    }
  });

  test('the filtered-by-ACLs header does not reveal whether a hidden record matches the filter', async () => {
    for (const node of ['secret', 'absent']) {
      const { json, headers } = await agents[kind].get(`/v1/catalog/nodes?filter=Node==${node}`, limited);
      expect([json, headers[header]]).toEqual([[], 'true']);
    }
  });

  test('cached responses and coalesced blocking queries keep the filtered-by-ACLs header', async () => {
    const agent = agents[kind];
    const path = '/v1/health/service/open';
    for (let round = 0; round < 5; round++) expect(await headerOnKeepAlive(agent, path, limited)).toBe('true');
    const index = String((await agent.get(path, limited)).headers['x-consul-index']);
    const waiting = Array.from({ length: 5 }, () => headerOnKeepAlive(agent, `${path}?index=${index}`, limited));
    await registerInstance(agent, `secret-${kind}`, 'open');
    expect(await Promise.all(waiting)).toEqual(Array.from(waiting, () => 'true'));
  });

  describe('filter on /v1/catalog/services', () => {
    const pathOf = (filter: string): string => `/v1/catalog/services?filter=${encodeURIComponent(filter)}`;

    test.each(['', '&cached', '&stale'])(
      'the service list contains only the names and tags of instances that match the filter (%s)',
      async (mode) => {
        const { json } = await agents[kind].get(pathOf('"on-secret" in ServiceTags') + mode, managementToken);
        expect(json).toEqual({ open: ['on-secret'] });
      },
    );

    test('the filter cannot match an instance that the token may not read', async () => {
      expect((await agents[kind].get(pathOf('"on-secret" in ServiceTags'), limited)).json).toEqual({});
    });

    test('an invalid filter is rejected', async () => {
      const { status, text } = await agents[kind].get(pathOf('Bogus == 1'), managementToken);
      expect([status, text]).toEqual([500, expect.stringContaining('Selector "Bogus" is not valid')]);
    });

    test('a blocking query returns when a change of node metadata makes a service match', async () => {
      const agent = agents[kind];
      const path = pathOf(`NodeMeta.rack == ${kind}`);
      await registerInstance(agent, `rack-${kind}`, 'racked');
      const before = await agent.get(path, managementToken);
      expect(before.json).toEqual({});
      let index = String(before.headers['x-consul-index']);
      const matched = waitUntil('the service to match', async () => {
        const { text, headers } = await agent.get(`${path}&index=${index}`, managementToken);
        index = String(headers['x-consul-index']);
        return text.includes('racked');
      });
      const node = { Node: `rack-${kind}`, Address: '10.0.0.1', NodeMeta: { rack: kind } };
      await manage(agent, 'PUT', '/v1/catalog/register', node);
      expect(await matched).toBe(true);
    });
  });
});
