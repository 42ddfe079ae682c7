// Starts the Traefik example as its file describes, with the real Traefik, and sends requests through it.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { waitUntil } from '../helpers/wait.ts';
import { describeWith, otherClient } from '../helpers/programs/clients.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { importPrograms } from '../helpers/engine/images/program-image.ts';
import { outsideAccess, shellIn, shellOf } from '../helpers/outside-access/index.ts';
import { Lan } from './support/lan.ts';
import { pollCommand } from './support/poll-command.ts';

const run = promisify(execFile);
const skip = (engineSkipReason({ own: true }) ?? (await buildSkipReason())) !== undefined;
/** The timeout for a check to run and for Traefik to apply its result on a busy machine, in ms. */
const changeLimitMs = 90_000;

describeWith('the Traefik stack', { traefik: otherClient('traefik') }, ({ traefik }) => {
  let build: BuildEngine;
  let lan: Lan;
  let environment: Readonly<Record<string, string>>;
  let replicas: string[];

  const compose = (...args: string[]): Promise<string> =>
    build.cli(['compose', ...args], { cwd: join(repository, 'compose/traefik'), env: environment });
  const curl = async (...args: string[]): Promise<string> =>
    (await run('nsenter', [`--net=${build.engine.netns}`, 'curl', '-s', '-m', '10', ...args])).stdout;

  /** Waits until four requests to an entry point reach exactly these containers. Traefik balances round-robin. */
  async function waitForBackends(port: number, containers: readonly string[]): Promise<void> {
    const urls = Array.from({ length: 4 }, () => `http://127.0.0.1:${port}/`);
    let responses = '';
    await waitUntil(
      () => `responses from ${containers.join()}, not ${responses}`,
      async () => {
        const output = await curl('-H', 'Host: shop.test', ...urls).catch(String);
        responses = [...new Set(output.trim().split('\n'))].sort().join();
        return responses === containers.toSorted().join();
      },
      changeLimitMs,
    );
  }

  beforeAll(async () => {
    if (skip) return;
    build = await BuildEngine.start({ agentImage: 'cached' });
    lan = await Lan.connect(build.engine);
    await importPrograms(build.engine, 'traefik:v3', { programs: [traefik.path], changes: ['ENTRYPOINT ["traefik"]'] });
    environment = { DOCKER_SOCKET: build.socket };
    // The image is not built again, because compose.test.ts builds it from the same context.
    expect(JSON.parse(await compose('config', '--format=json'))).toMatchObject({
      services: { portolan: { build: { context: repository } } },
    });
    await compose('up', '-d', '--wait');
    const ids = await build.engine.docker('inspect', '-f', '{{.Config.Hostname}}', 'traefik-shop-1', 'traefik-shop-2');
    replicas = ids.split('\n');
  });

  afterAll(async () => {
    await build?.engine.close();
    await lan?.close();
  });

  test.skipIf(skip).each([8080, 8081])('the labels route requests on port %d to both replicas', async (port) => {
    await expect(waitForBackends(port, replicas)).resolves.toBeUndefined();
  });

  test.skipIf(skip)('doctor finds no problem', async () => {
    const report = await build.engine.api.exec('traefik-portolan-1', ['portolan', 'doctor', '-metadata=never']);
    expect(report).toMatch(/^No problems found\./);
  });

  test.skipIf(skip)('the application is named after its project and service', async () => {
    const services = JSON.parse(await curl('http://127.0.0.1:8500/v1/catalog/services')) as object;
    expect(Object.keys(services)).toEqual(['consul', 'traefik-shop']);
  });

  test.skipIf(skip)('an unrelated container and another host have no access to the agent', async () => {
    const { engine } = build;
    expect(await outsideAccess(shellOf(engine), shellIn(lan.otherHost), engine.hostAddress)).toEqual([]);
  });

  test.skipIf(skip)('the keys and the routes survive a recreation of the agent', async () => {
    const url = 'http://127.0.0.1:8500/v1/kv/greeting';
    expect(await curl('-X', 'PUT', '-d', 'hello', url)).toBe('true');
    await compose('up', '-d', '--wait', '--force-recreate', '--renew-anon-volumes', 'portolan');
    expect(await pollCommand('the key', () => curl('-f', `${url}?raw`).catch(() => undefined))).toBe('hello');
    await waitForBackends(8080, replicas);
  });

  test.skipIf(skip)(
    "a replica gets no requests after its HTTP server exits, although Docker's userland proxy still accepts connections",
    async () => {
      await compose('exec', '-T', '--index', '1', 'shop', 'killall', 'httpd');
      await waitForBackends(8080, [replicas[1]!]);
      const critical: unknown = JSON.parse(await curl('http://127.0.0.1:8500/v1/health/state/critical'));
      expect(critical).toMatchObject([{ ServiceID: 'traefik-box:traefik-shop-1:80', Type: 'http' }]);
    },
  );
});
