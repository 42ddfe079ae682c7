import { expect, test } from 'vitest';
import { host } from './simulated-host.ts';

test.each([
  ['a duplicate under another host name is removed', {}, false],
  ['a stale UDP service of this host is removed', { id: 'reghost:gone:53:udp' }, false],
  ['a service from a file stays', { id: 'reghost:gone:80', isFromFile: true }, true],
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
