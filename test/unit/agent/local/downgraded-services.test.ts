// Fabio gets no route to an instance that its container's state removes from DNS. The cases run the whole path on a virtual clock.
import { describe, expect, test, vi } from 'vitest';
import { isDowngraded, withOwnResult } from '../../../../src/base/model/index.ts';
import { serviceObstacle } from '../../../../src/cli/shared/services/obstacles.ts';
import type { RegistratorOptions } from '../../../../src/host/registrator/index.ts';
import {
  findingsOf,
  healthOf,
  isPassingRow,
  reportedHostView,
  withReportedChecks,
} from '../../../../src/views/index.ts';
import { agentOnHost, propagationMs } from '../../../helpers/components/agent-on-host.ts';
import { routedByFabio } from '../../../helpers/fabio-rule.ts';
import type { FakeContainerSpec } from '../../../helpers/sim/fake-engine.ts';
import { api } from './registry-with-server.ts';

const minuteMs = 60_000;
/** The time in which a command has run, in ms. */
const intervalMs = 15_000;
const healthcheck = { Test: ['CMD', 'true'] };
const [first, second] = ['web-8080', 'web-8081'];
const target = { Datacenter: 'dc1', Node: 'reghost' };

/** Starts two instances with a passing command. `spec` applies to the first. */
async function setUp({ labels, ...spec }: Partial<FakeContainerSpec> = {}, options: Partial<RegistratorOptions> = {}) {
  const statusChanges: string[] = [];
  const host = await agentOnHost(options, undefined, (event) => {
    if (event.kind === 'turned' && event.before.Status !== event.check.Status)
      statusChanges.push(`${event.check.CheckID} ${event.check.Status}`);
  });
  const { caller } = host.server;
  const command = { exitCode: 0, output: 'well' };
  const common = { SERVICE_TAGS: 'urlprefix-/shop', SERVICE_CHECK_DOCKER: 'probe' };
  const id = host.run(8080, { labels: { ...common, ...labels }, ...spec });
  const otherId = host.run(8081, { labels: common });
  host.engine.onExec = (container, { argv }) => (container === id && argv[0] === 'probe' ? command : {});
  if (spec.healthcheck !== undefined) host.engine.setHealth(id, 'healthy');
  const catalog = async () => (await caller.call('Health.NodeChecks', target)).HealthChecks;
  const routedAfter = async (ms = propagationMs): Promise<string[]> => {
    await host.clock.advance(ms);
    return routedByFabio(await catalog());
  };
  expect(await routedAfter(intervalMs)).toEqual(expect.arrayContaining([first, second]));
  statusChanges.length = 0;
  const calls = vi.spyOn(caller, 'call');
  const countWrites = (): number =>
    calls.mock.calls.filter(([method]) => /^Catalog\.(?:Dereg|Reg)/.test(method)).length;
  const listed = async (checkId = `service:${first}`) => (await catalog()).find(({ CheckID }) => CheckID === checkId)!;
  const [run, portsAfter] = [host.run.bind(host), host.portsAfter.bind(host)];
  return {
    ...host,
    run,
    portsAfter,
    caller,
    id,
    otherId,
    command,
    statusChanges,
    calls,
    catalog,
    routedAfter,
    countWrites,
    listed,
  };
}

