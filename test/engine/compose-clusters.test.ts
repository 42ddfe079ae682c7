// Starts the clusters in compose/ as their files describe, with Portolan servers and with real Consul servers. Tests
// membership, each server's catalog, and the failure and recovery of a leader.
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { outsideAccess, shellIn, shellOf } from '../helpers/outside-access/index.ts';
import { Lan } from './support/lan.ts';
import { pollCommand } from './support/poll-command.ts';
import { importPrograms, realConsul } from '../helpers/engine/images/program-image.ts';

const noEngine = engineSkipReason({ own: true }) ?? (await buildSkipReason());
const consul = noEngine === undefined ? await realConsul() : { reason: noEngine };
const consulImage = 'stand-in/consul';
const servers = ['server-1', 'server-2', 'server-3'] as const;
/** The time for a new three-server cluster to converge on a busy machine, in ms. */
const settleMs = 90_000;

/** The timeout of each test and of the setup on a busy machine, in ms. */
const limitMs = 240_000;

/** All clusters run on one engine, so that it needs the images only once. */
let build: BuildEngine;
let lan: Lan;

beforeAll(async () => {
  if (noEngine !== undefined) return;
  build = await BuildEngine.start({ agentImage: 'cached' });
  lan = await Lan.connect(build.engine);
  if ('binary' in consul) {
    await importPrograms(build.engine, consulImage, {
      programs: [consul.binary],
      changes: ['ENTRYPOINT ["consul"]', 'VOLUME /consul/data', 'EXPOSE 8300 8500 8600/udp'],
    });
  }
}, limitMs);

afterAll(async () => {
  await build?.engine.close();
  await lan?.close();
});

const plain = { folder: 'cluster', files: 'compose.yaml', program: 'portolan', skip: noEngine !== undefined };
const secure = { ...plain, files: 'compose.yaml:secure.yaml' };
const withConsul = { folder: 'consul-servers', files: 'compose.yaml', program: 'consul', skip: 'reason' in consul };

describe.each([plain, withConsul])('compose/$folder with $files', (variant) => describeCluster(variant, []));

describe.each([plain, secure, withConsul])('compose/$folder with $files and --build', { tags: 'release' }, (variant) =>
  describeCluster(variant, ['--build']),
);

