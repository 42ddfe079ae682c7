import { expect, test } from 'vitest';
import { map } from '../../../../helpers/components/registrator.ts';

const publish = { 80: ['8080'] };
const definitionOf = (labels: Record<string, string>) => map({ publish, labels }).services[0]?.definition;

const settings = {
  SERVICE_ID: 'shop-1',
  SERVICE_IP: '10.0.0.11',
  SERVICE_WEIGHTS_PASSING: '5',
  SERVICE_CHECK_HTTP: '/health',
  SERVICE_CHECK_METHOD: 'HEAD',
  SERVICE_CHECK_INTERVAL: '5s',
  SERVICE_CHECK_2_DOCKER: 'probe',
  SERVICE_CHECK_2_SHELL: '/bin/bash',
  'portolan.check.2.failures-before-critical': '3',
};

test.each([' ', '\n', '\r\n', '\t'])('the white space %j around a setting is ignored', (space) => {
  const padded = Object.entries(settings).map(([name, value]) => [
    name,
    name.endsWith('DOCKER') ? value : space + value + space,
  ]);
  expect(definitionOf(Object.fromEntries(padded) as Record<string, string>)).toEqual(definitionOf(settings));
});

test('a blank option is unset', () => {
  expect(definitionOf({ SERVICE_CHECK_TCP: 'true', SERVICE_CHECK_TIMEOUT: ' ' })).toEqual(
    definitionOf({ SERVICE_CHECK_TCP: 'true' }),
  );
});

test('metadata, SERVICE_IGNORE and the body of a request keep their white space', () => {
  expect(definitionOf({ SERVICE_IGNORE: ' ' })).toBeUndefined();
  expect(definitionOf({ SERVICE_MOTTO: ' a ', SERVICE_CHECK_HTTP: '/', SERVICE_CHECK_BODY: '{}\n' })).toMatchObject({
    meta: { motto: ' a ' },
    checks: [{ body: '{}\n' }],
  });
});

test.each([
  [' probe now ', ['probe', 'now']],
  // These work only in a shell, which their line break selects.
  ['kill -0 1\n', ['/bin/sh', '-c', 'kill -0 1\n']],
  ['probe \\\n  now\n', ['/bin/sh', '-c', 'probe \\\n  now\n']],
])('the command %j runs as %j', (command, argv) => {
  expect(definitionOf({ SERVICE_CHECK_DOCKER: command })?.checks).toMatchObject([{ scriptArgs: argv }]);
});
