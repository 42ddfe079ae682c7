// Tests what the steps of a restarted registrator recover from the registered services.
import { expect, test, vi } from 'vitest';
import type { TaskAddress } from '../../../../../src/base/interfaces/index.ts';
import { silentLogger } from '../../../../helpers/components/registrator.ts';
import { Host, host } from './simulated-host.ts';

test.each<[TaskAddress, string[], string[]]>([
  [{ ipv4: '10.5.0.7' }, ['80/tcp', '81/tcp'], ['10.9.0.5', '10.5.0.7']],
  [{ ipv6: 'fd00::7' }, ['80/tcp', '81/tcp'], ['10.9.0.5', 'fd00::7']],
  [{ ipv4: '10.5.0.7' }, ['80/tcp'], ['10.9.0.5']],
])(
  'a task at %j with the ports %j gets its addresses late, and keeps them after a restart without the ECS agent',
  async (address, exposed, expected) => {
    const h = new Host();
    let reported: TaskAddress | undefined;
    const ecsAgent = {
      zone: () => Promise.resolve(undefined),
      taskAddress: async () => reported,
      stoppingContainers: async () => new Set<string>(),
    };
    const pause = h.engine.run({
      name: 'pause',
      networkMode: 'none',
      labels: { 'com.amazonaws.ecs.container-name': '~internal~ecs~pause' },
    });
    h.engine.run({
      name: 'web',
      networkMode: `container:${pause}`,
      exposed,
      labels: { SERVICE_80_IP: '10.9.0.5' },
    });
    const addresses = (): string[] => h.ids.map((id) => h.backend.services.get(id)!.address);
    const first = h.boot({}, silentLogger, { ecsAgent });
    await h.settle();
    reported = address;
    await h.settle(1000);
    expect(addresses()).toEqual(expected);
    await first.stop('leave-services');
    reported = undefined;
    h.boot({}, silentLogger, { ecsAgent });
    await h.settle();
    expect(addresses()).toEqual(expected);
  },
);

test('with delayed registration, a restarted registrator keeps only containers that have been healthy in their run', async () => {
  const h = await host({ delayUntilHealthy: true });
  const run = (name: string): string => h.run(name, { healthcheck: { Test: ['CMD', 'true'] } });
  const [failing, restarted, neverHealthy] = [run('failing'), run('restarted'), run('never')];
  for (const id of [failing, restarted]) h.engine.setHealth(id, 'healthy');
  await h.settle();
  await h.registrator.stop('leave-services');
  for (const id of [failing, neverHealthy]) h.engine.setHealth(id, 'unhealthy');
  h.engine.restart(restarted);
  h.boot({ delayUntilHealthy: true });
  await h.settle();
  expect(h.ids).toEqual(['reghost:failing:80']);
});

test('the explanation has the state that the check of a running container reports', async () => {
  const h = await host({ flapCount: 3 });
  const id = h.run('web', { labels: { SERVICE_ALIAS: 'www' } });
  const stateAfter = async (change: () => void): Promise<unknown> => {
    change();
    await h.settle();
    return h.registrator.trackedContainers()[0]!.reportedState;
  };
  expect(await stateAfter(() => {})).toBeUndefined();
  expect(await stateAfter(() => h.engine.pause(id))).toBe('paused');
  expect(await stateAfter(() => h.engine.unpause(id))).toBeUndefined();
  expect(await stateAfter(() => h.engine.kill(id, 15))).toBe('stopping');
  for (let round = 0; round < 2; round++) {
    await stateAfter(() => h.engine.dieRestarting(id));
    await stateAfter(() => h.engine.startAgain(id));
  }
  expect(await stateAfter(() => {})).toBe('restart-loop');
});

