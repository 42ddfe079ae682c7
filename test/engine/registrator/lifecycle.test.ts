// Tests restart loops, stop signals, drains and the commands for deployment scripts on a real engine. The tests share
// the engine and run concurrently, so each uses its own container names, service names and ports.
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, test } from 'vitest';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { engineSkipReason, startEngine } from '../../helpers/engine/dockerd.ts';
import { bundle, hostName, RegistratorFixture } from '../support/registrator-fixture.ts';
import { consulPath, RegistratorProcess } from '../support/registrator-process.ts';

const skip = engineSkipReason({ own: true }) !== undefined;
const consul = skip ? undefined : consulPath();
const ports = { builtIn: 21_730, consul: 21_732, twoDaemons: 21_734 };
/** The time limit of one wait on a busy machine, in ms. It is far below the five minutes of the restart loop window. */
const limitMs = 60_000;

let fixture: RegistratorFixture;

const docker = (...args: string[]): Promise<string> => fixture.engine.docker(...args);
const idOf = (container: string): string => `${hostName}:${container}:80`;
const until = <T>(what: string, read: () => Promise<T | false | undefined>): Promise<T> =>
  waitUntil(() => `${what}\n${fixture.agent.log.slice(-3000)}`, read, limitMs);
const untilInDns = (service: string, count: number): Promise<unknown> =>
  until(`${count} instances of ${service}`, async () => (await fixture.inDns(service)).length === count);
const checksOf = async (agent: AgentProcess): Promise<Record<string, HealthCheck>> =>
  (await agent.get('/v1/agent/checks')).json as Record<string, HealthCheck>;
const untilState = (container: string, text: string, agent = fixture.agent): Promise<unknown> =>
  until(`the state "${text}" of ${container}`, async () =>
    (await checksOf(agent))[`service:${idOf(container)}:container`]?.Output.includes(text),
  );

/** Starts a web server that ignores SIGTERM and SIGINT, because it runs as PID 1. */
const runServer = (name: string, service: string, ...options: string[]): Promise<unknown> =>
  fixture.run(
    name,
    '-p',
    '80',
    '-l',
    `SERVICE_NAME=${service}`,
    '-l',
    'SERVICE_CHECK_HTTP=/health',
    ...options,
    'acme/one',
  );

function cli(command: string, port = ports.builtIn): Promise<{ code: number; stdout: string; stderr: string }> {
  const [name, ...args] = command.split(' ');
  const argv = [bundle, name!, `-http-addr=${fixture.engine.hostAddress}:${port}`, ...args];
  return new Promise((resolve) => {
    execFile(process.execPath, argv, (error, stdout, stderr) =>
      resolve({ code: Number(error?.code ?? 0), stdout, stderr }),
    );
  });
}

function otherAgent(
  http: number,
  options: Pick<ConstructorParameters<typeof AgentProcess>[0], 'args' | 'program'>,
): AgentProcess {
  const { hostAddress: address, netns } = fixture.engine;
  return new AgentProcess({ ports: { http, dns: http + 1 }, address, netns, ...options });
}

