import { describe, expect, test } from 'vitest';
import { type ContainerSpec, hostAddress, map } from '../../../../../helpers/components/registrator.ts';

const publish = { 80: ['8080'] };

describe('default_check', () => {
  const checksOf = (spec: ContainerSpec) => map(spec, { defaultCheck: 'tcp' }).services[0]!.definition.checks!;

  test('default_check adds a TCP check that honours options such as SERVICE_CHECK_INTERVAL', () => {
    expect(checksOf({ publish, labels: { SERVICE_CHECK_INTERVAL: '2s' } })).toEqual([
      { id: 'service:reghost:w1:80', tcp: `${hostAddress}:8080`, tcpFailOnClose: true, intervalMs: 2_000 },
    ]);
  });

  test.each<[string, ContainerSpec, number]>([
    ['a check from a label', { publish, labels: { SERVICE_CHECK_2_HTTP: '/' } }, 1],
    ['a plain TCP check', { publish, labels: { SERVICE_CHECK_TCP: 'true' } }, 1],
    ['a HEALTHCHECK', { publish, health: 'healthy' }, 1],
    ['SERVICE_CHECK_TCP=false', { publish, labels: { SERVICE_CHECK_TCP: 'false' } }, 0],
    ['a UDP port', { publish: { '53/udp': ['53'] } }, 0],
    ['no port', { labels: { SERVICE_REGISTER: 'true' } }, 0],
    ['a server elsewhere', { labels: { SERVICE_IP: '192.0.2.7', SERVICE_PORT: '5432' } }, 0],
  ])('default_check adds nothing to a service with %s', (_title, spec, checks) => {
    expect(checksOf(spec).map(({ tcpFailOnClose }) => tcpFailOnClose)).toEqual(Array.from({ length: checks }));
  });
});

describe('a host or port in the value of a check label', () => {
  test.each([
    ['http://localhost/health', '/health'],
    ['HTTP://user:secret@other.test:80/health?full=1', '/health?full=1'],
    ['localhost:80/health', '/health'],
    ['localhost/health', '/health'],
    [':80', '/'],
  ])('the host and port in SERVICE_CHECK_HTTP=%s are ignored with a note', (value, path) => {
    const { services, notes } = map({ publish, labels: { SERVICE_CHECK_HTTP: value } });
    expect(services[0]!.definition.checks![0]!.http).toBe(`http://${hostAddress}:8080${path}`);
    expect(notes).toEqual([expect.stringContaining('takes a path')]);
  });

  test.each(['health', '/to?url=http://a.test:80/', 'v1/a:1'])(
    'the plain path %s in SERVICE_CHECK_HTTP is not mistaken for a host or port',
    (value) => {
      expect(map({ publish, labels: { SERVICE_CHECK_HTTP: value } }).notes).toEqual([]);
    },
  );

  test.each(['5432', 'localhost:5432'])('the address in SERVICE_CHECK_TCP=%s is ignored with a note', (value) => {
    const { notes } = map({ publish, labels: { SERVICE_CHECK_TCP: value } });
    expect(notes).toEqual([expect.stringContaining('the address in the value is ignored')]);
  });
});
