// Tests container DNS with the resolvers of glibc, musl and nginx on one host: short names, and a restart of the agent.
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { waitUntil } from '../helpers/wait.ts';
import { DnsHost } from './container-dns/dns-host.ts';
import { buildLookupPrograms, libraries } from './container-dns/lookup-programs.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { nginxCommand, withPrograms } from '../helpers/engine/images/busybox-images.ts';
import { findNewerNginx } from '../helpers/programs/newer-nginx.ts';
import { exampleAddress } from './support/router.ts';

const timeout = 300_000;
const poll = { timeout: 60_000 };
const skipReason = engineSkipReason({ kind: 'docker-28' });
const projects = ['shop', 'blog'] as const;
const proxyConfiguration = join(import.meta.dirname, '../../compose/shop/proxy.conf');

const inProject = (project: string, service: string): string[] => [
  `--label=com.docker.compose.project=${project}`,
  `--label=com.docker.compose.service=${service}`,
  '--label=com.docker.compose.oneoff=False',
];

/** Starts a project's service `db`. It is on the default network, so the engine's own resolver does not know it. */
function startDb({ engine }: DnsHost, project: string): Promise<string> {
  const labels = [...inProject(project, 'db'), '--label=SERVICE_CLUSTER_PORTS=80'];
  return engine.run(`--name=${project}-db-1`, ...labels, 'acme/plain', 'serve', project, '80');
}