describe.skipIf(skip).concurrent('container lifecycle', { timeout: 4 * limitMs }, () => {
  beforeAll(async () => {
    fixture = await RegistratorFixture.start({ http: ports.builtIn, dns: ports.builtIn + 1 }, 'keep_critical = "10m"');
  });
  afterAll(() => fixture?.close());

  test('a container that crashed during startup enters DNS when it runs', async ({ expect }) => {
    // The file survives the restarts, so the sixth run is the first that serves.
    const script =
      'echo >>/tmp/runs; n=0; while read -r _; do n=$((n+1)); done </tmp/runs; [ $n -gt 5 ] && exec httpd -f -h /www';
    const labels = ['-l', 'SERVICE_NAME=boot', '-l', 'SERVICE_CHECK_HTTP=/health'];
    await fixture.run('boot', '--restart=unless-stopped', '-p', '7100:80', ...labels, 'acme/one', 'sh', '-c', script);
    await untilInDns('boot', 1);
    expect(await docker('inspect', '-f', '{{.RestartCount}}', 'boot')).toBe('5');
  });

  test('a stopping instance leaves DNS only while another one is not stopping', async ({ expect }) => {
    await Promise.all(['shop-1', 'shop-2'].map((name) => runServer(name, 'shop', '--stop-timeout=600')));
    await untilInDns('shop', 2);
    await docker('kill', '-s', 'TERM', 'shop-1');
    await untilInDns('shop', 1);
    await docker('kill', '-s', 'TERM', 'shop-2');
    await untilInDns('shop', 2);
    expect((await cli('wait -timeout=0s shop')).stderr).toContain('the container is stopping');
    expect(await cli('drain -wait=0s shop-1 shop-2')).toMatchObject({ code: 0 });
    await untilInDns('shop', 0);
  });

  test('a survived SIGINT is forgotten, and the command that ps names clears a SIGTERM', async ({ expect }) => {
    await Promise.all(['tty-1', 'tty-2', 'tty-3'].map((name) => runServer(name, 'tty', '--stop-timeout=600')));
    await untilInDns('tty', 3);
    await docker('kill', '-s', 'INT', 'tty-1');
    await untilState('tty-1', 'signal 2');
    await docker('kill', '-s', 'TERM', 'tty-2');
    await untilState('tty-2', 'signal 15');
    const [, command = ''] =
      /"portolan (drain[^"]*)"/.exec((await cli('ps tty-2')).stdout.replaceAll(/\s+/g, ' ')) ?? [];
    expect(await cli(command)).toMatchObject({ code: 0, stdout: expect.stringContaining('cleared the state') });
    await untilInDns('tty', 3);
    expect(await cli('wait -container=tty-1 -container=tty-2')).toMatchObject({ code: 0 });
  });

  test('a restarted container does not inherit the check result of its previous run', async ({ expect }) => {
    const script = '[ -e /tmp/ran ] && exec sleep 1000; touch /tmp/ran; exec httpd -f -h /www';
    const labels = ['SERVICE_NAME=once', 'SERVICE_CHECK_HTTP=/health', 'SERVICE_CHECK_INTERVAL=24h'].flatMap(
      (label) => ['-l', label],
    );
    await fixture.run('once', '-p', '7101:80', ...labels, 'acme/one', 'sh', '-c', script);
    await untilInDns('once', 1);
    await docker('restart', '-t', '0', 'once');
    await until('a result of the new run', async () => {
      const checks = await fixture.checks(idOf('once'));
      return checks.length === 1 && checks[0]!.status === 'critical' && checks[0]!.output !== '';
    });
    const { code, stderr } = await cli('wait -timeout=1s -container=once');
    expect([code, stderr]).toEqual([1, expect.stringMatching(/^Timed out after 1s: .* is critical: /)]);
  });

  test('ps warns about a Traefik route whose service has no check', async ({ expect }) => {
    const route = (name: string): string[] => [
      '-l',
      `SERVICE_TAGS=traefik.enable=true,traefik.http.routers.${name}.rule=Host(\`${name}\`)`,
    ];
    const unchecked = ['-p', '80', '-l', 'SERVICE_NAME=bare', '-l', 'SERVICE_CHECK_TCP=false'];
    await fixture.run('bare', ...unchecked, ...route('bare'), 'acme/one');
    await runServer('probed', 'probed', ...route('probed'));
    await Promise.all([untilInDns('bare', 1), untilInDns('probed', 1)]);
    const details = async (name: string): Promise<string> => (await cli(`ps ${name}`)).stdout.replaceAll(/\s+/g, ' ');
    expect(await details('bare')).toContain('has no check');
    expect(await details('probed')).toMatch(/^(?!.*has no check).*probed/);
  });

  test('wait and drain -min-healthy make a deployment script', async ({ expect }) => {
    await runServer('api-1', 'api');
    expect(await cli('wait api')).toMatchObject({ code: 0 });
    const refused = await cli('drain -wait=0s -min-healthy=1 api-1');
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('has 0 other healthy instances')]);
    expect(await fixture.inDns('api')).toHaveLength(1);
    const waiting = cli('wait -container=api-2');
    await runServer('api-2', 'api');
    expect(await waiting).toMatchObject({ code: 0 });
    expect(await cli('drain -wait=0s -min-healthy=1 api-1')).toMatchObject({ code: 0 });
    await untilInDns('api', 1);
    await cli('maint -enable -service=api-1 -reason=disk');
    expect((await checksOf(fixture.agent))[`_service_maintenance:${idOf('api-1')}`]?.Notes).toMatch(
      /^disk\nDrained with /,
    );
  });

  test('a drain and a stop signal cover the containers that share the network', async ({ expect }) => {
    await fixture.run('vpn', '-p', '7102:80', '--stop-timeout=600', '-l', 'SERVICE_IGNORE=yes', 'acme/plain');
    await fixture.run('behind', '--network=container:vpn', '-l', 'SERVICE_NAME=behind', 'acme/one');
    await untilInDns('behind', 1);
    expect(await cli('drain -wait=0s vpn')).toMatchObject({ code: 0, stdout: expect.stringContaining(idOf('behind')) });
    await untilInDns('behind', 0);
    await cli('drain -undo vpn');
    await runServer('beside', 'behind');
    await untilInDns('behind', 2);
    await docker('kill', '-s', 'TERM', 'vpn');
    await untilInDns('behind', 1);
  });

  test('a command check runs once for all ports of a container', async ({ expect }) => {
    const check = ['-l', 'SERVICE_CHECK_DOCKER=true; sleep 0.5', '-l', 'SERVICE_NAME=ftp'];
    // The container listens on nothing.
    check.push('-l', 'SERVICE_CHECK_TCP=false');
    await fixture.run('ftp', '--pids-limit=16', '-p', '7200-7220:7200-7220', ...check, 'acme/plain');
    const results = await until('the first results', async () => {
      const checks = Object.values(await checksOf(fixture.agent)).filter(({ ServiceName }) =>
        ServiceName.startsWith('ftp-'),
      );
      return (
        checks.length === 21 && checks.every(({ Status, Output }) => Status === 'passing' || Output !== '') && checks
      );
    });
    expect(results.filter(({ Status }) => Status !== 'passing')).toEqual([]);
  });

  test('ps marks label mistakes, but neither private ports nor Compose services with one image', async ({ expect }) => {
    const compose = (service: string): string[] => [
      '-l',
      'com.docker.compose.project=air',
      '-l',
      `com.docker.compose.service=${service}`,
    ];
    await Promise.all([
      fixture.run('typo', '-p', '7103:80', '-l', 'SERVICE_7103_NAME=admin', 'acme/one'),
      fixture.run('private', '-p', '7104:80', '-l', 'SERVICE_NAME=private', 'acme/two'),
      ...['flower', 'scheduler'].map((name) => fixture.run(name, '-p', '80', ...compose(name), 'acme/one')),
    ]);
    await Promise.all([
      untilInDns('one', 1),
      untilInDns('air-flower', 1),
      untilInDns('air-scheduler', 1),
      untilInDns('private', 1),
    ]);
    const { stdout } = await cli('ps');
    expect(stdout).toMatch(/typo .*\n.*warning: label SERVICE_7103_NAME: 7103 is the host port/);
    const flower = (await cli('ps flower')).stdout;
    expect(flower).toContain('air-flower');
    expect(flower).not.toMatch(/warning|share/);
    expect(stdout).not.toContain('443/tcp');
    expect(await cli('ps private')).toMatchObject({ code: 0 });
  });

  test.skipIf(consul === undefined)(
    'with a Consul agent, maintenance survives a registration, and the last instance stays',
    async ({ expect }) => {
      const agent = otherAgent(ports.consul, { program: consul! });
      await agent.start();
      const { hostAddress, host } = fixture.engine;
      const flags = [`-hostname=${hostName}`, `-advertise=${hostAddress}`, '-include=legacy'];
      const registrator = new RegistratorProcess([...flags, `consul://${hostAddress}:${ports.consul}`], {
        DOCKER_HOST: host,
      });
      const reason = async (): Promise<string | undefined> =>
        (await checksOf(agent))[`_service_maintenance:${idOf('legacy')}`]?.Notes;
      try {
        await runServer('legacy', 'legacy', '--stop-timeout=600', '-l', 'SERVICE_CHECK_INTERVAL=1s');
        expect(await cli('wait -container=legacy', ports.consul)).toMatchObject({ code: 0 });
        await cli('drain -wait=0s legacy', ports.consul);
        await docker('pause', 'legacy');
        await untilState('legacy', 'paused', agent);
        await docker('unpause', 'legacy');
        await docker('kill', '-s', 'TERM', 'legacy');
        await untilState('legacy', 'stays discoverable', agent);
        expect(await reason()).toContain('Drained with');
        await cli('maint -enable -service=legacy -reason=disk', ports.consul);
        expect(await reason()).toBe('disk');
        await cli('maint -disable -service=legacy', ports.consul);
        await cli('drain -undo legacy', ports.consul);
        expect(await cli('wait legacy', ports.consul)).toMatchObject({ code: 0 });
      } finally {
        await registrator.end('SIGKILL');
        await agent.close();
      }
    },
  );

  test('two daemons with the same engine ID keep their own services', async ({ expect }) => {
    const clone = await startEngine({ own: true });
    const hosts = JSON.stringify([fixture.engine.host, clone.host]);
    const block = `registrator { docker_hosts = ${hosts} include = ["twin"] resync = "1s" }`;
    const agent = otherAgent(ports.twoDaemons, { args: [`-advertise=${fixture.engine.hostAddress}`, `-hcl=${block}`] });
    try {
      const id = await docker('info', '-f', '{{.ID}}');
      // Daemons before Docker 23 read their ID from /etc/docker/key.json, so they already share it.
      if ((await clone.docker('info', '-f', '{{.ID}}')) !== id) {
        await writeFile(join(await clone.docker('info', '-f', '{{.DockerRootDir}}'), 'engine-id'), id);
        await clone.stopDaemon();
        await clone.startDaemon();
      }
      await Promise.all(
        [fixture.engine, clone].map((engine) =>
          engine.run('--name=twin', '-p', '80', '-l', 'SERVICE_NAME=twin', 'acme/one'),
        ),
      );
      await agent.start();
      const countServices = async (): Promise<number> =>
        Object.keys((await agent.get('/v1/agent/services')).json as object).length;
      await until('both services', async () => (await countServices()) === 2);
      expect(agent.log).toContain('has the same engine ID');
      expect(agent.log).not.toContain('deregistered');
    } finally {
      await agent.close();
      await clone.close();
    }
  });
});
