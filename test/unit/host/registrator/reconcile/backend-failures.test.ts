// Tests that the registered services become correct again after the backend has refused or lost a request.
import { expect, test, vi } from 'vitest';
import { sleep } from '../../../../../src/base/interfaces/index.ts';
import type { ServiceDefinition } from '../../../../../src/base/model/index.ts';
import { managedCheckTtlMs } from '../../../../../src/host/registrator/mapping/checks/checks.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { Host, host } from './simulated-host.ts';

const web = 'reghost:web:80';
const healthcheck = { Test: ['CMD', 'true'] };
const withoutResync = { resyncMs: 3_600_000 };
const refusal = (statusCode: number, message: string): Error => Object.assign(new Error(message), { statusCode });

test('a refused registration is repeated without waiting for a full reconciliation', async () => {
  const h = await host(withoutResync);
  h.backend.refuse = () => 'No cluster leader';
  h.run('web');
  await h.settle();
  expect(h.registrator.status().backend.state).toBe('up');
  h.backend.refuse = () => undefined;
  await h.settle(5_000);
  expect(h.ids).toEqual([web]);
});

test('a registration that gets no response is not repeated without its checks', async () => {
  const h = await host();
  vi.spyOn(h.backend, 'register').mockRejectedValueOnce(new Error('socket hang up'));
  h.run('web', { labels: { SERVICE_CHECK_TCP: 'true' } });
  await h.settle(5_000);
  expect(h.backend.writes).toEqual([`register ${web}`]);
  expect([...h.backend.services.get(web)!.checks.keys()]).toEqual([`service:${web}`]);
});

test('a check that was deregistered is registered again at the next change of its status', async () => {
  const h = await host(withoutResync);
  const id = h.run('web', { healthcheck });
  await h.settle();
  h.backend.services.set(web, { ...h.backend.services.get(web)!, checks: new Map() });
  h.engine.setHealth(id, 'healthy');
  await h.settle(5_000);
  expect(h.check(web, 'health')?.status).toBe('passing');
});

