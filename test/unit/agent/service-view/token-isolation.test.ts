// Tests the rules that keep stored results from a token that may not read them.
import { expect, test, vi } from 'vitest';
import { readableReply } from '../../../../src/agent/service-view/dns-fallback-cache.ts';
import { mayReadInstance, TokenPermissionCache } from '../../../../src/agent/service-view/token-permission-cache.ts';
import { CallError } from '../../../../src/base/model/index.ts';
import { Authorizer } from '../../../../src/cluster/server/index.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const ttlMs = 30_000;
const readable = (resource: 'node' | 'service', name: string) =>
  ({ resource, name, match: 'exact', access: 'read' }) as const;
const authorizer = new Authorizer(
  [{ names: [readable('node', 'n1'), readable('service', 'web')], singles: {} }],
  'deny',
);

async function cacheWithToken(lifetimeMs = Infinity) {
  const clock = new VirtualClock();
  const expiresAtMs = clock.wallMs() + lifetimeMs;
  const resolve = vi.fn(async () => ({ authorizer, expiresAtMs }));
  const cache = new TokenPermissionCache({ resolve, clock });
  const onChange = vi.fn();
  await cache.check('secret');
  cache.onChange(onChange);
  return { clock, resolve, cache, onChange };
}

test('permissions belong to one token, and end when it expires or a server rejects it', async () => {
  const { clock, cache } = await cacheWithToken(1000);
  expect([cache.of('secret'), cache.of('other'), cache.of('')]).toEqual([authorizer, undefined, undefined]);
  await clock.advance(1000);
  expect(cache.of('secret')).toBeUndefined();

  const lasting = await cacheWithToken();
  lasting.cache.forget('secret');
  expect([lasting.cache.of('secret'), lasting.onChange.mock.calls]).toEqual([undefined, [['secret', true]]]);
});

test.each([
  ['ACL not found', undefined],
  ['No cluster leader', authorizer],
])('after the TTL, the error "%s" decides whether a token keeps its permissions', async (message, kept) => {
  const { clock, resolve, cache, onChange } = await cacheWithToken();
  resolve.mockRejectedValue(new CallError(message));
  await clock.advance(ttlMs);
  void cache.check('secret');
  await clock.advance(1);
  expect([cache.of('secret'), onChange.mock.calls.length]).toEqual([kept, kept === undefined ? 1 : 0]);
});

test('an instance needs the permissions for both its node and its service', () => {
  const pairs = [
    ['n1', 'web'],
    ['n2', 'web'],
    ['n1', 'db'],
  ] as const;
  expect(pairs.map(([node, service]) => mayReadInstance(authorizer, node, service))).toEqual([true, false, false]);
});

test.each([
  [{ Nodes: [{ Node: 'n1' }, { Node: 'n2' }] }, { Nodes: [{ Node: 'n1' }] }],
  [{ NodeServices: { Node: { Node: 'n2' } } }, { NodeServices: null }],
  [{ ServiceNodes: [{ Node: 'n1', ServiceName: 'db' }] }, { ServiceNodes: [] }],
  [{ Nodes: [{ Checks: [] }] }, { Nodes: [] }],
])('the stored DNS result %j is reduced to %j', (reply, expected) => {
  expect(readableReply(reply as never, authorizer, () => [])).toEqual(expected);
});
