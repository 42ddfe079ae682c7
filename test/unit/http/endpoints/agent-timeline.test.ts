// Tests `/v1/agent/timeline`: filtering, blocking and authorization.
import { afterEach, expect, test } from 'vitest';
import type { AgentAcl, TimelineDoor } from '../../../../src/http/index.ts';
import { Changes } from '../../../../src/lib/index.ts';
import { start, stopAll } from '../harness.ts';

afterEach(stopAll);

function timeline() {
  const changes = new Changes();
  const asked: unknown[] = [];
  const door: TimelineDoor = {
    get index() {
      return changes.index;
    },
    changed: (index, signal) => changes.after(index, signal),
    read: (filter) => {
      asked.push(filter);
      return [{ at: 5, kind: 'started', container: 'web' }] as never;
    },
  };
  return { door, changes, asked };
}

test('filters events by time and container', async () => {
  const { door, asked } = timeline();
  const { get } = await start({}, {}, { timeline: door });
  const { status, body } = await get('/v1/agent/timeline?container=web&since=1000');
  expect([status, JSON.parse(body)]).toEqual([200, { events: [{ at: 5, kind: 'started', container: 'web' }] }]);
  expect(asked).toEqual([{ since: 1000, container: 'web' }]);
  expect((await get('/v1/agent/timeline?since=yesterday')).status).toBe(400);
});

test('a request with the current index blocks until the next event', async () => {
  const { door, changes } = timeline();
  const { get } = await start({}, {}, { timeline: door });
  const index = (await get('/v1/agent/timeline')).headers['X-Consul-Index']!;
  const next = get(`/v1/agent/timeline?index=${index}`);
  const early = await Promise.race([next, get('/v1/agent/services').then(() => 'still waiting')]);
  expect(early).toBe('still waiting');
  changes.rise();
  expect(Number((await next).headers['X-Consul-Index'])).toBeGreaterThan(Number(index));
});

test('requires agent:read', async () => {
  const { door } = timeline();
  const acl = {
    enabled: true,
    defaultToken: () => '',
    resolve: async () => ({ may: () => false, maySingle: () => false }),
  } as unknown as AgentAcl;
  const { get } = await start({}, {}, { timeline: door, acl });
  expect((await get('/v1/agent/timeline')).status).toBe(403);
});