describe('an instance has no route', () => {
  test.each([{}, { healthcheck }])('during a pause, and has one at once after it: %j', async (spec) => {
    const { engine, id, routedAfter } = await setUp(spec);
    engine.pause(id);
    expect([await routedAfter(), await routedAfter(10 * minuteMs)]).toEqual([[second], [second]]);
    engine.unpause(id);
    expect(await routedAfter()).toEqual([first, second]);
  });

  test('after a stop signal, until the signal counts as ignored', async () => {
    const { engine, id, routedAfter, portsAfter } = await setUp();
    engine.kill(id, 15);
    expect(await routedAfter()).toEqual([second]);
    while ((await portsAfter(1000)).length === 1) expect(await routedAfter(0)).toEqual([second]);
    expect(await routedAfter(0)).toEqual([first, second]);
  });

  test('in a restart loop, which still ends when the checks pass', async () => {
    const { engine, id, routedAfter, portsAfter, state } = await setUp({
      healthcheck,
      restartPolicy: { Name: 'always' },
      labels: { SERVICE_CHECK_INITIAL_STATUS: 'passing' },
    });
    for (let i = 0; i < 6; i++) {
      engine.dieRestarting(id);
      expect(await routedAfter(100)).toEqual([second]);
      engine.startAgain(id);
      expect(await routedAfter(500)).toEqual([second]);
    }
    expect(state.checks.get(`service:${first}:container`)?.check.Output).toContain('restart loop');
    engine.setHealth(id, 'healthy');
    expect([await portsAfter(3000), await routedAfter(0)]).toEqual([
      [8080, 8081],
      [first, second],
    ]);
  });

  test('while its exited container stays registered', async () => {
    const { engine, id, routedAfter, listed } = await setUp({ healthcheck }, { deregister: { kind: 'never' } });
    engine.die(id, 1);
    expect(await routedAfter()).toEqual([second]);
    expect(await listed(`service:${first}:container`)).toMatchObject({ Status: 'critical' });
  });

  test('until its HEALTHCHECK has passed', async () => {
    const { engine, run, routedAfter, listed } = await setUp();
    const id = run(8082, { healthcheck, labels: { SERVICE_CHECK_DOCKER: 'probe' } });
    expect(await routedAfter(intervalMs)).toEqual([first, second]);
    expect(await listed('service:web-8082')).toSatisfy(isDowngraded);
    engine.setHealth(id, 'healthy');
    expect(await routedAfter()).toEqual([first, second, 'web-8082']);
  });

  test('while its HEALTHCHECK fails', async () => {
    const { engine, id, routedAfter, listed } = await setUp({ healthcheck });
    engine.setHealth(id, 'unhealthy', 'no database');
    expect(await routedAfter()).toEqual([second]);
    expect((await listed(`service:${first}:health`)).Output).toContain('unhealthy: exit status 1');
    engine.setHealth(id, 'healthy');
    expect(await routedAfter()).toEqual([first, second]);
  });

  test('until its port listens', async () => {
    const { engine, run, listeners, routedAfter } = await setUp();
    const id = run(8082, { healthcheck });
    listeners.set(id, []);
    engine.setHealth(id, 'healthy');
    expect(await routedAfter(1000)).toEqual([first, second]);
    expect(await routedAfter(2 * minuteMs)).toEqual([first, second]);
    listeners.set(id, ['0.0.0.0:80']);
    expect(await routedAfter(minuteMs)).toEqual([first, second, 'web-8082']);
  });

  test.each([
    ['urlprefix-/shop', 'warning'],
    ['traefik.enable=true', 'passing'],
  ])('at an unused port: with the tag %s, its HEALTHCHECK is listed as %s', async (tag, Status) => {
    const { engine, listeners, clock, catalog } = await setUp();
    const published = { '80/tcp': [{ HostPort: '9080' }], '443/tcp': [{ HostPort: '9443' }] };
    const id = engine.run({ name: 'api', healthcheck, published, labels: { SERVICE_NAME: 'api', SERVICE_TAGS: tag } });
    listeners.set(id, ['0.0.0.0:80']);
    engine.setHealth(id, 'healthy');
    await clock.advance(2 * minuteMs);
    expect((await catalog()).filter(({ ServiceName }) => ServiceName.startsWith('api'))).toMatchObject([
      { ServiceName: 'api-443', Name: 'Docker HEALTHCHECK', Status },
      { ServiceName: 'api-443', Name: 'Unused port', Status: 'critical' },
      { ServiceName: 'api-80', Name: 'Docker HEALTHCHECK', Status: 'passing' },
    ]);
  });

  test('as an alias of a paused container, also with a passing check from the API', async () => {
    const { engine, id, state, registry, routedAfter } = await setUp({ labels: { SERVICE_ALIAS: 'shop' } });
    const serviceId = [...state.services.values()].find(({ service }) => service.Service === 'shop')!.service.ID;
    await registry.registerCheck({ name: 'added', serviceId, ttlMs: minuteMs, status: 'passing' }, api);
    engine.pause(id);
    expect(await routedAfter()).toEqual([second]);
    engine.unpause(id);
    expect(await routedAfter()).toEqual([first, second, serviceId].toSorted());
  });
});

