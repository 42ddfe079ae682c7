import { beforeEach, expect, test } from 'vitest';
import { CacheGeneration, type Generation } from '../../../../../src/base/lib/index.ts';

let isEnabled: boolean;
let localReads: 'all' | 'stale' | 'none';
let cacheGeneration: CacheGeneration;

beforeEach(() => {
  isEnabled = true;
  localReads = 'all';
  cacheGeneration = new CacheGeneration({
    isEnabled: () => isEnabled,
    canServeReads: (allowStale) => localReads === 'all' || (allowStale && localReads === 'stale'),
  });
});

const generations = (): readonly (Generation | undefined)[] => [
  cacheGeneration.ofCluster(false),
  cacheGeneration.ofCluster(true),
  cacheGeneration.ofAgent(),
];

test.each([
  ['clusterChanged', [true, true, false]],
  ['agentChanged', [false, false, true]],
  ['allChanged', [true, true, true]],
] as const)('%s invalidates only the cached responses that depend on that change', (change, isNew) => {
  const before = generations();
  expect(before.map((generation) => generation?.isCurrent())).toEqual([true, true, true]);
  cacheGeneration[change]();
  expect(before.map((generation) => !generation?.isCurrent())).toEqual(isNew);
});

test('a read is not cacheable if this server cannot serve it from local state', () => {
  localReads = 'stale';
  expect(generations().map((generation) => generation !== undefined)).toEqual([false, true, true]);
  localReads = 'none';
  expect(generations().map((generation) => generation !== undefined)).toEqual([false, false, true]);
});

test('no response is cacheable while caching is disabled', () => {
  isEnabled = false;
  expect(generations()).toEqual([undefined, undefined, undefined]);
});

test('cached responses are invalidated when ACLs change, and nothing is cached while the ACL state is unknown', () => {
  let aclGeneration: number | undefined = 1;
  cacheGeneration = new CacheGeneration({
    isEnabled: () => isEnabled,
    canServeReads: () => true,
    aclGeneration: () => aclGeneration,
  });
  const before = generations();
  aclGeneration = 2;
  expect(before.map((generation) => !generation?.isCurrent())).toEqual([true, true, true]);
  aclGeneration = undefined;
  expect(generations()).toEqual([undefined, undefined, undefined]);
});

test('the cached responses for a service are invalidated by a change of that service, but not by other writes', () => {
  let isUnchanged = true;
  cacheGeneration = new CacheGeneration({
    isEnabled: () => true,
    canServeReads: () => localReads === 'all',
    ofStoredService: (service) => (service === 'web' ? { isCurrent: () => isUnchanged } : undefined),
  });
  const [web, untracked] = ['web', 'other'].map((name) =>
    cacheGeneration.ofService(name, { allowStale: false, usesIndex: true }),
  );
  cacheGeneration.clusterChanged();
  expect([web?.isCurrent(), untracked?.isCurrent()]).toEqual([true, false]);
  localReads = 'none';
  expect(web?.isCurrent()).toBe(false);
  localReads = 'all';
  isUnchanged = false;
  expect(web?.isCurrent()).toBe(false);
});
