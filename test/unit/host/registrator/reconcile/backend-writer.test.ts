// Tests which check results and foreign services survive a write.
import { expect, test } from 'vitest';
import { host } from './simulated-host.ts';

const web = 'reghost:web:80';

/** Registers a container whose check has started as warning and passes now. */
async function setUp() {
  const h = await host();
  const labels = { SERVICE_CHECK_1_TTL: '1h', SERVICE_CHECK_1_INITIAL_STATUS: 'warning' };
  const id = h.run('web', { labels, healthcheck: { Test: ['CMD', 'true'] } });
  await h.settle();
  await h.backend.setCheckStatus(`service:${web}:1`, 'passing', '');
  return { h, id };
}

test('a renamed container keeps the status of its check', async () => {
  const { h, id } = await setUp();
  h.engine.rename(id, 'shop');
  await h.settle();
  expect(h.check('reghost:shop:80', '1')?.status).toBe('passing');
});

test.each(['web', 'shop'])(
  'after an unnoticed restart with the name %s, the check has its initial status again',
  async (name) => {
    const { h, id } = await setUp();
    h.engine.silently(() => {
      h.engine.restart(id);
      if (name !== 'web') h.engine.rename(id, name);
    });
    h.registrator.reconcile();
    await h.settle();
    expect(h.check(`reghost:${name}:80`, '1')?.status).toBe('warning');
  },
);

test('a mirrored HEALTHCHECK is written only if its output or its registered status has changed', async () => {
  const { h, id } = await setUp();
  for (const output of ['first', 'second']) {
    h.engine.setHealth(id, 'unhealthy', output);
    await h.settle(31_000);
    expect(h.backend.details.get(`service:${web}:health`)?.privateOutput).toBe(output);
  }
  await h.backend.setCheckStatus(`service:${web}:health`, 'passing', '');
  const before = h.backend.writes.length;
  await h.settle(200_000);
  expect(h.backend.writes.slice(before)).toEqual([`check service:${web}:health critical`]);
});

test('a service that an API client has replaced is not removed when the container exits', async () => {
  const { h, id } = await setUp();
  h.backend.addForeign(web, 'foreign');
  h.engine.die(id);
  await h.settle();
  expect(h.backend.services.get(web)?.name).toBe('foreign');
});

test('a service that is already deregistered causes no problem when its container stops', async () => {
  const { h, id } = await setUp();
  h.backend.services.delete(web);
  h.engine.die(id);
  await h.settle();
  expect(h.registrator.status()).toMatchObject({ services: [], problems: [] });
});
