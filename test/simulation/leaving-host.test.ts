// Restarts an agent that has left the cluster. It must keep its local state, and the catalog must never have a service
// of a container that is gone, or a drained service without its maintenance check.
import { describe, expect, test } from 'vitest';
import { drainReason } from '../../src/base/model/index.ts';
import { RestartingHost } from './support/restarting-host.ts';

/** The time in which the agent registers a container that Docker reports, in ms. */
const promptMs = 1_000;
/** It is longer than every backoff and than the interval of full syncs, in ms. */
const recoveryMs = 130_000;

class LeavingHost extends RestartingHost {
  /** Every instance that the catalog had since {@link watchCatalog}, as `name:port`. */
  readonly listed = new Set<string>();
  /** The names of those that were healthy. */
  readonly offered = new Set<string>();

  run(name: string, port?: number, labels: Readonly<Record<string, string>> = {}): string {
    const published = { '80/tcp': [{ HostIp: '', HostPort: String(port ?? '') }] };
    return this.engine.run({ name, published, labels: { SERVICE_NAME: name, ...labels } });
  }

  get catalog(): string[] {
    return (this.store.nodeServiceList('host').result?.list ?? []).map(({ Service, Port }) => `${Service}:${Port}`);
  }

  watchCatalog(): void {
    this.onCatalogChange = () => {
      for (const instance of this.catalog) this.listed.add(instance);
      for (const name of this.healthy.keys()) this.offered.add(name);
    };
  }

  idOf(name: string): string {
    return [...this.agent.state.services.values()].find(({ service }) => service.Service === name)!.service.ID;
  }

  /** Returns the notes and outputs of a service's checks in the catalog. */
  textsOf(name: string): string[] {
    const checks = this.store.nodeChecks('host').result.filter(({ ServiceName }) => ServiceName === name);
    return checks.flatMap(({ Notes, Output }) => [Notes, Output]);
  }

  async start(waitMs = promptMs): Promise<void> {
    await this.startAgent();
    await this.clock.advance(waitMs);
  }

  async settle(request: Promise<unknown>): Promise<void> {
    await Promise.all([request, this.clock.advance(promptMs)]);
  }

  async drain(name: string): Promise<string> {
    const reason = drainReason(this.clock.wallMs(), 'for a test');
    await this.settle(this.agent.registry.setServiceMaintenance(this.idOf(name), true, reason, 'operator'));
    return reason;
  }

  async leaveCluster(): Promise<void> {
    await this.leave();
    await this.setMemberStatus('left');
    this.watchCatalog();
  }
}

test.each(['the same', 'another'])('an agent with %s host name keeps all local state', async (hostName) => {
  const host = new LeavingHost(1);
  host.run('drained', 8001, { SERVICE_ALIAS: 'alias' });
  host.run('maintained', 8002);
  host.run('reporting', 8003, { SERVICE_CHECK_TTL: '30m' });
  host.run('failing', 8004);
  await host.start();
  const { registry } = host.agent;
  const reason = await host.drain('drained');
  await host.settle(registry.setServiceMaintenance(host.idOf('maintained'), true, 'repair', 'operator'));
  const [ttlCheck = ''] = host.agent.state.checkIdsOf(host.idOf('reporting'));
  await host.settle(registry.updateTtlCheck(ttlCheck, 'passing', 'fine'));
  const added = { id: 'added', name: 'added', serviceId: host.idOf('failing'), ttlMs: 1_800_000 };
  await host.settle(registry.registerCheck(added, { token: 'operator', origin: 'api' }));
  await host.settle(registry.updateTtlCheck('added', 'critical', 'broken'));

  await host.leaveCluster();
  if (hostName === 'another') host.options = { hostname: 'recreated' };
  await host.start();
  expect(host.catalog).toHaveLength(5);
  expect([...host.offered]).toEqual(['reporting']);
  expect(host.textsOf('drained')).toContain(reason);
  expect(host.textsOf('maintained')).toContain('repair');
  expect(host.textsOf('failing')).toContain('broken');
  expect(host.agent.state.services.get(host.idOf('drained'))?.origin).toBe('registrator');
  expect(host.agent.state.checks.get(`_service_maintenance:${host.idOf('drained')}`)?.token).toBe('operator');

  await host.settle(host.agent.registry.setServiceMaintenance(host.idOf('drained'), false, '', 'operator'));
  expect([...host.healthy.keys()].sort()).toEqual(['alias', 'drained', 'reporting']);
});

test('no service of a node in maintenance mode is healthy when the node returns', async () => {
  const host = new LeavingHost(1);
  host.run('web', 8001);
  await host.start();
  const { registry } = host.agent;
  const options = { token: '', origin: 'api', replaceExistingChecks: false } as const;
  await host.settle(registry.registerService({ name: 'plain', port: 1 }, options));
  await host.settle(registry.setNodeMaintenance(true, '', ''));
  await host.leaveCluster();
  await host.start();
  expect([host.catalog.length, [...host.offered]]).toEqual([2, []]);
});

