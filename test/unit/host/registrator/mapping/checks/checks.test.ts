// Tests the checks that variables and labels define, including those that gliderlabs/registrator does not support.
import { describe, expect, test } from 'vitest';
import type { CheckDefinition } from '../../../../../../src/base/model/index.ts';
import type { Mapping, RegistratorOptions } from '../../../../../../src/host/registrator/index.ts';
import { needsShell, splitWords } from '../../../../../../src/base/lib/text/shell-words.ts';
import { checkWords } from '../../../../../../src/host/registrator/mapping/checks/requested-checks.ts';
import { type ContainerSpec, idOf, map } from '../../../../../helpers/components/registrator.ts';

const publish = { '80': ['8080'] };
const id = 'service:reghost:w1:80';
function mapped(env: readonly string[], options: Partial<RegistratorOptions> = {}, spec: ContainerSpec = {}): Mapping {
  return map({ publish, env: env.map((each) => `SERVICE_CHECK_${each}`), ...spec }, options);
}
function checks(
  env: readonly string[],
  options: Partial<RegistratorOptions> = {},
  spec: ContainerSpec = {},
): readonly CheckDefinition[] {
  return mapped(env, options, spec).services[0]!.definition.checks!;
}
const at = '10.99.0.10:8080';
const http = { id, intervalMs: 10_000, http: `http://${at}/path` };

