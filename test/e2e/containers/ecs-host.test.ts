// Tests the built agent on an ECS container instance, with a mock engine and a mock of the ECS agent.
import { execFile } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { NodeService } from '../../../src/base/model/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { ContainerHost, hostAddress, registratorConfig } from '../../helpers/agents/container-host.ts';
import { untilSaved } from '../../helpers/agents/saved-files.ts';
import { MockEcsAgent } from '../../helpers/mocks/mock-ecs-agent.ts';
import { MockTask, type TaskOptions } from '../../helpers/mocks/mock-ecs-task.ts';
import { waitUntil } from '../../helpers/wait.ts';

let ecs: MockEcsAgent;
let host: ContainerHost;

beforeAll(async () => {
  ecs = await MockEcsAgent.start();
  host = await ContainerHost.start({
    // The resync interval is one hour, so the tests cannot pass merely because of a periodic full resync.
    config: { registrator: { ...registratorConfig, name_from: 'ecs-family', resync: '1h' }, leave_on_terminate: false },
    env: { PORTOLAN_ECS_AGENT_URL: ecs.url, PORTOLAN_ECS_ZONE: 'eu-west-1a' },
  });
});
afterEach(async () => {
  ecs.isDown = false;
  host.engine.removeAll();
  await waitUntil('the removal of all services', async () => (await names()).length === 0);
});
afterAll(async () => {
  await host?.close();
  await ecs?.close();
});

function startTask(family: string, options: TaskOptions = {}, { engine } = host): MockTask {
  const task = new MockTask(engine, family, options);
  ecs.tasks.push(task);
  return task;
}

const runAwsvpc = (family: string, address: string, labels: Readonly<Record<string, string>>): string =>
  startTask(family, { address }).run('web', { labels });

/** Runs a command against an agent, and returns its output without line breaks. */
function cli(args: readonly string[], { agent, engine } = host): Promise<string> {
  const env = { ...process.env, DOCKER_HOST: engine.host, PORTOLAN_HTTP_ADDR: `127.0.0.1:${agent.ports.http}` };
  return new Promise((resolve) => {
    execFile(process.execPath, [bundle, ...args], { env }, (_, stdout, stderr) =>
      resolve((stdout + stderr).replaceAll(/\s+/g, ' ')),
    );
  });
}

const slowly = { timeout: 60_000, interval: 500 };

async function passing(service: string): Promise<string> {
  const { status, json } = await host.agent.get(`/v1/health/service/${service}?passing`);
  if (status !== 200) return `status ${status}`;
  return (json as { Service: NodeService }[]).map(({ Service }) => `${Service.Address}:${Service.Port}`).join();
}

const waitForPassing = (service: string, endpoints: string): Promise<unknown> =>
  waitUntil(
    () => `the passing instances [${endpoints}] of ${service}\n${host.agent.log}`,
    async () => (await passing(service)) === endpoints,
  );

const names = async (): Promise<string[]> =>
  Object.values(await host.services())
    .map(({ Service }) => Service)
    .sort();

test('a host without ECS tasks sends no request to the ECS agent, and names its services after their image', async () => {
  const service = await host.register('host:plain:80', { name: 'plain', image: 'nginx', ports: { 80: 8000 } });
  expect(service.Service).toBe('nginx');
  expect(ecs.requests).toEqual([]);
});

test('a service is named after its task definition family if no other container of the task needs that name', async () => {
  const shop = startTask('Shop');
  shop.run('logs', { ports: { 24224: null } });
  shop.run('metrics', { ports: { 9100: 32_001 }, labels: { SERVICE_NAME: 'metrics' } });
  shop.run('debug', { ports: { 6060: 32_002 }, labels: { SERVICE_IGNORE: 'true' } });
  shop.run('web', { ports: { 80: 32_003 } });
  startTask('billing').run('web', { ports: { 80: 32_004 } });
  await waitForPassing('shop', `${hostAddress}:32003`);
  await waitForPassing('billing', `${hostAddress}:32004`);
  await waitForPassing('metrics', `${hostAddress}:32001`);
  expect(await names()).toEqual(['billing', 'metrics', 'shop']);
});

test('service names get the container name as a suffix once a second container of the task is registered', async () => {
  const blog = startTask('blog');
  blog.run('web', { ports: { 80: 32_005 } });
  await waitForPassing('blog', `${hostAddress}:32005`);
  blog.run('Admin', { ports: { 81: 32_006 } });
  await waitForPassing('blog-web', `${hostAddress}:32005`);
  await waitForPassing('blog-admin', `${hostAddress}:32006`);
  expect(await names()).toEqual(['blog-admin', 'blog-web']);
});

