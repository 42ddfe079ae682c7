// Tests that a restart loses no service and keeps no dead one. In particular, the catalog never offers a returning host's
// old ports, which Docker may have given to other containers.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { promisify } from 'node:util';
import { bundle } from '../../helpers/agents/bundle.ts';
import { untilSaved } from '../../helpers/agents/saved-files.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { earlierCheckout, previousVersion } from '../../helpers/releases.ts';
import { waitUntil } from '../../helpers/wait.ts';

interface Instance {
  readonly Service: { readonly Port: number };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string }[];
}

const registrator = { enabled: true, loopback: true, hostname: 'host' };

/** Runs a container on a host port that Docker has chosen. */
function runOnChosenPort(engine: MockEngine, name: string, port: number, labels = {}): string {
  const HostConfig = { NetworkMode: 'bridge', PortBindings: { '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '' }] } };
  return engine.run({
    ...{ name, ports: { 80: `127.0.0.1:${port}` }, labels: { SERVICE_NAME: name, ...labels } },
    inspect: { HostConfig },
  });
}

function publish(engine: MockEngine, port: number): void {
  engine.removeAll();
  runOnChosenPort(engine, 'billing', port);
}

const moveTo = (engine: MockEngine, id: string, port: number) =>
  engine.republish(id, { '80/tcp': [{ HostIp: '127.0.0.1', HostPort: String(port) }] });

async function passingPorts(agent: TestAgent, service: string, token?: string): Promise<number[]> {
  const { json } = await agent.get(`/v1/health/service/${service}?passing`, token);
  return (json as Instance[]).map(({ Service }) => Service.Port);
}

const untilPassing = (agent: TestAgent, service: string, ports: number[], token?: string) =>
  waitUntil(
    `${service} to pass on [${ports.join()}]`,
    async () => (await passingPorts(agent, service, token)).join() === ports.join(),
  );

const isHealthy = ({ Checks }: Instance) => Checks.every(({ Status }) => Status === 'passing');
const statusOf = (instance: Instance | undefined, id: string) =>
  instance?.Checks.find(({ CheckID }) => CheckID === id)?.Status;

/** Follows the instance with blocking queries until it meets the condition, and returns the ports that were healthy. */
async function healthyPortsUntil(agent: TestAgent, isDone: (instance: Instance) => boolean): Promise<number[]> {
  const ports = new Set<number>();
  let index = '0';
  await waitUntil('the state of the instance', async () => {
    for (;;) {
      const response = await agent.get(`/v1/health/service/billing?index=${index}&wait=1s`);
      const [instance] = response.status === 200 ? (response.json as Instance[]) : [];
      if (instance !== undefined && isHealthy(instance)) ports.add(instance.Service.Port);
      if (instance !== undefined && isDone(instance)) return true;
      const next = String(response.headers['x-consul-index'] ?? index);
      if (next === index) return false;
      index = next;
    }
  });
  return [...ports];
}

/** Kills the agent once its data directory has the service, so that the next start restores it. */
async function killWhenSaved(agent: TestAgent, port: number): Promise<void> {
  await untilSaved(agent, '.', 'socketCreatedMs');
  await untilSaved(agent, 'services', `"Port":${port},`);
  await agent.stop();
}

const isHealthyOn = (port: number) => (instance: Instance) => isHealthy(instance) && instance.Service.Port === port;

describe('a client agent that was declared failed', () => {
  let engine: MockEngine;
  let server: TestAgent;
  let client: TestAgent;

  beforeAll(async () => {
    const gossip_lan = { probe_interval: '300ms', probe_timeout: '200ms', suspicion_mult: 8 };
    engine = await MockEngine.start();
    server = await TestAgent.start({ config: { gossip_lan, registrator: { enabled: false } } });
    client = await TestAgent.start({
      mode: 'client',
      config: { gossip_lan, registrator, retry_join: [`127.0.0.1:${server.ports.serf_lan}`] },
      env: { DOCKER_HOST: engine.host },
    });
  });
  afterAll(() => Promise.all([client?.close(), server?.close(), engine?.close()]));

  async function failWith(port: number): Promise<void> {
    publish(engine, port);
    await healthyPortsUntil(server, isHealthyOn(port));
    await killWhenSaved(client, port);
    await healthyPortsUntil(server, (instance) => statusOf(instance, 'serfHealth') === 'critical');
  }

  test('becomes healthy only with its new port', async () => {
    await failWith(32_768);
    publish(engine, 32_769);
    client.launch();
    expect(await healthyPortsUntil(server, isHealthyOn(32_769))).toEqual([32_769]);
  });

  test('returns without its container services while Docker is down, also after another restart', async () => {
    await failWith(32_770);
    await engine.stop();
    publish(engine, 32_771);
    client.launch();
    expect(await healthyPortsUntil(server, (instance) => statusOf(instance, 'serfHealth') === 'passing')).toEqual([]);
    const watching = healthyPortsUntil(server, isHealthyOn(32_771));
    await client.restart();
    await waitUntil('the first sync', async () => !(await client.get('/v1/agent/self')).text.includes('restoring'));
    await engine.listen();
    expect(await watching).toEqual([32_771]);
  });
});

describe('a sole server', () => {
  let engine: MockEngine;
  let server: TestAgent;

  beforeAll(async () => {
    engine = await MockEngine.start();
    server = await TestAgent.start({ config: { registrator }, env: { DOCKER_HOST: engine.host } });
  });
  afterAll(() => Promise.all([server?.close(), engine?.close()]));

  test('does not offer the old port after Docker has restarted, nor the result of a check against it', async () => {
    const other = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    const { port } = other.address() as AddressInfo;
    const labels = { SERVICE_CHECK_TCP: 'true', SERVICE_CHECK_INTERVAL: '1h' };
    const id = runOnChosenPort(engine, 'billing', port, labels);
    await healthyPortsUntil(server, isHealthyOn(port));
    await killWhenSaved(server, port);
    await engine.stop();
    // Nothing listens on the container's new port.
    moveTo(engine, id, 1);
    await engine.listen();
    await server.start();
    const isCompared = ({ Service, Checks }: Instance) => Service.Port === 1 && Checks.length === 2;
    expect(await healthyPortsUntil(server, isCompared)).toEqual([]);
  });

  test('keeps its services healthy when only the agent restarts, while Docker is down', async () => {
    publish(engine, 32_768);
    await healthyPortsUntil(server, isHealthyOn(32_768));
    const before = (await server.get('/v1/health/service/billing')).json;
    await killWhenSaved(server, 32_768);
    await engine.stop();
    await server.start();
    await waitUntil('the first sync', async () => !(await server.get('/v1/agent/self')).text.includes('restoring'));
    expect((await server.get('/v1/health/service/billing')).json).toMatchObject([
      { Service: (before as Instance[])[0]!.Service, Checks: [{ CheckID: 'serfHealth', Status: 'passing' }] },
    ]);
    await engine.listen();
  });
});

describe('a sole server that leaves at a signal', () => {
  async function leaveWithDrain() {
    const engine = await MockEngine.start();
    onTestFinished(() => engine.close());
    const performance = { raft_multiplier: 1, leave_drain_time: '10ms' };
    const config = { registrator: { ...registrator, leave_services: true }, leave_on_terminate: true, performance };
    const server = await TestAgent.start({ config, env: { DOCKER_HOST: engine.host } });
    onTestFinished(() => server.close());
    runOnChosenPort(engine, 'billing', 32_768);
    runOnChosenPort(engine, 'mail', 32_769);
    await untilPassing(server, 'billing', [32_768]);
    await untilPassing(server, 'mail', [32_769]);
    await server.put('/v1/agent/service/maintenance/host:billing:80?enable=true');
    expect(await server.stop('SIGTERM')).toBe(0);
    return { engine, server };
  }
  const isInMaintenance = (instance: Instance) =>
    statusOf(instance, '_service_maintenance:host:billing:80') === 'critical';

  test('keeps its maintenance mode, and lists no service until Docker has confirmed it', async () => {
    const { engine, server } = await leaveWithDrain();
    await engine.stop();
    await server.start();
    expect((await server.get('/v1/catalog/services')).json).toEqual({ consul: [] });
    expect(server.log).toContain('no effect in this version: registrator.leave_services');
    await engine.listen();
    expect(await healthyPortsUntil(server, isInMaintenance)).toEqual([]);
    await untilPassing(server, 'mail', [32_769]);
  });

  test('can be rolled back to the last release', { tags: 'release', timeout: 600_000 }, async () => {
    const program = `${await earlierCheckout(previousVersion)}/dist/portolan.js`;
    const { server } = await leaveWithDrain();
    server.program = program;
    await server.start();
    expect(await healthyPortsUntil(server, isInMaintenance)).toEqual([]);
    await untilPassing(server, 'mail', [32_769]);
  });
});

test('after a leave, a client whose token may not write its node gets its node and its services back', async () => {
  const acl = { enabled: true, default_policy: 'deny' };
  const config = { primary_datacenter: 'dc1', registrator: { enabled: false } };
  const engine = await MockEngine.start();
  onTestFinished(() => engine.close());
  const server = await TestAgent.start({
    config: { ...config, acl: { ...acl, tokens: { master: 'root', agent: 'root' } } },
  });
  onTestFinished(() => server.close());
  const Rules = 'service_prefix "" { policy = "write" } node_prefix "" { policy = "read" }';
  await waitUntil(
    'ACLs',
    async () => (await server.put('/v1/acl/policy', { Name: 'p', Rules }, 'root')).status === 200,
  );
  const { SecretID } = (await server.put('/v1/acl/token', { Policies: [{ Name: 'p' }] }, 'root')).json as {
    SecretID: string;
  };
  publish(engine, 32_768);
  const retry_join = [`127.0.0.1:${server.ports.serf_lan}`];
  const client = await TestAgent.start({
    mode: 'client',
    config: { ...config, registrator, retry_join, acl: { ...acl, tokens: { default: SecretID } } },
    env: { DOCKER_HOST: engine.host },
  });
  onTestFinished(() => client.close());
  await untilPassing(server, 'billing', [32_768], 'root');
  await untilSaved(client, '.', 'socketCreatedMs');
  await client.stop('SIGINT');
  await untilPassing(server, 'billing', [], 'root');
  await client.start();
  // A rejected service would otherwise wait for the next full sync, which takes longer than this wait.
  await untilPassing(server, 'billing', [32_768], 'root');
  expect(client.log).toContain('Node info update blocked by ACLs');
});

test('a restarted server keeps a running client, and fails one that has died with it', async () => {
  const config = { registrator: { enabled: false } };
  const server = await TestAgent.start({ config });
  onTestFinished(() => server.close());
  const startClient = async (node_name: string, port: number) => {
    const join = { retry_join: [`127.0.0.1:${server.ports.serf_lan}`], services: [{ name: 'web', port }] };
    const client = await TestAgent.start({ mode: 'client', config: { ...config, ...join, node_name } });
    onTestFinished(() => client.close());
    await untilSaved(server, 'serf', `alive: ${node_name} `);
    return client;
  };
  const [dead, running] = await Promise.all([startClient('dead', 1), startClient('running', 2)]);
  await untilPassing(server, 'web', [1, 2]);
  const external = { Node: 'external', Address: '192.0.2.1', Service: { Service: 'web', Port: 3 } };
  await server.put('/v1/catalog/register', external);
  const { ID } = (await server.put('/v1/session/create', { Node: 'running' })).json as { ID: string };
  await Promise.all([server.stop(), dead.stop(), running.stop()]);
  // After this restart no agent lists the dead client, so gossip itself cannot probe it.
  running.launch();
  await waitUntil('the client', () => running.get('/v1/agent/self').then(Boolean, () => false));
  await server.start();
  await untilPassing(server, 'web', [3, 2]);
  expect((await server.get(`/v1/session/info/${ID}`)).json).toHaveLength(1);

  const forceLeave = (node: string) =>
    promisify(execFile)(process.execPath, [bundle, 'force-leave', `-http-addr=127.0.0.1:${running.ports.http}`, node]);
  await expect(forceLeave('external')).rejects.toThrow('No node found');
  await forceLeave('dead');
  await waitUntil('the removal of the node', async () => (await server.get('/v1/catalog/node/dead')).json === null);
});
