// Follows the guide to DNS on port 53 with a real engine. The commands and options are read from the page.
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { commandBlocks } from '../helpers/manual-blocks.mjs';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { dockerConfigDir, engineEnv } from '../helpers/engine/engine-programs.ts';
import { pollCommand } from './support/poll-command.ts';

const run = promisify(execFile);
const skip = (engineSkipReason({ own: true }) ?? (await buildSkipReason())) !== undefined;
/** The timeout of a step that builds an image, in ms. */
const slowStepMs = 300_000;

const readPage = (path: string): Promise<string> => readFile(join(repository, path), 'utf8');
const commandsOf = (page: string): string[] => commandBlocks(page).map(({ code }) => code.trim());
const blockOf = (page: string, language: string): string =>
  new RegExp(`\`\`\`${language}\n([^]*?)\`\`\``).exec(page)![1]!;

describe.skipIf(skip)('the manual', () => {
  let build: BuildEngine;
  let folder: string;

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
    build = await BuildEngine.start({ agentImage: 'cached' });
    folder = await mkdtemp(join(tmpdir(), 'portolan-manual-'));
  }, slowStepMs);

  afterAll(async () => {
    await build?.engine.close();
    if (folder !== undefined) await rm(folder, { recursive: true, force: true });
  });

  describe('DNS on port 53', () => {
    let guide: string;
    /**
     * The address of the docker0 bridge. In a test engine it differs from the default 172.17.0.1 that the guide uses.
     */
    let gateway: string;

    beforeAll(async () => {
      gateway = await build.engine.docker('network', 'inspect', 'bridge', '-f', '{{(index .IPAM.Config 0).Gateway}}');
      // The guide's upstream DNS server is replaced, so that no DNS query leaves the test's network namespace.
      guide = (await readPage('docs/guides/dns.md'))
        .split('\n## Serve port 53 from the agent\n')[1]!
        .replaceAll('192.0.2.53', '127.0.0.1:1')
        .replaceAll('172.17.0.1', gateway);
      await build.engine.run('--name=shop', '--publish=8081:80', '--label=SERVICE_NAME=shop', 'acme/one');
      await build.engine.docker('network', 'create', 'other');
    });

    /** Expects that the agent has no privileges, and that containers can reach a service by its name. */
    async function expectUnprivilegedDns(): Promise<void> {
      const lookup = commandsOf(guide)[1]!;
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

    /** Runs an agent without capabilities, as the installation page describes. */
    async function startAgent(options: string, flags = ''): Promise<void> {
      await onHost(`docker run -d --name portolan --read-only --cap-drop ALL --security-opt no-new-privileges \
        --group-add "$(stat -c %g /var/run/docker.sock)" -v /var/run:/host/run:ro -e DOCKER_HOST=unix:///host/run/docker.sock \
        ${options} portolan agent -server -bootstrap-expect=1 -bind=127.0.0.1 -registrator ${flags}`);
    }

    test('an agent on a bridge network serves DNS on port 53 without privileges', async () => {
      await startAgent(/`(-p [^`]*)`/.exec(guide)![1]!, /`(-hcl=[^`]*)`/.exec(guide)![1]);
      try {
        await expectUnprivilegedDns();
      } finally {
        await onHost('docker rm -fv portolan');
      }
    });

    test('an agent on the host network serves DNS on port 53 without privileges after the sysctl change', async () => {
      await writeFile(join(folder, 'dns.hcl'), blockOf(guide, 'hcl'), { mode: 0o644 });
      await onHost(commandsOf(guide)[0]!);
      await startAgent(`--network host ${/`(-v [^`]*)`/.exec(guide)![1]}`);
      await expectUnprivilegedDns();
    });
  });
});
