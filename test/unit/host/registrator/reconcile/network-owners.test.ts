import { expect, test } from 'vitest';
import { host } from './simulated-host.ts';

test('a container that shares a network is drained and deregistered with the owner of that network', async () => {
  const h = await host();
  const owner = h.run('vpn');
  const run = (name: string): string => h.engine.run({ name, networkMode: `container:${owner}`, exposed: ['80/tcp'] });
  run('web');
  const other = run('other');
  await h.settle();
  h.engine.remove(other);
  await h.settle();
  h.engine.kill(owner, 15);
  await h.settle();
  expect(h.check('reghost:web:80', 'container')).toMatchObject({
    status: 'critical',
    output: expect.stringContaining('vpn, whose network it uses'),
  });
  h.engine.die(owner);
  await h.settle();
  expect(h.ids).toEqual([]);
});

test("the end of a network's owner is noticed although the first registration of its dependent has failed", async () => {
  const h = await host();
  const owner = h.run('vpn', {
    published: { '80/tcp': [{ HostPort: '80' }], '81/tcp': [{ HostPort: '81' }] },
    labels: { SERVICE_IGNORE: 'true' },
  });
  h.backend.refuse = ({ port }) => (port === 81 ? 'No cluster leader' : undefined);
  h.engine.run({ name: 'web', networkMode: `container:${owner}`, exposed: ['80/tcp', '81/tcp'] });
  await h.settle();
  expect(h.ids).toEqual(['reghost:web:80']);
  h.engine.die(owner);
  await h.settle();
  expect(h.ids).toEqual([]);
});