function describeCluster({ folder, files, program, skip }: typeof plain, buildOptions: readonly string[]): void {
  const isSecure = files.includes('secure');
  describe.skipIf(skip)('after startup', { timeout: limitMs }, () => {
    let environment: Readonly<Record<string, string>>;
    let firstResponse: string;
    let token = '';

    const compose = (...args: string[]): Promise<string> =>
      build.cli(['compose', '--progress', 'quiet', ...args], {
        cwd: join(repository, 'compose', folder),
        env: environment,
      });
    const inside = (service: string, ...command: string[]): Promise<string> =>
      build.engine.api.exec(`${folder}-${service}-1`, command, [`CONSUL_HTTP_TOKEN=${token}`]);

    beforeAll(async () => {
      environment = {
        DOCKER_SOCKET_DIR: build.socketDir,
        CONSUL_IMAGE: consulImage,
        COMPOSE_FILE: files,
      };
      // Run the commands from the Compose file's header comment with no delay between them, as a user who pastes them
      // would.
      await compose('up', '-d', ...buildOptions, '--wait');
      await inside('client', 'portolan', 'wait', 'shop');
      firstResponse = await inside('stock', 'wget', '-q', '-O', '-', 'http://shop.service.consul:8080/').catch(String);
      if (isSecure) token = (await compose('run', '--rm', '-T', 'init', 'cat', '/secrets/admin.token')).trim();
    }, limitMs);

    afterAll(async () => {
      // The next cluster needs an empty engine, even if a test has failed or was not selected.
      await compose('down', '-v', '-t', '0').catch(() => undefined);
    });

    /** Waits until a command's output satisfies `good`. On timeout, the error includes the last output. */
    async function waitForOutput(
      what: string,
      runCommand: () => Promise<string>,
      good: (output: string) => boolean,
    ): Promise<string> {
      let last = '';
      await pollCommand(
        () => `${what}\n${last}`,
        async () => {
          last = await runCommand().catch((error: unknown) => (error as Error).message);
          return good(last);
        },
        settleMs,
      );
      return last;
    }

    /** Returns the Raft role of each server, as reported by the given server. */
    const peers = async (server: string): Promise<Readonly<Record<string, string>>> => {
      const table = await inside(server, program, 'operator', 'raft', 'list-peers');
      const rows = table.split('\n').map((row) => row.trim().split(/ +/));
      return Object.fromEntries(
        rows.filter(([name = '']) => name.startsWith('server-')).map((row) => [row[0]!, row[3]!]),
      );
    };
    /**
     * Waits until the cluster has one leader and two followers, and returns the roles. A busy machine can cause an
     * election at any time.
     */
    async function waitForLeader(): Promise<Readonly<Record<string, string>>> {
      let roles: Readonly<Record<string, string>> = {};
      await waitForOutput(
        'one leader and two followers',
        async () => {
          roles = await peers('server-1');
          return Object.values(roles).sort().join();
        },
        (output) => output === 'follower,follower,leader',
      );
      return roles;
    }
    const passing = (service: string): Promise<string> =>
      inside('stock', 'wget', '-q', '-O', '-', `http://client:8500/v1/health/service/${service}?passing`);
    const one = (output: string): boolean => output.startsWith('[{') && (JSON.parse(output) as unknown[]).length === 1;

    test('the shop service resolves as soon as "wait" has returned', () => {
      expect(firstResponse).toBe('the shop is open');
    });

    test('a write without a token is denied only in the secure variant', async () => {
      const write = compose('exec', '-T', 'client', 'portolan', 'kv', 'put', 'a', 'b').catch(String);
      expect(await write).toContain(isSecure ? 'Permission denied' : 'Success');
    });

    test('an unrelated container and another host have no access', async () => {
      const { engine } = build;
      expect(await outsideAccess(shellOf(engine), shellIn(lan.otherHost), engine.hostAddress)).toEqual([]);
    });

    test("a command in the client agent's container can write and read files in its data directory", async () => {
      await waitForLeader();
      await inside('client', 'portolan', 'snapshot', 'save', '/portolan/data/backup.snap');
      expect(await inside('client', 'cat', '/portolan/data/node-id')).toMatch(/^[\da-f-]{36}$/);
    });

    test('the cluster has one leader, two followers and a client agent', async () => {
      await waitForLeader();
      const members = await waitForOutput(
        'four members alive',
        () => inside('client', 'portolan', 'members'),
        (output) => output.match(/ alive /g)?.length === 4,
      );
      expect(members).toMatch(/^client +172\.30\.8[67]\.2:8301 +alive +client /m);
    });

    test.each([
      ['shop', 8080, 'the shop is open'],
      ['stock', 8081, '7 crates of oranges'],
    ])('%s resolves by name, is passing and is reachable', async (service, port, page) => {
      await waitForOutput(`${service} passing`, () => passing(service), one);
      expect(await inside('stock', 'wget', '-q', '-O', '-', `http://${service}.service.consul:${port}/`)).toBe(page);
    });

    if (!isSecure)
      test('ps suggests the address at which DNS listens', async () => {
        await waitForOutput('stock passing', () => passing('stock'), one);
        expect(await inside('client', 'portolan', 'ps')).toMatch(/Query: dig @172\.30\.8[67]\.2 /);
      });

    test.each(servers)('%s lists exactly the expected services', async (server) => {
      const listed = await inside(server, program, 'catalog', 'services');
      expect(listed.split('\n').sort()).toEqual(['consul', 'shop', 'stock']);
    });

    test.each(program === 'portolan' ? ['client', 'server-1'] : ['client'])(
      'doctor finds no problem in %s',
      async (service) => {
        const doctor = (): Promise<string> => inside(service, 'portolan', 'doctor', '-metadata=never', '-verbose');
        // A new server needs a few seconds to become a voter.
        const report = await waitForOutput('the verdict', doctor, (output) => output.startsWith('No problems found.'));
        expect(report).toMatch(service === 'client' ? /Role +client agent,/ : /Role +server,/);
      },
    );

    test('the client agent serves the web UI', async () => {
      expect(await inside('stock', 'wget', '-q', '-O', '-', 'http://client:8500/ui/')).toContain('<html');
    });

    test('ps and doctor say that a container on the default bridge must join the network', async () => {
      const { engine } = build;
      const labels = ['NAME=blog', 'CHECK_HTTP=/', 'CHECK_INTERVAL=1s'].map((label) => `--label=SERVICE_${label}`);
      const server = ['busybox:1.36', 'sh', '-c', 'echo blog >/tmp/index.html; exec httpd -f -p 8080 -h /tmp'];
      await engine.docker('run', '-d', '--name=blog', '-p', '8080:8080', ...labels, ...server);
      onTestFinished(async () => {
        await engine.docker('rm', '-f', 'blog');
      });
      for (const command of ['ps', 'doctor']) {
        const output = await inside('client', 'sh', '-c', `portolan ${command} blog 2>&1 || true`);
        expect(output.replaceAll(/\s+/g, ' ')).toContain('sees only the containers on its own networks');
      }
      await engine.docker('network', 'connect', `${folder}_cluster`, 'blog');
      await waitForOutput('blog passing', () => passing('blog'), one);
    });

    // The secure variant has the same servers and client agent as the plain one, so it covers both.
    if (isSecure || program === 'consul')
      test('a killed leader is replaced and rejoins, and services stay discoverable throughout', async () => {
        const before = await waitForLeader();
        const leader = servers.find((server) => before[server] === 'leader')!;
        const [other] = servers.filter((server) => server !== leader);
        await compose('kill', leader);
        // DNS must keep working while the leader is down, through the client agent and the remaining servers.
        expect(await inside('stock', 'wget', '-q', '-O', '-', 'http://shop.service.consul:8080/')).toBe(
          'the shop is open',
        );
        await waitForOutput(
          'another leader',
          async () => JSON.stringify(await peers(other!)),
          (output) => output.includes('"leader"') && !output.includes(`"${leader}":"leader"`),
        );
        await waitForOutput('the shop passing', () => passing('shop'), one);

        await inside('shop', 'mv', '/www/index.html', '/www/closed.html');
        await waitForOutput(
          'the shop service to be critical',
          () => passing('shop'),
          (output) => output === '[]',
        );
        await inside('shop', 'mv', '/www/closed.html', '/www/index.html');
        await waitForOutput('the shop passing', () => passing('shop'), one);

        await compose('start', leader);
        await waitForOutput(
          `${leader} alive and a follower`,
          async () => `${await inside(other!, program, 'members')}\n${JSON.stringify(await peers(other!))}`,
          (output) => new RegExp(`^${leader} .* alive `, 'm').test(output) && output.includes(`"${leader}":"follower"`),
        );
      });

    test('compose down leaves no containers or volumes', async () => {
      await compose('down', '-v', '-t', '1');
      expect(await build.engine.docker('ps', '-aq')).toBe('');
      expect(await build.engine.docker('volume', 'ls', '-q')).toBe('');
    });
  });
}
