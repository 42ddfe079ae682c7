// Tests draining with the built agent and a mock engine: stop signals, `portolan drain`, and names in `portolan maint`.
import { execFile } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { NodeService } from '../../../src/base/model/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { ContainerHost, registratorConfig } from '../../helpers/agents/container-host.ts';
import { untilSaved } from '../../helpers/agents/saved-files.ts';
import type { MockContainer } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { CommandProcess } from '../commands/command-process.ts';

const signals = { hup: 1, quit: 3, term: 15, winch: 28 };
const acl = { enabled: true, default_policy: 'allow', tokens: { master: 'root' } };
/** Stops the monotonic clock of a command until its standard input ends, so that its wait cannot end earlier. */
const stoppedClock = `performance.now = () => 0; process.stdin.resume().on('end', () => delete performance.now);`;

let host: ContainerHost;
let nextPort = 8000;

beforeAll(async () => {
  host = await ContainerHost.start({ config: { acl } });
  // The leader registers this service after it has created the anonymous token, which the registrator uses.
  await waitForPassing('consul', ['consul']);
});
afterAll(() => host?.close());

function cli(...[name, ...args]: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  const argv = [bundle, name!, `-http-addr=127.0.0.1:${host.agent.ports.http}`, ...args];
  return new Promise((resolve) => {
    execFile(process.execPath, argv, (error, stdout, stderr) =>
      resolve({ code: Number(error?.code ?? 0), stdout, stderr }),
    );
  });
}

async function passingIds(service: string): Promise<string[]> {
  const { status, json } = await host.agent.get(`/v1/health/service/${service}?passing`);
  if (status !== 200) return [`status ${status}`];
  return (json as { Service: NodeService }[]).map(({ Service }) => Service.ID).sort();
}

const waitForPassing = (service: string, ids: readonly string[]): Promise<unknown> =>
  waitUntil(
    () => `the passing instances [${ids.join()}] of ${service}\n${host.agent.log}`,
    async () => (await passingIds(service)).join() === ids.join(),
  );

/** Starts a container whose service has the container's name, and waits until it is passing. */
async function run(name: string, more: Partial<MockContainer> = {}): Promise<string> {
  const id = `host:${name}:80`;
  await host.register(id, { name, image: name, ports: { 80: nextPort++ }, ...more });
  await waitForPassing(name, [id]);
  return id;
}

/** Adds a second instance of a service, so that a stopping container can leave discovery. */
async function addReplica(service: string): Promise<string> {
  const id = `replica-of-${service}`;
  await host.agent.put(
    '/v1/agent/service/register',
    { ID: id, Name: service, Address: '192.0.2.99', Port: 80 },
    'root',
  );
  return id;
}

describe('stop signals', () => {
  test.each([
    ['default', undefined, signals.term],
    ['apache', 'SIGWINCH', signals.winch],
  ])('a stop signal removes the container "%s" from DNS until it starts again', async (name, stopSignal, signal) => {
    const id = await run(name, stopSignal === undefined ? {} : { stopSignal });
    const replica = await addReplica(name);
    host.engine.kill(name, signal);
    await waitForPassing(name, [replica]);
    expect((await host.agent.dns(`${name}.service.consul`, 'A')).answers).toMatchObject([{ data: '192.0.2.99' }]);
    host.engine.restart(name);
    await waitForPassing(name, [id, replica]);
  });

  test('SIGHUP, SIGQUIT and SIGWINCH do not drain a container by default, and a label can disable draining', async () => {
    await run('reloading');
    await run('exempt', { labels: { 'portolan.drain-on-stop': 'false' } });
    const before = await host.checks();
    for (const signal of [signals.hup, signals.quit, signals.winch]) host.engine.kill('reloading', signal);
    host.engine.kill('exempt', signals.term);
    await host.settle();
    expect(await host.checks()).toEqual(before);
  });

  test('a container that received a stop signal stays drained after a crash of the agent', async () => {
    const id = await run('slow');
    const replica = await addReplica('slow');
    host.engine.kill('slow', signals.term);
    const output = async (): Promise<string> => (await host.checks())[`service:${id}:container`]?.Output ?? '';
    await waitUntil('the check output', async () => (await output()).includes('is stopping'));
    await untilSaved(host.agent, 'checks/state', 'is stopping (signal 15');
    await waitForPassing('slow', [replica]);
    await host.agent.restart();
    await host.settle();
    expect(await output()).toContain('is stopping (signal 15');
    await waitForPassing('slow', [replica]);
  });
});

