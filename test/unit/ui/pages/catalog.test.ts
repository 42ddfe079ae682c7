// Tests the logic that the service, instance and node pages share.
import { expect, test } from 'vitest';
import { drainReason, type HealthCheck, maintenanceOf, type NodeService } from '../../../../src/base/model/index.ts';
import { type HeldRow, holdOrder, removedRowsMax } from '../../../../src/ui/pages/catalog/stable-row-order.ts';
import { serviceUrl } from '../../../../src/ui/pages/catalog/service-url.ts';
import { healthOf } from '../../../../src/views/index.ts';

const check = (fields: Partial<HealthCheck>): HealthCheck =>
  ({ CheckID: 'c', ServiceID: 'web', Status: 'passing', Notes: '', Output: '', Type: '', ...fields }) as HealthCheck;
const agent = (Status: string): HealthCheck => check({ CheckID: 'serfHealth', ServiceID: '', Status });
const maintenance = (Notes: string): HealthCheck =>
  check({ CheckID: '_service_maintenance:web', Status: 'critical', Notes });

test.each(['', 'ticket 42: slow disk'])('the UI recognizes a drain with the reason "%s"', (reason) => {
  expect(maintenanceOf(maintenance(drainReason(1_000, reason)))).toEqual({ kind: 'drain', reason, sinceMs: 1_000 });
});

test.each([
  ['no check', [agent('passing')]],
  ['passing', [agent('passing'), check({})]],
  ['warning', [check({}), check({ ServiceID: '', Status: 'warning' })]],
  ['maintenance', [check({ Status: 'critical' }), maintenance('repair')]],
  ['node maintenance', [check({}), check({ CheckID: '_node_maintenance', ServiceID: '', Status: 'critical' })]],
  ['node down', [agent('critical'), maintenance('repair')]],
])('an instance is labelled "%s"', (label, checks) => {
  expect(healthOf(checks).label).toBe(label);
});

test.each<[string | undefined, Partial<NodeService>, string?]>([
  ['redis://x:6379', { Port: 6379 }],
  ['postgresql://x:32768', { Port: 32_768, Meta: { 'portolan-port': '5432/tcp' } }],
  ['x:8300', { Port: 8300 }],
  ['x:80', { Port: 80, Meta: { 'portolan-port': '80/udp' } }],
  ['https://x:9000/', { Port: 9000 }, 'HTTP GET https://10.0.0.1:9000/health: 200 OK'],
  ['x:9000', { Port: 9000 }, 'HTTP GET http://10.0.0.1:9001/health: 200 OK'],
  ['http://x:9000/', { Port: 9000, Tags: ['traefik.http.routers.x.rule=Host(`x`)'] }],
  [undefined, { Port: 0 }],
  [undefined, { Port: 56_000, Meta: { 'portolan-port': '5432/tcp', 'portolan-private-to': 'shop_back' } }],
])('the suggested URL is %s for %j', (url, service, Output = '') => {
  expect(serviceUrl('x', [{ Service: service as NodeService, Checks: [check({ Output })] }])).toBe(url);
});

const rows = (...keys: readonly string[]): HeldRow<string>[] =>
  keys.map((key) => ({ key, item: key, isRemoved: false }));

test('when a table is updated, the shown rows keep their order, removed rows keep their place, and new rows are appended', () => {
  const held = holdOrder(rows('a', 'b', 'c'), rows('new', 'c', 'a'));
  expect(held.map(({ key, isRemoved }) => (isRemoved ? `-${key}` : key))).toEqual(['a', '-b', 'c', 'new']);
  expect(holdOrder(held, rows('b', 'a', 'c', 'new'))).toEqual(rows('a', 'b', 'c', 'new'));
});

test('a shown row that no longer matches the filter stays in the table and is not marked as removed', () => {
  expect(holdOrder(rows('a', 'b'), rows('b'), rows('a', 'b', 'c'))).toEqual(rows('a', 'b'));
});

test('the table shows only the current rows if more than removedRowsMax rows were removed', () => {
  const many = rows(...Array.from({ length: removedRowsMax + 1 }, (_, index) => String(index)));
  expect(holdOrder(many, rows('a'))).toEqual(rows('a'));
});
