// Tests that every requested check runs: several kinds with one number, and one port on both TCP and UDP.
import { describe, expect, test } from 'vitest';
import { checkTypeOf } from '../../../../../../src/base/model/index.ts';
import type { Mapping } from '../../../../../../src/host/registrator/index.ts';
import { map } from '../../../../../helpers/components/registrator.ts';

const publish = { 80: ['8080'] };
const envOf = (labels: string): string[] => labels.split(' ').map((each) => `SERVICE_${each}`);

/** Returns the checks of each service, as the suffix of the ID and the type. */
const checksOf = ({ services }: Mapping): string[] =>
  services.map(({ id, definition }) =>
    definition.checks!.map((check) => `${check.id!.slice(`service:${id}`.length)}=${checkTypeOf(check)}`).join(' '),
  );

describe('several kinds with one number', () => {
  test.each([
    ['CHECK_TCP=true CHECK_DOCKER=probe', '=tcp :2=docker'],
    ['CHECK_TCP=true 80_CHECK_DOCKER=probe', '=tcp :2=docker'],
    ['CHECK_TTL=5s CHECK_DOCKER=a CHECK_EXEC=b', '=ttl :2=docker :3=docker'],
    [
      'CHECK_HTTP=/ CHECK_EXEC=a CHECK_2_TCP=true CHECK_2_DOCKER=b CHECK_4_TTL=5s',
      '=http :2=tcp :4=ttl :3=docker :5=docker',
    ],
    ['CHECK_SCRIPT=disabled CHECK_DOCKER=probe', ':2=docker'],
    ['CHECK_SCRIPT=disabled CHECK_TCP=true', ':2=tcp'],
    ['CHECK_TCP=true CHECK_DOCKER=false', '=tcp'],
    ['CHECK_TCP=true CHECK_DOCKER="', '=tcp :note-2=ttl'],
  ])('%s gives the checks %s', (labels, expected) => {
    expect(checksOf(map({ publish, env: envOf(labels) }))).toEqual([expected]);
  });

  test('a further kind has the options of its number', () => {
    const { services } = map({ publish, env: envOf('CHECK_TCP=true CHECK_DOCKER=probe CHECK_INTERVAL=3s') });
    expect(services[0]!.definition.checks).toMatchObject([{ intervalMs: 3000 }, { intervalMs: 3000 }]);
  });

  test('a displaced kind is named, and runs with the suggested label', () => {
    const mapping = map({ publish, env: envOf('CHECK_TCP=true CHECK_GRPC=true CHECK_DOCKER=probe') });
    expect(mapping.warnings).toEqual([
      'env SERVICE_CHECK_GRPC does not run, because env SERVICE_CHECK_TCP takes precedence; to run both, give it its own number, as in SERVICE_CHECK_3_GRPC',
    ]);
    const corrected = map({ publish, env: envOf('CHECK_TCP=true CHECK_3_GRPC=true CHECK_DOCKER=probe') });
    expect([checksOf(corrected), corrected.notes]).toEqual([['=tcp :3=grpc :2=docker'], []]);
  });

  test.each([
    ['CHECK_TCP=true 80_CHECK_HTTP=/', 0],
    ['80_CHECK_TCP=true CHECK_HTTP=/', 1],
  ])('%s has a note and %i warnings', (labels, count) => {
    const { notes, warnings } = map({ publish, env: envOf(labels) });
    expect([notes, warnings.length]).toEqual([[expect.stringContaining('CHECK_TCP does not run')], count]);
  });
});

describe('a port on both TCP and UDP', () => {
  const both = { '443/udp': ['8444'], '443/tcp': ['8443'] };

  test.each([
    ['CHECK_HTTP=/', ['=http', '=http']],
    ['CHECK_TCP=true CHECK_UDP=true', ['=tcp', '=udp :2=tcp']],
    ['443_CHECK_TCP=true 443_CHECK_UDP=true', ['=tcp', '=tcp :2=udp']],
    ['CHECK_HTTP=/ CHECK_DOCKER=probe', ['=http :2=docker', '=docker :2=http']],
    ['CHECK_HTTP=/ 443_UDP_CHECK_HTTP=false', ['=http', '']],
    ['443_TCP_CHECK_HTTP=/', ['=http', '']],
    ['CHECK_HTTP=/ 443_TCP_CHECK_HTTP=false', ['', '']],
    ['CHECK_HTTP=/ 443_TCP_IGNORE=yes', ['']],
  ])('%s gives the checks %j', (labels, expected) => {
    expect(checksOf(map({ publish: both, env: envOf(labels) }))).toEqual(expected);
  });

  test.each(['CHECK_HTTP=/up', '443_CHECK_HTTP=/up', 'CHECK_HTTP=/ 443_TCP_CHECK_HTTP=/up'])(
    'with %s, both checks make the request of the TCP port',
    (labels) => {
      const { services } = map({ publish: both, env: envOf(labels) });
      const url = 'http://10.99.0.10:8443/up';
      expect(services.map(({ definition }) => definition.checks![0]!.http)).toEqual([url, url]);
    },
  );

  test('a UDP port with another number gets no HTTP check', () => {
    const mapping = map({ publish: { 80: ['80'], '8125/udp': ['80'] }, env: envOf('CHECK_HTTP=/') });
    expect(checksOf(mapping)).toEqual(['=http', '']);
  });
});
