// Tests the built agent as the sidecar of an ECS task, with mock task metadata and a real server.
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type HealthCheck, type Member, memberStatus, type NodeService } from '../../../src/base/model/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent, type TestAgentOptions } from '../../helpers/agents/test-agent.ts';
import { freePorts } from '../../helpers/free-ports.mjs';
import { MockTaskMetadata, taskAddress, type TaskContainer } from '../../helpers/mocks/mock-task-metadata.ts';
import { waitUntil } from '../../helpers/wait.ts';

/**
 * The timeout of a test on a busy machine, in ms. It is long because the server removes failed members only every 15 s.
 */
const timeoutMs = 180_000;
const { containerDefinitions } = JSON.parse(
  readFileSync(new URL('../../../ecs/task-definition-fargate.json', import.meta.url), 'utf8'),
) as { containerDefinitions: { command: string[] }[] };
/**
 * The flags of the shipped task definition that precede `-retry-join`. The test omits `-retry-join`, because the flag
 * would look up servers through the AWS API.
 */
const shippedArgs = containerDefinitions[0]!.command.slice(1, containerDefinitions[0]!.command.indexOf('-retry-join'));

let server: TestAgent;
let killedTask: MockTaskMetadata;
const resources: { close(): Promise<void> }[] = [];

beforeAll(async () => {
  server = await TestAgent.start();
  // The server needs up to 20 s to remove a killed task. The task is killed here, so that other tests run meanwhile.
  killedTask = await startAndKillTask();
}, timeoutMs);
afterAll(async () => {
  for (const resource of resources.reverse()) await resource.close();
  await server?.close();
});

async function createTask(options: TestAgentOptions = {}): Promise<{ task: MockTaskMetadata; agent: TestAgent }> {
  const task = await MockTaskMetadata.start();
  const agent = await TestAgent.create({
    mode: 'client',
    args: shippedArgs,
    ...options,
    config: {
      node_name: undefined,
      retry_interval: '1s',
      retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
      // No program listens on the ports of the mock's containers.
      registrator: { wait_for_port: false },
      ...options.config,
    },
    env: { ...task.env, DOCKER_HOST: '', ...options.env },
  });
  resources.push(task, agent);
  return { task, agent };
}

async function startAndKillTask(): Promise<MockTaskMetadata> {
  const { task, agent } = await createTask({ config: { advertise_reconnect_timeout: '1s' } });
  task.add('web', { Labels: { SERVICE_NAME: 'killed', SERVICE_PORT: '80' } });
  await agent.start();
  await waitForStatus('killed', 'passing');
  await agent.stop('SIGKILL');
  return task;
}

interface Instance {
  readonly Node: { readonly Node: string; readonly ID: string };
  readonly Service: NodeService;
  readonly Checks: readonly HealthCheck[];
}

async function instances(service: string): Promise<readonly Instance[]> {
  return (await server.get(`/v1/health/service/${service}`)).json as Instance[];
}

/** Waits until the server has the service with this overall status. */
function waitForStatus(service: string, expected: 'passing' | 'warning' | 'critical' | 'absent'): Promise<unknown> {
  return waitUntil(
    `${service} to be ${expected}`,
    async () => {
      const statuses = (await instances(service)).flatMap(({ Checks }) => Checks.map(({ Status }): string => Status));
      return (['critical', 'warning', 'passing'].find((each) => statuses.includes(each)) ?? 'absent') === expected;
    },
    timeoutMs,
  );
}

async function memberOf({ id }: MockTaskMetadata): Promise<Member | undefined> {
  return ((await server.get('/v1/agent/members')).json as Member[]).find(({ Name }) => Name === `ecs-${id}`);
}

const nodeOf = async ({ id }: MockTaskMetadata): Promise<unknown> =>
  (await server.get(`/v1/catalog/node/ecs-${id}`)).json;

function waitForRequests(task: MockTaskMetadata, count: number): Promise<unknown> {
  const target = task.requests + count;
  return waitUntil(`${count} requests`, () => task.requests >= target, timeoutMs);
}

const throttle = (response: ServerResponse): void => void response.writeHead(429).end('You have reached the limit');

