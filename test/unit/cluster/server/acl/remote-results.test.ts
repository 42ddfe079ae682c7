import { expect, test, vi } from 'vitest';
import { AclResolver, permissionDenied } from '../../../../../src/cluster/server/acl/resolver.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('a secondary datacenter does not keep a long token as a cache key', async () => {
  const resolver = new AclResolver({
    settings: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false },
    datacenter: 'dc2',
    store: new StateStore(),
    clock: new VirtualClock(),
    remoteTokens: () => ({ resolveToken: () => Promise.reject(permissionDenied()), accessorOf: async () => '' }),
  });
  const secret = 'x'.repeat(10_000);

  const set = vi.spyOn(Map.prototype, 'set');
  await resolver.prefetch(secret);
  const keys = set.mock.calls.map(([key]): unknown => key);
  set.mockRestore();

  expect(keys.includes(secret)).toBe(false);
  expect(() => resolver.resolve(secret)).toThrow('Permission denied');
});