describe('checks', () => {
  const rows: readonly (readonly [
    string,
    readonly string[],
    Partial<CheckDefinition>,
    Partial<RegistratorOptions>?,
  ])[] = [
    ['CHECK_HTTP=/path', ['HTTP=/path'], http],
    ['CHECK_HTTP gets a leading slash if it has none', ['HTTP=path'], http],
    [
      'CHECK_TIMEOUT, CHECK_HTTP_METHOD',
      ['HTTP=/path', 'TIMEOUT=3s', 'HTTP_METHOD=head'],
      { ...http, timeoutMs: 3000, method: 'HEAD' },
    ],
    [
      'CHECK_HTTPS=/path, CHECK_HTTPS_METHOD',
      ['HTTPS=/path', 'HTTPS_METHOD=PUT'],
      { id, intervalMs: 10_000, http: `https://${at}/path`, method: 'PUT' },
    ],
    [
      'CHECK_CMD=cmd',
      ['CMD=cmd'],
      { id, intervalMs: 10_000, scriptArgs: ['check-cmd', idOf('w1').slice(0, 12), '80', 'cmd'] },
      { scriptChecks: true },
    ],
    [
      'CHECK_SCRIPT=cmd after replacing $SERVICE_IP, $SERVICE_PORT (through a shell)',
      ['SCRIPT=nc -z $SERVICE_IP $SERVICE_PORT ${SERVICE_ID} $CONTAINER_ID'],
      { id, intervalMs: 10_000, scriptArgs: ['sh', '-c', `nc -z 10.99.0.10 8080 reghost:w1:80 ${idOf('w1')}`] },
      { scriptChecks: true },
    ],
    ['CHECK_TTL=30s', ['TTL=30s'], { id, ttlMs: 30_000 }],
    ['CHECK_TCP=anything', ['TCP=yes'], { id, intervalMs: 10_000, tcp: at }],
    ['CHECK_GRPC=anything', ['GRPC=1', 'TIMEOUT=1s'], { id, intervalMs: 10_000, grpc: at, timeoutMs: 1000 }],
    [
      'CHECK_GRPC_USE_TLS, CHECK_TLS_SKIP_VERIFY',
      ['GRPC=1', 'GRPC_USE_TLS=1', 'TLS_SKIP_VERIFY=1'],
      { id, intervalMs: 10_000, grpc: at, grpcUseTls: true, tlsSkipVerify: true },
    ],
    [
      'CHECK_DOCKER',
      ['DOCKER=curl -f http://localhost/'],
      { id, intervalMs: 10_000, dockerContainerId: idOf('w1'), scriptArgs: ['curl', '-f', 'http://localhost/'] },
    ],
    [
      'CHECK_INTERVAL, CHECK_INITIAL_STATUS, CHECK_DEREGISTER_AFTER',
      ['TCP=1', 'INTERVAL=1m', 'INITIAL_STATUS=passing', 'DEREGISTER_AFTER=10m'],
      { id, intervalMs: 60_000, status: 'passing', deregisterCriticalServiceAfterMs: 600_000, tcp: at },
    ],
    ['the first kind in order wins', ['TCP=1', 'HTTP=/path'], http],
  ];
  test.each(rows.map(([title, ...row]) => [title, row] as const))(
    'the expected check is created: %s',
    (_, [env, expected, options]) => {
      expect(checks(env, options)).toEqual([expected]);
    },
  );

  test.each(['["CMD-SHELL", "redis-cli ping"]', '[ CMD, redis-cli, ping ]', '["redis-cli"]', 'CMD redis-cli ping'])(
    "a healthcheck's syntax gets an explanation: %s",
    (command) => {
      expect(mapped([`DOCKER=${command}`]).services[0]?.managed).toMatchObject([
        { status: 'critical', output: expect.stringContaining('write only the command') },
      ]);
    },
  );
  test("a shell's test command is not mistaken for a list", () => {
    expect(checks(['DOCKER=[ "$ROLE" = a ]'])[0]?.scriptArgs).toEqual(['/bin/sh', '-c', '[ "$ROLE" = a ]']);
  });
  test('check options without a check kind create no check', () => {
    expect(checks(['INTERVAL=1s', 'TIMEOUT=1s', 'INITIAL_STATUS=passing'])).toEqual([]);
  });
  test('a check key can be scoped to a port', () => {
    expect(map({ publish, env: ['SERVICE_80_CHECK_HTTP=/path'] }).services[0]?.definition.checks).toEqual([http]);
  });
  test('a general SERVICE_CHECK_HTTP applies to every port of the container', () => {
    const { services } = map({ publish: { '80': ['8080'], '81': ['8081'] }, env: ['SERVICE_CHECK_HTTP=/'] });
    expect(services.map(({ definition }) => definition.checks?.[0]?.http)).toEqual([
      `http://${at}/`,
      'http://10.99.0.10:8081/',
    ]);
  });
  test('an IPv6 address in a check is enclosed in brackets', () => {
    expect(checks(['TCP=1'], { ip: '2001:db8::1' })[0]?.tcp).toBe('[2001:db8::1]:8080');
  });
  test('if script checks are disabled, a critical check and a note explain why the script check does not run', () => {
    const mapping = mapped(['SCRIPT=true']);
    expect(mapping.services[0]?.managed).toEqual([
      { checkId: `${id}:note`, status: 'critical', output: expect.stringContaining('enable_script_checks') },
    ]);
    expect(mapping.services[0]?.definition.checks).toHaveLength(1);
    expect(mapping.notes[0]).toContain('enable_script_checks');
  });
  test.each(['INTERVAL=bogus', 'TIMEOUT=5', 'INITIAL_STATUS=up', 'HEADERS=nope'])(
    'an invalid %s replaces the check with a critical check that reports the error, and the service is kept',
    (bad) => {
      const mapping = mapped(['HTTP=/', bad]);
      expect(mapping.services[0]?.definition.checks).toMatchObject([{ id: `${id}:note`, status: 'critical' }]);
      expect(mapping.services[0]?.managed[0]).toMatchObject({ status: 'critical' });
      expect(mapping.services[0]?.managed[0]?.output).toContain('SERVICE_CHECK_');
    },
  );
});