test.skipIf(process.platform !== 'linux')(
  'a service passes once its port listens in the task',
  { timeout: timeoutMs },
  async () => {
    const [port] = await freePorts(1);
    const { task, agent } = await createTask({ config: { registrator: {} } });
    task.add('web', { Labels: { SERVICE_NAME: 'late', SERVICE_PORT: String(port) } });
    await agent.start();
    await waitForStatus('late', 'critical');
    const program = createServer().listen(port, '0.0.0.0');
    onTestFinished(() => void program.close());
    await waitForStatus('late', 'passing');
  },
);

describe('the life cycle of a task', { timeout: timeoutMs }, () => {
  let task: MockTaskMetadata;
  let agent: TestAgent;
  let web: TaskContainer;

  function cli(...args: string[]): Promise<string> {
    const address = `127.0.0.1:${agent.ports.http}`;
    const env = { ...process.env, ...task.env, DOCKER_HOST: 'ecs-task', PORTOLAN_HTTP_ADDR: address };
    return new Promise((resolve) => {
      execFile(process.execPath, [bundle, ...args], { env }, (_, stdout, stderr) => resolve(stdout + stderr));
    });
  }

  test('the sidecar retries while task metadata requests are throttled, and then joins with a node name derived from its task', async () => {
    ({ task, agent } = await createTask());
    web = task.add('web', { KnownStatus: 'PULLED', Labels: { SERVICE_PORT: '8080' }, Health: {} });
    task.add('logs');
    task.add('~internal~ecs~pause', { Type: 'CNI_PAUSE', Labels: { SERVICE_PORT: '1' } });
    task.fault = throttle;
    agent.launch();
    await waitForRequests(task, 2);
    task.fault = undefined;
    expect((await waitUntil('the member', () => memberOf(task), timeoutMs)).Tags['rc_tm']).toBe('5m0s');
    expect(agent.log).toContain('HTTP 429');
    await waitUntil('the first scan', () => agent.log.includes('View services'), timeoutMs);
    expect(await cli('ps')).toContain('"dockerLabels": { "SERVICE_PORT": "8080" }');
  });

  test('a container is registered when it starts, and its check follows the health status that ECS reports', async () => {
    web['KnownStatus'] = 'RUNNING';
    await waitForStatus('shop', 'critical');
    expect((await instances('shop'))[0]!.Service.Meta).toMatchObject({
      ecs_task_arn: expect.stringContaining(task.id),
      ecs_revision: '3',
      ecs_cluster: 'staging',
      ecs_zone: 'eu-west-1a',
    });
    web['Health'] = { status: 'HEALTHY' };
    await waitForStatus('shop', 'passing');
    expect(await instances('shop')).toMatchObject([
      {
        Node: { Node: `ecs-${task.id}` },
        Service: { ID: `ecs-${task.id}:web:8080`, Address: taskAddress, Port: 8080 },
      },
    ]);
    expect(Object.keys((await agent.get('/v1/agent/services')).json as object)).toHaveLength(1);

    web['Health'] = { status: 'UNHEALTHY', exitCode: 1, output: 'the database is down' };
    await waitForStatus('shop', 'critical');
    await waitUntil('the output', async () =>
      (await agent.get('/v1/agent/registrator')).text.includes('the database is down'),
    );
    expect(JSON.stringify(await instances('shop'))).not.toContain('the database is down');
    web['Health'] = { status: 'HEALTHY' };
    await waitForStatus('shop', 'passing');
  });

  test('a container that restarts within its task is deregistered and registered again', async () => {
    Object.assign(web, { KnownStatus: 'STOPPED', ExitCode: 1 });
    await waitForStatus('shop', 'absent');
    Object.assign(web, { KnownStatus: 'RUNNING', RestartCount: 1, StartedAt: new Date().toISOString() });
    await waitForStatus('shop', 'passing');
  });

  test('network checks work in a task, and a sole exec check is critical and recommends an ECS healthCheck', async () => {
    const port = String(agent.ports.http);
    task.add('api', {
      Labels: { SERVICE_NAME: 'api', SERVICE_IP: '127.0.0.1', SERVICE_PORT: port, SERVICE_CHECK_TCP: 'true' },
    });
    task.add('job', { Labels: { SERVICE_NAME: 'job', SERVICE_PORT: '9', SERVICE_CHECK_EXEC: 'true --version' } });
    await waitForStatus('api', 'passing');
    await waitForStatus('job', 'critical');
    await waitUntil('the reason', async () => JSON.stringify(await instances('job')).includes('use healthCheck'));
  });

  test('in an ECS task, explain distinguishes container IDs with a common prefix, and the CLI gives ECS-specific advice', async () => {
    const path = '/v1/agent/registrator';
    expect((await agent.get(`${path}/${web.DockerId}`)).text).toContain('"name":"web"');
    expect((await agent.get(`${path}/${task.sidecar.DockerId}`)).text).toContain('the agent runs in this container');
    expect((await agent.get(`${path}/${task.id}`)).status).toBe(404);
    expect(await cli('registrator', 'explain', 'logs')).toMatch(/SERVICE_PORT.*dockerLabels/);
    const report = await cli('doctor', '-metadata=never', '-verbose');
    expect(report).toContain("containers are read from the ECS task's metadata");
    expect(report).not.toMatch(/Docker daemon is unavailable|published ports/);
  });

  test('the services stay unchanged if a task metadata response fails, is malformed or is oversized', async () => {
    const before = await instances('shop');
    const respond = (body: unknown) => (response: ServerResponse) => void response.end(JSON.stringify(body));
    const faults = [
      throttle,
      respond({ ...task.document(), Containers: [] }),
      (response: ServerResponse) => void response.destroy(),
      (response: ServerResponse) => void response.end('{"TaskARN":'),
      respond({ ...task.document(), Containers: [task.sidecar], Padding: 'x'.repeat(9 * 1024 * 1024) }),
    ];
    for (const fault of faults) {
      task.fault = fault;
      await waitForRequests(task, 1);
    }
    task.fault = throttle;
    await waitUntil(
      'the problem',
      async () => (await agent.get('/v1/agent/problems')).text.includes('ECS task metadata is unavailable'),
      timeoutMs,
    );
    // The only change is that the mirror of the health check says that it is unverified.
    const Output = expect.stringMatching(/^healthy\nThis status is unverified since [^\n]+$/);
    const marked = before.map((instance) => ({
      ...instance,
      Checks: instance.Checks.map((check) =>
        check.CheckID.endsWith(':health') ? { ...check, Output, ModifyIndex: expect.any(Number) } : check,
      ),
    }));
    await expect.poll(() => instances('shop'), { timeout: timeoutMs }).toEqual(marked);

    web['Health'] = { status: 'UNHEALTHY' };
    task.fault = undefined;
    await waitForStatus('shop', 'critical');
    web['Health'] = { status: 'HEALTHY' };
    await waitForStatus('shop', 'passing');
  });

  test('a restarted sidecar keeps its node ID and removes the services of containers that stopped meanwhile', async () => {
    const [before] = await instances('shop');
    await agent.stop();
    task.containers.find(({ Name }) => Name === 'job')!['KnownStatus'] = 'STOPPED';
    await agent.start();
    await waitForStatus('job', 'absent');
    await waitForStatus('shop', 'passing');
    expect((await instances('shop'))[0]!.Node.ID).toBe(before!.Node.ID);
  });

  test('when ECS decides to stop the task, only services with another instance are deregistered, and the sidecar leaves on SIGTERM', async () => {
    await agent.put('/v1/agent/service/register', { ID: 'other-api', Name: 'api', Port: 80 });
    task.desiredStatus = 'STOPPED';
    const idsOf = async (name: string): Promise<string> =>
      (await instances(name)).map(({ Service }) => Service.ID).join();
    await waitUntil('the other instance to take over', async () => (await idsOf('api')) === 'other-api', timeoutMs);
    await waitUntil(
      'the stop of shop',
      async () => JSON.stringify(await instances('shop')).includes('is stopping'),
      timeoutMs,
    );
    await waitForStatus('shop', 'passing');
    expect(await agent.stop('SIGTERM')).toBe(0);
    await waitUntil('the leave', async () => (await memberOf(task))?.Status === memberStatus.left, timeoutMs);
    await waitUntil('the node to be removed', async () => (await nodeOf(task)) === null, timeoutMs);
  });
});

