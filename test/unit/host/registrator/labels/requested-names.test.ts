import { expect, test } from 'vitest';
import { requestedNames } from '../../../../../src/host/registrator/index.ts';

test.each(['SERVICE_NAME', 'SERVICE_80_NAME', 'SERVICE_53_UDP_NAME', 'portolan.name', 'SERVIEC_NAME', 'service-name'])(
  'the label %s requests a name',
  (key) => expect(requestedNames({ [key]: 'web, api' })).toEqual(['web', 'api']),
);

test('other labels, variables that the registrator does not read, and values that are no names are ignored', () => {
  const labels = { 'com.docker.compose.service': 'web', SERVICE_TAGS: 'v2', SERVICE_NAME: 'postgres://a:b@db' };
  expect(requestedNames(labels, ['service_name=private', 'SERVICE_KEY=abc', 'SERVICE_NAEM=shop'])).toEqual(['shop']);
});
