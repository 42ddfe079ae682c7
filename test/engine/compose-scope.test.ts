// Starts two copies of compose/one-box beside unrelated containers, and reads what each agent's API shows.
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { pollCommand } from './support/poll-command.ts';

const skip = (engineSkipReason({ own: true }) ?? (await buildSkipReason())) !== undefined;
const secondCopy = { COMPOSE_PROJECT_NAME: 'second', EXAMPLE_SUBNET: '172.30.95', EXAMPLE_PORT: '8510' };
const paths = [
  'agent/registrator',
  'agent/services',
  'agent/checks',
  'agent/metrics',
  'agent/timeline',
  'internal/ui/hosts',
];

test.skipIf(skip)(
  'an example registers and lists only the containers on its own networks',
  { timeout: 300_000, tags: 'release' },
  async () => {
    const build = await BuildEngine.start({ agentImage: 'cached' });
    onTestFinished(() => build.engine.close());
    const { engine } = build;
    const inAgent = (project: string, script: string): Promise<string> =>
      engine.api.exec(`${project}-portolan-1`, ['sh', '-c', script]);
    const start = (name: string, ...options: string[]): Promise<string> =>
      engine.docker('run', '-d', `--name=${name}`, '-l', `SERVICE_NAME=${name}`, ...options, 'acme/one');
    const waitForServices = (...names: string[]): Promise<unknown> =>
      pollCommand(`the services ${names.join()}`, async () => {
        const listed = await inAgent('one-box', 'portolan catalog services');
        return listed.trim().split('\n').join() === ['consul', ...names].toSorted().join();
      });
    const everything = async (project: string): Promise<string> => {
      const urls = paths.map((path) => `'http://portolan:8500/v1/${path}'`).join(' ');
      const script = `for url in ${urls}; do wget -Y off -qO- "$url" || true; done`;
      const api = await engine.api.exec(`${project}-stock-1`, ['sh', '-c', script]);
      return (
        api + (await inAgent(project, 'portolan ps; portolan doctor -metadata=never; portolan doctor -cluster; true'))
      );
    };

    await engine.docker('network', 'create', 'elsewhere');
    await start('unrelated-early', '--network=elsewhere');
    for (const env of [{}, secondCopy]) {
      const options = { cwd: join(repository, 'compose/one-box'), env: { ...env, DOCKER_SOCKET: build.socket } };
      await build.cli(['compose', 'up', '-d', '--wait'], options);
    }
    await start('unrelated-killed');
    await engine.docker('kill', 'unrelated-killed');
    await start('guest', '--network=one-box_box');
    const sidecar = ['--name=sidecar', '-l', 'SERVICE_NAME=sidecar', '--network=container:guest', '--entrypoint=sleep'];
    await engine.docker('run', '-d', ...sidecar, 'acme/one', '600');
    await waitForServices('guest', 'shop', 'sidecar', 'stock');

    const [first, second] = [await everything('one-box'), await everything('second')];
    expect(first).toMatch(/"kind":\s*"started",\s*"container":\s*"sidecar"/);
    expect(first).not.toMatch(/unrelated|second-(?:shop|stock|portolan)/);
    expect(second).toContain('second-shop-1');
    expect(second).not.toMatch(/unrelated|guest|sidecar|one-box-(?:shop|stock|portolan)/);

    expect(await inAgent('one-box', 'portolan registrator explain unrelated-early 2>&1; true')).toContain(
      "No such container: unrelated-early on the agent's networks",
    );
    await engine.docker('network', 'connect', 'one-box_box', 'unrelated-early');
    await waitForServices('guest', 'shop', 'sidecar', 'stock', 'unrelated-early');
    await engine.docker('network', 'disconnect', 'one-box_box', 'unrelated-early');
    await engine.docker('kill', 'sidecar', 'guest');
    await waitForServices('shop', 'stock');
    const listed = await inAgent('one-box', 'portolan registrator explain');
    expect(listed).toMatch(/^guest .*exited/m);
    expect(listed).not.toContain('unrelated');
    await engine.docker('network', 'connect', 'elsewhere', 'one-box-portolan-1');
    await waitForServices('shop', 'stock', 'unrelated-early');
  },
);
