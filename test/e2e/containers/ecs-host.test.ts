// Tests the built agent on an ECS container instance, with a mock engine and a mock of the ECS agent.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { NodeService } from '../../../src/base/model/index.ts';
import { ContainerHost, hostAddress, registratorConfig } from '../../helpers/agents/container-host.ts';
import { untilSaved } from '../../helpers/agents/saved-files.ts';
import { MockEcsAgent, type MockTask } from '../../helpers/mocks/mock-ecs-agent.ts';
import type { MockContainer } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';

let ecs: MockEcsAgent;
let host: ContainerHost;

beforeAll(async () => {
  ecs = await MockEcsAgent.start();
  host = await ContainerHost.start({
    // The resync interval is one hour, so the tests cannot pass merely because of a periodic full resync.
    config: { registrator: { ...registratorConfig, name_from: 'ecs-family', resync: '1h' }, leave_on_terminate: false },
    env: { PORTOLAN_ECS_AGENT_URL: ecs.url },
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

/**
 * Starts a container with the labels that ECS sets. In these tests, each task definition family has exactly one task.
 */
function run(family: string, name: string, more: Partial<MockContainer> = {}): string {
  const labels = {
    'com.amazonaws.ecs.task-arn': `arn:aws:ecs:eu-west-1:123456789012:task/staging/${family}`,
    'com.amazonaws.ecs.task-definition-family': family,
    'com.amazonaws.ecs.container-name': name,
    ...more.labels,
  };
  return host.engine.run({ ...more, name: `ecs-${family}-${name.replaceAll('~', '')}`, labels });
}

function runAwsvpc(family: string, address: string, labels: Readonly<Record<string, string>>): string {
  const pause = run(family, '~internal~ecs~pause', { network: 'none', image: 'amazon/amazon-ecs-pause:0.1.0' });
  const id = run(family, 'web', { labels, inspect: { HostConfig: { NetworkMode: `container:${pause}` } } });
  ecs.tasks.push({ containerIds: [pause, id], address });
  return id;
}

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
  run('Shop', 'logs', { ports: { 24224: null } });
  run('Shop', 'metrics', { ports: { 9100: 32_001 }, labels: { SERVICE_NAME: 'metrics' } });
  run('Shop', 'debug', { ports: { 6060: 32_002 }, labels: { SERVICE_IGNORE: 'true' } });
  run('Shop', 'web', { ports: { 80: 32_003 } });
  run('billing', 'web', { ports: { 80: 32_004 } });
  await waitForPassing('shop', `${hostAddress}:32003`);
  await waitForPassing('billing', `${hostAddress}:32004`);
  await waitForPassing('metrics', `${hostAddress}:32001`);
  expect(await names()).toEqual(['billing', 'metrics', 'shop']);
});

test('service names get the container name as a suffix once a second container of the task is registered', async () => {
  run('blog', 'web', { ports: { 80: 32_005 } });
  await waitForPassing('blog', `${hostAddress}:32005`);
  run('blog', 'Admin', { ports: { 81: 32_006 } });
  await waitForPassing('blog-web', `${hostAddress}:32005`);
  await waitForPassing('blog-admin', `${hostAddress}:32006`);
  expect(await names()).toEqual(['blog-admin', 'blog-web']);
});

test('the family leads to the awsvpc container with port mappings, also after a restart while the ECS agent is down', async () => {
  const pause = run('store', '~internal~ecs~pause', { network: 'none', image: 'amazon/amazon-ecs-pause:0.1.0' });
  const inspect = { HostConfig: { NetworkMode: `container:${pause}` } };
  const traces = run('store', 'traces', { labels: { SERVICE_PORT: '4317' }, inspect });
  const web = run('store', 'web', { labels: { SERVICE_PORT: '80' }, inspect });
  ecs.tasks.push({ containerIds: [pause, traces, web], address: '10.0.4.9', mapped: { [web]: 'web' } });
  await waitForPassing('store-traces', '10.0.4.9:4317');
  await waitForPassing('store', '10.0.4.9:80');

  ecs.isDown = true;
  await host.agent.restart();
  await host.settle();
  await waitForPassing('store', '10.0.4.9:80');
  expect((await host.explain('ecs-store-web')).services).toMatchObject([{ name: 'store-web' }, { name: 'store' }]);
});

test('the hint for an awsvpc container without ports names SERVICE_PORT and dockerLabels', async () => {
  runAwsvpc('bare', '10.0.4.5', {});
  expect((await host.explain('ecs-bare-web')).skipped).toMatchObject([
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
  runAwsvpc('kept', '10.0.4.7', { SERVICE_PORT: '8080' });
  await waitForPassing('kept', '10.0.4.7:8080');
  ecs.isDown = true;
  const expectKept = async (): Promise<void> => {
    await host.agent.start();
    await host.settle();
    await waitForPassing('kept', '10.0.4.7:8080');
    expect((await host.explain('ecs-kept-web')).services).toMatchObject([{ address: '10.0.4.7' }]);
  };

  // Delete the stored services, as a graceful leave does. The agent must take the address from its address cache file.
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
  const task: MockTask = { containerIds: [run('old', 'web', { ports: { 80: 32_007 } })] };
  ecs.tasks.push(task, {
    containerIds: [run('new', 'web', { ports: { 80: 32_008 }, labels: { SERVICE_NAME: 'old' } })],
  });
  await waitUntil('both tasks', async () => (await passing('old')).split(',').length === 2);
  task.isStopping = true;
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
