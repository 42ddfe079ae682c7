// Tests the quick start on a host whose only address is public, while Docker's bridges have private addresses.
import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';

const run = promisify(execFile);
/** This address is from a documentation range and exists only in the engine's network namespace. */
const publicAddress = '198.51.100.10';
/** How long the running agent is observed, in ms. This covers four of its periodic address detections. */
const observationMs = 125_000;

describe.skipIf(engineSkipReason({ own: true }) !== undefined)('a host whose only address is public', () => {
  let engine: TestEngine;
  let agent: AgentProcess;
  const onHost = async (...command: string[]): Promise<string> =>
    (await run('nsenter', [`--net=${engine.netns}`, ...command])).stdout;

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    await onHost('ip', 'address', 'flush', 'dev', engine.hostInterface);
    await onHost('ip', 'address', 'add', `${publicAddress}/24`, 'dev', engine.hostInterface);
    await onHost('ip', 'route', 'add', 'default', 'dev', engine.hostInterface);
    agent = new AgentProcess({
      ports: { http: 8500, dns: 8600 },
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
    });
    await agent.launch();
  });
  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });

  const ports: number[] = [];

  /** Checks that all containers so far are registered at the public address, and that they respond there. */
  async function expectReachableServices(): Promise<void> {
    const services = await waitUntil('the services in the catalog', async () => {
      const body = await onHost('curl', '-sf', 'http://127.0.0.1:8500/v1/catalog/service/one').catch(() => '[]');
      const found = JSON.parse(body) as { ServiceAddress: string; ServicePort: number }[];
      return found.length === ports.length && found;
    });
    const endpoints = services.map(({ ServiceAddress, ServicePort }) => `${ServiceAddress}:${ServicePort}`).sort();
    expect(endpoints).toEqual(ports.map((port) => `${publicAddress}:${port}`));
    for (const endpoint of endpoints) {
      const request = () => onHost('curl', '-s', '-m', '5', `http://${endpoint}/health`).catch(() => undefined);
      expect(await waitUntil(`the web server at ${endpoint}`, request)).toBe('well\n');
    }
  }

  test.each([
    ['the default bridge', 8081, []],
    ['a second network', 8082, ['second']],
    ['a bridge with a custom name', 8083, ['--opt=com.docker.network.bridge.name=mail', 'named']],
  ])('the agent registers a container on %s at the public address', async (_title, port, network) => {
    if (network.length > 0) await engine.docker('network', 'create', ...network);
    await engine.run('--network', network.at(-1) ?? 'bridge', '-p', `${port}:80`, 'acme/one');
    ports.push(port);
    await expectReachableServices();
  });

  test(
    'the address does not change while the agent keeps running',
    { tags: 'release', timeout: observationMs + 60_000 },
    async () => {
      await engine.docker('network', 'create', '--opt=com.docker.network.bridge.name=late', 'late');
      await engine.run('--network=late', '-p', '8084:80', 'acme/one');
      ports.push(8084);
      const endMs = performance.now() + observationMs;
      do {
        await sleep(1000);
        await expectReachableServices();
      } while (performance.now() < endMs);
    },
  );

  test('the agent selects the public address if it starts while all bridges are up', async () => {
    await agent.end('SIGTERM');
    await agent.launch();
    await expectReachableServices();
  });
});