describe('ECS tasks in special configurations', { timeout: timeoutMs }, () => {
  test('a killed task is removed from the member list and the catalog after its reconnect timeout', async () => {
    await waitUntil('the member to be removed', async () => (await memberOf(killedTask)) === undefined, timeoutMs);
    await waitUntil('the node to be removed', async () => (await nodeOf(killedTask)) === null, timeoutMs);
  });

  test('a sidecar joins a secure cluster with the secret from its environment', async () => {
    const secrets = join(server.directory, 'secrets');
    await promisify(execFile)(process.execPath, [bundle, 'cluster', 'init', '-servers=1', secrets]);
    const secure = await TestAgent.start({
      config: { bootstrap: undefined },
      args: [`-cluster-secret-file=${join(secrets, 'server.secret')}`],
    });
    resources.push(secure);
    const { task, agent } = await createTask({
      // The agent takes the destination port of its certificate request from its own `ports.server` setting. The
      // setting must therefore match the server's.
      config: { retry_join: [`127.0.0.1:${secure.ports.serf_lan}`], ports: { server: secure.ports.server } },
      env: { PORTOLAN_CLUSTER_SECRET: readFileSync(join(secrets, 'host.secret'), 'utf8') },
    });
    task.add('web', { Labels: { SERVICE_PORT: '80' } });
    agent.launch();
    await waitUntil(
      () => `the service in DNS\n${agent.log}`,
      async () => (await secure.dns('shop.service.consul', 'A')).answers?.length === 1,
      timeoutMs,
    );
    await agent.stop();
    await secure.stop();
  });

  // Skipped if the machine has a Docker socket, because the agent would use it instead of the task metadata.
  test.skipIf(existsSync('/var/run/docker.sock'))('-registrator selects the task metadata automatically', async () => {
    const { task, agent } = await createTask({ args: ['-registrator'] });
    task.add('web', { Labels: { SERVICE_NAME: 'automatic', SERVICE_PORT: '80' } });
    await agent.start();
    await waitForStatus('automatic', 'passing');
    await agent.stop();
  });

  test("doctor reads the task's own socket tables for an instance without a check", async () => {
    const { task, agent } = await createTask();
    // The server's HTTP API is in the same network namespace, and listens only on loopback.
    const Labels = { SERVICE_NAME: 'unchecked', SERVICE_PORT: String(server.ports.http) };
    task.add('web', { Labels });
    for (const container of task.containers) container['StartedAt'] = '2020-01-01T00:00:00.123456789Z';
    await agent.start();
    await waitForStatus('unchecked', 'passing');
    const env = { ...task.env, DOCKER_HOST: 'ecs-task', PORTOLAN_HTTP_ADDR: `127.0.0.1:${agent.ports.http}` };
    const { stdout } = await promisify(execFile)(process.execPath, [bundle, 'doctor', '-metadata=never'], { env });
    expect(stdout).toContain(`web listens only on 127.0.0.1:${server.ports.http}`);
    await agent.stop();
  });

  test('an agent without the registrator keeps its host name and reads no task metadata', async () => {
    const { task, agent } = await createTask({ args: [] });
    await agent.start();
    expect(agent.log).not.toContain(task.id);
    expect(task.requests).toBe(0);
    await agent.stop();
  });

  test.each([
    ['a bridge task', {}, 'requires "awsvpc"'],
    ['a process outside ECS', { ECS_CONTAINER_METADATA_URI_V4: '' }, 'ECS_CONTAINER_METADATA_URI_V4'],
  ])('the sidecar exits with an explanation in %s', async (_, env, message) => {
    const { task, agent } = await createTask({ env });
    task.networkMode = 'bridge';
    agent.launch();
    await waitUntil('the exit', () => !agent.isRunning && agent.log.includes(message), timeoutMs);
    expect(agent.exitCode).toBe(1);
  });
});
