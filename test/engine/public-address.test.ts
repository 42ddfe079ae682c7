// Tests the quick start on a host whose only address is public, while Docker's bridges have private addresses.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from './support/dockerd.ts';

const run = promisify(execFile);
/** This address is from a documentation range and exists only in the engine's network namespace. */
const publicAddress = '198.51.100.10';

describe.skipIf(engineSkipReason({ own: true }) !== undefined)('a host whose only address is public', () => {
  let engine: TestEngine;
  const onHost = async (...command: string[]): Promise<string> =>
    (await run('nsenter', [`--net=${engine.netns}`, ...command])).stdout;

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    await onHost('ip', 'address', 'flush', 'dev', engine.hostInterface);
    await onHost('ip', 'address', 'add', `${publicAddress}/24`, 'dev', engine.hostInterface);
    await onHost('ip', 'route', 'add', 'default', 'dev', engine.hostInterface);
  });
  afterAll(() => engine?.close());

  test.each([
    ['the default bridge', []],
    ['a second network', ['second']],
    ['a bridge with a custom name', ['--opt=com.docker.network.bridge.name=mail', 'named']],
  ])('the agent registers a container on %s at the public address', async (_title, network) => {
    if (network.length > 0) await engine.docker('network', 'create', ...network);
    const container = await engine.run('--network', network.at(-1) ?? 'bridge', '-p', '8081:80', 'acme/one');
    const agent = new AgentProcess({
      ports: { http: 8500, dns: 8600 },
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
    });
    try {
      await agent.launch();
      const service = await waitUntil('the service in the catalog', async () => {
        const body = await onHost('curl', '-sf', 'http://127.0.0.1:8500/v1/catalog/service/one').catch(() => '[]');
        return (JSON.parse(body) as { ServiceAddress: string }[])[0];
      });
      expect(service.ServiceAddress).toBe(publicAddress);
      expect(await onHost('curl', '-s', '-m', '5', `http://${publicAddress}:8081/health`)).toBe('well\n');
    } finally {
      await agent.close();
      await engine.docker('rm', '-f', container);
    }
  });
});
