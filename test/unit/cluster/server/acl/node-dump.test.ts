import { expect, test, vi } from 'vitest';
import { runSync } from '../../../../../src/base/lib/index.ts';
import type { NodeInfo } from '../../../../../src/base/model/index.ts';
import { filterNodeDump } from '../../../../../src/cluster/server/acl/enforcement/read-filters.ts';
import { Authorizer } from '../../../../../src/cluster/server/acl/policy/authorizer.ts';

const node = (Node: string, ...services: string[]) =>
  ({
    Node,
    Services: services.map((Service) => ({ Service })),
    Checks: services.map((ServiceName) => ({ Node, ServiceName })),
  }) as unknown as NodeInfo;

test('a node dump without the denied nodes and services is cached as a whole, not per node', () => {
  const names = (['node', 'service'] as const).map(
    (resource) => ({ resource, match: 'exact', name: 'secret', access: 'deny' }) as const,
  );
  const authorizer = new Authorizer([{ names, singles: {} }], 'allow');
  const filterCached = vi.spyOn(authorizer, 'filterCached');
  const dump = [node('a', 'web'), node('b', 'secret', 'web'), node('secret', 'web')];
  const seen = runSync(filterNodeDump(authorizer, dump));
  expect(seen).toEqual([node('a', 'web'), node('b', 'web')]);
  expect(seen[0]).toBe(dump[0]);
  expect(filterCached).toHaveBeenCalledOnce();
});
