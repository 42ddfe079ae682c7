// Tests the mapping's limits, secret detection and check targets. No test here opens a connection.
import { describe, expect, test } from 'vitest';
import { isSecretName } from '../../../../src/base/lib/index.ts';
import { matchesGlob } from '../../../../src/host/registrator/container/container-facts.ts';
import type { RegistratorOptions } from '../../../../src/host/registrator/index.ts';
import { isSecretValue, withoutUrlSecrets } from '../../../../src/host/registrator/container/secret-redaction.ts';
import { type ContainerSpec, map } from '../../../helpers/components/registrator.ts';

const publish = { '80': ['8080'] };

describe('limits', () => {
  test('a port range in SERVICE_PORT is truncated at the limit of 4096 services', { tags: 'ci' }, () => {
    const { services, notes } = map({ mode: 'host', labels: { SERVICE_PORT: '1-65535' } });
    expect(services).toHaveLength(4_096);
    expect(notes).toEqual([expect.stringContaining('at most 4096 services')]);
  });

  test('a published port is registered even if the exposed ports exceed the limit of 32768', { tags: 'ci' }, () => {
    const { services, notes } = map({ exposeAsWritten: ['1-65535'], publish: { '60000': ['8080'] } });
    expect(services.map(({ port }) => port)).toEqual(['60000/tcp']);
    expect(notes).toEqual([expect.stringContaining('at most 32768 ports')]);
  });

  test('a large label counts towards the size limit once for each service that it applies to', { tags: 'ci' }, () => {
    const labels = { SERVICE_PORT: '1-4000', SERVICE_TAGS: `a=${'x'.repeat(60_000)}` };
    expect(map({ mode: 'host', labels }).notes).toEqual([expect.stringContaining('characters of service definitions')]);
  });

  test(
    "a container's label templates share one step limit, and exceeding it does not affect the operator's templates",
    { tags: 'ci' },
    () => {
      const loop = `{{range split "" "${'x'.repeat(100)}"}}`;
      const labels = Object.fromEntries(
        Array.from({ length: 20 }, (_, index) => [
          `SERVICE_TEMPLATE_META_K${index}`,
          `${loop}${loop}{{end}}{{end}}${index}`,
        ]),
      );
      const { services, notes } = map({ publish, labels }, { meta: { name: '{{.Name}}' }, tags: '{{.Name}}' });
      expect(notes.length).toBeGreaterThan(5);
      expect(notes.length).toBeLessThan(20);
      expect(services[0]!.definition).toMatchObject({ tags: ['/w1'], meta: { name: '/w1' } });
    },
  );

  test.each([
    [`{{replace -1 "" "${'x'.repeat(9_000)}" "${'x'.repeat(9_000)}" | len}}`, 'steps'],
    [`{{join "${'x'.repeat(9_000)}" (split "" "${'x'.repeat(9_000)}") | len}}`, 'steps'],
    [`{{matchAllElements "(a?){900}b" (split "," "${'a'.repeat(9_000)}")}}`, 'steps'],
    [`{{jsonParse "${'['.repeat(9_000)}${']'.repeat(9_000)}" ""}}`, 'nested deeper'],
    ['{{matchAllElements "(?=a)" .Config.Env}}', 'invalid regular expression'],
  ])('expensive or invalid template %# is rejected', (template, note) => {
    const { services, notes } = map({ publish, labels: { SERVICE_TEMPLATE_TAGS: template } });
    expect(services).toHaveLength(1);
    expect(notes).toEqual([expect.stringContaining(note)]);
  });

  test.each([
    ['a*b*c', 'a-b-c', true],
    ['a*a', 'a', false],
    ['*.*', 'ab', false],
    ['*a*a*a*a*a*a*b', 'a'.repeat(5_000), false],
  ])('the glob pattern %s matches as expected', (pattern, text, expected) => {
    expect(matchesGlob(pattern, text)).toBe(expected);
  });
});

test('a metadata key may have the name of an inherited object property', () => {
  const { services, notes } = map({ publish, labels: { SERVICE_CONSTRUCTOR: 'acme' } });
  expect(Object.entries(services[0]!.definition.meta!)).toContainEqual(['constructor', 'acme']);
  expect(notes).toEqual([]);
});

