// Tests that the catalog never offers a returning host's old ports, which Docker may have given to other containers.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { untilSaved } from '../../helpers/agents/saved-files.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';

interface Instance {
  readonly Service: { readonly Port: number };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string }[];
}

const registrator = { enabled: true, loopback: true, hostname: 'host' };

function publish(engine: MockEngine, port: number): void {
  engine.removeAll();
  engine.run({ name: 'billing', ports: { 80: `127.0.0.1:${port}` }, labels: { SERVICE_NAME: 'billing' } });
}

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
    const id = engine.run({
      name: 'billing',
      ports: { 80: `127.0.0.1:${port}` },
      labels: { SERVICE_NAME: 'billing', ...labels },
    });
    await healthyPortsUntil(server, isHealthyOn(port));
    await killWhenSaved(server, port);
    await engine.stop();
    // Nothing listens on the container's new port.
    engine.republish(id, { '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '1' }] });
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