describe('the check that mirrors a Docker HEALTHCHECK', () => {
  const mirror = (spec: ContainerSpec, options: Partial<RegistratorOptions> = {}): string | undefined =>
    map({ publish, ...spec }, options).services[0]?.managed.map(({ status, output }) => `${status} ${output}`)[0];

  test('the check that mirrors the HEALTHCHECK reports its state, without the output of its last probe', () => {
    expect(mirror({ health: 'starting' })).toContain('critical');
    expect(mirror({ health: 'starting' }, { healthStarting: 'passing' })).toContain('passing');
    expect(mirror({ health: 'starting', env: ['SERVICE_CHECK_HEALTH_STARTING=warning'] })).toContain('warning');
    expect(mirror({ health: 'healthy', healthOutput: 'fine\n' })).toBe('passing healthy');
    expect(mirror({ health: 'unhealthy', healthOutput: 'broken' })).toBe('critical unhealthy');
    expect(mirror({ health: 'unhealthy', healthOutput: '\n' })).toBe('critical unhealthy');
    expect(mirror({})).toBeUndefined();
    expect(mirror({ health: 'healthy' }, { healthcheck: false })).toBeUndefined();
    expect(mirror({ health: 'healthy', env: ['SERVICE_CHECK_HEALTH=false'] })).toBeUndefined();
  });
  test('if the first HEALTHCHECK probe has a long delay, the check output suggests how to make the service discoverable sooner', () => {
    const slow: ContainerSpec = { health: 'starting', healthIntervalMs: 300_000 };
    expect(mirror(slow)).toContain(
      'first run is 5m0s after the container starts. SERVICE_CHECK_HEALTH_STARTING=passing',
    );
    expect(mirror({ ...slow, env: ['SERVICE_CHECK_HEALTH_STARTING=passing'] })).toBe(
      'passing the HEALTHCHECK has no result yet',
    );
    const [service] = map({ publish, ...slow }).services;
    expect(service?.decisions.at(-1)?.set).toMatchObject([
      { what: 'label', name: 'SERVICE_CHECK_HEALTH_STARTING', value: 'passing' },
      { what: 'flag', name: '-health-starting', key: 'registrator.health_starting' },
      { what: 'label', name: 'SERVICE_CHECK_HEALTH', value: 'false' },
    ]);
    const wrong = map({ publish, ...slow, env: ['SERVICE_CHECK_HEALTH_STARTING=up'] });
    expect(wrong.notes).toEqual([expect.stringContaining('"up" is not passing, warning or critical')]);
  });
  test('the service definition stays the same when the HEALTHCHECK status changes', () => {
    const definition = (health: 'healthy' | 'unhealthy'): unknown =>
      map({ publish, health }).services[0]!.definition.meta;
    expect(definition('healthy')).toEqual(definition('unhealthy'));
  });
  test('the check that mirrors the HEALTHCHECK ignores the "unhealthy" status of a paused container', () => {
    expect(map({ publish, health: 'unhealthy', paused: true }).services[0]?.managed[0]?.status).toBeUndefined();
  });
  test('delayUntilHealthy delays the registration until the HEALTHCHECK has passed once', () => {
    expect(map({ publish, health: 'starting' }, { delayUntilHealthy: true }).services).toEqual([]);
    expect(
      map({ publish, health: 'unhealthy' }, { delayUntilHealthy: true }, { everHealthy: true }).services,
    ).toHaveLength(1);
    expect(map({ publish }, { delayUntilHealthy: true }).services).toHaveLength(1);
  });
  test("the check that mirrors the HEALTHCHECK truncates its output to fit the agent's limit", () => {
    const output = map({ publish, health: 'healthy', healthOutput: 'x'.repeat(4099) }).services[0]!.managed[0]!.output;
    expect(output.length).toBeLessThan(4096);
  });
});

