// Tests which notes and skipped ports are reported as problems of a container.
import { describe, expect, test } from 'vitest';
import { type ContainerSpec, map } from '../../../../helpers/components/registrator.ts';

const publish = { '80/tcp': ['8103'] };

describe('warnings', () => {
  test.each([
    ['SERVICE_NAEM', 'did you mean SERVICE_NAME?'],
    ['service_name', 'did you mean SERVICE_NAME?'],
    ['Service-Check-Http', 'did you mean SERVICE_CHECK_HTTP?'],
    ['SERVICE_HTTP_CHECK', 'did you mean SERVICE_CHECK_HTTP?'],
    ['SERVICE_HEALTHCHECK', 'did you mean SERVICE_CHECK_HTTP?'],
    ['SERVICE_80_HEALTH_CHECK_TCP', 'did you mean SERVICE_80_CHECK_TCP?'],
    ['SERVICE_CHEK_INTERVAL', 'did you mean SERVICE_CHECK_INTERVAL?'],
    ['SERVICE_NAME_80', 'did you mean SERVICE_80_NAME?'],
    ['portolan.http.check', 'did you mean portolan.check.http?'],
    ['SERVICE_8103_NAME', '8103 is the host port'],
  ])('the label %s causes a warning', (label, advice) => {
    expect(map({ publish, labels: { [label]: 'x' } }).warnings).toEqual([expect.stringContaining(advice)]);
  });

  test('a name that DNS cannot answer causes a warning', () => {
    const { warnings } = map({ publish, labels: { SERVICE_NAME: 'laravel.test' } });
    expect(warnings).toEqual([expect.stringContaining('cannot be queried through DNS')]);
  });

  test.each<ContainerSpec>([
    { env: ['SERVICE_PASSWORD=example'] },
    { env: ['service_name=app', 'SERVICE_VERSION=2', 'SERVICE_HTTP_PORT=80'] },
    { labels: { 'service.name': 'app', SERVICE_TAGS: 'traefik.http.routers.a.rule=Host(`a`)' } },
  ])('%j causes no warning', (spec) => {
    expect(map({ publish, ...spec }).warnings).toEqual([]);
  });
});

test.each<[string, ContainerSpec, string[]]>([
  ['no label', { expose: ['5432'] }, []],
  ['a name and another published port', { publish, expose: ['443'], labels: { SERVICE_NAME: 'web' } }, []],
  ['a label for the port', { publish, expose: ['443', '9000'], labels: { SERVICE_443_NAME: 'tls' } }, ['443/tcp']],
  ['a name and no published port', { expose: ['5432'], labels: { SERVICE_NAME: 'db' } }, ['5432/tcp']],
  ['a misspelled name', { expose: ['5432'], labels: { SERVICE_NAEM: 'db' } }, ['5432/tcp']],
  ['SERVICE_PORT', { expose: ['80', '81'], labels: { SERVICE_PORT: '81' } }, ['81/tcp']],
  ['SERVICE_IGNORE=false', { publish, labels: { SERVICE_IGNORE: 'false' } }, ['80/tcp']],
])('with %s, only the requested ports are problems', (_, spec, ports) => {
  expect(map(spec).skipped.flatMap(({ port, meant }) => (meant ? [] : port))).toEqual(ports);
});
