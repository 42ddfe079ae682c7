// Tests what the steps of a restarted registrator recover from the registered services.
import { expect, test } from 'vitest';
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