describe('portolan drain', () => {
  test('drain takes all services of one container out of DNS, and -undo reverses it', async () => {
    const labels = { SERVICE_80_NAME: 'shop', SERVICE_81_NAME: 'admin', SERVICE_81_ID: 'custom' };
    host.engine.run({ name: 'shop-1', ports: { 80: 7001, 81: 7002 }, labels });
    host.engine.run({ name: 'shop-2', image: 'shop', ports: { 80: 7003 } });
    await waitForPassing('shop', ['host:shop-1:80', 'host:shop-2:80']);
    await waitForPassing('admin', ['custom']);

    expect(await cli('drain', '-wait=10ms', 'shop-1')).toMatchObject({
      code: 0,
      stderr: 'Warning: the service admin has no healthy instance left\n',
    });
    expect([await passingIds('shop'), await passingIds('admin')]).toEqual([['host:shop-2:80'], []]);

    expect((await cli('drain', '-undo', 'shop-1')).code).toBe(0);
    await waitForPassing('shop', ['host:shop-1:80', 'host:shop-2:80']);
    await waitForPassing('admin', ['custom']);
  });

  test('a restart of the container ends the drain', async () => {
    const id = await run('restarted');
    await cli('drain', '-wait=0s', 'restarted');
    expect(await passingIds('restarted')).toEqual([]);
    host.engine.restart('restarted');
    await waitForPassing('restarted', [id]);
  });

  test('drain fails if the container is back in service after the wait', async () => {
    const id = await run('returning');
    const preload = `--import=data:text/javascript,${encodeURIComponent(stoppedClock)}`;
    const args = [preload, bundle, 'drain', '-wait=100ms', 'returning'];
    const draining = new CommandProcess(host.agent, process.execPath, args);
    onTestFinished(() => draining.signal('SIGKILL'));
    await waitForPassing('returning', []);
    host.engine.restart('returning');
    await waitForPassing('returning', [id]);
    draining.child.stdin.end();
    expect(await draining.result()).toMatchObject({ code: 1, stderr: expect.stringContaining('is no longer drained') });
  });

  test('drain does not warn because another host has chosen the same port', async () => {
    const Port = nextPort;
    const id = await run('fixed');
    await host.agent.put(
      '/v1/agent/service/register',
      { ID: 'remote', Name: 'fixed', Address: '192.0.2.99', Port },
      'root',
    );
    host.engine.run({ name: 'fixed-2', image: 'fixed', ports: { 80: nextPort++ } });
    await waitForPassing('fixed', ['host:fixed-2:80', id, 'remote']);
    expect(await cli('drain', '-wait=0s', 'fixed')).toMatchObject({ code: 0, stderr: '' });
  });

  test('drain says how many clients are still connected to the ports of the services, and exits with code 0', async () => {
    await run('pooled');
    const drain = async (...sockets: string[]): Promise<string> => {
      const rows = sockets.map((socket, index) => `   ${index}: ${socket} 00000000:00000000 00:00000000 00000000\n`);
      host.engine.execOutput = sockets.length === 0 ? '' : `  sl  local_address rem_address   st\n${rows.join('')}`;
      const { code, stdout } = await cli('drain', '-wait=0s', 'pooled');
      expect(code).toBe(0);
      return stdout;
    };
    const mapped = '0000000000000000FFFF0000';
    const clients = ['020011AC:0050 0B00000A:9C40 01', `${mapped}020011AC:0050 ${mapped}010011AC:9C41 01`];
    const others = {
      listening: '00000000:0050 00000000:0000 0A',
      closed: '020011AC:0050 0B00000A:9C42 06',
      outgoing: '020011AC:9C43 0B00000A:0050 01',
      loopback: '0100007F:0050 0100007F:9C44 01',
      loopbackIpv6: `${'0'.repeat(24)}01000000:0050 ${'0'.repeat(24)}01000000:9C45 01`,
    };
    expect(await drain(...clients, ...Object.values(others))).toContain('pooled still has 2 open connections.');
    expect(await drain(...Object.values(others))).toContain('pooled has no open connections\n');
    expect(await drain()).toContain('The open connections of pooled are unknown: the container cannot run "cat');
  });

  test('-reason is stored with the drain, and a restart still ends it', async () => {
    const id = await run('explained');
    await cli('drain', '-wait=0s', '-reason=ticket 42: slow disk', 'explained');
    expect((await host.checks())[`_service_maintenance:${id}`]?.Notes).toMatch(/Z: ticket 42: slow disk$/);
    host.engine.restart('explained');
    await waitForPassing('explained', [id]);
  });

  test('neither -undo nor a container restart ends a maintenance mode that an operator enabled', async () => {
    const id = await run('repair');
    await host.agent.put(`/v1/agent/service/maintenance/${id}?enable=true&reason=disk`);
    await cli('drain', '-wait=0s', 'repair');
    expect((await cli('drain', '-undo', 'repair')).stdout).toContain('stays in maintenance mode');
    host.engine.restart('repair');
    await host.settle();
    expect((await host.checks())[`_service_maintenance:${id}`]?.Notes).toBe('disk');
  });

  test('maint -disable leaves a drained container out of DNS', async () => {
    const id = await run('overlap');
    await cli('maint', '-enable', `-service=${id}`);
    await cli('drain', '-wait=0s', 'overlap');
    // The second command finds only the drain.
    for (const _ of ['first', 'second']) {
      expect(await cli('maint', '-disable', `-service=${id}`)).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('stays drained'),
      });
      expect(await passingIds('overlap')).toEqual([]);
    }
    await cli('drain', '-undo', 'overlap');
    await waitForPassing('overlap', [id]);
  });

  test('an unknown container, a misplaced option or an insufficient token drains nothing', async () => {
    const id = await run('kept');
    const Rules = 'service "kept" { policy = "deny" }';
    await host.agent.put('/v1/acl/policy', { Name: 'deny-kept', Rules }, 'root');
    const { json } = await host.agent.put('/v1/acl/token', { Policies: [{ Name: 'deny-kept' }] }, 'root');
    const token = `-token=${(json as { SecretID: string }).SecretID}`;
    for (const [args, message] of [
      [['kept', 'nope'], 'knows no container "nope"'],
      [['kept', '-undo'], 'must come before'],
      [[token, 'kept'], 'the token lacks service:write'],
    ] as const) {
      expect(await cli('drain', ...args)).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });
    }
    expect(await passingIds('kept')).toEqual([id]);
  });
});

