// Tests unusual and invalid values of check labels, and what an explanation shows of them.
import { expect, test } from 'vitest';
import { isContainerCheckId } from '../../../../../../src/host/registrator/mapping/checks/checks.ts';
import {
  checksPerServiceMax,
  commandLengthMax,
  noteLengthMax,
} from '../../../../../../src/host/registrator/container/per-container-limits.ts';
import { idOf, map } from '../../../../../helpers/components/registrator.ts';

/** @param options The labels without their prefix `SERVICE_CHECK_`. */
function mapChecks(options: Readonly<Record<string, string>>) {
  const labels = Object.fromEntries(Object.entries(options).map(([key, value]) => [`SERVICE_CHECK_${key}`, value]));
  const { services, notes } = map({ publish: { 80: ['8080'] }, labels });
  return { checks: services[0]!.definition.checks!, decisions: services[0]!.decisions, notes };
}

test.each<[Record<string, string>, object]>([
  [{ GRPC: 'true' }, { grpc: '10.99.0.10:8080' }],
  [{ GRPC: '/shop.Cart' }, { grpc: '10.99.0.10:8080/shop.Cart' }],
  [{ GRPC: '/shop.Cart', GRPC_SERVICE: 'other' }, { grpc: '10.99.0.10:8080/other' }],
  [{ HTTP: '/', HEADERS: '{"A":"1","B":["2","3"]}' }, { header: { A: ['1'], B: ['2', '3'] } }],
  [{ HTTP: '/', METHOD: 'post', HTTP_METHOD: 'head' }, { method: 'HEAD' }],
  [{ HTTP: '[::1]:80?a=1' }, { http: 'http://10.99.0.10:8080/?a=1' }],
  [{ HTTPS: '/', TLS_SKIP_VERIFY: 'true' }, { tlsSkipVerify: true }],
  [
    { TCP: 'true', FAILURES_BEFORE_CRITICAL: '3', INITIAL_STATUS: 'Passing' },
    { failuresBeforeCritical: 3, status: 'passing' },
  ],
  [
    { EXEC: 'probe ${SERVICE_PORT}0 $SERVICE_PORTS', SHELL: 'yes' },
    { scriptArgs: ['/bin/sh', '-c', 'probe 800 $SERVICE_PORTS'] },
  ],
])('the labels %j give a check with %j', (options, check) => {
  expect(mapChecks(options).checks).toMatchObject([check]);
});

test.each([{ TIMEOUT: '0' }, { TIMEOUT: '0.0s' }, { TLS_SKIP_VERIFY: 'false' }, { GRPC_USE_TLS: 'true' }])(
  '%j does not change an HTTPS check',
  (option) => {
    expect(mapChecks({ HTTPS: '/', ...option }).checks[0]).toEqual(mapChecks({ HTTPS: '/' }).checks[0]);
  },
);

test.each<[string, Record<string, string>, string]>([
  ['headers that are null', { HTTP: '/', HEADERS: 'null' }, 'expected JSON'],
  ['headers in a list', { HTTP: '/', HEADERS: '["a"]' }, 'expected JSON'],
  ['headers in a string', { HTTP: '/', HEADERS: '"a"' }, 'expected JSON'],
  ['a numeric header value', { HTTP: '/', HEADERS: '{"A":["a",1]}' }, 'expected JSON'],
  ['an interval of zero', { TCP: 'true', INTERVAL: '0s' }, 'is not a duration'],
  ['a negative threshold', { TCP: 'true', FAILURES_BEFORE_CRITICAL: '-1' }, 'is not a non-negative integer'],
  ['a command above the limit', { EXEC: 'x'.repeat(commandLengthMax + 1) }, 'the command is longer'],
  [
    'a command that expands beyond the limit',
    { EXEC: '$CONTAINER_ID '.repeat(commandLengthMax / 64) },
    'the command is longer',
  ],
])('a check with %s is critical and has a note', (_title, options, note) => {
  expect(mapChecks(options)).toMatchObject({
    checks: [{ name: 'Invalid check', status: 'critical' }],
    notes: [expect.stringContaining(note)],
  });
});

test('the output of an invalid check omits the password of a URL, and is limited like a note', () => {
  const outputOf = (SERVICE_CHECK_TTL: string) =>
    map({ publish: { 80: ['8080'] }, labels: { SERVICE_CHECK_TTL } }).services[0]!.managed[0]!.output;
  expect(outputOf('http://user:secret@web.test/')).toMatch(/web\.test.* is not a duration/);
  expect(outputOf('http://user:secret@web.test/')).not.toContain('secret');
  expect(outputOf('x'.repeat(2 * noteLengthMax))).toHaveLength(noteLengthMax);
});

