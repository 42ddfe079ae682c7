// Tests which states of a deployed container raise a finding and a metric, from the engine's events onward.
import { beforeEach, describe, expect, test } from 'vitest';
import {
  datacenterFindings,
  failingChecks,
  reportedHostView,
  serviceRows,
  summarizeHost,
} from '../../../../src/views/index.ts';
import { DeployedHost } from './deployed-host.ts';

const restarts = { restartPolicy: { Name: 'unless-stopped' } };
const healthcheck = { Test: ['CMD', 'true'] };
const published = { '80/tcp': [{ HostPort: '8080' }] };
let host: DeployedHost;

beforeEach(async () => {
  host = await new DeployedHost().startAgent();
});

describe.each([
  ['a worker', {}],
  ['a server', { published }],
])('%s', (_, spec) => {
  test.each<[string, (id: string) => void, string]>([
    ['crashes', (id) => host.engine.die(id, 3), 'critical container_crashed'],
    ['runs out of memory', (id) => host.engine.oom(id), 'critical container_out_of_memory'],
    ['is stopped', (id) => host.engine.stop(id, 0), 'warning container_stopped'],
    ['is stopped, and exits with an error', (id) => host.engine.stop(id, 1), 'warning container_stopped'],
    ['is paused', (id) => host.engine.pause(id), 'warning container_stopped'],
    ['is unhealthy', (id) => host.engine.setHealth(id, 'unhealthy'), 'critical check_failing'],
  ])('%s, and that shows until it is removed, also after the agent restarts', async (_what, cause, expected) => {
    const id = await host.deploy('app', { ...spec, healthcheck });
    host.engine.setHealth(id, 'healthy');
    expect(await host.findings()).toEqual([]);
    cause(id);
    expect(await host.findings()).toEqual([expected]);
    const isCritical = expected.startsWith('critical');
    expect(Object.fromEntries(host.gauges)).toEqual({
      'failing shop app': Number(isCritical),
      'stopped shop app': Number(!isCritical),
    });

    await host.settle(6_000);
    await host.stopAgent();
    await host.startAgent();
    expect(await host.findings()).toEqual([expected]);

    if (host.engine.inspectNow(id).State!.Running) host.engine.stop(id);
    host.engine.remove(id);
    await host.settle(5_000);
    expect([await host.findings(), [...host.gauges.values()]]).toEqual([[], [0, 0]]);
  });

  test.each([
    [3, 1_000],
    [0, 1_000],
    [1, 45_000],
  ])('exits with %i after each %i ms, and is in a loop also while it runs', async (exitCode, runMs) => {
    const id = await host.deploy('app', { ...spec, ...restarts }, runMs);
    for (let round = 1; round <= 5; round++) {
      host.engine.dieRestarting(id, exitCode);
      const waiting = await host.findings();
      host.engine.startAgain(id);
      await host.settle(runMs);
      if (round >= 3) expect([...waiting, ...(await host.findings())]).toEqual(Array(2).fill('critical restart_loop'));
    }
    await host.settle(120_000);
    expect(host.gauges.get('failing shop app')).toBe(0);
    expect(serviceRows([], failingChecks([]), [await host.report()])).toEqual([]);
  });

  test.each([0, 137, 143, 255])('is down after a reboot that has left the exit code %i', async (exitCode) => {
    const id = await host.deploy('app', spec);
    // The agent can see Docker's shutdown stop the container.
    host.engine.stop(id, exitCode);
    await host.report();
    for (let boot = 0; boot < 2; boot++) {
      await host.stopAgent();
      await host.startAgent();
      expect(await host.findings()).toEqual(['critical container_down']);
    }
  });
});

test('a worker that ends with exit code 0 is down only if its restart does not follow', async () => {
  host.engine.die(await host.deploy('worker', restarts), 0);
  expect(await host.findings()).toEqual([]);
  await host.settle(5_000);
  expect(await host.findings()).toEqual(['critical container_down']);
});

test('a server that ends with exit code 0 is down', async () => {
  host.engine.die(await host.deploy('web', { published }), 0);
  expect(await host.findings()).toEqual(['critical container_down']);
});

