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

  test('a service is not up to date if it lacks a check, or an API client has changed a tag or a metadata value', async () => {
    const labels = { SERVICE_TAGS: 'a,b', SERVICE_TEAM: 'shop', SERVICE_CHECK_TCP: 'true' };
    const [desired] = map({ publish: { '80': ['8080'] }, labels }).services;
    const cache = new BackendCache();
    cache.registered(desired!.definition);
    const written = cache.get(desired!.id)!;
    const isUpToDate = async (change: Partial<RegisteredService>, enableTagOverride = false): Promise<boolean> => {
      await cache.refresh(async () => new Map([[written.id, { ...written, ...change }]]));
      return cache.isUpToDate({ ...desired!, definition: { ...desired!.definition, enableTagOverride } });
    };
    const { team: _, ...withoutTeam } = written.meta;
    expect(await isUpToDate({})).toBe(true);
    expect(await isUpToDate({ tags: ['c'] }, true)).toBe(true);
    for (const tags of [['a'], ['a', 'c']]) expect(await isUpToDate({ tags })).toBe(false);
    for (const meta of [withoutTeam, { ...withoutTeam, team: 'blog' }]) expect(await isUpToDate({ meta })).toBe(false);
    expect(await isUpToDate({ checks: new Map() })).toBe(false);
  });

  test('a service that another owner has replaced no longer belongs to its container, even in an older list', async () => {
    const cache = new BackendCache();
    cache.registered(definition);
    await cache.refresh(async () => {
      cache.recordForeign({ ...registered, meta: {} });
      expect(cache.owners(engines)).toEqual([]);
      return new Map([[definition.id, registered]]);
    });
    expect(cache.owners(engines)).toEqual([]);
  });

  test('a container keeps its other services when one is deregistered, and owns none for another engine', () => {
    const cache = new BackendCache();
    for (const id of ['old', 'new']) cache.registered({ ...definition, id });
    cache.deregistered('old');
    expect([cache.ownedBy(idOf('w1'), engines), cache.owners(new Set(['OTHER']))]).toEqual([['new'], []]);
  });

  test('a write that ends after a list response has dropped its service leaves no entry', () => {
    const cache = new BackendCache();
    cache.recordCheckUpdate('gone', 'service:gone:health', 'passing', '');
    cache.invalidate('gone');
    cache.deregistered('gone');
    expect([...cache.all()]).toEqual([]);
  });
});
