// Tests that a service that stays registered after its container has ended does not count as healthy.
import { expect, test, vi } from 'vitest';
import { type Host, host } from './simulated-host.ts';

const web = 'reghost:web:80';
const never = { deregister: { kind: 'never' } } as const;
const exited = { status: 'critical', output: 'the container has exited: exit code 3' };

/** Runs a container whose check would keep passing for an hour after its exit. */
async function setUp(options: Parameters<typeof host>[0] = never) {
  const h = await host(options);
  const id = h.run('web', { labels: { SERVICE_CHECK_TTL: '1h', SERVICE_CHECK_INITIAL_STATUS: 'passing' } });
  await h.settle();
  return { h, id };
}

test.each(['never', 'on-success'] as const)(
  'with -deregister=%s, the service of a crashed container is critical until it runs again',
  async (kind) => {
    const { h, id } = await setUp({ deregister: { kind } });
    h.engine.die(id, 3);
    await h.settle();
    expect(h.check(web, 'container')).toMatchObject(exited);
    h.backend.log.length = 0;
    await h.settle(70_000);
    expect(h.backend.writes).toEqual([]);
    h.engine.start(id);
    await h.settle();
    expect([...h.backend.services.get(web)!.checks.keys()]).toEqual([`service:${web}`]);
  },
);

test('a service without a check stays as it is', async () => {
  const h = await host(never);
  const id = h.run('web');
  await h.settle();
  h.engine.die(id, 3);
  await h.settle();
  expect(h.backend.writes).toEqual([`register ${web}`]);
});

test('a stopped container is still described as stopped after a full reconciliation', async () => {
  const { h, id } = await setUp();
  h.engine.kill(id, 15);
  await h.settle();
  h.engine.die(id, 143);
  await h.settle(70_000);
  expect(h.check(web, 'container')).toMatchObject({ status: 'critical', output: 'the container was stopped' });
});

test('a container that has ended while the registrator was down becomes critical', async () => {
  const { h, id } = await setUp();
  await h.registrator.stop('leave-services');
  h.engine.remove(id);
  h.boot(never);
  await h.settle();
  expect(h.check(web, 'container')).toMatchObject({ status: 'critical', output: 'the container is not running' });
});

test('that is tried again if the agent has refused the check', async () => {
  const { h, id } = await setUp();
  await h.registrator.stop('leave-services');
  h.engine.remove(id);
  vi.spyOn(h.backend, 'addCheck').mockRejectedValueOnce(Object.assign(new Error('No leader'), { statusCode: 500 }));
  h.boot(never);
  await h.settle(70_000);
  expect(h.check(web, 'container')?.status).toBe('critical');
});

test('a service that an API client has replaced does not become critical', async () => {
  const { h, id } = await setUp();
  h.backend.services.set(web, { ...h.backend.services.get(web)!, meta: {} });
  h.engine.die(id, 3);
  await h.settle();
  expect(h.check(web, 'container')).toBeUndefined();
});