test('a task keeps its names and metadata after a restart while the ECS agent is down, with the port mappings file of 0.6.0', async () => {
  const task = startTask('store', { address: '10.0.4.9', revision: '7' });
  task.run('traces', { ports: { 4317: null } });
  const web = task.run('web', { labels: { SERVICE_PORT: '80' } });
  await waitForPassing('store-traces', '10.0.4.9:4317');
  await waitForPassing('store', '10.0.4.9:80');
  const before = await host.services();

  ecs.isDown = true;
  await host.agent.stop();
  rmSync(join(host.agent.dataDir, 'services'), { recursive: true, force: true });
  writeFileSync(join(host.agent.dataDir, 'ecs-port-mappings.json'), JSON.stringify({ [web]: ['web'] }));
  await host.agent.start();
  await expect.poll(() => host.services(), slowly).toEqual(before);
  await waitForPassing('store', '10.0.4.9:80');
  const select = async (revision: string): Promise<unknown> => {
    const filter = `Service.Meta.ecs_revision == "${revision}" and Service.Meta.ecs_zone == "eu-west-1a"`;
    return (await host.agent.get(`/v1/health/service/store?filter=${encodeURIComponent(filter)}`)).json;
  };
  expect(await select('7')).toMatchObject([{ Service: { Meta: { ecs_task_arn: task.arn, ecs_cluster: 'staging' } } }]);
  expect(await select('6')).toEqual([]);
});

test('the hint for an awsvpc container without ports names SERVICE_PORT and dockerLabels', async () => {
  const id = runAwsvpc('bare', '10.0.4.5', {});
  expect((await host.explain(id)).skipped).toMatchObject([
    { hint: expect.stringMatching(/SERVICE_PORT.*dockerLabels/) },
  ]);
});

test('an awsvpc task that starts while the ECS agent is down is registered once the ECS agent is back', async () => {
  ecs.isDown = true;
  const id = runAwsvpc('late', '10.0.4.6', { SERVICE_PORT: '8080' });
  await waitUntil('a retry', () => ecs.requests.filter((path) => path.endsWith(id)).length >= 3);
  ecs.isDown = false;
  await waitForPassing('late', '10.0.4.6:8080');
});

test('an awsvpc task keeps its address if the agent restarts while the ECS agent is down', async () => {
  const id = runAwsvpc('kept', '10.0.4.7', { SERVICE_PORT: '8080' });
  await waitForPassing('kept', '10.0.4.7:8080');
  ecs.isDown = true;
  const expectKept = async (): Promise<void> => {
    await host.agent.start();
    await host.settle();
    await waitForPassing('kept', '10.0.4.7:8080');
    expect((await host.explain(id)).services).toMatchObject([{ address: '10.0.4.7' }]);
  };

  // Delete the stored services. The agent must take the address from its address cache file.
  await host.agent.stop();
  rmSync(join(host.agent.dataDir, 'services'), { recursive: true, force: true });
  await expectKept();

  // Delete the address cache file, to simulate the standalone registrator, which keeps no such file. The agent must
  // then take the address from the registered service.
  await untilSaved(host.agent, 'services', '10.0.4.7');
  await host.agent.stop();
  rmSync(join(host.agent.dataDir, 'ecs-task-addresses.json'));
  await expectKept();
});

test("a task's service stops passing when ECS decides to stop the task, before any signal, and does not pass again after an agent restart", async () => {
  const task = startTask('old');
  task.run('web', { ports: { 80: 32_007 } });
  startTask('old', { revision: '2' }).run('web', { ports: { 80: 32_008 } });
  await waitUntil('both tasks', async () => (await passing('old')).split(',').length === 2);
  task.desiredStatus = 'STOPPED';
  await waitForPassing('old', `${hostAddress}:32008`);
  // The check is registered as critical first, and gets its output in a second step.
  await waitUntil('the reason in the check output', async () =>
    Object.values(await host.checks()).some(
      ({ Output }) => Output === 'the container is stopping (ECS is stopping its task)',
    ),
  );
  await untilSaved(host.agent, 'checks/state', 'ECS is stopping its task');

  ecs.isDown = true;
  await host.agent.restart();
  await host.settle();
  await waitForPassing('old', `${hostAddress}:32008`);
  expect(host.agent.log).toContain('cannot reach the ECS agent');
});

test('ps warns about a family of two ECS clusters, but not about two revisions', async () => {
  startTask('cart').run('web', { ports: { 80: 32_010 } });
  startTask('cart', { revision: '2' }).run('web', { ports: { 80: 32_011 } });
  await waitUntil('both tasks', async () => (await passing('cart')).split(',').length === 2);
  expect(await cli(['ps'])).toMatch(/^\S+: 2 no check /);
  startTask('cart', { cluster: 'production' }).run('web', { ports: { 80: 32_012 } });
  await expect
    .poll(() => cli(['ps']), slowly)
    .toMatch(/The ECS clusters production .* and staging .* share the name cart/);
});