describe.skipIf(skipReason !== undefined).each([
  ['Docker 28 or later', 'docker-28'],
  ["the system's Docker", 'system'],
] as const)('container DNS on %s', { timeout }, (_, kind) => {
  let host: DnsHost;
  /** The virtual address of each project's `db`. */
  const addresses: Record<string, string> = {};

  const docker = (...args: string[]): Promise<string> => host.engine.docker(...args);
  /** Returns the last arguments of `docker run` for a container that has the programs /lookup/glibc and /lookup/musl. */
  const caller = (): string[] => [`--dns=${host.gateway}`, `--volume=${host.directory}:/lookup:ro`, ...withPrograms];
  const lookUp = (container: string, library: string, name: string): Promise<string> =>
    docker('exec', container, `/lookup/${library}`, name);

  beforeAll(async () => {
    host = await DnsHost.create(kind);
    buildLookupPrograms(host.directory);
    await docker('network', 'create', '--subnet=10.250.0.0/24', 'shared');
    await host.startAgent();
    const nginx = nginxCommand('resolver 127.0.0.11; location / { set $name db; proxy_pass http://$name; }');
    const starts = projects.map(async (project) => {
      await startDb(host, project);
      await host.engine.run(
        `--name=${project}`,
        '--network=shared',
        ...inProject(project, 'web'),
        ...caller(),
        'sh',
        '-c',
        nginx,
      );
      const fetchDb = (): Promise<string> => docker('exec', project, 'wget', '-qO-', 'http://db/').catch(String);
      await waitUntil(
        () => `the short name of ${project}\n${host.log}`,
        async () => (await fetchDb()) === `${project}:80`,
        poll.timeout,
      );
      addresses[project] = await lookUp(project, 'glibc', 'db');
    });
    await Promise.all(starts);
  }, timeout);

  afterAll(() => host?.close(), timeout);

  test.each(projects)('on a shared network, glibc, musl and nginx reach the db of the project %s', async (project) => {
    for (const library of libraries) {
      expect(await lookUp(project, library, 'db'), library).toBe(addresses[project]);
      expect(await lookUp(project, library, 'www.example.org'), library).toBe(exampleAddress);
    }
    expect(await docker('exec', project, 'wget', '-qO-', 'http://127.0.0.1/')).toBe(`${project}:80`);
  });

  const networks: [string, string[]][] = [
    ['shared', ['--network=shared', '--ip=10.250.0.200']],
    ['default', []],
  ];
  test.each(networks)(
    "on the %s network, a container's first lookup uses its own project at a reused address",
    async (_name, network) => {
      const firstLookup = (library: string, labels: readonly string[]): Promise<string> =>
        docker('run', '--rm', ...network, ...labels, ...caller(), `/lookup/${library}`, 'db');
      expect(await firstLookup('glibc', inProject('shop', 'job'))).toBe(addresses['shop']);
      expect(await firstLookup('musl', inProject('blog', 'job'))).toBe(addresses['blog']);
      expect(await firstLookup('musl', [])).toMatch(/^error/);
      expect(await firstLookup('glibc', inProject('wiki', 'job'))).toMatch(/^error/);
    },
  );

  test('the proxy of compose/shop starts before its upstream exists, and loses no request without the agent', async () => {
    const nginx = findNewerNginx();
    const main = 'user root root; daemon off; pid /tmp/pid; events {} http { access_log off; include /proxy.conf; }';
    const mounts = [`--volume=${nginx}:${nginx}:ro`, `--volume=${proxyConfiguration}:/proxy.conf:ro`];
    const options = [
      '--network=shared',
      '--tmpfs=/var/lib/nginx',
      ...inProject('shop', 'proxy'),
      ...mounts,
      ...caller(),
    ];
    const script = 'echo "$1" >/tmp/nginx.conf; exec "$0/nginx" -e stderr -c /tmp/nginx.conf';
    const proxy = await host.engine.run(...options, 'sh', '-c', script, nginx, main);
    const request = (): Promise<string> => docker('exec', proxy, 'curl', '-sS', 'http://127.0.0.1/').catch(String);
    await expect.poll(request, poll).toContain('502 Bad Gateway');
    const labels = [...inProject('shop', 'web'), '--label=SERVICE_CLUSTER_PORTS=80'];
    await host.engine.run('--name=shop-web-1', ...labels, 'acme/plain', 'serve', 'web', '80');
    await expect.poll(request, poll).toBe('web:80');

    await host.end('SIGTERM');
    onTestFinished(() => host.startAgent(), timeout);
    const responses = new Set<string>();
    const earlierLog = await host.engine.api.logs(proxy);
    let log = '';
    const hasFailedLookup = async (): Promise<boolean> => {
      responses.add(await request());
      log = (await host.engine.api.logs(proxy)).slice(earlierLog.length);
      // Without the agent, Docker 20.10 sends no response instead of SERVFAIL.
      return log.includes('(2: Server failure)') || (kind === 'system' && log.includes('(110: Operation timed out)'));
    };
    await waitUntil(() => `a failed lookup in this log:\n${log}`, hasFailedLookup, poll.timeout);
    expect(responses.add(await request())).toEqual(new Set(['web:80']));
  });

  test('a restart of the agent fails no lookup of glibc', async () => {
    const expected = { db: addresses['shop'], 'www.example.org': exampleAddress };
    const full = { 'shop-db.virtual.consul': await lookUp('shop', 'glibc', 'shop-db.virtual.consul') };
    const service = { 'consul.service.consul': host.engine.hostAddress };
    const names = Object.entries({ ...expected, ...full, ...service });
    const script = `${names.map(([name]) => `/lookup/glibc ${name} 500 & echo $! >>/tmp/loops;`).join(' ')} wait`;
    // The default of two attempts would make the result depend on how quickly this machine starts the agent.
    const options = ['--dns-option=attempts:5', ...inProject('shop', 'job'), ...caller(), 'sh', '-c', script];
    const callers = await Promise.all(
      ['shared', 'bridge'].map((name) => host.engine.run(`--network=${name}`, ...options)),
    );
    const results = async (id: string): Promise<string[]> => (await docker('logs', id)).split('\n');
    for (const id of callers) await expect.poll(() => results(id), poll).toContain(exampleAddress);

    await host.end('SIGTERM');
    await pause(1000);
    await host.startAgent();
    for (const id of callers) {
      // The loops are suspended, so that the lookups that they have started can finish.
      await docker('exec', id, 'sh', '-c', 'kill -STOP $(cat /tmp/loops)');
      await expect.poll(async () => (await host.engine.top(id)).length, poll).toBe(names.length + 1);
      expect(new Set(await results(id))).toEqual(new Set(names.map(([, address]) => address)));
    }
  });
});

test.skipIf(engineSkipReason({ kind: 'podman-5' }) !== undefined)(
  "the agent reports that Podman's resolver hides the caller of a short name",
  { timeout },
  async () => {
    const host = await DnsHost.create('podman-5');
    onTestFinished(() => host.close(), timeout);
    await startDb(host, 'shop');
    await host.startAgent();
    await host.engine.podman('network', 'create', '--subnet=10.250.0.0/24', 'app');
    const startCaller = (...network: string[]): Promise<string> =>
      host.engine.run(...network, `--dns=${host.gateway}`, ...inProject('shop', 'web'), 'acme/plain');
    const lookUp = (id: string): Promise<string> =>
      host.engine.docker('exec', id, 'nslookup', '-type=a', 'db.').catch(String);
    const [direct, forwarded] = [await startCaller(), await startCaller('--network=app')];

    await expect.poll(() => lookUp(direct), poll).toMatch(/Address: 198\.1[89]\./);
    expect(await lookUp(forwarded)).not.toMatch(/198\.1[89]\./);
    await expect.poll(() => host.problems(), poll).toContainEqual(expect.objectContaining({ subject: 'short-names' }));
  },
);
