// Follows the tutorial and the guide to DNS on port 53 with a real engine. The commands are read from the pages.
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { otherClient } from '../interop/support/clients.ts';
import { commandBlocks } from '../manual/blocks.mjs';
import { BuildEngine, buildSkipReason, repository } from './support/images/base-images.ts';
import { engineSkipReason } from './support/dockerd.ts';
import { dockerConfigDir, engineEnv } from './support/engine-programs.ts';
import { pollCommand } from './support/poll-command.ts';
import { importPrograms } from './support/images/program-image.ts';

const run = promisify(execFile);
const skip = (engineSkipReason({ own: true }) ?? (await buildSkipReason())) !== undefined;
/** The timeout of a step that builds an image or starts a stack, in ms. */
const slowStepMs = 300_000;

const readPage = (path: string): Promise<string> => readFile(join(repository, path), 'utf8');
const commandsOf = (page: string): string[] => commandBlocks(page).map(({ code }) => code.trim());
const blockOf = (page: string, language: string): string =>
  new RegExp(`\`\`\`${language}\n([^]*?)\`\`\``).exec(page)![1]!;
const linesOf = (output: string): string[] => output.split('\n').filter((line) => line !== '');

describe.skipIf(skip)('the manual', () => {
  let build: BuildEngine;
  let folder: string;
  let tutorial: string;

  const withTestSocket = (text: string): string =>
    text
      .replaceAll(/(?<!:)\/var\/run\/docker\.sock/g, () => build.socket)
      .replaceAll(' /var/run:', ` ${build.socketDir}:`);

  /** Runs a command in the engine's network namespace, which represents the user's host. */
  async function onHost(command: string, cwd = folder): Promise<string> {
    const env = { ...engineEnv(build.engine.kind), DOCKER_CONFIG: dockerConfigDir, DOCKER_HOST: build.engine.host };
    const script = withTestSocket(command).replace(/^sudo /, '');
    const running = run('nsenter', [`--net=${build.engine.netns}`, 'sh', '-ec', script], { cwd, env });
    running.child.stdin?.end();
    return (await running).stdout;
  }

  /** Repeats a command until its output is accepted, whatever its exit code. */
  async function waitForOutput(command: string, accept: (output: string) => boolean): Promise<string> {
    let output = '';
    await pollCommand(
      () => `the expected output of ${command}, not:\n${output}`,
      async () => {
        output = await onHost(command).catch(
          (error: { stdout: string; stderr: string }) => error.stdout + error.stderr,
        );
        return accept(output);
      },
    );
    return output;
  }

  beforeAll(async () => {
    build = await BuildEngine.start();
    // Compose names the project, and therefore the containers, after the directory.
    folder = join(await mkdtemp(join(tmpdir(), 'portolan-manual-')), 'tutorial');
    await mkdir(folder);
    tutorial = await readPage('docs/tutorial.md');
    await onHost(commandsOf(tutorial)[0]!, repository);
  }, slowStepMs);

  afterAll(async () => {
    await build?.engine.close();
    if (folder !== undefined) await rm(join(folder, '..'), { recursive: true, force: true });
  });

  test(
    'the tutorial routes requests to the healthy replicas',
    async () => {
      const traefik = otherClient('traefik');
      if (traefik === undefined) throw new Error('Traefik is missing; run test/interop/support/install.sh');
      await importPrograms(build.engine, 'traefik:v3', {
        programs: [traefik.path],
        changes: ['ENTRYPOINT ["traefik"]'],
      });
      await writeFile(join(folder, 'compose.yaml'), withTestSocket(blockOf(tutorial, 'yaml')));

      // Each call of `next` returns the next command of the tutorial page.
      const commands = commandsOf(tutorial).slice(1).flatMap(linesOf);
      const next = (): string => commands.shift()!;
      const addresses = (count: number) => (output: string) => output.match(/^[\d.]+$/gm)?.length === count;
      const replicas = (count: number) => (output: string) =>
        linesOf(output).length === count && linesOf(output).every((line) => /^[\da-f]{12}$/.test(line));

      await onHost(next());
      await onHost(next());
      await waitForOutput(next(), (output) => output.match(/tutorial-web-\d.*passing/g)?.length === 2);
      await waitForOutput(next(), addresses(2));
      expect(JSON.parse(await onHost(next()))).toMatchObject([{ Service: { Port: 80 } }, { Service: { Port: 80 } }]);
      await waitForOutput(next(), replicas(2));

      await onHost(next());
      await waitForOutput(next(), addresses(1));
      const remaining = await waitForOutput(next(), replicas(1));
      expect(remaining).toBe(await onHost('docker exec tutorial-web-2 hostname'));
      await waitForOutput(next(), (output) => output.includes('404 Not Found'));

      await onHost(next());
      await onHost(next());
      await waitForOutput(next(), replicas(3));

      await onHost(next());
      expect(commands).toEqual([]);
    },
    slowStepMs,
  );

  describe('DNS on port 53', () => {
    let guide: string;
    /**
     * The address of the docker0 bridge. In a test engine it differs from the default 172.17.0.1 that the guide uses.
     */
    let gateway: string;

    beforeAll(async () => {
      gateway = await build.engine.docker('network', 'inspect', 'bridge', '-f', '{{(index .IPAM.Config 0).Gateway}}');
      // The guide's upstream DNS server is replaced, so that no DNS query leaves the test's network namespace.
      guide = (await readPage('docs/guides/dns-port-53.md'))
        .replaceAll('192.0.2.53', '127.0.0.1:1')
        .replaceAll('172.17.0.1', gateway);
      await build.engine.run('--name=shop', '--publish=8081:80', '--label=SERVICE_NAME=shop', 'acme/one');
      await build.engine.docker('network', 'create', 'other');
    });

    /** Expects that the agent has no privileges, and that containers can reach a service by its name. */
    async function expectUnprivilegedDns(): Promise<void> {
      const lookup = commandsOf(guide)[2]!;
      await waitForOutput(lookup, (output) => /Name:\s+consul\.service\.consul/.test(output));
      for (const network of ['bridge', 'other']) {
        const request = `docker run --rm --network ${network} --dns ${gateway} busybox:1.36 wget -qO- shop.service.consul:8081/health`;
        await waitForOutput(request, (output) => output === 'well\n');
      }
      expect(await onHost(`dig @${gateway} +tcp shop.service.consul SRV +short`)).toContain(' 8081 ');
      const status = await onHost('docker exec portolan cat /proc/1/status');
      expect(status).toMatch(/^Uid:\t8500\t/m);
      expect(status).toMatch(/^CapBnd:\t0+$/m);
    }

    test("the guide's container command serves DNS on port 53 without privileges", async () => {
      await onHost(commandsOf(guide)[0]!);
      try {
        await expectUnprivilegedDns();
      } finally {
        await onHost('docker rm -f portolan && docker volume rm portolan');
      }
    });

    test("the README's command serves DNS on port 53 on the host network after the sysctl change", async () => {
      await writeFile(join(folder, 'dns.hcl'), blockOf(guide, 'hcl'), { mode: 0o644 });
      await onHost(commandsOf(guide)[1]!);
      const command = /^docker run -d --name portolan [^`]*/m.exec(await readPage('README.md'))![0];
      await onHost(command.replace('docker run', `docker run -v ${folder}/dns.hcl:/portolan/config/dns.hcl:ro`));
      await expectUnprivilegedDns();
    });
  });
});