async function startHost(config: object, mode?: 'client'): Promise<ContainerHost> {
  const started = await ContainerHost.start({
    ...(mode && { mode }),
    config: { registrator: { ...registratorConfig, loopback: true, name_from: 'ecs-family' }, ...config },
    env: { PORTOLAN_ECS_AGENT_URL: ecs.url },
  });
  onTestFinished(() => started.close());
  return started;
}

const joinHost = (): Promise<ContainerHost> =>
  startHost({ retry_join: [`127.0.0.1:${host.agent.ports.serf_lan}`] }, 'client');

test("doctor NAME names an unhealthy container of the service's task on another host", async () => {
  const other = await joinHost();
  const State = {
    Status: 'running',
    Running: true,
    StartedAt: new Date().toISOString(),
    Health: { Status: 'unhealthy', FailingStreak: 3 },
  };
  startTask('unrelated', {}, other).run('app', { inspect: { State } });
  const task = startTask('site', {}, other);
  task.run('app', { inspect: { State } });
  // The command connects to the instance, so the agent's own port takes the place of the proxy's.
  task.run('nginx', { ports: { 80: other.agent.ports.http }, labels: { SERVICE_IP: '127.0.0.1' } });
  await expect
    .poll(() => cli(['doctor', 'site']), slowly)
    .toMatch(/The container ecs-site-1-app-\w+ on .* Its ECS task provides site,/);
  expect(await cli(['doctor', 'site'])).not.toContain('unrelated');
});

test('ps reports a crashed task with advice for ECS, until a task on another host has replaced it', async () => {
  const crashing = startTask('jobs').run('web', { ports: { 80: 32_013 } });
  await waitForPassing('jobs', `${hostAddress}:32013`);
  host.engine.exit(crashing, 1);
  await expect.poll(() => cli(['ps']), slowly).toMatch(/exit code 1\..* ECS starts and stops this container/);
  startTask('jobs', {}, await joinHost()).run('web', { ports: { 80: 32_014 } });
  await expect.poll(() => cli(['ps']), slowly).toMatch(/^\S+: no container publishes a port/);
  for (const args of [
    ['ps', '-cluster'],
    ['ps', 'jobs'],
  ]) {
    const output = await cli(args);
    expect(output).toContain('32014');
    expect(output).not.toContain('The container ecs-jobs');
  }
});

test('another container of the task definition does not replace a crashed one with the same service', async () => {
  const labels = { SERVICE_NAME: 'mail' };
  const crashing = startTask('post').run('sender', { ports: { 80: 32_015 }, labels });
  await waitForPassing('mail', `${hostAddress}:32015`);
  host.engine.exit(crashing, 1);
  await expect.poll(() => cli(['ps']), slowly).toContain('The container ecs-post-1-sender');
  startTask('post', {}, await joinHost()).run('receiver', { ports: { 80: 32_016 }, labels });
  await expect.poll(() => cli(['ps', '-cluster']), slowly).toMatch(/ecs-post-1-receiver/);
  await waitForPassing('mail', `${hostAddress}:32016`);
  for (const args of [['ps'], ['ps', '-cluster'], ['doctor'], ['doctor', '-cluster']])
    expect(await cli(args)).toContain('The container ecs-post-1-sender');
});

test("a token that may not register the family's name of a host task only causes a warning", async () => {
  const [master, limited] = ['11111111-1111-4111-8111-111111111111', '22222222-2222-4222-8222-222222222222'];
  const secured = await startHost({
    acl: { enabled: true, default_policy: 'deny', tokens: { master, agent: master } },
  });
  const { agent, engine } = secured;
  const token = { SecretID: limited, ServiceIdentities: [{ ServiceName: 'edge-8082' }] };
  await waitUntil('the token', async () => (await agent.put('/v1/acl/token', token, master)).status === 200);
  await agent.put('/v1/agent/token/default', { Token: limited }, master);
  const catalog = async (): Promise<string[]> =>
    Object.keys((await agent.get('/v1/catalog/services', master)).json as object).sort();
  const run = (): string =>
    startTask('edge', {}, secured).run('web', { network: 'host', ports: { 80: null, 8082: 8082 } });

  const first = run();
  await expect.poll(() => agent.log, slowly).toMatch(/WARN.*the alias edge is not registered/);
  await expect.poll(catalog, slowly).toEqual(['consul', 'edge-8082']);
  expect((await agent.get('/v1/agent/problems', master)).text).not.toContain('registration_blocked');
  engine.remove(first);
  await expect.poll(catalog, slowly).toEqual(['consul']);
  run();
  await expect.poll(catalog, slowly).toEqual(['consul', 'edge-8082']);
  expect((await agent.get('/v1/agent/problems', master)).text).not.toContain('registration_blocked');

  await agent.put('/v1/agent/token/default', { Token: master }, master);
  await expect.poll(catalog, slowly).toEqual(['consul', 'edge', 'edge-8082']);
});
