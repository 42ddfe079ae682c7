import { expect, test } from 'vitest';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import type { ContainerExplanation } from '../../../src/host/registrator/index.ts';
import { managedCheckId } from '../../../src/host/registrator/mapping/checks/checks.ts';
import { composeUpCommand, summarizeOutput, hostView, summarizeHost, snippetOf } from '../../../src/views/index.ts';

const container = (name: string, more: Partial<ContainerExplanation> = {}): ContainerExplanation => ({
  id: name,
  name,
  image: 'web:1',
  state: 'running',
  startedAt: '2026-01-01T00:00:00Z',
  services: [],
  skipped: [],
  notes: [],
  ...more,
});
const service = (id: string, containerPort = '80/tcp') => ({
  id,
  name: id,
  address: '10.0.0.1',
  port: 8080,
  tags: [],
  containerPort,
  decisions: [],
});
const check = (ServiceID: string, Status: string, Output = '') =>
  ({ CheckID: ServiceID, ServiceID, Status, Output, Type: 'http', hasResult: Output !== '' }) as unknown as HealthCheck;
const unpublished = {
  port: '9000/tcp',
  reason: 'not published on the host',
  hint: 'publish it',
  set: [],
  meant: false,
};

test("host rows list problems first and then the newest containers, and keep a container's ports together", () => {
  const view = hostView(
    { Address: '', Services: [], Checks: [check('edge-443', 'critical'), check('edge-80', 'passing')] },
    {
      containers: [
        container('old', { services: [service('old')] }),
        container('new', { services: [service('new')], startedAt: '2026-02-01T00:00:00Z' }),
        container('edge', { services: [service('edge-80'), service('edge-443', '443/tcp')] }),
        container('worker', { skipped: [unpublished] }),
        container('agent', { skipped: [{ ...unpublished, port: '', meant: true }] }),
        container('job', { startedAt: '', skipped: [{ ...unpublished, port: '', meant: true }] }),
      ],
      exits: [],
      changes: [],
    },
    { nowMs: 0 },
  );
  expect(view.rows.map(({ key, health }) => [key, health.state])).toEqual([
    ['edge', 'passing'],
    ['edge/443', 'critical'],
    ['worker', 'none'],
    ['new', 'unchecked'],
    ['old', 'unchecked'],
  ]);
  expect(view.excluded.map(({ name }) => name)).toEqual(['agent']);
  expect(view.stopped).toHaveLength(1);
  expect(summarizeHost(view, true)).toBe(
    '1 container is failing and 1 other instance is critical. 1 instance is passing and 2 have no check.',
  );
});

test.each([
  ['its own check fails', 'critical', 'passing', 900, 'turned', 500],
  ["its node's check has failed after its own change", 'passing', 'critical', 900, 'turned', 900],
  ["its own check has changed during the node's failure", 'warning', 'critical', 300, 'turned', 300],
  ["it was registered during the node's failure", 'passing', 'critical', 300, 'registered', 500],
  ["its node's check has recovered", 'passing', 'passing', 900, 'turned', 900],
  ["the agent does not report the time of the node's failure", 'passing', 'critical', undefined, 'turned', undefined],
] as const)('a row has the time of its state if %s', (_, status, nodeStatus, sinceMs, kind, since) => {
  const { rows } = hostView(
    {
      Address: '',
      Services: [],
      Checks: [check('web', status, 'output'), { ...check('', nodeStatus, 'output'), ...(sinceMs && { sinceMs }) }],
    },
    {
      containers: [container('web', { services: [service('web')], startedAt: new Date(100).toISOString() })],
      exits: [],
      changes: [{ kind, service: 'web', serviceId: 'web', at: 500 }],
    },
    { nowMs: 1_000 },
  );
  expect(rows).toMatchObject([{ since }]);
});

test('row keys are unique if services share a port or containers share a name', () => {
  const services = [service('a'), service('b', '80/tcp#b'), service('c', '80/tcp@9002')];
  const view = hostView(
    { Address: '', Services: [], Checks: [] },
    {
      containers: [
        container('web', { state: 'removed', startedAt: '', services: [service('old')] }),
        container('web', { services }),
      ],
      exits: [],
      changes: [],
    },
    { nowMs: 0 },
  );
  expect(view.rows.map((row) => [row.service?.id, row.key])).toEqual([
    ['a', 'web'],
    ['b', 'web/80'],
    ['c', 'web/80/2'],
    ['old', 'web/80/3'],
  ]);
});

test.each([
  ['HTTP GET http://a:1/x: 503 Service Unavailable Output: no\n', '503 Service Unavailable'],
  ['TCP connect 10.0.0.1:80: Success', 'TCP connection succeeded'],
  ['\npong in 3 ms\nmore', 'pong in 3 ms'],
  ['', 'http check'],
])('the check output %j is summarized as %j', (Output, line) => {
  expect(summarizeOutput({ CheckID: 'c', Name: 'c', Output, Type: 'http' })).toBe(line);
});

test('a check that the registrator manages is called by its name, and only a configured TTL check by its type', () => {
  const check = { Name: 'Docker HEALTHCHECK', Output: '', Type: 'ttl' };
  for (const idOf of Object.values(managedCheckId)) {
    expect(summarizeOutput({ ...check, CheckID: idOf('host-1:web:80', '2') })).toBe('Docker HEALTHCHECK');
  }
  expect(summarizeOutput({ ...check, CheckID: 'service:host-1:web:80' })).toBe('ttl check');
});

test('snippets use Compose or docker run syntax to match the container', () => {
  const plain = container('shop');
  const composed = container('x-shop-1', { compose: { project: 'x', service: 'shop' } });
  const label = { what: 'label', name: 'SERVICE_CHECK_HTTP', value: 'yes' } as const;
  expect(snippetOf(label, plain)).toBe('--label SERVICE_CHECK_HTTP=yes');
  // The value must be quoted, because YAML would otherwise parse `yes` as a boolean.
  expect(snippetOf(label, composed)).toBe('services:\n  shop:\n    labels:\n      SERVICE_CHECK_HTTP: "yes"');
  expect(snippetOf({ ...label, value: "a b'c" }, plain)).toBe(String.raw`--label 'SERVICE_CHECK_HTTP=a b'\''c'`);
  const port = { what: 'port', name: '80/tcp', value: '8080' } as const;
  expect([snippetOf(port, plain), snippetOf(port, composed)]).toEqual([
    '--publish 8080:80',
    'services:\n  shop:\n    ports: ["8080:80"]',
  ]);
  const network = { what: 'network', name: 'bridge' } as const;
  expect(snippetOf(network, plain)).toBe('docker network connect bridge shop');
  expect(snippetOf({ ...network, container: 'vpn' }, composed)).toBe('docker network connect bridge vpn');
  expect(snippetOf({ ...network, name: 'published', value: 'back,on' }, composed)).toBe(
    'services:\n  shop:\n    networks: [back, "on", published]\nnetworks:\n  published: {}',
  );
  const flag = { what: 'flag', name: '-ip', key: 'registrator.ip', value: '10.0.0.1' } as const;
  expect(snippetOf(flag, plain)).toBe('registrator {\n  ip = "10.0.0.1"\n}');
  expect([composeUpCommand(plain), composeUpCommand(composed)]).toEqual([undefined, 'docker compose up -d shop']);
});