describe('an instance keeps its route', () => {
  test('as the last one after a stop signal', async () => {
    const { engine, id, otherId, routedAfter } = await setUp();
    engine.kill(id, 15);
    expect(await routedAfter()).toEqual([second]);
    engine.stop(otherId);
    expect(await routedAfter(5000)).toEqual([first]);
  });

  test('with SERVICE_DRAIN_ON_STOP=false', async () => {
    const { engine, id, routedAfter } = await setUp({ labels: { SERVICE_DRAIN_ON_STOP: 'false' } });
    engine.kill(id, 15);
    expect(await routedAfter(1000)).toEqual([first, second]);
  });

  test('if only one of its own checks fails', async () => {
    const { command, routedAfter, portsAfter } = await setUp({ healthcheck });
    command.exitCode = 2;
    expect([await portsAfter(intervalMs), await routedAfter()]).toEqual([[8081], [first, second]]);
  });

  test('if it belongs to no container, whatever the IDs of its checks', async () => {
    const { registry, routedAfter } = await setUp();
    const checks = [
      { id: 'service:db:health', ttlMs: minuteMs },
      { id: 'other', ttlMs: minuteMs, status: 'passing' as const },
    ];
    await registry.registerService({ name: 'db', checks }, api);
    expect(await routedAfter()).toContain('db');
  });
});

describe('a downgraded check', () => {
  test('keeps its own result on the agent, in the timeline and in its output', async () => {
    const { engine, id, routedAfter, listed, state, statusChanges } = await setUp();
    engine.pause(id);
    await routedAfter();
    const own = { Status: 'passing', Output: 'exit status 0' };
    expect(await listed()).toMatchObject({ Status: 'warning', Output: expect.stringMatching(/^This check passes/) });
    expect(withOwnResult(await listed())).toMatchObject(own);
    expect(state.checks.get(`service:${first}`)!.check).toMatchObject(own);
    expect(statusChanges).toEqual([]);
  });

  test('starts no deregistration timer, and its own failure does', async () => {
    const labels = { SERVICE_CHECK_DEREGISTER_AFTER: '1m' };
    const { engine, id, command, routedAfter, listed, state } = await setUp({ healthcheck, labels });
    engine.setHealth(id, 'unhealthy');
    expect(await routedAfter(10 * minuteMs)).toEqual([second]);
    expect(isDowngraded(await listed())).toBe(true);
    Object.assign(command, { exitCode: 2, output: 'sick' });
    await routedAfter(intervalMs);
    expect(await listed()).toMatchObject({ Status: 'critical', Output: expect.stringMatching(/^exit status 2/) });
    const removal = vi.spyOn(state, 'removeService');
    await routedAfter(2 * minuteMs);
    expect(removal).toHaveBeenCalledWith(first);
  });

  test('keeps its sessions', async () => {
    const { engine, id, caller, routedAfter } = await setUp();
    const Session = { Node: target.Node, Checks: [`service:${first}`] };
    await caller.call('Session.Apply', { Datacenter: 'dc1', Op: 'create', Session } as never);
    engine.pause(id);
    expect(await routedAfter()).toEqual([second]);
    expect((await caller.call('Session.List', { Datacenter: 'dc1', SessionID: '' })).Sessions).toHaveLength(1);
  });

  test('is independent of maintenance mode', async () => {
    const { engine, id, registry, routedAfter, listed } = await setUp();
    await registry.setServiceMaintenance(first, true, 'new disk', '');
    engine.pause(id);
    await routedAfter();
    await registry.setServiceMaintenance(first, false, '', '');
    expect(await routedAfter()).toEqual([second]);
    await registry.setServiceMaintenance(first, true, 'new disk', '');
    engine.unpause(id);
    expect(await routedAfter()).toEqual([second]);
    expect(await listed(`_service_maintenance:${first}`)).toMatchObject({ Notes: 'new disk' });
    expect(await listed()).toMatchObject({ Status: 'passing' });
  });

  test('is written together with its cause, and not again by a full sync', async () => {
    const labels = { SERVICE_CHECK_2_DOCKER: 'probe' };
    const { engine, id, caller, routedAfter, countWrites } = await setUp({ healthcheck, labels });
    const request = { Datacenter: 'dc1', State: 'any' };
    const { Index } = await caller.call('Health.ChecksInState', request);
    const blocked = caller.call('Health.ChecksInState', { ...request, MinQueryIndex: Index });
    engine.setHealth(id, 'unhealthy');
    await routedAfter(10 * minuteMs);
    expect(routedByFabio((await blocked).HealthChecks)).toEqual([second]);
    expect(countWrites()).toBe(1);
    engine.setHealth(id, 'healthy');
    await routedAfter(10 * minuteMs);
    expect(countWrites()).toBe(2);
  });

  test('passes again before its cause is removed', async () => {
    const { engine, id, calls, state, routedAfter } = await setUp();
    engine.pause(id);
    await routedAfter();
    calls.mockClear();
    state.removeCheck(`service:${first}:container`);
    await routedAfter();
    expect(calls.mock.calls.slice(0, 2)).toMatchObject([
      ['Catalog.Register', { Checks: [{ Status: 'passing' }] }, expect.anything()],
      ['Catalog.Deregister', { CheckID: `service:${first}:container` }, expect.anything()],
    ]);
  });

  test.each(['slow', 'lost'])('passes again if the state ends while the response is %s', async (fault) => {
    const { engine, id, calls, caller, routedAfter } = await setUp({ healthcheck });
    const response = Promise.withResolvers<void>();
    calls.mockImplementationOnce(async (...args) => {
      const reply = await caller.call(...args);
      await response.promise;
      return reply;
    });
    engine.setHealth(id, 'unhealthy');
    expect(await routedAfter()).toEqual([second]);
    engine.setHealth(id, 'healthy');
    await routedAfter();
    if (fault === 'slow') response.resolve();
    else response.reject(new Error('connection reset'));
    expect(await routedAfter(fault === 'slow' ? propagationMs : 10_000)).toEqual([first, second]);
    expect((await caller.call('Health.NodeChecks', target)).HealthChecks.filter(isDowngraded)).toEqual([]);
  });
});