test('a failing check of the agent counts in the metric, and a drain or a check without a result does not', async () => {
  await host.deploy('web', { published });
  const stateWith = async (CheckID: string, Output: string, hasResult = true): Promise<unknown> => {
    host.checks = [{ CheckID, ServiceID: 'web', Status: 'critical', Output, Notes: '', hasResult }];
    return [(await host.report()).deployed![0]!.state, host.gauges.get('failing shop web')];
  };
  expect(await stateWith('service:web', 'refused')).toEqual(['unhealthy', 1]);
  expect(await stateWith('service:web', '')).toEqual(['unhealthy', 1]);
  expect(await stateWith('service:web', '', false)).toEqual(['starting', 0]);
  expect(await stateWith('_service_maintenance:web', '')).toEqual(['maintenance', 0]);
});

test('a worker that stays at its process limit fails, and one that reaches it once does not', async () => {
  await host.deploy('worker', { pidsLimit: 20 }, 20_000);
  const findings = [];
  for (host.processCount of [20, 19, 20, 20, 3]) {
    await host.settle(14_000);
    findings.push((await host.findings()).join());
  }
  expect(findings).toEqual(['', '', '', 'critical container_at_process_limit', '']);
});

test('the metric follows the containers without a report, as when there is no leader', async () => {
  host.areServersFrozen = true;
  host.engine.die(await host.deploy('worker', {}, 20_000), 1);
  await host.settle(20_000);
  expect(host.gauges.get('failing shop worker')).toBe(1);
});

test("an unhealthy worker is in the host's summary, and is not listed as ignored", async () => {
  host.engine.setHealth(await host.deploy('worker', { healthcheck }), 'unhealthy');
  const view = reportedHostView({ Address: '', Services: [], Checks: [] }, await host.report(), { nowMs: 0 });
  expect([summarizeHost(view, true), view.excluded]).toEqual(['1 container is failing.', []]);
});

test('a host that has left is a problem until another host runs its services', async () => {
  await host.deploy('db');
  const left = { ...(await host.report()), status: 'left' as const };
  expect(datacenterFindings([], [left], 0)).toMatchObject([{ code: 'node_left', services: ['shop-db'] }]);
  expect(datacenterFindings([], [left, await host.report('h2')], 0)).toEqual([]);
});

describe('nothing is raised for', () => {
  test('a finished job, also after a reboot', async () => {
    host.engine.die(await host.deploy('migrate'), 0);
    expect((await host.report()).deployed).toMatchObject([{ state: 'completed' }]);
    await host.settle(6_000);
    await host.stopAgent();
    await host.startAgent();
    expect(await host.findings()).toEqual([]);
  });

  test('a job that finishes while the agent is replaced', async () => {
    await host.deploy('worker');
    const job = await host.deploy('migrate');
    await host.stopAgent();
    host.engine.die(job, 0);
    await host.startAgent();
    expect(await host.findings()).toEqual([]);
  });

  test.each(['', '[]', '{"a":', '{"a":7}'])('an old job, if the saved state is %j', async (text) => {
    await host.stopAgent();
    host.engine.die(await host.deploy('migrate'), 0);
    host.files.files.set('deployed-containers.json', text);
    await host.startAgent();
    expect(await host.findings()).toEqual([]);
  });

  test('a worker that ends after each batch and is restarted', async () => {
    const id = await host.deploy('worker', restarts);
    for (let round = 0; round < 5; round++) {
      host.engine.dieRestarting(id, 0);
      expect(await host.findings()).toEqual([]);
      host.engine.startAgain(id);
      await host.settle(8_000);
    }
  });

  test.each([
    { 'com.docker.compose.oneoff': 'True' },
    { 'com.docker.compose.project.config_files': '/a/compose.yaml' },
  ])('a container with %j', async (labels) => {
    host.engine.die(await host.deploy('worker', { labels }), 1);
    expect([await host.findings(), host.files.files.size]).toEqual([[], 0]);
  });

  test('a new version that has crashed and was removed at once', async () => {
    const id = await host.deploy('worker', {}, 500);
    host.engine.die(id, 1);
    host.engine.remove(id);
    expect(await host.findings()).toEqual([]);
  });
});

