import { expect, test } from 'vitest';
import { type ReceivedHostReport, stateNotePrefixes } from '../../../src/base/model/index.ts';
import {
  absenceFindings,
  failingContainersIn,
  findingsOf,
  hostFindings,
  type Instance,
  nodeRows,
} from '../../../src/views/index.ts';

const nowMs = Date.parse('2026-03-01T12:00:00Z');
const service = { id: 'h2:web-1:80', name: 'web' };
const running = {
  id: 'a',
  name: 'web-1',
  state: 'running',
  startedAt: '2026-03-01T11:59:59Z',
  services: [service],
  skipped: [],
  notes: [],
};
const crash = {
  id: 'a',
  container: 'web-1',
  services: ['web'],
  at: nowMs - 5_000,
  exitCode: 1,
  cause: 'crashed',
  hasRestarted: true,
};

const report = (fields: object) =>
  ({
    node: 'h2',
    status: 'alive',
    containers: [running],
    exits: [],
    changes: [],
    ...fields,
  }) as unknown as ReceivedHostReport;

function instance(Status: string, Output = 'ok') {
  const check = { CheckID: `service:${service.id}:health`, ServiceID: service.id, Name: 'health', Status, Output };
  return { Node: { Node: 'h2' }, Service: { ID: service.id, Service: 'web' }, Checks: [check] } as unknown as Instance;
}

const codesOf = (instances: Instance[], fields: object) =>
  findingsOf(instances, [report(fields)], nowMs).map(({ severity, code }) => `${severity} ${code}`);

test.each([
  ['two crashes', { crashes: 2 }, []],
  ['three crashes', { crashes: 3 }, ['warning container_crashes_repeatedly']],
  ['three crashes over an hour ago', { crashes: 3, at: nowMs - 3_600_001 }, []],
  [
    'three tasks that crashed',
    { crashes: 3, id: 'b', container: 'web-0', hasRestarted: false },
    ['warning container_crashes_repeatedly'],
  ],
])('a running service with %s has the findings for %j: %j', (_, exit, codes) => {
  expect(codesOf([instance('passing')], { exits: [{ ...crash, ...exit }] })).toEqual(codes);
});

const compose = (project: string, name: string) => ({ compose: { project, service: name } });

/** Returns the fields of a report in which a newer container provides the service of a crashed one. */
function crashBeside(crashed: object, newer: object, isListed = true): object {
  const stopped = { ...running, ...crashed, id: 'b', name: 'ko', state: 'exited', startedAt: '', services: [] };
  // A removed container is known only by its exit.
  const exit = { ...crash, ...crashed, id: 'b', container: 'ko', hasRestarted: false };
  return { containers: [{ ...running, ...newer }, ...(isListed ? [stopped] : [])], exits: [exit] };
}

test.each([
  ['another Compose service', compose('n', 'ko'), compose('n', 'ok')],
  ['another Compose project', compose('n', 'ko'), compose('m', 'ko')],
  ['another container of a task definition', { taskTemplate: 'ecs:shop/ko' }, { taskTemplate: 'ecs:shop/ok' }],
  ['another Swarm service', { taskTemplate: 'swarm:ko' }, { taskTemplate: 'swarm:ok' }],
  ['another orchestrator', compose('n', 'ko'), { taskTemplate: 'swarm:ok' }],
])('%s does not replace a crashed container, which is a warning for the shared service', (_, crashed, newer) => {
  for (const isListed of [true, false]) {
    const fields = crashBeside(crashed, newer, isListed);
    expect(failingContainersIn([report(fields)], nowMs)).toMatchObject([{ name: 'ko' }]);
    expect(hostFindings(report(fields), nowMs).map(({ isHistory }) => isHistory)).toEqual([undefined]);
    expect(codesOf([instance('passing')], fields)).toEqual(['warning container_crashed']);
  }
});

test.each([
  ['neither has labels', {}, {}],
  ['only the crashed one has labels', compose('n', 'ko'), {}],
  ['only the newer one has labels', {}, { taskTemplate: 'swarm:ok' }],
  ['both are tasks of one Swarm service', { taskTemplate: 'swarm:ko' }, { taskTemplate: 'swarm:ko' }],
])('a newer container replaces a crashed one if %s', (_, crashed, newer) => {
  const fields = crashBeside(crashed, newer);
  expect(failingContainersIn([report(fields)], nowMs)).toEqual([]);
  expect(hostFindings(report(fields), nowMs)).toMatchObject([{ isHistory: true }]);
  expect(codesOf([instance('passing')], fields)).toEqual([]);
});

test('the exit code of a finished container does not directly precede the time', () => {
  const exits = [{ ...crash, cause: 'finished', exitCode: 0, hasRestarted: false }];
  expect(absenceFindings('web', [report({ containers: [], exits })], [], nowMs)).toMatchObject([
    { cause: 'The container web-1 of web on h2 exited 5 s ago, with exit code 0.' },
  ]);
});