test("the check gets another ID if another service's check has the usual one", async () => {
  const { h, id } = await setUp();
  h.run('other', { labels: { SERVICE_ID: `${web}:container`, SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  h.engine.die(id, 3);
  await h.settle();
  expect(h.backend.services.get(web)!.checks.get(`portolan-container-state:${web}`)).toMatchObject(exited);
});

test('a pause is replaced by the exit in the existing check', async () => {
  const { h, id } = await setUp();
  h.engine.pause(id);
  await h.settle();
  h.backend.log.length = 0;
  h.engine.die(id, 3);
  await h.settle();
  expect(h.check(web, 'container')).toMatchObject(exited);
  expect(h.backend.writes).toEqual([`check service:${web}:container critical`]);
});

test('a crash after an earlier stop is not described as a stop', async () => {
  const { h, id } = await setUp();
  const steps = [
    () => h.engine.kill(id, 15),
    () => h.engine.die(id),
    () => h.engine.start(id),
    () => h.engine.die(id, 3),
  ];
  for (const step of steps) {
    step();
    await h.settle();
  }
  expect(h.check(web, 'container')).toMatchObject(exited);
});

test('the check is removed at the next start although the agent has reported a failure when adding it', async () => {
  const h = await host(never);
  const addCheck = h.backend.addCheck.bind(h.backend);
  h.backend.addCheck = async (...args) => {
    await addCheck(...args);
    h.engine.start('mirrored');
    throw Object.assign(new Error('No leader'), { statusCode: 500 });
  };
  // A container with only a mirror has no check whose restart would cause a registration anyway.
  const mirrored = h.run('mirrored', { healthcheck: { Test: ['CMD', 'true'] } });
  await h.settle();
  h.engine.die(mirrored, 3);
  await h.settle();
  expect(h.backend.writes).toContain('add check service:reghost:mirrored:80:container');
  expect(h.check('reghost:mirrored:80', 'container')).toBeUndefined();
});

test('a backend without checks keeps the service, and reports no problem', async () => {
  const { h, id } = await setUp();
  Object.assign(h.backend, { addCheck: undefined });
  h.engine.die(id, 3);
  await h.settle();
  expect(h.registrator.status()).toMatchObject({ backend: { state: 'up' }, services: [{ id: web }], problems: [] });
});

test.each<[string, (backend: Host['backend']) => unknown]>([
  ['the service', ({ services }) => services.delete(web)],
  ['its only check', ({ services }) => services.set(web, { ...services.get(web)!, checks: new Map() })],
])('nothing is written at the exit if an operator has deregistered %s', async (_, deregister) => {
  const { h, id } = await setUp();
  deregister(h.backend);
  h.backend.log.length = 0;
  h.engine.die(id, 3);
  await h.settle();
  expect([h.backend.writes, h.registrator.status().problems]).toEqual([[], []]);
});

test('a crash after a stop that an operator has cleared is not described as a stop', async () => {
  const { h, id } = await setUp();
  h.engine.kill(id, 15);
  await h.settle();
  const service = h.backend.services.get(web)!;
  const checks = new Map([...service.checks].filter(([checkId]) => checkId === `service:${web}`));
  h.backend.services.set(web, { ...service, checks });
  await h.settle(300);
  expect(h.check(web, 'container')).toBeUndefined();
  h.engine.die(id, 3);
  await h.settle();
  expect(h.check(web, 'container')).toMatchObject(exited);
});

test('with -deregister=keep-critical, the time of a removed container counts from its exit', async () => {
  const { h, id } = await setUp({ deregister: { kind: 'keep-critical', keepMs: 3_000 } });
  h.engine.die(id, 3);
  await h.settle(2_000);
  h.engine.remove(id);
  await h.settle(900);
  expect(h.ids).toEqual([web]);
  await h.settle(200);
  expect(h.ids).toEqual([]);
});

test('a restart loop is still described as one after a restart of the registrator', async () => {
  const { h, id } = await setUp({ deregister: { kind: 'on-success' }, flapCount: 3 });
  for (let round = 0; round < 4; round++) {
    if (round > 0) h.engine.startAgain(id);
    await h.settle();
    h.engine.dieRestarting(id, 3);
    await h.settle();
  }
  await h.registrator.stop('leave-services');
  h.boot({ deregister: { kind: 'on-success' }, flapCount: 3 });
  await h.settle(5_000);
  expect(h.check(web, 'container')?.output).toMatch(/^restart loop/);
});

test("no check is added if other services' checks have both IDs", async () => {
  const { h, id } = await setUp();
  const check = { status: 'passing', output: '', type: 'ttl' };
  const checks = new Map([`service:${web}:container`, `portolan-container-state:${web}`].map((each) => [each, check]));
  h.backend.addForeign('other', 'other');
  h.backend.services.set('other', { ...h.backend.services.get('other')!, checks });
  h.backend.log.length = 0;
  h.engine.die(id, 3);
  await h.settle();
  expect(h.backend.writes).toEqual([]);
});