describe('secrets', () => {
  test.each(['key', 'account_key', 'apikey', 'password_postgres', 'dbpass', 'jwt', 'base64_64_app', 'client-secret'])(
    'the name %s looks like a secret',
    (name) => expect(isSecretName(name)).toBe(true),
  );

  test.each(['region', 'version', 'author', 'keyspace', 'valkey_host', 'mapping', 'url'])(
    'the name %s does not look like a secret',
    (name) => expect(isSecretName(name)).toBe(false),
  );

  test.each([
    ['redis://:x@cache', true],
    ['postgres://u:p/a@ss@db/shop', true],
    ['https://example.com/hook?access_token=x', true],
    ['Server=db;Password=x', true],
    ['u:p@tcp(db:3306)/shop', true],
    ['{"private_key": "x"}', true],
    ['https://example.com:8443/@team?page=2', false],
    ['ssh://git@example.com/shop', false],
    ['team@example.com', false],
  ])('secret detection for the value %s returns %s', (value, expected) => {
    expect(isSecretValue(value)).toBe(expected);
  });

  test('passwords and query strings are hidden in the URLs of a text', () => {
    expect(withoutUrlSecrets('"http://u:p@h/a?k=v" and /b?c; right?')).toBe(
      '"http://u:<hidden>@h/a?<hidden>" and /b?<hidden> right?',
    );
  });
});

describe('check targets', () => {
  const targetOf = (box: ContainerSpec, options: Partial<RegistratorOptions> = {}): string | undefined =>
    map({ ...box, env: ['SERVICE_CHECK_TCP=true'] }, options).services[0]!.definition.checks![0]!.tcp;
  const isolated = (address: string): ContainerSpec => ({
    mode: 'none',
    labels: { SERVICE_IP: address, SERVICE_PORT: '8500' },
  });
  const loopback = { SERVICE_IP: '127.0.0.1' };

  test.each([
    '127.0.0.1',
    '127.1',
    '0x7f000001',
    '0',
    '::1',
    '0:0:0:0:0:0:0:1',
    '::ffff:127.0.0.1',
    'LOCALHOST.',
    'a.localhost',
    'reghost',
    'a@127.0.0.1',
    '127.0.0.1:8500/#',
    '169.254.0.9',
    'fe80::9',
  ])('a TCP check is not created if SERVICE_IP is the loopback, link-local or own-host address %s', (address) => {
    expect(targetOf(isolated(address))).toBeUndefined();
  });

  test('a check may connect to a port of the Docker API only if the container itself has that port', () => {
    for (const SERVICE_IP of ['docker-proxy', '172.17.0.1']) {
      expect(
        targetOf({ mode: 'none', labels: { SERVICE_IP, SERVICE_PORT: '2375' } }, { loopback: true }),
      ).toBeUndefined();
    }
    expect(targetOf({ publish: { '2375': ['2375'] } })).toMatch(/:2375$/);
    expect(targetOf({ expose: ['2375'], labels: { SERVICE_INTERNAL: 'true' } })).toMatch(/:2375$/);
  });

  test('a check may not connect to loopback if the port is bound to another address or is not published', () => {
    expect(targetOf({ publish: { '80': ['192.0.2.1:8500'] }, labels: loopback })).toBe('192.0.2.1:8500');
    const internal = { SERVICE_INTERNAL: 'true', SERVICE_PORT: '8500' };
    expect(targetOf({ labels: internal }, { checkTarget: 'loopback' })).toBeUndefined();
  });

  test("a check may not connect to another host, and to loopback only for the container's own ports or with -loopback", () => {
    expect(targetOf({ publish }, { checkTarget: 'loopback' })).toBe('127.0.0.1:8080');
    expect(targetOf({ publish: { '80': ['127.0.0.1:8080'] } }, { loopback: true })).toBe('127.0.0.1:8080');
    expect(targetOf({ mode: 'host', expose: ['80'], labels: loopback })).toBe('127.0.0.1:80');
    expect(targetOf(isolated('127.0.0.1'), { loopback: true })).toBe('127.0.0.1:8500');
    expect(targetOf(isolated('db.example.com'))).toBeUndefined();
  });
});
