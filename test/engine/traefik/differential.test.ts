// Runs two instances of the real Traefik, one with its Docker provider and one with Portolan, for generated containers.
// Each route must reach the same container and port through both, unless the container has a warning about the router.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { getServers } from 'node:dns';
import { once } from 'node:events';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ConcurrencyLimiter } from '../../../src/base/lib/index.ts';
import type { ContainerExplanation } from '../../../src/host/registrator/index.ts';
import { runSeed, sizeOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { describeWith, otherClient } from '../../helpers/programs/clients.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { RegistratorFixture } from '../support/registrator-fixture.ts';
import {
  backendNetwork,
  generateContainer,
  type GeneratedContainer,
  middlewareContainer,
  proxyNetwork,
} from './generated-containers.ts';

const skip = engineSkipReason({ own: true }) !== undefined;
const batches = sizeOf({ quick: 1, soak: 20 });
const containersPerBatch = 25;
const ports = { agent: 21_740, docker: 21_742, portolan: 21_743 };
/** The time for the checks to run and for Traefik to apply their results on a busy machine, in ms. */
const limitMs = 90_000;
const requestTimeoutMs = 10_000;

describeWith('Traefik labels', { traefik: otherClient('traefik') }, ({ traefik }) => {
  let fixture: RegistratorFixture;
  const proxies: ChildProcess[] = [];
  let proxyLog = '';
  const docker = (...args: string[]): Promise<string> => fixture.engine.docker(...args);

  beforeAll(async () => {
    if (skip) return;
    const block = 'tags_from_labels = ["traefik."] default_check = "tcp"';
    fixture = await RegistratorFixture.start({ http: ports.agent, dns: ports.agent + 1 }, block);
    for (const network of [proxyNetwork, backendNetwork]) await docker('network', 'create', network);
    // Both instances run in the network namespace of this container, so they reach only the proxy's network.
    const published = [ports.docker, ports.portolan].flatMap((port) => ['-p', `${port}:${port}`]);
    await fixture.run('edge', `--network=${proxyNetwork}`, ...published, '-l', 'SERVICE_IGNORE=yes', 'acme/plain');
    // The Docker provider looks up two names for each container on the host network. Those lookups must fail at once.
    const pid = await docker('inspect', '-f', '{{.State.Pid}}', 'edge');
    for (const resolver of getServers())
      execFileSync('nsenter', ['-t', pid, '-n', 'ip', 'route', 'replace', 'unreachable', resolver]);
  });

  /** The instances start after the containers, because the Docker provider inspects all containers for every event. */
  async function startProxies(): Promise<void> {
    const pid = await docker('inspect', '-f', '{{.State.Pid}}', 'edge');
    const start = (port: number, provider: string, ...options: string[]): void => {
      const args = [
        '--global.checkNewVersion=false',
        '--global.sendAnonymousUsage=false',
        `--entryPoints.web.address=:${port}`,
        ...['exposedByDefault=false', ...options].map((option) => `--providers.${provider}.${option}`),
      ];
      const proxy = spawn('nsenter', ['-t', pid, '-n', traefik.path, ...args], {
        env: { ...traefik.env, DOCKER_HOST: fixture.engine.host },
      });
      for (const stream of [proxy.stdout, proxy.stderr])
        stream.on('data', (chunk: Buffer) => (proxyLog += chunk.toString()));
      proxies.push(proxy);
    };
    start(ports.docker, 'docker', `endpoint=${fixture.engine.host}`);
    start(
      ports.portolan,
      'consulCatalog',
      `endpoint.address=${fixture.engine.hostAddress}:${ports.agent}`,
      'refreshInterval=2s',
    );
  }

  afterAll(() => fixture?.close());

  /** Returns `CONTAINER:PORT`, or undefined if the request fails. */
  function request(port: number, host: string): Promise<string | undefined> {
    const options = {
      host: fixture.engine.hostAddress,
      port,
      headers: { host },
      signal: AbortSignal.timeout(requestTimeoutMs),
    };
    return new Promise<string | undefined>((resolve, reject) => {
      get(options, (response) => {
        text(response).then((body) => resolve(response.statusCode === 200 ? body.trim() : undefined), reject);
      }).on('error', reject);
    }).catch(() => undefined);
  }

  /** Starts one more container and both instances of Traefik, and waits until both have the route of that container. */
  async function waitForRoutes(name: string): Promise<void> {
    const labels = [
      'traefik.enable=true',
      `traefik.http.routers.${name}.rule=Host(\`${name}\`)`,
      `SERVICE_NAME=${name}`,
    ];
    await fixture.run(
      name,
      `--network=${proxyNetwork}`,
      '-p',
      '80',
      ...labels.flatMap((label) => ['-l', label]),
      'acme/plain',
      'serve',
      name,
      '80',
    );
    await startProxies();
    for (const port of [ports.docker, ports.portolan]) {
      await waitUntil(
        () => `the route ${name} on port ${port}\n${proxyLog.slice(-3000)}`,
        async () => (await request(port, name)) === `${name}:80`,
        limitMs,
      );
    }
  }

  /** Returns `same`, `explained`, or a description of the difference for each route. */
  async function compare({ name, args, routes }: GeneratedContainer): Promise<string[]> {
    const { json } = await fixture.agent.get(`/v1/agent/registrator/${name}`);
    const { warnings = [] } = (json as { engines: { containers: ContainerExplanation[] }[] }).engines[0]!
      .containers[0]!;
    const outcomes = routes.map(async ({ router, intended }) => {
      const [control, actual] = await Promise.all([request(ports.docker, router), request(ports.portolan, router)]);
      // The Docker provider routes a container on the host network to loopback, which fails from another container.
      const expected = args.includes('--network=host') && args.includes(intended.split(':')[1]!) ? intended : control;
      if (actual === expected && (actual ?? intended) === intended) return actual === undefined ? 'both fail' : 'same';
      const reason = new RegExp(`"${router}" (?:is omitted|follows the health of port)`);
      if (actual === undefined && warnings.some((each) => reason.test(each))) return 'explained';
      return `${router}: ${expected} with the Docker provider, but ${actual} through Portolan: docker run ${args.join(' ')}`;
    });
    return await Promise.all(outcomes);
  }

  test.skipIf(skip).each(Array.from({ length: batches }, (_, batch) => runSeed + batch))(
    'the routes of seed %i reach the same ports as with the Docker provider, or have a warning',
    { timeout: 5 * limitMs },
    async (seed) => {
      const random = new SeededRandom(seed);
      const [middleware, fence] = [`shared${seed}`, `fence${seed}`];
      const containers = Array.from({ length: containersPerBatch }, (_, index) =>
        generateContainer(random, index, fixture.engine.hostAddress, middleware),
      );
      const limiter = new ConcurrencyLimiter(8);
      try {
        await fixture.engine.run(...middlewareContainer(random, middleware));
        const starts = containers.map(({ name, args, joinsProxyLater }) =>
          limiter.run(async () => {
            await fixture.engine.run(...args);
            if (joinsProxyLater) await docker('network', 'connect', proxyNetwork, name);
          }),
        );
        await Promise.all(starts);
        await waitForRoutes(fence);
        const isAccepted = (outcome: string): boolean => ['same', 'explained', 'both fail'].includes(outcome);
        const outcomes = await fixture.settled(
          async () => (await Promise.all(containers.map(compare))).flat(),
          (all) => all.every(isAccepted),
          limitMs,
        );
        const count = (kind: string): number => outcomes.filter((each) => each === kind).length;
        console.log(
          `seed ${seed}: ${count('same')} same, ${count('explained')} explained, ${count('both fail')} fail with both`,
        );
        expect(outcomes.filter((each) => !isAccepted(each))).toEqual([]);
        expect(count('same')).toBeGreaterThan(0);
      } finally {
        for (const proxy of proxies.splice(0)) if (proxy.kill('SIGKILL')) await once(proxy, 'exit');
        await docker('rm', '-f', middleware, fence, ...containers.map(({ name }) => name));
      }
    },
  );
});
