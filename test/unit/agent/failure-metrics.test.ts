import { expect, test } from 'vitest';
import { FailureMetrics } from '../../../src/agent/failure-metrics.ts';
import { LocalState } from '../../../src/agent/local/local-state.ts';
import { type ContainerFailure, emptyService } from '../../../src/base/model/index.ts';
import { createMetrics } from '../../../src/platform/metrics/interval-aggregation.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

function setUp() {
  const clock = new VirtualClock();
  const options = { checkUpdateIntervalMs: 0, discardCheckOutput: false };
  const state = new LocalState({ clock, random: new SeededRandom(1), options, onDirty() {} });
  const pushed: string[] = [];
  const statsd = {
    count() {},
    sample() {},
    gauge: (_: unknown, value: number, labels: readonly { value: string }[]) =>
      void pushed.push(`${labels.map((label) => label.value).join()} ${value}`),
  };
  const system = createMetrics({ clock, hostName: 'host', prometheusRetentionMs: 600_000, exporters: [statsd] });
  const failures: ContainerFailure[] = [];
  const gauges = new FailureMetrics(system, { state, deployed: { failing: () => failures } });
  system.addCollector(() => gauges.collect());
  const scrape = (name: string): string[] =>
    system
      .prometheus()!
      .split('\n')
      .filter((line) => line.includes(`${name}{`))
      .map((line) => line.replace(`consul_agent_${name}`, ''));
  const register = (ID: string, Service: string, checks: Record<string, string> = {}): void => {
    const common = { token: '', origin: 'api' } as const;
    state.setService({ service: { ...emptyService, ID, Service, CreateIndex: 0, ModifyIndex: 0 }, ...common });
    for (const [CheckID, Status] of Object.entries(checks))
      state.setCheck({ check: { CheckID, Status, Name: CheckID, Output: '', ServiceID: ID }, ...common } as never);
  };
  const own = (name: string): string[] => scrape(name).filter((line) => line.startsWith('{'));
  return { state, failures, pushed, scrape, own, register };
}

const failure = (name: string, services: string[], more: Partial<ContainerFailure> = {}): ContainerFailure => ({
  id: name,
  name,
  services,
  registeredAs: [],
  condition: 'crashed',
  ...more,
});

test('a failing container has a series for each service, and a worker has one without a service', () => {
  const { failures, own } = setUp();
  failures.push(
    failure('db-1', ['db', 'db-admin', 'db']),
    failure('worker-1', [], { condition: 'restart-loop' }),
    failure('task-1', ['api'], { isEndedTask: true, taskTemplate: 'ecs:shop/api' }),
    failure('task-2', ['api'], { isEndedTask: true, taskTemplate: 'ecs:shop/api' }),
  );
  expect(own('container_failing')).toEqual([
    '{service="db",container="db-1",reason="crashed"} 1',
    '{service="db-admin",container="db-1",reason="crashed"} 1',
    '{service="",container="worker-1",reason="restart-loop"} 1',
    '{service="api",container="ecs:shop/api",reason="task-ended"} 1',
  ]);
});

test('a series ends with its subject, also under the name with the host, and statsd gets 0 once', () => {
  const { failures, state, pushed, scrape, register } = setUp();
  failures.push(failure('db-1', ['db']));
  register('web-1', 'web');
  expect([scrape('container_failing').length, scrape('service_instances').length]).toEqual([2, 2]);
  failures.length = pushed.length = 0;
  state.removeService('web-1');
  expect([...scrape('container_failing'), ...scrape('service_instances')]).toEqual([]);
  expect(pushed).toEqual(['db,db-1,crashed 0', 'web,passing 0']);
});

test('an instance has the status of its worst check, unless it is in maintenance mode', () => {
  const { own, register } = setUp();
  register('web-1', 'web');
  register('web-2', 'web', { a: 'passing' });
  register('web-3', 'web', { b: 'passing', c: 'warning' });
  register('db-1', 'db', { d: 'warning', e: 'critical' });
  register('db-2', 'db', { f: 'critical', '_service_maintenance:db-2': 'critical' });
  expect(own('service_instances').sort()).toEqual([
    '{service="db",status="critical"} 1',
    '{service="db",status="maintenance"} 1',
    '{service="db",status="passing"} 0',
    '{service="web",status="passing"} 2',
    '{service="web",status="warning"} 1',
  ]);
});

test('both gauges are bounded, and a critical instance stays among thousands of passing ones', () => {
  const { failures, own, register } = setUp();
  for (let index = 0; index < 1500; index++) {
    register(`s${index}`, `s${index}`);
    failures.push(failure(`c${index}`, []));
  }
  register('last', 'last', { a: 'critical' });
  const instances = own('service_instances');
  expect([instances.length, own('container_failing').length]).toEqual([1000, 1000]);
  expect(instances).toContain('{service="last",status="critical"} 1');
});
