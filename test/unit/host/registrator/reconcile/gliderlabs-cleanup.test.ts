import { expect, test } from 'vitest';
import { host } from './simulated-host.ts';

test.each([
  ['a duplicate under another host name is removed', {}, false],
  ['a stale UDP service of this host is removed', { id: 'reghost:gone:53:udp' }, false],
  ['a service from a file stays', { id: 'reghost:gone:80', isFromFile: true }, true],
  ['a service from the API stays', { id: 'billing' }, true],
  ['a service with another name stays', { name: 'other' }, true],
  ['a service with another address stays', { address: '10.9.0.5' }, true],
  ['a service with another port stays', { port: 1 }, true],
  ['a service of another container stays', { id: 'old:shop:80' }, true],
] as const)('with -cleanup, %s', async (_title, changes, stays) => {
  const h = await host({ cleanup: true });
  h.run('web');
  await h.settle();
  const service = { ...h.backend.services.get('reghost:web:80')!, id: 'old:web:80', meta: {}, ...changes };
  h.backend.services.set(service.id, service);
  h.registrator.reconcile();
  await h.settle();
  expect(h.ids.includes(service.id)).toBe(stays);
});

const inShop = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'front' };

/** Returns the service as gliderlabs/registrator has registered it, and leaves the backend empty. */
async function withImageName(labels: Record<string, string>) {
  const h = await host({ nameFrom: ['image'] });
  h.run('web', { labels });
  await h.settle();
  const service = { ...h.backend.services.get(h.ids[0]!)!, meta: {} };
  await h.registrator.stop('deregister-all');
  return { h, service };
}

test("with -cleanup, a duplicate is removed although it has the image's name and the container gets another", async () => {
  const { h, service } = await withImageName(inShop);
  h.backend.services.set('old:web:80', { ...service, id: 'old:web:80' });
  h.boot({ cleanup: true, nameFrom: ['application'] });
  await h.settle();
  expect([...h.backend.services.values()].map(({ id, name }) => [id, name])).toEqual([
    ['reghost:web:80', 'shop-front'],
  ]);
});

test("a service with SERVICE_ID is taken over although it has the image's name and the container gets another", async () => {
  const { h, service } = await withImageName({ ...inShop, SERVICE_ID: 'own' });
  h.backend.services.set('own', service);
  h.boot({ nameFrom: ['application'] });
  await h.settle();
  expect([...h.backend.services.values()].map(({ id, name }) => [id, name])).toEqual([['own', 'shop-front']]);
});
