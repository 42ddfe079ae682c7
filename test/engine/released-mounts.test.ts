// Upgrades containers whose mount 0.10.0 has left unused. That is the last release that does so for a new server.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason } from '../helpers/engine/images/base-images.ts';
import { earlierRelease } from './calls-by-name/releases.ts';

const noEngine = engineSkipReason({ own: true }) ?? (await buildSkipReason());
const pollOptions = { timeout: 90_000, interval: 500 };
const volumes = ['data:/consul/data'];

describe.skipIf(noEngine !== undefined)('after an upgrade from 0.10.0', { timeout: 400_000 }, () => {
  let build: BuildEngine;
  let released: string;
  let folder: string;

  beforeAll(async () => {
    const { image, archive } = await earlierRelease('0.10.0');
    released = image;
    build = await BuildEngine.start({ agentImage: 'cached' });
    await build.engine.docker('load', '-i', archive);
  }, 600_000);
  afterAll(() => build?.engine.close());

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'portolan-released-'));
  });
  afterEach(async () => {
    await compose('down', '--volumes', '--timeout=0');
    rmSync(folder, { recursive: true });
  }, 60_000);

  const compose = (...args: string[]): Promise<string> =>
    build.cli(['compose', '-p', 'test', ...args], { cwd: folder });
  const inside = (service: string, script: string): Promise<string> =>
    build.engine.api.exec(`test-${service}-1`, ['sh', '-c', script]);
  const put = (service: string, value: string): Promise<void> =>
    expect.poll(() => inside(service, `curl -fsS -XPUT -d${value} localhost:8500/v1/kv/key`), pollOptions).toBe('true');
  const expectValue = (service: string, value: string): Promise<void> =>
    expect.poll(() => inside(service, 'curl -fsS localhost:8500/v1/kv/key?raw'), pollOptions).toBe(value);

  /** Creates the containers, or replaces them and keeps their anonymous volumes. */
  async function up(image: string, definitions: Readonly<Record<string, object>>): Promise<void> {
    const services = Object.fromEntries(Object.entries(definitions).map(([name, each]) => [name, { image, ...each }]));
    const networks = { default: { ipam: { config: [{ subnet: '10.86.0.0/24' }] } } };
    writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services, networks, volumes: { data: {} } }));
    await compose('up', '-d');
  }

  test('servers that have fallen back to their anonymous volumes keep their keys', async () => {
    const command = 'agent -server -bootstrap-expect=1';
    writeFileSync(join(folder, 'agent.json'), '{"data_dir": "/var/lib/consul"}');
    const owner = { command, hostname: 'owner', volumes };
    const services = {
      owner,
      second: { command, volumes },
      unwritable: { command, volumes: ['./root:/consul/data'] },
      file: { command, volumes: ['./agent.json:/consul/config/agent.json:ro', './other:/var/lib/consul'] },
    };
    await up(released, { owner });
    await put('owner', 'owner');
    await up(released, services);
    for (const name of Object.keys(services)) await put(name, name);

    await up('portolan', services);
    for (const name of Object.keys(services)) {
      await expectValue(name, name);
      expect((await build.engine.api.logs(`test-${name}-1`)).includes('data_directory_unused')).toBe(name !== 'owner');
    }
  });

  test('the default command uses the mount of the former one, whose node had another name', async () => {
    const services = { a: { hostname: 'former', volumes } };
    await up(released, services);
    await put('a', 'in-memory');
    await compose('down');
    await up('portolan', services);
    await put('a', 'kept');
    await compose('down');
    await up('portolan', services);
    await expectValue('a', 'kept');
  });

  test('an abandoned volume stays unused, and the advice of doctor returns to its state', async () => {
    const command = 'agent -server -bootstrap-expect=3';
    const joining = { command: `${command} -retry-join=a -retry-interval=1s` };
    const services = { a: { command, volumes }, b: joining, c: joining };
    await up(released, services);
    await put('a', 'old');
    await expect.poll(() => inside('a', 'wc -l </consul/data/disposable-peers'), pollOptions).toBe('2');
    await compose('down');
    await up(released, services);
    await put('a', 'new');
    await inside('a', 'test -f /consul/data/abandoned.json');

    await up('portolan', services);
    await expectValue('a', 'new');
    await compose('down');
    await up('portolan', services);
    await put('a', 'newer');

    const report = await inside('a', 'portolan doctor -metadata=never || true');
    const advice = /docker exec -u .*peers\.json'/.exec(report)![0].replace('CONTAINER', 'test-a-1');
    execFileSync('sh', ['-c', advice], { env: { ...process.env, DOCKER_HOST: build.engine.host } });
    await compose('down');
    await up('portolan', services);
    for (const name of Object.keys(services)) await expectValue(name, 'old');
  });
});
