import { describe, expect, test } from 'vitest';
import type { RegisteredService } from '../../../../../src/host/registrator/index.ts';
import { BackendCache } from '../../../../../src/host/registrator/reconcile/backend-cache.ts';
import { idOf, map } from '../../../../helpers/components/registrator.ts';

const [service] = map({ publish: { '80': ['8080'] } }).services;
const definition = service!.definition;
const engines = new Set(['ENGINE']);
const registered: RegisteredService = {
  id: definition.id,
  name: definition.name,
  address: definition.address!,
  port: definition.port!,
  tags: definition.tags!,
  meta: definition.meta!,
  checks: new Map(),
};

describe('the backend cache', () => {
  test('a list response does not overwrite cached writes that were made while the list request was in flight', async () => {
    const cache = new BackendCache();
    await cache.refresh(async () => {
      cache.registered(definition);
      return new Map();
    });
    expect(cache.isUpToDate(service!)).toBe(true);
    await cache.refresh(async () => {
      cache.deregistered(definition.id);
      return new Map([[definition.id, registered]]);
    });
    expect(cache.get(definition.id)).toBeUndefined();
    expect(cache.ownedBy(idOf('w1'), engines)).toEqual([]);
  });

  test('a registration whose response was lost is tracked as belonging to its container, but not as up to date', () => {
    const cache = new BackendCache();
    cache.recordUncertain(definition);
    expect(cache.isUpToDate(service!)).toBe(false);
    expect(cache.ownedBy(idOf('w1'), engines)).toEqual([definition.id]);
  });

  test.each([
    ['name', { name: 'other' }],
    ['address', { address: '1.1.1.1' }],
    ['port', { port: 1 }],
    ['tags', { tags: ['x'] }],
    ['meta', { meta: { ...registered.meta, extra: '1' } }],
    ['digest', { meta: { ...registered.meta, 'portolan-digest': 'x' } }],
  ])('a service is not up to date if the backend has a different %s', async (_, change) => {
    const cache = new BackendCache();
    await cache.refresh(async () => new Map([[registered.id, registered]]));
    expect(cache.isUpToDate(service!)).toBe(true);
    await cache.refresh(async () => new Map([[registered.id, { ...registered, ...change }]]));
    expect(cache.isUpToDate(service!)).toBe(false);
  });
});