test('a retry after a restart does not reset the check of a service that was already written', async () => {
  const h = await host(withoutResync);
  const published = { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] };
  const id = h.run('web', { published, labels: { SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  h.backend.refuse = ({ port }: ServiceDefinition) => (port === 8081 ? 'No cluster leader' : undefined);
  h.engine.silently(() => h.engine.restart(id));
  h.registrator.reconcile();
  await h.settle();
  await h.backend.setCheckStatus(`service:${web}`, 'passing', '');
  await h.settle(5_000);
  expect(h.backend.services.get(web)!.checks.get(`service:${web}`)?.status).toBe('passing');
});

test.each([
  [404, 'Not found', 1],
  [500, 'Unknown service "web"', 1],
  [500, 'No cluster leader', 2],
])('a deregistration with the response %i %s is sent %i times', async (status, message, count) => {
  const h = await host(withoutResync);
  const id = h.run('web');
  await h.settle();
  const deregister = vi.spyOn(h.backend, 'deregister').mockRejectedValueOnce(refusal(status, message));
  h.engine.die(id);
  await h.settle(5_000);
  expect(deregister).toHaveBeenCalledTimes(count);
});

test.each([
  [700, [], []],
  [1_200, [web], [expect.stringMatching(/failed to deregister services.*services=1.*ECONNREFUSED/)]],
])('at shutdown, an outage of %i ms leaves the services %j', async (outageMs, ids, errors) => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  h.run('web');
  const registrator = h.boot({}, logger);
  await h.settle();
  h.backend.down = true;
  const stopped = registrator.stop('deregister-all');
  await h.settle(outageMs);
  h.backend.down = false;
  await h.settle(5_000);
  await stopped;
  expect([h.ids, lines.filter((line) => line.startsWith('ERROR'))]).toEqual([ids, errors]);
});

/** Registers a healthy container, and stops the engine. The mirror of its HEALTHCHECK is then marked within 5 s. */
async function withEngineDown(): Promise<Host> {
  const h = await host();
  h.engine.setHealth(h.run('web', { healthcheck }), 'healthy');
  await h.settle();
  h.engine.down();
  h.backend.log.length = 0;
  return h;
}

test('while the engine is down, a failed update of a mirror is repeated', async () => {
  const h = await withEngineDown();
  vi.spyOn(h.backend, 'setCheckStatus').mockRejectedValueOnce(refusal(500, 'No cluster leader'));
  await h.settle(20_000);
  expect(h.backend.details.get(`service:${web}:health`)?.caveat?.kind).toBe('unverified');
});

test('while the engine is down, the check of a service that an API client has replaced is not updated', async () => {
  const h = await withEngineDown();
  h.backend.services.set(web, { ...h.backend.services.get(web)!, meta: {} });
  await h.settle(20_000);
  expect(h.backend.writes).toEqual([]);
});

test('a service whose only command is refused keeps passing by its HEALTHCHECK', async () => {
  const h = await host();
  h.backend.refuse = ({ checks }) => (checks?.some((check) => check.scriptArgs) ? 'Scripts are disabled' : undefined);
  h.engine.setHealth(h.run('web', { healthcheck, labels: { SERVICE_CHECK_DOCKER: '/probe' } }), 'healthy');
  await h.settle(1_000);
  expect([...h.backend.services.get(web)!.checks]).toMatchObject([[`service:${web}:health`, { status: 'passing' }]]);
  expect(h.registrator.status().problems).toMatchObject([{ text: expect.stringContaining('without its commands,') }]);
});

/** Starts a container whose check the agent refuses. `onAttempt` is called after each registration, with its number. */
async function withRefusedCheck(onAttempt: (h: Host, attempt: number) => void = () => {}) {
  const h = new Host();
  h.backend.refuse = ({ checks }) => (checks?.some((check) => check.tcp) ? 'Invalid check' : undefined);
  const register = h.backend.register.bind(h.backend);
  h.backend.latency = () => 2;
  let attempts = 0;
  h.backend.register = (...args) => register(...args).finally(() => onAttempt(h, ++attempts));
  h.run('web', { labels: { SERVICE_ID: 'shop', SERVICE_CHECK_TCP: 'true' } });
  const registrator = h.boot(withoutResync);
  await h.settle();
  return Object.assign(h, { registrator });
}

test('a refused check is reported, and a full reconciliation does not register the service without it again', async () => {
  const h = await withRefusedCheck();
  expect(h.registrator.status().problems).toMatchObject([{ text: expect.stringContaining('without its checks,') }]);
  h.backend.log.length = 0;
  h.registrator.reconcile();
  await h.settle();
  expect(h.backend.writes.filter((write) => write === 'register shop')).toHaveLength(1);
});

test.each([1, 2])('an API client that takes the ID after attempt %i with a refused check keeps it', async (after) => {
  const h = await withRefusedCheck(({ backend }, attempt) => {
    if (attempt !== after) return;
    backend.addForeign('shop', 'foreign');
    backend.refuse = () => undefined;
  });
  expect(h.backend.services.get('shop')?.name).toBe('foreign');
});

test.each([1, 2])('a lost response after attempt %i is not reported as a refused check', async (after) => {
  const h = await withRefusedCheck(({ backend }, attempt) => {
    if (attempt !== after) return;
    backend.register = async () => {
      backend.down = true;
      throw new Error('socket hang up');
    };
  });
  expect(h.registrator.status().backend.state).toBe('down');
  expect(JSON.stringify(h.registrator.status().problems)).not.toContain('Invalid check');
});

test('a service whose registration got no response is removed if its container has ended meanwhile', async () => {
  const h = await host();
  const register = h.backend.register.bind(h.backend);
  h.backend.register = async (...args) => {
    await register(...args);
    throw new Error('socket hang up');
  };
  const id = h.run('web');
  await h.settle();
  expect(h.registrator.status().services).toMatchObject([{ id: web }]);
  h.engine.remove(id);
  await h.settle(5_000);
  expect(h.ids).toEqual([]);
});

test('a mirror does not overwrite the result that Docker has reported while its update was waiting', async () => {
  const h = await host();
  const id = h.run('web', { healthcheck });
  h.engine.setHealth(id, 'healthy');
  await h.settle();
  // While the process state is read, Docker reports a new result and then fails.
  const processStateOf = async (): Promise<'running'> => {
    h.engine.setHealth(id, 'unhealthy');
    await sleep(h.clock, 50);
    h.engine.down();
    await sleep(h.clock, 50);
    return 'running';
  };
  Object.assign(h.engine, { processStateOf });
  await h.settle(6_000);
  expect(h.check(web, 'health')?.status).toBe('critical');
});

test('while the engine is down, a check that the agent refuses to renew does not let the others expire', async () => {
  const h = await host(withoutResync);
  for (const name of ['a', 'b']) h.engine.pause(h.run(name));
  await h.settle(managedCheckTtlMs / 4);
  h.engine.down();
  await h.settle();
  vi.spyOn(h.backend, 'setCheckStatus').mockRejectedValueOnce(refusal(500, 'No cluster leader'));
  h.backend.log.length = 0;
  h.registrator.reconcile();
  await h.settle();
  expect(h.backend.writes).toHaveLength(1);
});

test('while the engine is down, a check is not written before a quarter of its TTL has passed', async () => {
  const h = await host();
  h.engine.pause(h.run('web'));
  await h.settle();
  h.engine.down();
  await h.settle();
  h.backend.log.length = 0;
  h.registrator.reconcile();
  await h.settle();
  expect(h.backend.log).toEqual([]);
});

test('a refused check replaces the note about an invalid one, because a service cannot have an ID twice', async () => {
  const h = await host();
  h.backend.refuse = ({ checks }) => (checks?.some((check) => check.tcp) ? 'Invalid check' : undefined);
  h.run('web', { labels: { SERVICE_CHECK_TTL: 'soon', SERVICE_CHECK_1_TCP: 'true' } });
  await h.settle();
  expect(h.backend.definitions.get(web)!.checks).toMatchObject([{ name: 'Refused checks' }]);
});