describe('unrecognized labels', () => {
  test.each([
    ['SERVICE_CHECK_HTPP=/health', 'unknown check type or option; did you mean SERVICE_CHECK_HTTP?'],
    ['SERVICE_80_CHECK_2_TPC=1', 'did you mean SERVICE_80_CHECK_2_TCP?'],
    ['SERVICE_CHECK_RETRIES=3', 'SERVICE_CHECK_RETRIES: unknown check type'],
    ['SERVICE_TEMPLATE_TAG=x', 'use SERVICE_TEMPLATE_TAGS'],
    ['SERVICE_80_NAME_IGNORE=true', 'use SERVICE_80_NAME or SERVICE_80_IGNORE'],
  ])('the unrecognized setting %s causes a warning, and leaves the checks as they are', (entry, warning) => {
    const { services, warnings } = map({ publish, env: ['SERVICE_CHECK_HTTP=/path', entry] });
    expect([services[0]!.definition.checks, warnings]).toEqual([[http], [expect.stringContaining(warning)]]);
  });
  test('an unrecognized portolan.* label causes a warning', () => {
    const { warnings } = map({ publish, labels: { 'portolan.check.intervall': '5s' } });
    expect(warnings).toEqual([expect.stringContaining('did you mean portolan.check.interval?')]);
  });
  test('known keys and metadata cause no such warning', () => {
    const env = checkWords.map((word) => `SERVICE_CHECK_3_${word.toUpperCase()}=1`);
    env.push('SERVICE_CHECK_HEADER_X_A=b', 'SERVICE_REGION=eu', 'SERVICE_TEMPLATE_META_A=b');
    expect(map({ publish, env }).warnings.join()).not.toContain('unknown');
  });
});

describe('labels that resemble registrator keys', () => {
  const notes = (...env: string[]): readonly string[] => map({ publish, env }, { publishEnv: ['*'] }).notes;
  test.each([
    ['SERVIEC_NAME=x', 'env SERVIEC_NAME is ignored; did you mean SERVICE_NAME?'],
    ['SERVICES_80_TAGS=x', 'env SERVICES_80_TAGS is ignored; did you mean SERVICE_80_TAGS?'],
    ['SERVCE_CHECK_HTTP=/', 'env SERVCE_CHECK_HTTP is ignored; did you mean SERVICE_CHECK_HTTP?'],
    ['SERVICE_NAEM=x', 'env SERVICE_NAEM becomes metadata; did you mean SERVICE_NAME?'],
    ['SERVICE_TAG=x', 'env SERVICE_TAG becomes metadata; did you mean SERVICE_TAGS?'],
    [
      'SERVICE_TAGS={{.Config.Hostname}}',
      'env SERVICE_TAGS is not a template; for a template, use SERVICE_TEMPLATE_TAGS',
    ],
    ['SERVICE_8080_NAME=x', 'env SERVICE_8080_NAME: 8080 is the host port; use the container port 80'],
    ['SERVICE_443_NAME=x', 'env SERVICE_443_NAME: the container has no port 443, only 80/tcp'],
  ])('the suspicious variable %s causes a note that suggests the correction', (entry, note) => {
    expect(notes(entry)).toEqual([note]);
  });
  test.each([
    'DEVICE_NAME=x',
    'SERVER_NAME=x',
    'SERVICE_GAME=x',
    'SERVICE_ZONE=a',
    'SERVICE_443_IGNORE=1',
    'service_name=x',
  ])('the unrelated or valid variable %s causes no note', (entry) => {
    expect(notes(entry)).toEqual([]);
  });
});

