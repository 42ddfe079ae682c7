// Tests basic container registration on every supported engine. The other files of this suite run on the default engine
// only.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HealthCheck } from '../../src/base/model/index.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { defaultEngineKind } from '../helpers/engine/engine-programs.ts';

const kinds = process.env['PORTOLAN_TEST_DOCKER']
  ? [defaultEngineKind]
  : (['docker-28', 'system', 'podman-5'] as const);
/** How long a test waits for the agent to reflect a container change on a busy machine, in ms. */
const changeTimeoutMs = 50_000;

for (const kind of kinds) {
  describe.skipIf(engineSkipReason({ kind }) !== undefined)(`on ${kind}`, { timeout: 180_000 }, () => {
    let engine: TestEngine;
    let agent: TestAgent;

    beforeAll(async () => {
      engine = await startEngine({ kind });
      const registrator = { enabled: true, ip: engine.hostAddress, hostname: 'host' };
      agent = await TestAgent.start({ config: { registrator }, env: { DOCKER_HOST: engine.host } });
    }, 180_000);

    afterAll(async () => {
      await agent?.close();
      await engine?.close();
    });

    const until = (what: string, condition: () => Promise<boolean>): Promise<unknown> =>
      waitUntil(() => `${what}\n${agent.log}`, condition, changeTimeoutMs);
    const waitForServices = (...ids: readonly string[]): Promise<unknown> =>
      until(`the services [${ids.join()}]`, async () => {
        const { json } = await agent.get('/v1/agent/services');
        return (
          Object.keys(json as object)
            .sort()
            .join() === ids.join()
        );
      });
    const waitForStatus = (status: string): Promise<unknown> =>
      until(`a ${status} check`, async () => {
        const checks = (await agent.get('/v1/health/checks/one')).json as HealthCheck[];
        return checks.length === 1 && checks[0]!.Status === status;
      });

    test('the agent registers a published port at an address that serves requests', async () => {
      const check = ['SERVICE_CHECK_DOCKER=[ ! -e /tmp/sick ] || exit 2', 'SERVICE_CHECK_INTERVAL=2s'];
      await engine.run('--name', 'web', '-p', '8001:80', ...check.flatMap((label) => ['-l', label]), 'acme/one');
      await waitForServices('host:web:80');
      const { json } = await agent.get('/v1/agent/service/host:web:80');
      expect(json).toMatchObject({ Service: 'one', Address: engine.hostAddress, Port: 8001 });
      // The container is registered when it starts, which can be before its web server listens.
      const url = `http://${engine.hostAddress}:8001/health`;
      expect((await waitUntil('the web server', () => fetch(url).catch(() => undefined))).status).toBe(200);
    });

    test('the agent runs a check inside the container, and DNS follows its status', async () => {
      await waitForStatus('passing');
      expect((await agent.dns('one.service.consul', 'A')).answers).toMatchObject([{ data: engine.hostAddress }]);
      await engine.docker('exec', 'web', 'touch', '/tmp/sick');
      await waitForStatus('critical');
      expect((await agent.dns('one.service.consul', 'A')).answers).toEqual([]);
    });

    test('the agent deregisters a stopped container', async () => {
      await engine.docker('stop', '-t', '0', 'web');
      await waitForServices();
    });

    test('the agent deregisters a container that was removed while the agent was down', async () => {
      await engine.run('--name', 'gone', '--stop-timeout', '0', '-p', '8002:80', 'acme/one');
      await waitForServices('host:gone:80');
      await until('the catalog entry', async () => (await agent.get('/v1/catalog/service/one')).text.includes('gone'));
      await agent.stop();
      await engine.docker('rm', '-f', 'gone');
      await agent.start();
      await waitForServices();
    });

    if (kind !== 'podman-5') return;
    test("the agent registers a pod's container and skips its infra container", async () => {
      await engine.podman('pod', 'create', '--name', 'shop', '-p', '8009:80');
      await engine.podman('run', '-d', '--pod', 'shop', '--name', 'front', '--stop-timeout', '0', 'acme/one');
      await waitForServices('host:front:80');
      expect((await agent.get('/v1/agent/service/host:front:80')).json).toMatchObject({ Service: 'one', Port: 8009 });
      expect((await agent.get('/v1/agent/registrator')).text).toContain('the infra container of a Podman pod');
      await engine.podman('pod', 'rm', '-f', '-t', '0', 'shop');
      await waitForServices();
    });
  });
}
