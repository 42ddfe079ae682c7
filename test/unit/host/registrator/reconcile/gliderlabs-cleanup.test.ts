import { expect, test } from 'vitest';
import { ownershipMeta } from '../../../../../src/host/registrator/mapping/ownership-metadata.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { Host, host } from './simulated-host.ts';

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

test('with -cleanup, the services of other owners and their duplicates stay, and only the removal is logged', async () => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  const kept = ['billing', 'old:api:80', 'old:db:80', 'old:mail:80', 'reghost:db:80', 'reghost:mail:80'];
  for (const id of [...kept, 'reghost:gone:80']) h.backend.addForeign(id, 'shop');
  const meta = ownershipMeta({ engine: 'second', container: 'a', port: '80/tcp' });
  h.backend.services.set('reghost:db:80', { ...h.backend.services.get('reghost:db:80')!, meta });
  h.backend.services.set('reghost:mail:80', { ...h.backend.services.get('reghost:mail:80')!, isFromFile: true });
  h.boot({ cleanup: true }, logger);
  await h.settle();
  expect(h.ids).toEqual(kept);
  expect(lines.filter((line) => line.includes('stale'))).toEqual([expect.stringContaining('service=reghost:gone:80')]);
});

test('with -cleanup, the old service of a running container stays while its replacement is refused', async () => {
  const { h, service } = await withImageName({});
  h.backend.services.set(service.id, service);
  h.backend.refuse = () => 'No cluster leader';
  const registrator = h.boot({ cleanup: true, nameFrom: ['image'] });
  await h.settle();
  registrator.reconcile();
  await h.settle();
  expect(h.ids).toEqual([service.id]);
});

test.each([
  ['its own', 'web-80', false],
  ['the other', 'web-81', true],
])(
  'with -cleanup and two ports, whether a duplicate with the name of %s port, %s, stays is %s',
  async (_, name, stays) => {
    const h = await host({ cleanup: true, nameFrom: ['image'] });
    const published = { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] };
    h.run('web', { image: 'web', published, labels: inShop });
    await h.settle();
    await h.registrator.stop('leave-services');
    h.backend.services.set('old:web:80', {
      ...h.backend.services.get('reghost:web:80')!,
      id: 'old:web:80',
      name,
      meta: {},
    });
    h.boot({ cleanup: true, nameFrom: ['application'] });
    await h.settle();
    expect(h.ids.includes('old:web:80')).toBe(stays);
  },
);

test("with -cleanup, the duplicate of an exited container's kept service is removed", async () => {
  const { h, service } = await withImageName({});
  const options = { cleanup: true, deregister: { kind: 'never' } } as const;
  const first = h.boot(options);
  await h.settle();
  await first.stop('leave-services');
  h.engine.die('web', 1);
  const { name } = h.backend.services.get(service.id)!;
  h.backend.services.set('old:web:80', { ...service, id: 'old:web:80', name });
  h.boot(options);
  await h.settle();
  expect(h.ids).toEqual([service.id]);
});
