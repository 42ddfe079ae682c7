// Tests `/v1/agent/timeline`: filtering, blocking and authorization.
import { afterEach, expect, test } from 'vitest';
import type { AgentAcl, TimelineApi } from '../../../../src/http/index.ts';
import { ChangeIndex } from '../../../../src/base/lib/index.ts';
import { start, stopAll } from '../harness.ts';

afterEach(stopAll);

function timeline() {
  const changes = new ChangeIndex();
  const filters: unknown[] = [];
  const api: TimelineApi = {
    get index() {
      return changes.index;
    },
    changed: (index, signal) => changes.changed(index, signal),
    read: (filter) => {
      filters.push(filter);
      return [{ at: 5, kind: 'started', container: 'web' }] as never;
    },
  };
  return { api, changes, filters };
}

test('the endpoint filters events by time and container', async () => {
  const { api, filters } = timeline();
  const { get } = await start({}, {}, { timeline: api });
  const { status, body } = await get('/v1/agent/timeline?container=web&since=1000');
  expect([status, JSON.parse(body)]).toEqual([200, { events: [{ at: 5, kind: 'started', container: 'web' }] }]);
  expect(filters).toEqual([{ since: 1000, container: 'web', withChecks: false, withPauses: false }]);
  expect((await get('/v1/agent/timeline?since=yesterday')).status).toBe(400);
});

test('a request with the current index blocks until the next event', async () => {
  const { api, changes } = timeline();
  const { get } = await start({}, {}, { timeline: api });
  const index = (await get('/v1/agent/timeline')).headers['X-Consul-Index']!;
  const next = get(`/v1/agent/timeline?index=${index}`);
  const early = await Promise.race([next, get('/v1/agent/services').then(() => 'still waiting')]);
  expect(early).toBe('still waiting');
  changes.increment();
  expect(Number((await next).headers['X-Consul-Index'])).toBeGreaterThan(Number(index));
});

test('the endpoint requires agent:read', async () => {
  const { api } = timeline();
  const acl = {
    enabled: true,
    defaultToken: () => '',
    resolve: async () => ({ may: () => false, maySingle: () => false }),
  } as unknown as AgentAcl;
  const { get } = await start({}, {}, { timeline: api, acl });
  expect((await get('/v1/agent/timeline')).status).toBe(403);
});

test.each([true, false])('the maintenance mode of the node is listed only with node:read (%s)', async (mayReadNode) => {
  const events = [{ at: 5, kind: 'maintenance-started', service: '', check: 'Node Maintenance Mode' }];
  const may = (permission: string): boolean => mayReadNode || permission !== 'node:read';
  const acl = {
    enabled: true,
    defaultToken: () => '',
    resolve: async () => ({ may, maySingle: may }),
  } as unknown as AgentAcl;
  const { get } = await start({}, {}, { timeline: { ...timeline().api, read: () => events as never }, acl });
  expect(JSON.parse((await get('/v1/agent/timeline')).body)).toEqual({ events: mayReadNode ? events : [] });
});