test('a header label without a name adds no header', () => {
  const { checks } = mapChecks({ HTTP: '/', HEADER_: 'a', HEADER_X_TEAM: 'b' });
  expect(checks[0]!.header).toEqual({ 'X-Team': ['b'] });
});

test('invalid checks have separate IDs in numeric order, which are recognized as generated', () => {
  const ids = mapChecks({ TTL: 'x', '10_TTL': 'x', '2_TTL': 'x' }).checks.map(({ id }) => id!);
  expect(ids.map((id) => id.split(':').at(-1))).toEqual(['note', 'note-2', 'note-10']);
  const others = ['service:reghost:w1:800', 'service:reghost:w1:80:mine', 'service:reghost:w2:80'];
  expect([...ids, ...others].filter((id) => isContainerCheckId(id, 'reghost:w1:80'))).toEqual(ids);
});

test('the checks beyond the limit of a service are dropped with a note', () => {
  const { checks, notes } = mapChecks(
    Object.fromEntries(Array.from({ length: checksPerServiceMax + 1 }, (_, n) => [`${n}_TTL`, '1s'])),
  );
  expect(checks).toHaveLength(checksPerServiceMax);
  expect(notes).toEqual([expect.stringContaining('the others are dropped')]);
});

test.each<[Record<string, string>, string, string | undefined]>([
  [{ HTTP: '/up' }, 'http http://10.99.0.10:8080/up', '/up'],
  [{ HTTP: '/up?key=a b' }, 'http http://10.99.0.10:8080/up?<hidden>', undefined],
  [{ EXEC: 'probe' }, 'exec ["probe"]', undefined],
  [{ EXEC: 'probe -p secret' }, 'exec ["probe","<hidden>"]', undefined],
  [{ EXEC: 'user:secret', SHELL: 'false' }, 'exec ["<hidden>"]', undefined],
])('the explanation of %j is %s', (options, shown, labelValue) => {
  const { value, set } = mapChecks(options).decisions.at(-1)!;
  expect([value, set[0]!.value]).toEqual([shown, labelValue]);
});

test('an HTTPS check whose path is "true" has a note', () => {
  expect(mapChecks({ HTTPS: 'true' }).notes).toEqual([expect.stringContaining('takes a path, so /true is requested')]);
});

test('the options of a numbered check apply to that check only', () => {
  const options = { HTTP: '/', HEADERS: '{"A":"1"}', HEADER_B: '2', METHOD: 'head', INTERVAL: '3s', TIMEOUT: '1s' };
  const numbered = Object.fromEntries(Object.entries(options).map(([key, value]) => [`2_${key}`, value]));
  const [plain] = mapChecks({ HTTP: '/other' }).checks;
  const [configured] = mapChecks(options).checks;
  const id = 'service:reghost:w1:80:2';
  expect(mapChecks({ HTTP: '/other', ...numbered }).checks).toEqual([plain, { ...configured, id }]);
  expect(mapChecks({ ...options, '2_HTTP': '/other' }).checks).toEqual([configured, { ...plain, id }]);
});

test('checks are explained and noted in the order of their registration', () => {
  const labels = {
    SERVICE_CHECK_TTL: '5s',
    SERVICE_CHECK_1_HTTP: 'true',
    SERVICE_CHECK_2_TCP: '81',
    SERVICE_CHECK_3_TTL: 'soon',
    SERVICE_CHECK_4_SCRIPT: 'probe',
    SERVICE_CHECK_HEALTH_STARTING: 'later',
    SERVICE_CHECK_UNKNOWN: 'a',
  };
  const { services, notes } = map(
    { publish: { 80: ['8080'] }, labels, health: 'starting' },
    { scriptChecks: false },
    { note: 'The container is stopping' },
  );
  const explained = services[0]!.decisions.filter(({ what }) => what.startsWith('check '));
  expect(explained.map(({ what }) => what.split(':').at(-1)).join(' ')).toBe('80 1 2 health container');
  expect(notes.map((note) => /SERVICE_\w+/.exec(note)![0])).toEqual(Object.keys(labels).slice(1));
});

test('no explanation or note contains a password from the URL of a check', () => {
  for (const HTTP of ['/login/http://user:s3cret@db.test/', 'http://user:s3cret@db.test/up', '/up?password=s3cret']) {
    const { decisions, notes } = mapChecks({ HTTP });
    expect(decisions.at(-1)!.value).toMatch(/^http http:/);
    expect(JSON.stringify([decisions, notes])).not.toContain('s3cret');
  }
});

test('for a service without a port, check-cmd gets the port 0', () => {
  const labels = { SERVICE_REGISTER: 'true', SERVICE_CHECK_CMD: 'probe' };
  expect(map({ labels }, { scriptChecks: true }).services[0]!.definition.checks).toMatchObject([
    { scriptArgs: ['check-cmd', idOf('w1').slice(0, 12), '0', 'probe'] },
  ]);
});
