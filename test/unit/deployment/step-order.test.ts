// Tests that each way to replace or remove a container has its hooks and its tests, in the right order.
import { describe, expect, test } from 'vitest';
import { dryRunOutput, inspectedLine, type SampleContainer, serviceRows } from '../../helpers/deployment-report.ts';
import { onHostsAsString, planDerived } from './derived-sample.ts';
import {
  checkedServer,
  serverWithVolume,
  db,
  dependingOn,
  onHosts,
  stepsOfKinds,
  plan,
  type Sample,
  verify,
  withVolume,
  web,
} from './sample.ts';

const outdated = { ...web, isOutdated: true };
const kindsOf = (steps: readonly string[], ...kinds: string[]) =>
  stepsOfKinds(steps, ...kinds)
    .map((step) => step.split(' ')[0])
    .join(' ');
const release = (service: object, container: Partial<SampleContainer> = {}, sample: Partial<Sample> = {}) =>
  plan({
    services: { web: { ...onHosts('a'), ...checkedServer, ...service }, db: { ...onHosts('c'), ...serverWithVolume } },
    running: { a: [{ ...outdated, ...container }], c: [db] },
    ...sample,
  });
const fixedPort = { ports: [{ published: '80', target: 80 }] };

describe('a pre_stop hook', () => {
  const hook = { pre_stop: [{ command: ['flush'], environment: { UNSET: null } }] };

  test.each<[string, object, string]>([
    ['a replacement in place', withVolume('other'), 'drain run_hook stop up'],
    ['a replacement that stops first', fixedPort, 'up drain run_hook stop remove'],
    ['a removal', { scale: 0 }, 'drain run_hook remove'],
    ['the move of a worker', onHosts('b'), 'drain run_hook stop up remove'],
  ])('runs after the drain in %s', (_, service, order) => {
    const { steps } = release({ ...hook, ...service }, { mayBeWorker: true });
    expect(kindsOf(steps, 'drain', 'run_hook', 'stop', 'up', 'remove')).toBe(order);
    expect(steps[steps.indexOf('run_hook a shop-web-1   false  flush') + 1]).toMatch(/^(stop|remove) a shop-web-1$/);
  });

  test('does not run in a stopped container', () => {
    expect(release({ ...hook, scale: 0 }, { status: 'exited' }).steps).toEqual(['remove a shop-web-1']);
  });

  test('with a variable of several lines is skipped with a warning', () => {
    const { steps, warning } = release({ pre_stop: [...hook.pre_stop, { environment: { A: 'a', B: 'b\nc' } }] });
    expect([stepsOfKinds(steps, 'run_hook'), warning]).toEqual([
      [],
      expect.stringContaining('a variable of several lines'),
    ]);
  });
});

test.each<[string, object]>([
  ['an overlap', {}],
  ['a replacement that stops first', fixedPort],
  ['a trial', { container_name: 'web' }],
  ['the move of a worker', onHosts('b')],
])('%s waits and connects before it commits, and checks the old container after a rollback', (_, service) => {
  const { allSteps } = release({ ...dependingOn('db'), ...service }, { mayBeWorker: true });
  expect(kindsOf(allSteps, 'keep', 'await', 'connect', 'commit')).toMatch(/^keep await connect commit/);
  expect(allSteps).toContain('on_return await_previous a registered shop-web-1');
});

test.each<[object, string]>([
  [{}, 'await check_ports commit'],
  [withVolume('data'), 'await check_ports'],
])('the derived ports of %j are checked after its replacement', (service, order) => {
  const { steps } = planDerived({
    services: { web: { ...service, expose: [80] }, db: onHostsAsString('b') },
    running: { a: [outdated], b: [{ name: db.name }] },
  });
  expect(kindsOf(steps.slice(steps.findIndex((step) => step.startsWith('up'))), 'await', 'check_ports', 'commit')).toBe(
    order,
  );
});

