// Tests which check results and foreign services survive a write.
import { expect, test, vi } from 'vitest';
import { drainReason } from '../../../../../src/base/model/index.ts';
import { recordingLogger, silentLogger } from '../../../../helpers/logger.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';
import { Host, host } from './simulated-host.ts';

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

test.each([
  ['an earlier run', 1, -1_000],
  ['the current run', 0, 1_000],
])('a drain of %s is ended %i times', async (_, count, offsetMs) => {
  const { h, id } = await setUp();
  const endDrain = vi.fn<() => Promise<void>>(async () => {});
  Object.assign(h.backend, { endDrain });
  const maintenanceReason = drainReason(Date.parse(h.engine.inspectNow(id).State!.StartedAt!) + offsetMs);
  h.backend.services.set(web, { ...h.backend.services.get(web)!, maintenanceReason });
  h.registrator.reconcile();
  await h.settle();
  expect(endDrain).toHaveBeenCalledTimes(count);
});

test('a drain of an earlier run is also ended for a service that needs no other write', async () => {
  const h = await host();
  const id = h.run('web');
  await h.settle();
  const endDrain = vi.fn<() => Promise<void>>(async () => {});
  Object.assign(h.backend, { endDrain });
  const maintenanceReason = drainReason(Date.parse(h.engine.inspectNow(id).State!.StartedAt!) - 1_000);
  h.backend.services.set(web, { ...h.backend.services.get(web)!, maintenanceReason });
  h.registrator.reconcile();
  await h.settle();
  expect(endDrain).toHaveBeenCalledOnce();
});

test("a service is not written over another host's key", async () => {
  const h = await host();
  Object.assign(h.backend, { foreignKey: async () => ({ key: 'services/web/shop', hasSameValue: false }) });
  h.run('web', { labels: { SERVICE_ID: 'shop' } });
  await h.settle();
  expect(h.ids).toEqual([]);
  expect(h.registrator.status().problems).toMatchObject([{ text: expect.stringContaining('services/web/shop') }]);
});

