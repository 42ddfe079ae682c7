import { expect, test } from 'vitest';
import { map } from '../../../../../helpers/components/registrator.ts';

test.each([
  ['DOCKER', 'nc -z 127.0.0.1 $SERVICE_PORT', 'nc -z 127.0.0.1 8080'],
  ['2_EXEC', 'nc -z 127.0.0.1 ${SERVICE_PORT}', 'nc -z 127.0.0.1 8080'],
  ['DOCKER', 'nc -z $SERVICE_IP $SERVICE_PORT', 'nc -z 10.99.0.10 7130'],
  ['DOCKER', 'nc -z ${SERVICE_IP} $SERVICE_PORT', 'nc -z 10.99.0.10 7130'],
  ['DOCKER', 'nc -z $SERVICE_IPS $SERVICE_PORT', '/bin/sh -c nc -z $SERVICE_IPS 8080'],
  ['SCRIPT', 'nc -z 127.0.0.1 $SERVICE_PORT', 'sh -c nc -z 127.0.0.1 7130'],
])('with -p 7130:8080, SERVICE_CHECK_%s=%s runs "%s"', (kind, command, expected) => {
  const labels = { [`SERVICE_CHECK_${kind}`]: command };
  const { services, notes } = map({ publish: { 8080: ['7130'] }, labels }, { scriptChecks: true });
  expect([services[0]!.definition.checks![0]!.scriptArgs!.join(' '), notes]).toEqual([expected, []]);
});
