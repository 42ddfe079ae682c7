// Tests that a service has the same availability whether it is computed from the catalog summary or from its instances.
import { expect, test } from 'vitest';
import { runSync } from '../../../src/base/lib/index.ts';
import { type CheckServiceNode, summarizeServiceSliced } from '../../../src/base/model/index.ts';
import {
  availabilityOf,
  countHealth,
  healthOf,
  failingChecks,
  serviceRows,
  servicesWithFailedCalls,
} from '../../../src/views/index.ts';

type Kind = 'passing' | 'warning' | 'critical' | 'unchecked' | 'drained' | 'node down';

function instance(kind: Kind, index: number, name: string): CheckServiceNode {
  const Node = `host-${index}`;
  const common = { Node, Notes: '', Output: '', Type: '', Name: 'probe', ServiceID: name, ServiceName: name };
  const agentStatus = kind === 'node down' ? 'critical' : 'passing';
  const checks = [{ ...common, CheckID: 'serfHealth', ServiceID: '', ServiceName: '', Status: agentStatus }];
  if (kind === 'drained') checks.push({ ...common, CheckID: `_service_maintenance:${name}`, Status: 'critical' });
  else if (kind !== 'unchecked' && kind !== 'node down') checks.push({ ...common, CheckID: 'c', Status: kind });
  return { Node: { Node }, Service: { ID: name, Service: name }, Checks: checks } as unknown as CheckServiceNode;
}

function rowOf(kinds: readonly Kind[], name = 'web') {
  const instances = kinds.map((kind, index) => instance(kind, index, name));
  const failing = instances.flatMap(({ Checks }) => Checks).filter(({ Status }) => Status !== 'passing');
  const [row] = serviceRows([runSync(summarizeServiceSliced(instances))], failingChecks(failing));
  expect(row).toMatchObject(
    availabilityOf(countHealth(instances.map(({ Checks, Service }) => healthOf(Checks, Service.ID)))),
  );
  return row!;
}

test.each<[readonly Kind[], string, string, string]>([
  [['passing', 'passing'], 'available', '', ''],
  [['unchecked', 'unchecked'], 'no check', '', ''],
  [['passing', 'unchecked'], 'available', '1 of 2 without a check', ''],
  [['passing', 'drained'], 'available', '1 of 2 healthy', ''],
  [['passing', 'passing', 'critical'], 'degraded', '2 of 3 healthy', 'host-2: probe'],
  [['unchecked', 'node down'], 'degraded', '1 of 2 healthy', 'Failing nodes: host-1'],
  [['warning'], 'degraded', '', 'host-0: probe'],
  [['critical'], 'unavailable', '', 'host-0: probe'],
  [['drained', 'critical'], 'unavailable', '0 of 2 healthy', 'host-1: probe'],
  [['drained'], 'maintenance', '', 'host-0: maintenance'],
])('a service with the instances %j is %s', (kinds, label, detail, line) => {
  expect(rowOf(kinds)).toMatchObject({ label, detail, line });
});

test("only the service's own nodes are named as failing", () => {
  const [own, foreign] = [instance('node down', 0, 'web'), instance('node down', 1, 'db')];
  const failing = failingChecks([...own.Checks, ...foreign.Checks]);
  expect(serviceRows([runSync(summarizeServiceSliced([own, own]))], failing)[0]!.line).toBe('Failing nodes: host-0');
  expect(rowOf(Array<Kind>(5).fill('node down')).line).toBe('Failing nodes: host-0, host-1, host-2 and 2 more');
});

test("the servers' own service is available without a check of its own", () => {
  expect(rowOf(['unchecked'], 'consul').label).toBe('available');
});

test.each([
  ['instance_unreachable', '10.0.0.2:56000', 'degraded'],
  ['name_without_instance', 'web of the project shop', 'degraded'],
  ['instance_unreachable', '10.0.0.3:56000', 'available'],
  ['memory_low', '10.0.0.2:56000', 'available'],
] as const)('beside the problem %s about %s, a healthy service is %s', (code, subject, label) => {
  const addresses = [{ name: 'web', project: 'shop', service: 'shop-web', instances: [{ target: '10.0.0.2:56000' }] }];
  const summary = runSync(summarizeServiceSliced([instance('passing', 0, 'shop-web')]));
  const failing = servicesWithFailedCalls([{ code, subject }], addresses as never);
  const line = label === 'degraded' ? 'Calls from this host fail' : '';
  expect(serviceRows([summary], failingChecks([]), [], failing)).toMatchObject([{ label, line }]);
});