test('after a rename, each of two services on one port keeps the status of its own check', async () => {
  const h = await host();
  const id = h.run('web', { labels: { SERVICE_NAME: 'shop', SERVICE_ALIAS: 'www', SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  await h.backend.setCheckStatus(`service:${web}`, 'passing', '');
  await h.backend.setCheckStatus(`service:${web}:www`, 'warning', '');
  h.backend.latency = () => 1;
  h.engine.rename(id, 'new');
  await h.settle();
  const statuses = h.ids.map((each) => h.backend.services.get(each)!.checks.get(`service:${each}`)?.status);
  expect(statuses).toEqual(['passing', 'warning']);
});

test("a container that takes over a service ID does not inherit the result of its predecessor's check", async () => {
  const h = await host({ deregister: { kind: 'never' } });
  const labels = { SERVICE_ID: 'shop', SERVICE_CHECK_1_TTL: '1h', SERVICE_CHECK_1_INITIAL_STATUS: 'warning' };
  const old = h.run('old', { labels });
  await h.settle();
  await h.backend.setCheckStatus('service:shop:1', 'passing', '');
  h.engine.die(old, 3);
  await h.settle();
  h.run('new', { labels });
  await h.settle();
  expect(h.check('shop', '1')?.status).toBe('warning');
});

test("a paused container whose state check gets its other ID keeps its HEALTHCHECK's mirror", async () => {
  const { h, id } = await setUp();
  h.backend.addForeign('other', 'other');
  const checks = new Map([[`service:${web}:container`, { status: 'passing', output: '', type: 'ttl' }]]);
  h.backend.services.set('other', { ...h.backend.services.get('other')!, checks });
  h.backend.latency = () => 1;
  h.engine.pause(id);
  await h.settle();
  expect(Object.fromEntries(h.backend.services.get(web)!.checks)).toMatchObject({
    [`portolan-container-state:${web}`]: { status: 'critical', output: expect.stringContaining('paused') },
    [`service:${web}:health`]: { type: 'ttl' },
    [`service:${web}:1`]: { status: 'passing' },
  });
  h.engine.kill(id, 15);
  h.engine.unpause(id);
  h.engine.setHealth(id, 'healthy');
  await h.settle();
  expect(h.check(web, 'health')?.status).toBe('passing');
});

test('of two containers that start together and need the same check ID, only one is registered', async () => {
  const h = await host();
  h.backend.latency = () => 10;
  h.run('a', { labels: { SERVICE_ID: 'shop', SERVICE_CHECK_1_TTL: '1h' } });
  h.run('b', { labels: { SERVICE_ID: 'shop:1', SERVICE_CHECK_TTL: '1h' } });
  await h.settle(500);
  expect([h.ids.length, h.registrator.status().problems.length]).toEqual([1, 1]);
});

test('a paused container does not overwrite the service of an API client', async () => {
  const h = await host();
  h.backend.addForeign('shop', 'foreign');
  h.engine.pause(h.run('web', { labels: { SERVICE_ID: 'shop' } }));
  await h.settle();
  expect([h.backend.writes, h.registrator.status().problems.length]).toEqual([[], 1]);
});

test('a registration sends the initial status only for new checks, because it would reset the others', async () => {
  const { h, id } = await setUp();
  const statuses = (): unknown =>
    Object.fromEntries(h.backend.definitions.get(web)!.checks!.map((check) => [check.id, check.status]));
  h.engine.setHealth(id, 'healthy');
  h.engine.kill(id, 15);
  await h.settle();
  expect(statuses()).toMatchObject({ [`service:${web}:1`]: undefined, [`service:${web}:health`]: 'passing' });
  const service = h.backend.services.get(web)!;
  const checks = new Map([...service.checks].filter(([checkId]) => checkId !== `service:${web}:1`));
  h.backend.services.set(web, { ...service, checks });
  h.registrator.reconcile();
  await h.settle();
  expect(statuses()).toMatchObject({ [`service:${web}:1`]: 'warning' });
});

test('a renamed container keeps the status of its check if its service name changes too', async () => {
  const h = await host({ nameFrom: ['container'] });
  const id = h.run('web', { labels: { SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  await h.backend.setCheckStatus(`service:${web}`, 'passing', '');
  h.engine.rename(id, 'shop');
  await h.settle();
  const { name, checks } = h.backend.services.get('reghost:shop:80')!;
  expect([name, ...checks.values()]).toMatchObject(['shop', { status: 'passing' }]);
});

test('the latency is measured from an event to its registration, and not for a container of the first scan', async () => {
  const h = new Host();
  const samples: number[] = [];
  const sample = (key: readonly string[], ms: number): void => {
    if (key.join('.') === 'registrator.latency') samples.push(ms);
  };
  h.run('old');
  await h.settle(10_000);
  h.boot({}, silentLogger, { metrics: { ...silentMetrics, sample } });
  await h.settle();
  h.engine.latencyMs = 0;
  h.engine.eventLatencyMs = 40;
  h.run('web');
  await h.settle();
  expect([h.ids.length, samples]).toEqual([2, [40]]);
});

test.each([
  [true, 'draining because the container is stopping'],
  [false, 'the last instance stays discoverable while its container is stopping'],
])('if another instance is available (%s), a stop is logged as "%s"', async (isAvailable, message) => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  h.backend.remoteInstances = () => [{ container: undefined, isAvailable }];
  const id = h.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  h.engine.setHealth(id, 'healthy');
  h.boot({}, logger);
  await h.settle();
  lines.length = 0;
  h.engine.kill(id, 15);
  await h.settle();
  h.engine.die(id);
  await h.settle();
  expect(lines).toEqual([
    `INFO ${message} service=${web} container=web`,
    `INFO deregistered service=${web} container=web`,
  ]);
});

test('a change of health is written at once while the container is stopping', async () => {
  const { h, id } = await setUp();
  h.engine.setHealth(id, 'healthy');
  h.engine.kill(id, 15);
  await h.settle();
  h.engine.setHealth(id, 'unhealthy');
  await h.settle();
  expect(h.check(web, 'health')?.status).toBe('critical');
});

test('a renamed container that has become unhealthy is never registered as passing', async () => {
  const { h, id } = await setUp();
  h.engine.setHealth(id, 'healthy');
  await h.settle();
  h.engine.silently(() => h.engine.setHealth(id, 'unhealthy'));
  h.engine.rename(id, 'shop');
  await h.settle();
  expect(h.backend.definitions.get('reghost:shop:80')!.checks).toContainEqual(
    expect.objectContaining({ id: 'service:reghost:shop:80:health', status: 'critical' }),
  );
});

test("a renamed container takes nothing over from an API client's service with its former ID", async () => {
  const { h, id } = await setUp();
  h.backend.services.set(web, { ...h.backend.services.get(web)!, meta: {} });
  h.engine.rename(id, 'shop');
  await h.settle();
  expect(h.check('reghost:shop:80', '1')?.status).toBe('warning');
});

test('after a rename, a service and its alias each take over the maintenance mode of their own former ID', async () => {
  const h = await host();
  const id = h.run('web', { labels: { SERVICE_NAME: 'shop', SERVICE_ALIAS: 'www', SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  const register = vi.spyOn(h.backend, 'register');
  h.engine.rename(id, 'new');
  await h.settle();
  expect(register.mock.calls.slice(0, 2).map(([, , others]) => others?.previousId)).toEqual([web, `${web}:www`]);
});

test("a service that an API client has replaced is not reported as the container's, or as deregistered", async () => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  const id = h.run('web');
  const registrator = h.boot({}, logger);
  await h.settle();
  lines.length = 0;
  h.backend.addForeign(web, 'foreign');
  h.engine.die(id);
  await h.settle();
  expect([registrator.status().services, lines]).toEqual([[], []]);
});

test('neither a pause nor a new registration during a stop is logged as a drain', async () => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  const id = h.run('web');
  h.boot({}, logger);
  await h.settle();
  lines.length = 0;
  h.engine.pause(id);
  await h.settle();
  h.engine.unpause(id);
  await h.settle();
  h.backend.services.delete(web);
  h.engine.kill(id, 15);
  await h.settle();
  expect(lines).toEqual(Array.from({ length: 3 }, () => expect.stringMatching(/^INFO registered /)));
});

test('a full reconciliation without a change sends only the list request', async () => {
  const h = await host({ deregister: { kind: 'never' } });
  const spec = { labels: { SERVICE_CHECK_TTL: '1h' }, healthcheck: { Test: ['CMD', 'true'] } };
  h.run('running', spec);
  const exited = [h.run('checked', spec), h.run('unchecked')];
  await h.settle();
  for (const id of exited) h.engine.die(id, 1);
  await h.settle();
  h.backend.log.length = 0;
  h.registrator.reconcile();
  await h.settle();
  expect(h.backend.log).toEqual(['list']);
});

test('a renamed service takes over from its former ID only once, although that cannot be deregistered', async () => {
  const { h, id } = await setUp();
  h.backend.deregister = () => Promise.reject(Object.assign(new Error('Permission denied'), { statusCode: 403 }));
  const register = vi.spyOn(h.backend, 'register');
  h.engine.rename(id, 'shop');
  await h.settle();
  h.engine.pause(id);
  await h.settle();
  expect(register.mock.calls.map(([, , others]) => others?.previousId)).toEqual([web, undefined]);
});
