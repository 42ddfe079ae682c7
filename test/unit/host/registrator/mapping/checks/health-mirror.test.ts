import { expect, test } from 'vitest';
import { nsPerMs } from '../../../../../../src/base/lib/index.ts';
import {
  mirrorHealth,
  nextHealthOutputMs,
} from '../../../../../../src/host/registrator/mapping/checks/health-mirror.ts';
import { inspectOf, map } from '../../../../../helpers/components/registrator.ts';

const healthStartingNote = 'the container is starting, and its HEALTHCHECK has not passed yet';

test.each([
  ['unhealthy', 10_000, 50_000],
  ['unhealthy', 59_000, 5000],
  ['unhealthy', -10_000, 60_000],
  ['starting', 10_000, 10_000],
  ['healthy', 10_000, undefined],
] as const)(
  'if a container is %s %i ms after its last probe, the delay until the next output is %s',
  (Status, sinceMs, delayMs) => {
    const End = '2026-01-01T01:00:00Z';
    const State = { Running: true, Health: { Status, Log: [{ End: '2026-01-01T00:00:00Z' }, { End }] } };
    const Config = { Healthcheck: { Interval: 60_000 * nsPerMs, StartInterval: 20_000 * nsPerMs } };
    expect(nextHealthOutputMs({ Id: 'id', State, Config }, Date.parse(End) + sinceMs)).toBe(delayMs);
  },
);

test.each([
  [{}, 30_000],
  [{ paused: true }, undefined],
  [{ running: false }, undefined],
])('without an interval, the delay for the container %j is %s', (spec, delayMs) => {
  expect(nextHealthOutputMs(inspectOf({ health: 'unhealthy', ...spec }), 0)).toBe(delayMs);
});

test("a valid starting status and Docker's default interval cause no advice", () => {
  const labels = { SERVICE_CHECK_HEALTH_STARTING: 'Warning' };
  expect(map({ publish: { 80: ['8080'] }, health: 'starting', healthIntervalMs: 30_000, labels })).toMatchObject({
    notes: [],
    services: [{ managed: [{ status: 'warning', output: 'the HEALTHCHECK has no result yet' }] }],
  });
});

test.each([
  ['healthy', 0, 'jane@example.test', 'healthy', undefined],
  ['unhealthy', 7, 'jane@example.test', 'unhealthy: exit status 7', 'jane@example.test'],
  ['unhealthy', 1, ' \n', 'unhealthy: exit status 1', undefined],
  ['unhealthy', undefined, 'as on ECS', 'unhealthy', 'as on ECS'],
  [
    'unhealthy',
    -1,
    'Health check exceeded timeout (1s): x',
    'unhealthy: the probe timed out',
    'Health check exceeded timeout (1s): x',
  ],
  ['unhealthy', -1, 'exec: "x": not found', 'unhealthy: the probe could not run', 'exec: "x": not found'],
  ['starting', 1, 'Connection refused', healthStartingNote, 'Connection refused'],
])(
  'if a container is %s after the exit code %s, the text %j is not published',
  (Status, ExitCode, Output, output, text) => {
    const inspect = inspectOf({ health: 'healthy' });
    const probe = { Output, ...(ExitCode !== undefined && { ExitCode }) };
    const State = { ...inspect.State, Health: { Status, Log: [probe] } };
    const applied = { nonEmpty: () => undefined } as never;
    const mirror = mirrorHealth({ ...inspect, State }, applied, { healthStarting: 'critical' } as never);
    expect([mirror.output, mirror.details?.privateOutput]).toEqual([output, text]);
  },
);

test.each([
  [{}, false],
  [{ healthOutput: '' }, true],
])('a starting container with %j has a result: %s', (spec, hasResult) => {
  const { details } = map({ publish: { 80: ['8080'] }, health: 'starting', ...spec }).services[0]!.managed[0]!;
  expect(details).toEqual({ isStarting: true, hasResult });
});

const mirroredOutput = (healthOutput: string, health: 'unhealthy' | 'starting' = 'unhealthy'): string | undefined =>
  map({ publish: { 80: ['8080'] }, health, healthOutput }).services[0]!.managed[0]!.details?.privateOutput;

test.each([
  [
    'OCI runtime exec failed: exec: "mysqladmin ping -ps3cret": executable file not found in $PATH: unknown',
    'OCI runtime exec failed: exec: "mysqladmin …": executable file not found in $PATH: unknown',
  ],
  [
    'exec: "/check \\"a: b\\" s3cret": stat /check "a: b" s3cret: no such file or directory: unknown',
    'exec: "/check …": no such file or directory: unknown',
  ],
  [
    'crun: executable file `redis-cli -a s3cret ping` not found in $PATH: No such file or directory',
    'crun: executable file `redis-cli …` not found in $PATH: No such file or directory',
  ],
  [
    '--12:00:00--  http://127.0.0.1/health?token=s3cret\nConnecting to 127.0.0.1:80... failed: Connection refused.',
    '--12:00:00--  http://127.0.0.1/health?token=<hidden>\nConnecting to 127.0.0.1:80... failed: Connection refused.',
  ],
  ['+ redis-cli -h db -a s3cret ping', '+ redis-cli -h db -a <hidden> ping'],
  ['+ curl -fsSu admin:s3cret http://localhost/', '+ curl -fsSu admin:<hidden> http://localhost/'],
  ['{"status":"up","password":"s3cret"}', '{"status":"up","password":"<hidden>"}'],
  ['> Authorization: Basic s3cret\n< HTTP/1.1 401', '> Authorization: <hidden>\n< HTTP/1.1 401'],
])('the output %j is mirrored without its secret in every state', (printed, published) => {
  expect(mirroredOutput(printed, 'unhealthy')).toBe(published);
  expect(mirroredOutput(printed, 'starting')).toBe(published);
});

test.each([
  'psql: error: FATAL:  password authentication failed for user "app"',
  'psql: error: fe_sendauth: no password supplied',
  "error: 'Access denied for user 'app'@'localhost' (using password: YES)'",
  'WRONGPASS invalid username-password pair or user is disabled.',
  'Get "http://localhost/health?token=": dial tcp 127.0.0.1:80: connect: connection refused',
  'dial tcp authorization:8080: connect: connection refused',
  "KeyError: 'DB_PASSWORD'",
  'exec: "/check": stat /check: no such file or directory: unknown',
])('the output %j keeps its cause', (printed) => {
  expect(mirroredOutput(printed)).toBe(printed);
});

test.each(['passing', 'warning'] as const)(
  'a starting container that is %s has no secret in its output',
  (healthStarting) => {
    const spec = { publish: { 80: ['8080'] }, health: 'starting', healthOutput: '{"password":"s3cret"}' } as const;
    expect(map(spec, { healthStarting }).services[0]!.managed).toMatchObject([
      { status: healthStarting, output: healthStartingNote },
    ]);
  },
);
