// These programs start as root and then change their user. They exit if a check that runs as root creates their file first.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { ContainerAgent } from './container-agent.ts';
import { rabbitMqFlags, rabbitMqServerAfter } from './rabbitmq.ts';

/** These limits only detect a hang, in ms. */
const startLimitMs = 300_000;
const testLimitMs = 1_800_000;
const rabbitMqStarts = 10;

/** Returns whether the service has reached DNS. It has not if its container has exited. */
async function survivesStart(docker: TestEngine, agent: ContainerAgent, name: string): Promise<boolean> {
  const isDecided = async (): Promise<boolean> => (await agent.resolves(name)) || !(await docker.api.isRunning(name));
  await waitUntil(`the start of ${name}`, isDecided, startLimitMs);
  return await docker.api.isRunning(name);
}

function runSmallServer(docker: TestEngine, name: string, port: number, ...flags: string[]): Promise<string> {
  const server = `touch /tmp/cookie && exec /usr/bin/busybox httpd -f -p ${port} -h /tmp`;
  const check = `touch /tmp/cookie && /usr/bin/busybox wget -qO- http://127.0.0.1:${port}/cookie || exit 2`;
  return docker.run(
    ...[`--name=${name}`, `--label=SERVICE_NAME=${name}`, `--label=SERVICE_CHECK_DOCKER=${check}`, ...flags],
    ...withPrograms,
    ...['sh', '-c', `chmod 1777 /tmp; sleep 2; exec /usr/sbin/gosu nobody sh -c '${server}'`],
  );
}

function runRabbitMq(docker: TestEngine, name: string): Promise<string> {
  return docker.run(
    ...[`--name=${name}`, `--label=SERVICE_NAME=${name}`, '--publish=5672', ...rabbitMqFlags()],
    '--label=SERVICE_CHECK_DOCKER=rabbitmq-diagnostics -q ping',
    ...[...withPrograms, 'sh', '-c', rabbitMqServerAfter(0)],
  );
}

for (const [kind, options] of [
  ['docker-28', {}],
  ['podman-5', { tags: 'release' }],
] as const) {
  describe.skipIf(engineSkipReason({ kind }) !== undefined)(`the first run of a command on ${kind}`, options, () => {
    let docker: TestEngine;

    beforeAll(async () => {
      docker = await startEngine({ kind, own: true });
    }, startLimitMs);
    afterAll(() => docker.close(), startLimitMs);

    test('waits for a program on a bridge, on the host and in a shared network', { timeout: testLimitMs }, async () => {
      const agent = await ContainerAgent.start(docker, { performance: { resident_check_shell: true } });
      await docker.run('--name=owner', '--publish=8082', '--label=SERVICE_IGNORE=true', 'acme/plain');
      await runSmallServer(docker, 'bridged', 8080, '--publish=8080');
      await runSmallServer(docker, 'hosted', 8081, '--network=host', '--label=SERVICE_PORT=8081');
      await runSmallServer(docker, 'joined', 8082, '--network=container:owner', '--label=SERVICE_PORT=8082');
      for (const name of ['bridged', 'hosted', 'joined']) {
        expect(await survivesStart(docker, agent, name), `${name}: ${await docker.api.logs(name)}`).toBe(true);
      }
    });

    if (kind !== 'docker-28') return;
    test('lets RabbitMQ survive each of ten starts', { tags: 'release', timeout: testLimitMs }, async () => {
      const agent = await ContainerAgent.start(docker, {});
      const failures: string[] = [];
      for (let start = 1; start <= rabbitMqStarts; start++) {
        const name = `rabbitmq${start}`;
        await runRabbitMq(docker, name);
        if (!(await survivesStart(docker, agent, name))) failures.push(`${name}: ${await docker.api.logs(name)}`);
        await docker.docker('rm', '--force', '--volumes', name);
      }
      expect(failures).toEqual([]);
    });
  });
}