describe('a release in progress', () => {
  test('excuses a stopped container and a starting one, until its lock is gone', async () => {
    const old = await host.deploy('worker');
    host.lockVersion = 1;
    host.engine.stop(old);
    host.engine.setHealth(await host.deploy('worker', { name: 'shop-worker-2', healthcheck }, 0), 'unhealthy');
    expect(await host.findings()).toEqual([]);
    host.lockVersion = undefined;
    expect(await host.findings()).toEqual(['critical check_failing', 'warning container_stopped']);
  });

  test("excuses the failing check of a trial container, but not that of the project's other services", async () => {
    const [old, db] = [await host.deploy('worker'), await host.deploy('db')];
    host.lockVersion = 1;
    host.engine.stop(old);
    const instances = Object.entries({ trial: 'abc', db }).map(([ID, container]) => ({
      Node: { Node: 'h1' },
      Service: { ID, Service: ID, Meta: { 'portolan-project': 'shop', 'portolan-container': container } },
      Checks: [{ CheckID: 'tcp', ServiceID: ID, Status: 'critical', Output: 'refused', Notes: '' }],
    }));
    expect(datacenterFindings(instances as never, [await host.report()], 0)).toMatchObject([{ services: ['db'] }]);
  });

  test('lasts while its lock is renewed', async () => {
    host.engine.stop(await host.deploy('worker'));
    for (host.lockVersion = 1; host.lockVersion < 20; host.lockVersion++) await host.settle(10_000);
    expect(await host.findings()).toEqual([]);
    await host.settle(60_000);
    expect(await host.findings()).toEqual(['warning container_stopped']);
  });

  test('does not excuse the crash of an older container', async () => {
    const id = await host.deploy('worker');
    host.lockVersion = 1;
    host.engine.die(id, 1);
    expect(await host.findings()).toEqual(['critical container_crashed']);
  });
});

test('the failing containers are known without a report, and disappear with their containers', async () => {
  const { engine } = host;
  const service = (name: string): string => engine.run({ name, published, labels: { SERVICE_NAME: name } });
  const [redis, stopped, job] = [service('redis'), service('stopped'), service('job')];
  const worker = engine.run({ name: 'worker', healthcheck });
  await host.settle(30_000);
  engine.die(redis, 137);
  engine.stop(stopped, 1);
  engine.die(job, 0);
  engine.setHealth(worker, 'unhealthy');
  await host.settle(5_000);
  expect(host.failing().sort()).toEqual(['redis crashed [redis]', 'worker unhealthy []']);
  engine.stop(worker);
  for (const id of [redis, worker]) engine.remove(id);
  await host.settle(1_000);
  expect(host.failing()).toEqual([]);
});

test("a start that has failed before the agent's installation raises no alert, but a later one does", async () => {
  const fresh = new DeployedHost();
  const failToStart = (name: string): void =>
    fresh.engine.failStart(fresh.engine.create({ name, published, labels: { SERVICE_NAME: name } }), 'port is in use');
  failToStart('old');
  await fresh.clock.advance(60_000);
  await fresh.startAgent();
  failToStart('new');
  await fresh.report();
  expect(fresh.failing()).toEqual(['new start-failed [new]']);
});

test('an ECS service whose tasks keep crashing fails without a gap and under one name', async () => {
  const labels = {
    SERVICE_NAME: 'api',
    'com.amazonaws.ecs.task-definition-family': 'shop',
    'com.amazonaws.ecs.container-name': 'api',
  };
  const seen = new Set<string>();
  for (let task = 1; task <= 8; task++) {
    const id = host.engine.run({ name: `ecs-shop-${task}`, published, labels });
    await host.settle(20_000);
    if (task > 3) seen.add(host.failing().join());
    host.engine.die(id, 1);
    await host.settle(20_000);
    if (task > 3) seen.add(host.failing().join());
  }
  expect([...seen]).toEqual(['ecs:shop/api crashes-repeatedly [api]', 'ecs:shop/api crashed [api]']);
});
