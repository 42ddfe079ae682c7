// Tests that a pause does not change the results of a container's checks.
import { expect, onTestFinished, test } from 'vitest';
import { engineSkipReason, startEngine } from '../../helpers/engine/dockerd.ts';
import { ContainerAgent } from './container-agent.ts';

const labelsOfService = {
  command: 'SERVICE_CHECK_DOCKER=cat /www/health || exit 2',
  http: 'SERVICE_CHECK_HTTP=/health',
  tcp: 'SERVICE_CHECK_TCP=true',
  unhealthy: 'SERVICE_CHECK_HTTP=/missing',
};

test.skipIf(engineSkipReason({ own: true }) !== undefined)(
  'after a pause or a commit, only the healthy containers are in DNS',
  { timeout: 300_000 },
  async () => {
    const docker = await startEngine({ own: true });
    onTestFinished(() => docker.close());
    const names = Object.keys(labelsOfService);
    // After a single failure, a check would need longer than this test to pass again.
    const timing = ['INTERVAL=1s', 'TIMEOUT=5s', 'SUCCESS_BEFORE_PASSING=100'].map((each) => `SERVICE_CHECK_${each}`);
    for (const [name, check] of Object.entries(labelsOfService)) {
      const labels = [`SERVICE_NAME=${name}`, check, ...timing].map((label) => `--label=${label}`);
      await docker.run(`--name=${name}`, '--publish=80', ...labels, 'acme/one');
    }
    const agent = await ContainerAgent.start(docker, { performance: { resident_check_shell: true } });
    const expectInDns = (expected: readonly boolean[]): Promise<void> =>
      expect.poll(() => Promise.all(names.map((name) => agent.resolves(name)))).toEqual(expected);
    await expectInDns([true, true, true, false]);

    await docker.docker('pause', ...names);
    await expectInDns([false, false, false, false]);
    // The pause lasts longer than an interval and a timeout.
    await new Promise((resolve) => setTimeout(resolve, 7000));
    await docker.docker('unpause', ...names);
    await expectInDns([true, true, true, false]);

    for (const name of names) await docker.docker('commit', name);
    await expectInDns([true, true, true, false]);
  },
);