test('a container is tested for a shell once, and only if it has a command to wrap', async () => {
  const h = await host({ wrapsCommands: true });
  const hasShell = vi.fn<() => Promise<boolean>>(async () => true);
  Object.assign(h.engine, { hasShell });
  h.run('plain', { labels: { SERVICE_CHECK_TCP: 'true' } });
  const labels = { SERVICE_80_CHECK_DOCKER: '/probe', SERVICE_80_CHECK_2_TTL: '1h' };
  h.run('web', { labels, published: { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] } });
  await h.settle();
  expect(h.backend.definitions.get('reghost:web:80')!.checks![0]!.scriptArgs![0]).toBe('/bin/sh');
  await h.settle(70_000);
  expect(h.backend.writes.filter((write) => write === 'register reghost:web:80')).toHaveLength(1);
  expect(hasShell).toHaveBeenCalledOnce();
});

test('a task that ECS has decided to stop is critical before its signal', async () => {
  const h = new Host();
  const id = h.run('web', { labels: { 'com.amazonaws.ecs.task-arn': 'arn:task/a' } });
  const stopping: string[] = [];
  const ecsAgent = {
    zone: async () => undefined,
    taskAddress: async () => undefined,
    stoppingContainers: async () => new Set(stopping),
  };
  h.boot({}, silentLogger, { ecsAgent });
  await h.settle();
  stopping.push(id);
  await h.settle(1100);
  expect(h.check(h.ids[0]!, 'container')?.status).toBe('critical');
});

test('a stopping container stays critical after a restart of the registrator', async () => {
  const h = await host();
  const id = h.run('web');
  await h.settle();
  h.engine.kill(id, 15);
  await h.settle();
  await h.registrator.stop('leave-services');
  h.boot();
  await h.settle();
  expect(h.check('reghost:web:80', 'container')?.status).toBe('critical');
});

test.each<TaskAddress>([{ ipv4: '10.5.0.7' }, { ipv6: 'fd00::7' }, { ipv4: '10.5.0.7', ipv6: 'fd00::7' }])(
  'a restart without the ECS agent does not change the service of a task at %j',
  async (address) => {
    const h = new Host();
    const ecsAgentWith = (reported?: TaskAddress) => ({
      zone: async () => undefined,
      taskAddress: async () => reported,
      stoppingContainers: async () => new Set<string>(),
    });
    const labels = { 'com.amazonaws.ecs.container-name': '~internal~ecs~pause' };
    const pause = h.engine.run({ name: 'pause', networkMode: 'none', labels });
    h.engine.run({ name: 'web', networkMode: `container:${pause}`, exposed: ['80/tcp'] });
    const first = h.boot({}, silentLogger, { ecsAgent: ecsAgentWith(address) });
    await h.settle();
    await first.stop('leave-services');
    // The fake backend does not report tagged addresses.
    const service = h.backend.services.get('reghost:web:80')!;
    h.backend.services.set(service.id, { ...service, ipv6Address: address.ipv6 });
    h.boot({}, silentLogger, { ecsAgent: ecsAgentWith() });
    await h.settle();
    expect(h.backend.writes).toEqual(['register reghost:web:80']);
  },
);

test('blocking queries wake for a pause and a removal, but not for a full reconciliation without a change', async () => {
  const h = await host({ deregister: { kind: 'keep-critical', keepMs: 30_000 } });
  const id = h.run('web');
  await h.settle();
  const wakes = async (change: () => void): Promise<boolean> => {
    const { index } = h.registrator;
    change();
    await h.settle();
    return h.registrator.index > index;
  };
  expect(await wakes(() => h.registrator.reconcile())).toBe(false);
  expect(await wakes(() => h.engine.pause(id))).toBe(true);
  expect(await wakes(() => h.engine.remove(id))).toBe(true);
  expect(h.registrator.trackedContainers()).toMatchObject([{ state: 'removed', services: [{ id: 'reghost:web:80' }] }]);
});

test('a removed container whose services are deregistered is no longer listed', async () => {
  const h = await host();
  const id = h.run('web');
  await h.settle();
  h.engine.remove(id);
  await h.settle();
  expect(h.registrator.trackedContainers()).toEqual([]);
});

