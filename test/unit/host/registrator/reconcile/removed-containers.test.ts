// Tests that the registrator's memory does not grow with the containers that a host has had.
import { getEventListeners } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { fieldsOf } from '../../../../../src/base/lib/index.ts';
import { WaitingHost } from './simulated-host.ts';

/** Returns a function that counts the maps with an entry for a container. It sees the maps that are written from now on. */
function watchMaps(): (container: string) => number {
  const spies = [vi.spyOn(Map.prototype, 'set'), vi.spyOn(Map.prototype, 'getOrInsert')];
  for (const spy of spies) onTestFinished(() => spy.mockRestore());
  return (container) => {
    const maps = new Set(spies.flatMap(({ mock }) => mock.contexts as Map<unknown, unknown>[]));
    const isOfContainer = (value: unknown): boolean => fieldsOf(value)?.['container'] === container;
    return [...maps].filter((map) => map.has(container) || map.values().some(isOfContainer)).length;
  };
}

test.each([
  ['always', 0],
  // The cache of the backend still has the service.
  ['never', 1],
] as const)('with -deregister=%s, %i maps keep an entry for a removed container', async (kind, count) => {
  const h = new WaitingHost();
  await h.startAgent({ deregister: { kind } });
  const mapsWith = watchMaps();
  h.listeners = ['0.0.0.0:80'];
  const id = h.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  await h.settle();
  const before = mapsWith(id);
  h.engine.remove(id);
  await h.settle();
  expect([before > count, mapsWith(id)]).toEqual([true, count]);
});

test('a container that has waited for its port leaves no listener on the signal of the shutdown', async () => {
  const h = new WaitingHost();
  await h.startAgent();
  const added = vi.spyOn(AbortSignal.prototype, 'addEventListener');
  onTestFinished(() => added.mockRestore());
  const id = h.run('web');
  await h.settle();
  h.engine.remove(id);
  await h.settle();
  const remaining = added.mock.calls.filter(([, listener], index) =>
    getEventListeners(added.mock.contexts[index] as AbortSignal, 'abort').includes(listener as () => void),
  );
  expect([added.mock.calls.length > 0, remaining]).toEqual([true, []]);
});

test('while the engine is down, the checks that a container no longer has are not renewed', async () => {
  const h = new WaitingHost();
  h.listeners = undefined;
  await h.startAgent();
  const id = h.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  h.engine.setHealth(id, 'healthy');
  await h.settle();
  h.engine.rename(id, 'shop');
  await h.settle();
  h.engine.down();
  h.backend.log.length = 0;
  await h.settle(6_000);
  expect(h.backend.log).toEqual(['lookup', 'check service:reghost:shop:80:health passing']);
});