describe('the readers of the catalog', () => {
  const instancesOf = async ({ caller }: Awaited<ReturnType<typeof setUp>>, ServiceName: string) =>
    (await caller.call('Health.ServiceNodes', { Datacenter: 'dc1', ServiceName })).Nodes;

  test('name the cause, and show the own result of each check', async () => {
    const host = await setUp({ healthcheck });
    host.engine.setHealth(host.id, 'unhealthy', 'no database');
    await host.routedAfter();
    const reports = [{ node: 'reghost', checks: host.state.reportedChecks() }];
    const instances = withReportedChecks(await instancesOf(host, 'web'), reports);
    const { Service, Checks } = instances[0]!;
    expect(healthOf(Checks)).toMatchObject({ label: 'critical', line: 'no database' });
    expect(serviceObstacle('web', instances, 2)).toContain('"Docker HEALTHCHECK" is critical: no database');
    const { rows } = reportedHostView({ Address: '', Services: [Service], Checks }, undefined, { nowMs: 0 });
    expect(rows[0]!.checks).toContainEqual(expect.objectContaining({ Status: 'passing', Output: 'exit status 0' }));
  });

  test('see no failure in an unused port', async () => {
    const host = await setUp();
    const published = { '80/tcp': [{ HostPort: '9080' }], '443/tcp': [{ HostPort: '9443' }] };
    const labels = { SERVICE_NAME: 'api', SERVICE_TAGS: 'urlprefix-/api' };
    const id = host.engine.run({ name: 'api', healthcheck, published, labels });
    host.listeners.set(id, ['0.0.0.0:80']);
    host.engine.setHealth(id, 'healthy');
    await host.routedAfter(2 * minuteMs);
    const instances = await instancesOf(host, 'api-443');
    const { Service, Checks } = instances[0]!;
    expect(Checks.filter(isDowngraded)).toHaveLength(1);
    expect(findingsOf(instances, [], 0)).toMatchObject([{ code: 'port_unused' }]);
    const { rows } = reportedHostView({ Address: '', Services: [Service], Checks }, undefined, { nowMs: 0 });
    expect(rows.map(isPassingRow)).toEqual([true]);
  });
});