describe('a replacement in place', () => {
  test('fails early', () => {
    expect(release(withVolume('other')).allSteps).toContain('fail_early 8');
  });

  test('can be forced for a container that has been renamed', () => {
    expect(release(withVolume('other'), { number: 2 }, { force: true }).steps).toContain(
      'up --no-start --force-recreate',
    );
  });

  test('warns that another image may have changed the data', () => {
    const same = { imageId: 'sha256:222222222222bbbb', isOutdated: false };
    expect(release(withVolume('other')).advice).toMatch(
      /may have changed the data.*\n {2}image: sha256:111111111111aaaa\n/,
    );
    expect(release(withVolume('other'), same, { force: true, rollout: 'web' }).advice).toMatch(
      /^The previous version of web is not started automatically\. .* that it mounts\.$/,
    );
  });

  test.each(['pre_start', 'post_start'])('says that a %s hook prevents the requested rollback', (hook) => {
    const service = { ...withVolume('other'), [hook]: [{}] };
    expect(release({ ...service, deploy: { update_config: { failure_action: 'rollback' } } }).warning).toContain(
      `"failure_action: rollback", because it has a ${hook} hook`,
    );
    expect(release(service).warning).toBe('');
  });
});

test.each<[object, boolean]>([
  [{}, true],
  [fixedPort, false],
  [{ labels: checkedServer.labels }, false],
  [{ restart: 'unless-stopped' }, false],
  [{ deploy: { restart_policy: {} } }, false],
  [{ restart: 'always', deploy: { restart_policy: { condition: 'none' } } }, true],
])('the exit code 0 of %j passes the verification: %s', (service, passes) => {
  const { refusal } = verify({
    services: { web: { ...onHosts('a'), ...service } },
    running: { a: [{ ...web, status: 'exited' }] },
  });
  expect(refusal === '').toBe(passes);
});

test.each<[object, number, string]>([
  [{ volumes_from: ['web:ro'], ...dependingOn('web') }, 9, 'recreate in place'],
  [dependingOn('web', { restart: true }), 9, 'recreate in place'],
  [dependingOn('web', { restart: true }), 0, 'unchanged'],
  [dependingOn('web'), 9, 'unchanged'],
])('a database with %j whose dependency is %i seconds newer has the action "%s"', (service, seconds, action) => {
  const services = { web: onHosts('a'), db: { ...onHosts('a'), ...serverWithVolume, ...service } };
  expect(plan({ services, running: { a: [db, { ...web, at: seconds }] } }).actions[1]).toBe(`db a ${action}`);
});

describe('a call that only a variable names', () => {
  const services = {
    web: { ...onHosts('a'), dns: '172.17.0.1', environment: { DB_HOST: 'db' } },
    db: { ...onHosts('b'), ...checkedServer },
  };
  const callee = { ...db, mounts: {}, isOutdated: true };
  const requirements = (running: NonNullable<Sample['running']>, strict = false) =>
    stepsOfKinds(plan({ services, running, strict }).steps, 'require', 'observe');

  test('is required at both ends with --strict', () => {
    expect(requirements({}, true)).toEqual(['require web error db:80', 'require db error :80']);
  });

  test.each([
    ['a', 'b'],
    ['c', 'b'],
    ['c', 'c'],
  ])('is observed before any change, with the caller on %s and the service on %s', (from, to) => {
    const running = from === to ? { [from]: [web, callee] } : { [from]: [web], [to]: [callee] };
    expect(requirements(running)).toEqual([`observe ${from} web portolan db:80`, `observe ${to} db portolan :80`]);
  });

  test('is not observed while one end does not run', () => {
    expect([requirements({ a: [web] }), requirements({ b: [callee] })]).toEqual([[], []]);
  });
});

describe('a database is not restarted', () => {
  test('if it was started again after the update of its dependency', () => {
    const restarted = inspectedLine(db).replace('"StartedAt":"1970', '"StartedAt":"1971');
    const sections = {
      'containers d': `${restarted}\n${inspectedLine({ ...web, at: 9 })}`,
      'services d': serviceRows([db, web]),
      'dry-run d': dryRunOutput([db, web]),
    };
    const services = {
      web: onHosts('d'),
      db: { ...onHosts('d'), ...serverWithVolume, ...dependingOn('web', { restart: true }) },
    };
    expect(plan({ services, sections }).actions).toContain('db d unchanged');
  });

  test('if the service whose network it uses is updated on another host', () => {
    const services = {
      web: onHosts('a', 'b'),
      db: { ...onHosts('a'), ...serverWithVolume, ...dependingOn('web'), network_mode: 'service:web' },
    };
    expect(plan({ services, running: { a: [web, db], b: [{ ...outdated, at: 9 }] } }).actions).toContain(
      'db a unchanged',
    );
  });
});

test('a server overlaps with its successor, also with --strict or without a check', () => {
  for (const { actions } of [release({}, {}, { strict: true }), release({ labels: {} })])
    expect(actions[0]).toBe('web a replace without downtime');
});