describe.each(['always', 'on-success', 'never'] as const)('with deregister = %s', (kind) => {
  test.each(['at once', 'late', 'after a further leave', 'after a further kill'])(
    'only running containers return if Docker responds %s',
    async (when) => {
      const host = new LeavingHost(1);
      const { engine } = host;
      host.options = { deregister: { kind } };
      host.run('kept', 8000);
      const [removed, stopped, recreated] = ['removed', 'stopped', 'recreated'].map((name, at) =>
        host.run(name, 8001 + at),
      );
      const restarted = host.run('restarted');
      await host.start();
      await host.drain('kept');
      await host.leaveCluster();
      for (const id of [removed!, stopped!, recreated!]) engine.stop(id, 1);
      for (const id of [removed!, recreated!]) engine.remove(id);
      host.run('recreated', 8001);
      const newPort = engine.nextHostPort;
      engine.restart(restarted);

      if (when !== 'at once') engine.down();
      await host.start(recoveryMs);
      if (when === 'after a further leave') await host.leaveCluster();
      if (when === 'after a further kill') await host.stopAgent();
      if (when.startsWith('after')) await host.start(recoveryMs);
      if (when !== 'at once') {
        expect([...host.listed]).toEqual([]);
        engine.up();
        await host.clock.advance(recoveryMs);
      }
      expect([...host.listed].sort()).toEqual(['kept:8000', 'recreated:8001', `restarted:${newPort}`]);
      expect([...host.offered].sort()).toEqual(['recreated', 'restarted']);

      engine.start(stopped!);
      await host.clock.advance(promptMs);
      expect(host.healthy.get('stopped')).toBe(8002);
    },
  );
});

test('a container that has restarted meanwhile loses its drain and the results of its earlier run', async () => {
  const host = new LeavingHost(1);
  const ids = [host.run('drained', 8001), host.run('reporting', 8002, { SERVICE_CHECK_TTL: '30m' })];
  await host.start();
  await host.drain('drained');
  const [ttlCheck = ''] = host.agent.state.checkIdsOf(host.idOf('reporting'));
  await host.settle(host.agent.registry.updateTtlCheck(ttlCheck, 'passing', ''));
  await host.leaveCluster();
  for (const id of ids) host.engine.restart(id);
  await host.start();
  expect([host.catalog.length, [...host.offered]]).toEqual([2, ['drained']]);
});

test('a container whose inspection hangs delays no other, and a later kill withdraws only its service', async () => {
  const host = new LeavingHost(1);
  host.run('web', 8001);
  const slow = host.run('slow', 8002);
  await host.start();
  await host.leaveCluster();
  host.faults.set(slow, 'hangs');
  await host.start();
  expect(host.catalog).toEqual(['web:8001']);
  await host.stopAgent();
  host.engine.down();
  await host.start(recoveryMs);
  expect(host.catalog).toEqual(['web:8001']);
});

test('the services are removed from the catalog even if no leader removes the node', async () => {
  const host = new LeavingHost(1);
  host.run('web', 8001);
  await host.start();
  await host.leave();
  expect(host.catalog).toEqual([]);
});

test('after a leave that has not reached the servers, the next start removes the unconfirmed services', async () => {
  const host = new LeavingHost(1);
  host.run('web', 8001);
  await host.start();
  host.isServerReachable = false;
  await host.leave();
  expect(host.catalog).toEqual(['web:8001']);
  host.isServerReachable = true;
  host.engine.down();
  await host.start();
  expect(host.catalog).toEqual([]);
  host.engine.up();
  await host.clock.advance(recoveryMs);
  expect([...host.healthy.keys()]).toEqual(['web']);
});

test('an agent that leaves before it has reached Docker withdraws the services of its previous run', async () => {
  const host = new LeavingHost(1);
  host.run('web', 8001);
  await host.start();
  await host.stopAgent();
  host.engine.down();
  await host.start();
  expect(host.catalog).toEqual(['web:8001']);
  await host.leaveCluster();
  await host.start(recoveryMs);
  expect([...host.listed]).toEqual([]);
});

test.each(['no registrator', 'another daemon'])('an agent with %s deregisters the services', async (change) => {
  const host = new LeavingHost(1);
  const id = host.run('web', 8001);
  await host.start();
  await host.leaveCluster();
  host.engine.stop(id);
  host.engine.remove(id);
  const info = host.engine.info.bind(host.engine);
  if (change === 'no registrator') host.hasRegistrator = false;
  else host.engine.info = async (signal) => ({ ...(await info(signal)), ID: 'another' });
  await host.start();
  expect([[...host.listed], host.agent.state.services.size]).toEqual([[], 0]);
});

test('a service from the API that takes the ID of a withdrawn one is healthy', async () => {
  const host = new LeavingHost(1);
  host.run('web', 8001);
  await host.start();
  await host.leaveCluster();
  host.engine.down();
  await host.start();
  const options = { token: '', origin: 'api', replaceExistingChecks: false } as const;
  await host.settle(host.agent.registry.registerService({ id: host.idOf('web'), name: 'web', port: 1 }, options));
  expect([[...host.listed], [...host.offered]]).toEqual([['web:1'], ['web']]);
});