describe('the names that ps accepts', () => {
  function runReplica(project: string, service: string, number: number, labels = {}): string {
    const name = `${project}-${service}-${number}`;
    const ofCompose = {
      'com.docker.compose.project': project,
      'com.docker.compose.service': service,
      'com.docker.compose.container-number': String(number),
      'com.docker.compose.oneoff': 'False',
    };
    host.engine.run({ name, ports: { 80: nextPort++ }, labels: { ...ofCompose, ...labels } });
    return `host:${name}:80`;
  }
  const failure = (text: string): object => ({ code: 1, stderr: expect.stringContaining(text) });
  const waitOnce = (...args: string[]) => cli('wait', '-timeout=0s', ...args);

  test('each name stands for the same containers in drain and wait', async () => {
    const ids = [1, 2].map((number) => runReplica('store', 'api', number, { SERVICE_NAME: 'orders' }));
    for (const [name, left] of [
      ['api', []],
      ['store-api', []],
      ['orders', []],
      [ids[0]!, [ids[1]]],
      ['store-api-2', [ids[0]]],
    ] as const) {
      await waitForPassing('orders', ids);
      expect(await Promise.all([cli('ps', name), waitOnce(name)]), name).toMatchObject([{ code: 0 }, { code: 0 }]);
      expect(await cli('drain', '-wait=0s', name), name).toMatchObject({ code: 0 });
      expect(await passingIds('orders'), name).toEqual(left);
      expect(await waitOnce(name), name).toMatchObject(failure('Service Maintenance Mode'));
      expect(await cli('drain', '-undo', name), name).toMatchObject({ code: 0 });
    }
  });

  test('wait needs all containers of a Compose service, and counts the instances of its services', async () => {
    const ids = [1, 2].map((number) => runReplica('site', 'front', number));
    await waitForPassing('site-front', ids);
    expect((await waitOnce('-min-healthy=2', 'front')).stdout).toBe('Passing: front (site-front-1, site-front-2)\n');
    expect(await waitOnce('-min-healthy=3', 'front')).toMatchObject(failure('2 passing instances and needs 3'));
    expect(await waitOnce('-service=front')).toMatchObject(failure('the service front is not registered'));
    expect(await cli('drain', '-min-healthy=1', 'front')).toMatchObject(failure('Refusing to drain'));

    await cli('drain', '-wait=0s', 'site-front-2');
    expect(await waitOnce('site-front')).toMatchObject({ code: 0 });
    for (const name of ['front', '-container=site-front']) expect(await waitOnce(name)).toMatchObject(failure(ids[1]!));
  });

  test('a Compose service of two projects is refused', async () => {
    const ids = ['red', 'blue'].map((project) => runReplica(project, 'cache', 1, { SERVICE_NAME: 'caches' })).sort();
    await waitForPassing('caches', ids);
    const refusal = failure('several Compose projects; on this host, you can name blue-cache and red-cache instead');
    expect(await Promise.all([cli('drain', 'cache'), waitOnce('cache')])).toMatchObject([refusal, refusal]);
    expect(await passingIds('caches')).toEqual(ids);
  });

  test('drain refuses the name of a service of another host, although a local Compose service has it', async () => {
    const id = runReplica('local', 'queue', 1);
    await waitForPassing('local-queue', [id]);
    for (const Service of ['queue', 'distant'])
      await host.agent.put(
        '/v1/catalog/register',
        { Node: 'far', Address: '192.0.2.98', Service: { Service } },
        'root',
      );
    expect(await cli('drain', 'queue')).toMatchObject(failure('you can name local-queue instead'));
    expect(await cli('drain', 'distant')).toMatchObject(failure('the catalog has distant on far'));
    expect(await passingIds('local-queue')).toEqual([id]);
  });

  test("a container's name does not stand for the other instances of a service with that name", async () => {
    const id = await run('twin');
    await host.register('host:twin-2:80', { name: 'twin-2', image: 'twin', ports: { 80: nextPort++ } });
    await waitForPassing('twin', ['host:twin-2:80', id]);
    await cli('drain', '-wait=0s', 'twin');
    expect(await passingIds('twin')).toEqual(['host:twin-2:80']);
  });

  test('for a service without a container, wait accepts its ID, and drain names the command that applies', async () => {
    const id = await addReplica('program');
    expect(await cli('wait', id)).toMatchObject({ code: 0 });
    const { stderr } = await cli('drain', 'program');
    expect(await cli(...stderr.trim().split('run: portolan ')[1]!.split(' '))).toMatchObject({ code: 0 });
    await waitForPassing('program', []);
    expect(await waitOnce(id)).toMatchObject({ code: 1 });
  });
});

test('maint accepts a service name and a container name', async () => {
  for (const name of ['db-1', 'db-2']) host.engine.run({ name, image: 'db', ports: { 80: nextPort++ } });
  await waitForPassing('db', ['host:db-1:80', 'host:db-2:80']);
  expect((await cli('maint', '-enable', '-service=db')).code).toBe(0);
  await waitForPassing('db', []);
  expect((await cli('maint', '-disable', '-service=db-2')).stdout).toContain('disabled for "host:db-2:80"');
  await waitForPassing('db', ['host:db-2:80']);
});

test('drain_on_stop = false turns draining off, and a label turns it on again', async () => {
  host.agent.configure({ acl, registrator: { ...registratorConfig, drain_on_stop: false } });
  await host.agent.restart();
  const id = await run('plain');
  await run('labelled', { labels: { SERVICE_DRAIN_ON_STOP: 'true' } });
  const replicas = [await addReplica('plain'), await addReplica('labelled')] as const;
  for (const name of ['plain', 'labelled']) host.engine.kill(name, signals.term);
  await waitForPassing('labelled', [replicas[1]]);
  expect(await passingIds('plain')).toEqual([id, replicas[0]]);
});