describe('features that gliderlabs/registrator lacks', () => {
  const argv = (...env: string[]): readonly string[] | undefined => checks(env)[0]?.scriptArgs;
  test('a command runs in a shell if that is requested or needed', () => {
    expect(argv('EXEC=a "b c"')).toEqual(['a', 'b c']);
    expect(argv('DOCKER=a | b')).toEqual(['/bin/sh', '-c', 'a | b']);
    expect(argv('DOCKER=a | b', 'SHELL=false')).toEqual(['a', '|', 'b']);
    expect(argv('DOCKER=a b', 'SHELL=/bin/bash')).toEqual(['/bin/bash', '-c', 'a b']);
    for (const value of ['true', 'True', '1', 'yes', 'on']) {
      expect(argv('DOCKER=a b', `SHELL=${value}`)).toEqual(['/bin/sh', '-c', 'a b']);
    }
    for (const command of ['PGPASSWORD=x psql', '! test -f /drain', 'ls /a[0-9]', 'cd /a', 'command -v a', 'exit 0']) {
      expect(argv(`DOCKER=${command}`)).toEqual(['/bin/sh', '-c', command]);
    }
    for (const command of ['a b=c', '[ -f a ]', 'curl http://[::1]/', 'cdn-check', 'a --list=[1]']) {
      expect(argv(`DOCKER=${command}`)).toEqual(command.split(' '));
    }
    const withoutShell = checks(['DOCKER=PGPASSWORD=s3cret psql', 'SHELL=false']);
    expect(withoutShell[0]?.id).toBe(`${id}:note`);
    expect(JSON.stringify(withoutShell)).not.toContain('s3cret');
    expect(checks(['DOCKER=a "b'])[0]?.id).toBe(`${id}:note`);
    expect(mapped(['DOCKER=a'], { execChecks: false }).notes[0]).toContain('exec checks are disabled');
  });
  test('commands are split into words with shell quoting rules', () => {
    expect(splitWords(String.raw`a 'b c' "d \"e\" \x" f\ g ''`)).toEqual(['a', 'b c', String.raw`d "e" \x`, 'f g', '']);
    expect(splitWords("a 'b")).toBeUndefined();
    expect([needsShell('a "b|c"'), needsShell("a '$b'"), needsShell('a "$b"'), needsShell('a > b')]).toEqual([
      false,
      false,
      true,
      true,
    ]);
  });
  test('numbered variables such as SERVICE_CHECK_1_HTTP define separate checks, each with its own settings', () => {
    const list = checks([
      '1_HTTP=/a',
      '1_HEADER_X_KEY=v',
      '1_BODY=b',
      '1_TLS_SERVER_NAME=n',
      '2_TCP=1',
      '2_INTERVAL=3s',
      'TTL=1m',
    ]);
    expect(list).toEqual([
      { id, ttlMs: 60_000 },
      {
        id: `${id}:1`,
        intervalMs: 10_000,
        http: `http://${at}/a`,
        header: { 'X-Key': ['v'] },
        body: 'b',
        tlsServerName: 'n',
      },
      { id: `${id}:2`, intervalMs: 3000, tcp: at },
    ]);
    expect(checks(['HTTP=/', 'HEADERS={"A":["1","2"]}'])[0]?.header).toEqual({ A: ['1', '2'] });
    expect(checks(['TCP=false', 'GRPC=0'])).toEqual([]);
  });
  test('a UDP port gets a TCP check only from a port-specific variable', () => {
    const udp: ContainerSpec = { publish: { '53/udp': ['53'] } };
    expect(checks(['TCP=1'], {}, udp)).toEqual([]);
    expect(map({ ...udp, env: ['SERVICE_53_CHECK_TCP=1'] }).services[0]?.definition.checks).toHaveLength(1);
  });
  test('SERVICE_CHECK_UDP does not apply to a TCP port', () => {
    const [service] = map({ publish, env: ['SERVICE_CHECK_UDP=1'] }).services;
    expect(service?.definition.checks).toEqual([]);
  });
  test('checkTarget selects the address that a check connects to', () => {
    expect(checks(['TCP=1'], { checkTarget: 'container' })[0]?.tcp).toBe('172.17.0.2:80');
    expect(checks(['TCP=1'], { checkTarget: 'loopback' })[0]?.tcp).toBe('127.0.0.1:8080');
  });
});

test.each([
  ['SERVICE_NAME="web"', { name: 'web' }],
  ["SERVICE_TAGS='a,b'", { tags: ['a', 'b'] }],
  ['SERVICE_NAME=“web” ', { name: 'web' }],
  ['SERVICE_CHECK_HTTP="/health"', { checks: [{ http: `http://${at}/health` }] }],
  ['SERVICE_IGNORE="false"', {}],
  ['SERVICE_REGION=the "new" one', { meta: { region: 'the "new" one' } }],
])('quotes around a whole value are removed: %s', (env, expected) => {
  expect(map({ publish, env: [env] }, { publishEnv: ['*'] }).services[0]?.definition).toMatchObject(expected);
});