test('a paused container without a service has no reported state', async () => {
  const h = await host();
  h.engine.pause(h.run('worker', { published: {} }));
  await h.settle();
  expect(h.registrator.trackedContainers().map(({ reportedState }) => reportedState)).toEqual([undefined]);
});

test('a container that was only seen waiting for its restart says why it has no service', async () => {
  const h = new Host();
  h.engine.dieRestarting(h.run('web'));
  const registrator = h.boot({ deregister: { kind: 'on-success' } });
  await h.settle();
  expect(registrator.trackedContainers()).toMatchObject([
    { services: [], skipped: [{ reason: expect.stringContaining('restarting') }] },
  ]);
});

test('with delayed registration, a container that is unhealthy after an unnoticed restart is deregistered', async () => {
  const h = await host({ delayUntilHealthy: true });
  const id = h.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  h.engine.setHealth(id, 'healthy');
  await h.settle();
  h.engine.silently(() => h.engine.restart(id));
  h.engine.setHealth(id, 'unhealthy');
  await h.settle();
  expect(h.ids).toEqual([]);
});

test.each([
  [true, 1],
  [false, 0],
])('if commands are wrapped (%s), a container with a command and a TTL gets %i execs', async (wrapsCommands, count) => {
  const h = await host({ wrapsCommands });
  const hasShell = vi.fn<() => Promise<boolean>>(async () => true);
  Object.assign(h.engine, { hasShell });
  h.run('web', { labels: { SERVICE_CHECK_DOCKER: '/probe', SERVICE_CHECK_2_TTL: '1h' } });
  await h.settle();
  expect(hasShell).toHaveBeenCalledTimes(count);
});

/** Starts a container in an awsvpc task, for which the ECS agent reports this address. */
async function withTask(address: TaskAddress | undefined, labels: Record<string, string> = {}) {
  const h = new Host();
  const ecsAgent = {
    zone: async () => undefined,
    taskAddress: async () => address,
    stoppingContainers: async () => new Set<string>(),
  };
  const pauseLabels = { 'com.amazonaws.ecs.container-name': '~internal~ecs~pause' };
  const pause = h.engine.run({ name: 'pause', networkMode: 'none', labels: pauseLabels });
  h.engine.run({ name: 'web', networkMode: `container:${pause}`, exposed: ['80/tcp'], labels });
  const registrator = h.boot({}, silentLogger, { ecsAgent });
  await h.settle();
  return { h, registrator };
}

test('a task is not inspected again once its address is known', async () => {
  const { h } = await withTask({ ipv4: '10.5.0.7' });
  const inspections = h.engine.requestCount('inspect');
  await h.settle(6_000);
  expect(h.engine.requestCount('inspect')).toBe(inspections);
});

test('a task whose only service has its address from a label needs no address from the ECS agent', async () => {
  const { h, registrator } = await withTask(undefined, { SERVICE_IP: '10.9.0.5' });
  await h.settle(1_000);
  expect([h.ids, registrator.status().problems]).toEqual([['reghost:web:80'], []]);
});

test('a task without an address is explained by the missing answer of the ECS agent', async () => {
  const { registrator } = await withTask(undefined);
  expect((await registrator.explain('web')).containers[0]!.skipped).toMatchObject([
    { reason: expect.stringContaining("did not report the task's address") },
  ]);
});

test('a stopping container stays out of discovery when the lookup of the other instances fails', async () => {
  const h = await host();
  const id = h.run('web');
  await h.settle();
  h.engine.kill(id, 15);
  await h.settle();
  h.backend.instancesOf = () => Promise.reject(new Error('No cluster leader'));
  await h.settle(500);
  expect(h.check('reghost:web:80', 'container')?.status).toBe('critical');
});

test('blocking queries wake for the removal of a container that has no services', async () => {
  const h = new Host();
  const id = h.engine.create({ name: 'web' });
  const registrator = h.boot();
  await h.settle();
  const { index } = registrator;
  h.engine.remove(id);
  await h.settle();
  expect(registrator.index).toBeGreaterThan(index);
});
