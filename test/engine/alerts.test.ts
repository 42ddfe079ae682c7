// Real Prometheus evaluates the shipped alert rules, without their delays, while containers end in different ways. It
// needs root and Docker 28.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { engineSkipReason, startEngine } from '../helpers/engine/dockerd.ts';
import { withPrograms } from '../helpers/engine/images/busybox-images.ts';
import { programPath } from '../helpers/programs/conda-programs.ts';
import { Prometheus } from '../helpers/programs/prometheus.ts';
import { waitUntil } from '../helpers/wait.ts';

/** It only detects a hang, in ms. */
const waitMsMax = 120_000;

describe.skipIf(engineSkipReason({ kind: 'docker-28' }) !== undefined)('the shipped alerts', () => {
  test(
    'name a killed Redis, an unhealthy worker and an unregistered container once, and ignore a stop and a finished job',
    { timeout: 5 * waitMsMax },
    async () => {
      const directory = mkdtempSync(join(tmpdir(), 'portolan-alerts-'));
      onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
      const engine = await startEngine({ kind: 'docker-28' });
      onTestFinished(() => engine.close(), waitMsMax);
      const config = {
        registrator: { enabled: true, ip: engine.hostAddress },
        telemetry: { prometheus_retention_time: '10m' },
      };
      const agent = await TestAgent.start({ config, env: { DOCKER_HOST: engine.host } });
      onTestFinished(() => agent.close());
      const prometheus = await Prometheus.start({
        program: { path: programPath('Prometheus'), env: {} },
        directory,
        targets: [{ name: 'host', address: `127.0.0.1:${agent.ports.http}` }],
        token: undefined,
      });
      onTestFinished(() => prometheus.close());
      // The delay of the event loop depends on the load of the test machine.
      const alerts = 'ALERTS{alertname!~"PortolanEventLoopDelayHigh|PortolanAgentDown"}';
      const select = async (expression: string): Promise<string[]> =>
        (await prometheus.query(expression))
          .map(({ alertname, service, container }) => [alertname, service, container].filter(Boolean).join(' '))
          .sort();
      const expectSeries = async (expression: string, expected: readonly string[]): Promise<void> => {
        let found: string[] = [];
        await waitUntil(
          () => `${expression} to be ${expected.join()}, not ${found.join()}\n${agent.log.slice(-3000)}`,
          async () => (found = await select(expression)).join() === expected.join(),
          waitMsMax,
        );
      };
      const passing = 'consul_agent_service_instances{status="passing"} == 1';
      const run = (name: string, ...args: string[]) => engine.run(`--name=${name}-1`, ...args);

      for (const name of ['cache', 'queue'])
        await run(
          name,
          '--publish=6379',
          `--env=SERVICE_NAME=${name}`,
          ...withPrograms,
          'redis-server',
          '--dir',
          '/tmp',
        );
      const job = ['/bin/sh', '-c', 'until [ -e /tmp/done ]; do sleep 0.2; done'];
      await run(
        'job',
        '--publish=80',
        '--env=SERVICE_NAME=job',
        '--env=SERVICE_CHECK_TCP=false',
        ...withPrograms,
        ...job,
      );
      const command = '--label=SERVICE_CHECK_DOCKER=test ! -e /tmp/broken || exit 1';
      await run(
        'web',
        '--publish=80',
        '--env=SERVICE_NAME=web',
        command,
        '--label=SERVICE_CHECK_INTERVAL=1s',
        'acme/one',
      );
      const healthcheck = ['--health-cmd=test ! -e /tmp/broken', '--health-interval=1s', '--health-retries=1'];
      await run('worker', ...healthcheck, ...withPrograms, 'sleep', '100000');
      await expectSeries(passing, ['cache', 'job', 'queue', 'web']);
      await expectSeries(alerts, []);

      await engine.docker('stop', 'queue-1');
      await engine.docker('exec', '--detach', 'job-1', 'touch', '/tmp/done');
      await engine.docker('wait', 'job-1');
      await engine.docker('kill', 'cache-1');
      await expectSeries(alerts, ['PortolanContainerFails cache cache-1']);
      await expectSeries('consul_agent_service_instances', ['web']);

      for (const name of ['web-1', 'worker-1']) await engine.docker('exec', name, '/bin/sh', '-c', ': >/tmp/broken');
      const failing = ['cache cache-1', 'web web-1', 'worker-1'];
      await expectSeries(
        alerts,
        failing.map((labels) => `PortolanContainerFails ${labels}`),
      );

      await engine.docker('start', 'cache-1');
      await engine.docker('rm', '--force', 'web-1', 'worker-1');
      await expectSeries('consul_agent_container_failing', []);
      await expectSeries(alerts, []);
      expect(await select('max by (service, container) (max_over_time(consul_agent_container_failing[1h]))')).toEqual(
        failing,
      );

      await run('hidden', '--publish=127.0.0.1::80', '--env=SERVICE_NAME=hidden', 'acme/one');
      await expectSeries(alerts, ['PortolanContainerNotRegistered hidden hidden-1']);
      await engine.docker('rm', '--force', 'hidden-1');
      await expectSeries(alerts, []);
    },
  );
});
