// Tests how the first page combines the catalog with the deployed containers of the hosts.
import { expect, test } from 'vitest';
import type { DeployedContainer, ReceivedHostReport } from '../../../src/base/model/index.ts';
import {
  failingChecks,
  failingContainersIn,
  nodeRows,
  overviewRows,
  type ServiceRow,
} from '../../../src/views/index.ts';

function report(node: string, services: Record<string, Partial<DeployedContainer>>, status = 'alive') {
  const deployed = Object.entries(services).map(([name, fields]) => {
    const [project, service] = name.split('-');
    const usual = { image: 'app:1', imageId: 'a1', state: 'running', startedMs: 1, exitCode: 0, registeredAs: [] };
    return { id: name, name: `${name}-1`, project, service, ...usual, ...fields };
  });
  return { node, status, containers: [], exits: [], deployed } as unknown as ReceivedHostReport;
}

const inCatalog = (name: string, fields: Partial<ServiceRow> = {}): ServiceRow => {
  return {
    name,
    state: 'passing',
    label: 'available',
    detail: '',
    line: '',
    tags: [],
    instances: 1,
    placement: '',
    ...fields,
  };
};

test('each service has one row, and a broken application comes first', () => {
  const ports = ['blog-db-3306', 'blog-db-33060'];
  const h1 = report('h1', {
    'blog-db': { registeredAs: ports },
    'shop-db': { state: 'exited', fault: 'stopped' },
    'shop-migrate': { state: 'completed' },
    'shop-worker': { state: 'restarting', fault: 'restart-loop' },
  });
  const rows = overviewRows(
    [...ports, 'consul'].map((name) => inCatalog(name)),
    [h1],
  );
  expect(rows.map(({ name, label, line }) => [name, label, line])).toEqual([
    ['shop-worker', 'unavailable', 'h1: shop-worker-1 is in a restart loop'],
    ['shop-db', 'stopped', 'h1: shop-db-1 was stopped'],
    ['shop-migrate', 'completed', ''],
    ['blog-db', 'available', ''],
    ['consul', 'available', ''],
  ]);
});

test.each([
  [{}, ['app:1']],
  [{ image: 'app:2', imageId: 'b2' }, ['app:1', 'app:2']],
  [{ imageId: 'b2' }, ['app:1 (a1)', 'app:1 (b2)']],
])('a second host with %j gives the images %j', (fields, images) => {
  const rows = overviewRows([], [report('h1', { 'shop-web': {} }), report('h2', { 'shop-web': fields })]);
  expect(rows).toMatchObject([{ placement: 'h1 and h2', images }]);
});

test('a worker on a failed host does not count as healthy', () => {
  const rows = overviewRows([], [report('h1', { 'shop-worker': {} }), report('h2', { 'shop-worker': {} }, 'failed')]);
  expect(rows).toMatchObject([{ label: 'degraded', detail: '1 of 2 healthy' }]);
});

test('a failure that only the catalog knows is kept', () => {
  const failure = { state: 'warning', label: 'degraded', line: 'h2: refused' } as const;
  const rows = overviewRows([inCatalog('site', failure)], [report('h1', { 'shop-web': { registeredAs: ['site'] } })]);
  expect(rows).toMatchObject([{ name: 'site', ...failure }]);
});

test('the list of nodes counts a failing worker', () => {
  const nodes = [{ Node: 'h1', Instances: 1, Services: [] }] as never;
  const reports = [report('h1', { 'shop-worker': { fault: 'unhealthy' } })];
  const [row] = nodeRows({
    nodes,
    members: undefined,
    failing: failingChecks([]),
    leader: '',
    failingContainers: failingContainersIn(reports, 0),
  });
  expect(row!.serviceHealth).toMatchObject({ state: 'critical', line: 'shop-worker-1' });
});

test('a service that was not deployed has images, and hosts if all its instances are reported', () => {
  const withWeb = (node: string, images: string[], status?: string) => ({
    ...report(node, {}, status),
    containers: images.map((image) => ({ image, services: [{ name: 'web' }] })) as never,
  });
  const reports = [withWeb('h1', ['web:1', 'web:1']), withWeb('h2', ['web:2']), withWeb('h3', ['web:0'], 'left')];
  const rowWith = (instances: number) =>
    overviewRows([inCatalog('web', { instances, placement: 'count' })], reports)[0];
  expect(rowWith(3)).toMatchObject({ placement: 'h1 ×2 and h2', images: ['web:1', 'web:2'] });
  expect(rowWith(3)).not.toHaveProperty('deployed');
  expect(rowWith(4)).toMatchObject({ placement: 'count' });
});

test('the list of nodes counts each failing container once, unless it is being released or was replaced', () => {
  const container = (name: string, fault?: string, services: string[] = []) => ({
    id: name,
    name,
    startedAt: new Date(2_000).toISOString(),
    services: services.map((service) => ({ name: service })),
    skipped: [],
    verdict: { fault },
  });
  const h1 = {
    ...report('h1', { 'shop-worker': { fault: 'unhealthy' }, 'shop-web': { isReleasing: true } }),
    containers: [
      container('shop-worker', 'unhealthy'),
      container('shop-web', 'check-failing'),
      container('api', 'check-failing', ['api-80', 'api-443']),
      container('mailer', 'restart-loop'),
      container('old-task', 'crashed'),
    ],
    exits: [{ id: 'old-task', container: 'old-task', services: ['store'], at: 1_000 }],
  };
  const h2 = { ...report('h2', {}), containers: [container('new-task', undefined, ['store'])] };
  const checks = ['api-80', 'api-443', 'external'].map((name) => {
    return { Node: 'h1', CheckID: name, ServiceID: name, ServiceName: name, Status: 'critical', Output: 'refused' };
  });
  const nodes = [{ Node: 'h1', Instances: 3, Services: [] }] as never;
  const failing = failingChecks(checks as never);
  const [row] = nodeRows({
    nodes,
    members: undefined,
    failing,
    leader: '',
    failingContainers: failingContainersIn([h1, h2] as never, 0),
  });
  expect(row!.serviceHealth).toMatchObject({
    label: '3 containers and 1 instance failing',
    line: 'shop-worker, api, mailer and 1 more',
  });
});
