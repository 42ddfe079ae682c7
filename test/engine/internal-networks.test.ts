// Follows the advice for containers on internal networks, and compares what `doctor` says with real calls.
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { dockerConfigDir, engineEnv } from '../helpers/engine/engine-programs.ts';
import { BuildEngine, buildSkipReason } from '../helpers/engine/images/base-images.ts';
import { Host } from './connect-by-name/host.ts';
import { Router } from './support/router.ts';

const run = promisify(execFile);
const timeout = 600_000;
/** The options of a wait. Each poll starts a process, which takes CPU time from the agent. */
const patiently = { timeout: 120_000, interval: 500 };
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());
const firewallAdvice = /firewall|DOCKER-USER|iptables|nft /;
const bridgeOption = (option: string): string => `--opt=com.docker.network.bridge.${option}`;

describe.skipIf(skipReason !== undefined)('internal networks', { timeout }, () => {
  const router = new Router();
  let host: Host;
  let folder: string;

  const portolan = (...args: readonly string[]): Promise<{ readonly code: number; readonly output: string }> =>
    host.portolan(...args).then(
      (output) => ({ code: 0, output }),
      ({ code, stdout, stderr }) => ({ code, output: stdout + stderr }),
    );

  async function untilSays(args: readonly string[], text: string): Promise<string> {
    let output = '';
    await expect.poll(async () => (output = (await portolan(...args)).output), patiently).toContain(text);
    return output;
  }

  async function shell(script: string): Promise<void> {
    const { engine } = host.build;
    const env = { ...engineEnv(engine.kind), DOCKER_CONFIG: dockerConfigDir, DOCKER_HOST: engine.host };
    await run('sh', ['-ec', script], { cwd: folder, env });
  }

  const fromHost = (port: number): Promise<string> => host.fetch('', `http://${host.address}:${port}/`);
  const fromContainer = (name: string, destination: string): Promise<string> =>
    host.fetch(name, `http://${destination}/`);

  async function expectSuccess(...args: readonly string[]): Promise<string> {
    const { code, output } = await portolan(...args);
    expect(code, output).toBe(0);
    return output;
  }

  /** Starts a container whose port 80 is registered as the service `name`, with its address on the network. */
  async function serve(name: string, network: string, listeningPort = '80'): Promise<void> {
    const labels = [`SERVICE_NAME=${name}`, 'SERVICE_INTERNAL=true'].map((label) => `--label=${label}`);
    // Without this label, a port that never opens is not listed, and `doctor` tries no connection.
    if (listeningPort !== '80') labels.push('--label=SERVICE_CHECK_TCP=false');
    const options = [`--network=${network}`, '--expose=80', ...labels];
    await host.start(`${name}-1`, ...options, 'acme/plain', 'serve', name, listeningPort);
    await host.resolve(name);
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'portolan-internal-'));
    host = new Host('h1', await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' }));
    await router.connect([host.build.engine]);
    await host.startAgent(router.address, ['-dev']);
    await host.docker('network', 'create', '--internal', 'back');
    await host.docker('network', 'create', '--internal', bridgeOption('gateway_mode_ipv4=isolated'), 'isolated');
    await host.docker('network', 'create', bridgeOption('enable_icc=false'), 'no-icc');
    await host.docker('network', 'create', 'ordinary');
  }, timeout);

  afterAll(async () => {
    await router.close();
    await host?.build.engine.close();
    await rm(folder, { recursive: true, force: true });
  }, timeout);

  test("the Compose snippet publishes the port, and keeps the service's internal network", async () => {
    const services = {
      web: { image: 'acme/plain', command: ['serve', 'web', '80'], ports: ['8081:80'], labels: ['SERVICE_NAME=site'] },
      worker: { image: 'acme/plain' },
    };
    const project = { name: 'dev', services, networks: { default: { internal: true } } };
    await writeFile(join(folder, 'compose.yaml'), JSON.stringify(project));
    await shell('docker compose up -d');
    const page = await untilSays(['ps', 'web'], 'In the Compose file');
    expect(await fromHost(8081)).toContain('Connection refused');
    for (const args of [['doctor'], ['doctor', 'web'], ['ps', 'web'], ['registrator', 'explain', 'dev-web-1']]) {
      const { output } = await portolan(...args);
      expect(output.replaceAll('\n', ' ')).toContain('Docker does not publish ports on an internal network');
      expect(output).not.toMatch(firewallAdvice);
      expect(output).not.toContain('\nEnvironment\n');
    }

    const [, snippet, command] = /\n( {2}services:\n[^]*?)\n\nThen run: (.*)/.exec(page)!;
    await writeFile(join(folder, 'compose.override.yaml'), snippet!);
    await shell(command!);
    await expect.poll(() => fromHost(8081), patiently).toBe('web:80');
    expect(await fromContainer('dev-worker-1', 'web')).toBe('web:80');
    await untilSays(['doctor', 'site'], 'Connections to site reach 1 of 1 instance.');
    await expectSuccess('ps', 'web');
  });

  test('the command for a container without Compose publishes its port', async () => {
    await host.start('lone', '--network=back', '-p=8082:80', '-l=SERVICE_NAME=shop', 'acme/plain', 'serve', 'a', '80');
    const page = await untilSays(['ps', 'lone'], 'docker network connect');
    await shell(/docker network connect .*/.exec(page)![0]);
    await expect.poll(() => fromHost(8082), patiently).toBe('a:80');
    await untilSays(['doctor', 'shop'], 'Connections to shop reach 1 of 1 instance.');
  });

  describe.each([
    ['back', 'Connections to back reach 1 of 1 instance.'],
    ['isolated', 'Calls to isolated were not tested:'],
  ])('a service on the network %s', (name, verdict) => {
    beforeAll(
      () => Promise.all([serve(name, name), host.start(`${name}-peer`, `--network=${name}`, 'acme/plain')]),
      timeout,
    );

    test('is not blamed if it is healthy, and the suggested test of a caller succeeds', async () => {
      const output = await expectSuccess('doctor', name);
      expect(output.split('\n')[0], output).toBe(verdict);
      expect(output).not.toMatch(firewallAdvice);
      await expectSuccess('doctor', `${name}-1`);
      const [, destination] = /"portolan doctor (\S+) -from CONTAINER"/.exec(output)!;
      expect(await fromContainer(`${name}-peer`, destination!)).toBe(`${name}:80`);
      await expectSuccess('doctor', destination!, '-from', `${name}-peer`);
    });

    test('fails if its program listens on another port', async () => {
      await serve(`${name}-wrong`, name, '81');
      const { code, output } = await portolan('doctor', `${name}-wrong`);
      expect([code, output]).toEqual([1, expect.stringMatching(/^Calls to \S+ fail:\n.*81, and not on port 80/)]);
    });

    test('gives a caller on its network a name that works there', async () => {
      const { code, output } = await portolan('doctor', `${name}.virtual.consul:80`, '-from', `${name}-peer`);
      expect([code, output]).toEqual([1, expect.stringContaining(`fix: Call ${name}-1:80,`)]);
    });

    test.each(['virtual', 'service'])('admits a caller of its %s name that follows the advice', async (kind) => {
      await expectAdviceToWork(name, kind);
    });
  });

  async function expectAdviceToWork(name: string, kind: string): Promise<void> {
    const [caller, call] = [`${name}-${kind}-caller`, `${name}.${kind}.consul:80`];
    await host.start(caller, 'acme/plain');
    expect(await fromContainer(caller, call)).not.toBe(`${name}:80`);
    const { code, output } = await portolan('doctor', call, '-from', caller);
    expect([code, output]).toEqual([1, expect.not.stringMatching(firewallAdvice)]);
    const [, destination, command] = /and call (\S+)\. .*: (docker network connect .*)/.exec(output) ?? [];
    await shell(command ?? expect.fail(output));
    expect(await fromContainer(caller, destination!)).toBe(`${name}:80`);
  }

  test('a caller on another network is told to join the ordinary network of a container address', async () => {
    await serve('ordinary', 'ordinary');
    await expectAdviceToWork('ordinary', 'service');
  });

  test('a network without inter-container communication is named instead of the firewall', async () => {
    await Promise.all([serve('no-icc', 'no-icc'), host.start('no-icc-peer', '--network=no-icc', 'acme/plain')]);
    expect(await fromContainer('no-icc-peer', 'no-icc.service.consul')).not.toBe('no-icc:80');
    const { code, output } = await portolan('doctor', 'no-icc.service.consul:80', '-from', 'no-icc-peer');
    expect([code, output]).toEqual([1, expect.stringContaining('enable_icc=false')]);
    expect(output).not.toMatch(firewallAdvice);
  });
});