test('repeated crashes do not hide a failing check, and a lone instance gets no advice about peers', () => {
  expect(codesOf([instance('critical')], { exits: [{ ...crash, crashes: 3 }] })).toEqual([
    'critical check_failing',
    'warning container_crashes_repeatedly',
  ]);
});

test('the finding of a failing command quotes the end of a long output', () => {
  const output = `${'  % Total    % Received % Xferd\n'.repeat(40)}curl: (7) Failed to connect to db port 5432\n`;
  const [{ cause } = { cause: '' }] = findingsOf([instance('critical', output)], [], nowMs);
  expect(cause).toMatch(/curl: \(7\) Failed to connect to db port 5432\.$/);
  expect(cause.length).toBeLessThan(500);
});

test("a failed start has one finding with Docker's reason, which a harmless container gets only on request", () => {
  const failed = (meant: boolean) => ({
    containers: [
      { ...running, state: 'exited', startedAt: '', services: [], skipped: [{ meant }], startError: 'no such file' },
    ],
    exits: [{ ...crash, cause: 'stopped', hasRestarted: false }],
  });
  const expected = [
    { code: 'container_start_failed', cause: 'The container web-1 on h2 could not be started: no such file.' },
  ];
  expect(findingsOf([], [report(failed(false))], nowMs)).toMatchObject(expected);
  expect(codesOf([], failed(true))).toEqual([]);
  expect(absenceFindings('web', [report(failed(true))], [], nowMs)).toMatchObject(expected);
});

test('the node list shows a revoked host as revoked', () => {
  const node = { Node: 'h2', Address: '', Instances: 0, Services: [], ServiceCount: 0, Critical: 0, Warning: 0 };
  const failing = { instances: [], ofNodes: new Map() };
  const [row] = nodeRows({ nodes: [{ ...node, IsRevoked: true }], members: undefined, failing, leader: '' });
  expect(row).toMatchObject({ isDown: false, status: { label: 'revoked' } });
});

test.each([
  ['another image', 'other:1', { 'portolan-base-name': 'web' }, ['name_covers_other_image']],
  ['the same image', 'web:1', { 'portolan-base-name': 'web' }, []],
  ['a name of its own', 'other:1', {}, []],
])('a service web-80 with %s next to the service web has the findings for %s and %j: %j', (_, image, meta, codes) => {
  const exact = instance('passing');
  const Meta = { 'portolan-port': '80/tcp', ...meta };
  const suffixed = { ...exact, Service: { ...exact.Service, ID: 'second', Service: 'web-80', Meta } };
  const second = { ...running, id: 'b', image, services: [{ id: 'second', name: 'web-80' }] };
  const containers = [{ ...running, image: 'web:1' }, second];
  expect(codesOf([exact, suffixed], { containers })).toEqual(codes.map((code) => `warning ${code}`));
});

test('a restart loop is not also reported as repeated crashes', () => {
  const looping = instance('critical', `${stateNotePrefixes.restartLoop} 5 starts`);
  const Checks = [{ ...looping.Checks[0]!, CheckID: `service:${service.id}:container` }];
  const containers = [{ ...running, verdict: { state: 'restarting', fault: 'restart-loop' } }];
  expect(codesOf([{ ...looping, Checks }], { containers, exits: [{ ...crash, crashes: 51 }] })).toEqual([
    'critical restart_loop',
  ]);
});

test('a failing HTTP check is quoted with its path, and without its query', () => {
  const failing = instance('critical', 'HTTP GET http://172.17.0.2:80/helth?key=s3cret: 404 Not Found Output: x');
  expect(findingsOf([failing], [report({})], nowMs)[0]!.cause).toMatch(
    /: 404 Not Found for GET \/helth, with the response: x\.$/,
  );
});

const turned = { kind: 'turned', serviceId: service.id, from: 'passing', at: nowMs - 5_000 };

test.each([
  ['a script on an agent without a report', 'script', undefined, /fails the check "probe", without output\.$/],
  ['a command that has passed before', 'docker', [turned], /fails the check "probe", which changed .*, without output/],
  ['an HTTP check that has passed before', 'http', [turned], /fails the check "probe", .* without output\.$/],
  ['a command in a new container', 'docker', [], /^$/],
  ['an HTTP check on an agent without a report', 'http', undefined, /fails the check "probe", without output\.$/],
])('beside a healthy instance, %s is reported unless it is known to be new', (_, Type, changes, cause) => {
  const silent = instance('critical', '');
  const Checks = [{ ...silent.Checks[0]!, CheckID: 'probe', Name: 'probe', Type }];
  const reports = changes === undefined ? [] : [report({ changes })];
  const findings = findingsOf([instance('passing'), { ...silent, Checks }], reports, nowMs);
  expect(findings.map((finding) => finding.cause).join()).toMatch(cause);
});
