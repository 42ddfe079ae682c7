// Restarts dockerd with live restore, as an upgrade does. The containers keep serving, so DNS must not change.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HealthCheck } from '../../src/base/model/index.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { sizeOf } from '../helpers/settings.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';

const count = sizeOf({ quick: 5, soak: 50 });
/**
 * The check interval, in seconds. One exec costs the engine about 100 ms of CPU time, so more containers need a longer
 * interval.
 */
const interval = sizeOf({ quick: 3, soak: 15 });
const timeoutMs = sizeOf({ quick: 240_000, soak: 900_000 });

describe.skipIf(engineSkipReason({ kind: 'docker-28' }) !== undefined)('a restart of dockerd with live restore', () => {
  let engine: TestEngine;
  let agent: TestAgent;

  beforeAll(async () => {
    engine = await startEngine({ kind: 'docker-28', liveRestore: true });
    const registrator = { enabled: true, ip: engine.hostAddress, hostname: 'host' };
    agent = await TestAgent.start({ config: { registrator }, env: { DOCKER_HOST: engine.host } });
  });

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  }, timeoutMs);

  const until = (what: string, condition: () => boolean | Promise<boolean>): Promise<unknown> =>
    waitUntil(() => `${what}\n${agent.log.slice(-4000)}`, condition, timeoutMs / 3);
  const allExecChecks = async (matches: (check: HealthCheck) => boolean): Promise<boolean> => {
    const checks = Object.values((await agent.get('/v1/agent/checks')).json as Record<string, HealthCheck>);
    return checks.filter((check) => check.Type === 'docker' && matches(check)).length === count;
  };

  test(
    `DNS responses do not change for ${count} containers with exec checks while dockerd restarts`,
    async () => {
      const names = Array.from({ length: count }, (_, index) => `web-${index}`);
      for (const [index, name] of names.entries()) {
        const labels = [
          `SERVICE_NAME=${name}`,
          'SERVICE_CHECK_EXEC=/bin/echo ok',
          `SERVICE_CHECK_INTERVAL=${interval}s`,
        ];
        // The first container also gets a HEALTHCHECK. The daemon resets the health status to `starting` when it
        // restarts, and that must not remove the service from DNS.
        const health = index === 0 ? ['--health-cmd', 'true', '--health-interval', '5s', '--health-timeout', '1m'] : [];
        await engine.run(
          '--name',
          name,
          '-p',
          `${8000 + index}:80`,
          ...health,
          ...labels.flatMap((each) => ['-l', each]),
          'acme/one',
        );
      }
      const lookUpAll = async (): Promise<string> => {
        const addresses: string[] = [];
        for (const name of names) {
          const { answers = [] } = await agent.dns(`${name}.service.consul`, 'A');
          addresses.push(...answers.map((answer) => (answer.type === 'A' ? answer.data : answer.type)));
        }
        return addresses.join();
      };
      const expected = names.map(() => engine.hostAddress).join();
      await until('all services in DNS', async () => (await lookUpAll()) === expected);

      const logStart = agent.log.length;
      const responses = new Set<string>();
      let isFinished = false;
      const restart = async (): Promise<void> => {
        await engine.stopDaemon();
        await until('every check to run during the outage', () =>
          allExecChecks(({ Output }) => Output.includes('connect to the Docker daemon')),
        );
        await engine.startDaemon();
        await until('every check to run again', () => allExecChecks(({ Output }) => Output === 'exit status 0'));
        await engine.run('--name', 'later', '-p', '7999:80', 'acme/one');
        await until('a new container', async () => (await agent.get('/v1/agent/service/host:later:80')).status === 200);
      };
      await Promise.all([
        restart().finally(() => (isFinished = true)),
        waitUntil('the restart', async () => responses.add(await lookUpAll()) && isFinished, timeoutMs),
      ]);

      // The log is checked too, because it shows status changes that are too brief for the DNS lookups to see.
      expect(agent.log.slice(logStart)).not.toMatch(/Check is now (critical|warning)|deregistered/);
      expect([...responses]).toEqual([expected]);
    },
    timeoutMs,
  );
});
