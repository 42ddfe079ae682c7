// Tests virtual addresses and container DNS on three Docker hosts whose agents are clients of a Consul 1.8.7 server.
import { type ChildProcess, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { sizeOf } from '../helpers/settings.ts';
import { Host } from './connect-by-name/host.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason } from '../helpers/engine/images/base-images.ts';
import { nginxCommand, withPrograms } from '../helpers/engine/images/busybox-images.ts';
import { realConsul } from '../helpers/engine/images/program-image.ts';
import { dnsmasq, exampleAddress, Router, runIn } from './support/router.ts';

const timeout = 600_000;
/** The options of a long wait. Each poll starts a process, which takes CPU time from the agents. */
const patiently = { timeout: 120_000, interval: 500 };
const replacements = sizeOf({ quick: 2, soak: 100 });
const consul = await realConsul();
const skipReason =
  engineSkipReason({ kind: 'docker-28' }) ??
  (await buildSkipReason()) ??
  ('reason' in consul ? consul.reason : undefined);
const refused = expect.stringContaining('Connection refused');

describe.skipIf(skipReason !== undefined)('connecting by name', { timeout }, () => {
  const router = new Router();
  const builds: BuildEngine[] = [];
  const directory = mkdtempSync(join(tmpdir(), 'portolan-by-name-'));
  const hosts = {} as Record<'docker-28' | 'docker-20' | 'no-proxy', Host>;
  let server: ChildProcess;

  const serve = (host: Host, container: string, service: string, ...options: readonly string[]): Promise<string> =>
    host.start(
      container,
      '-p',
      '80',
      '-l',
      `SERVICE_NAME=${service}`,
      ...options,
      'acme/plain',
      'serve',
      container,
      '80',
    );
  const problemsOf = async (host: Host): Promise<string> => JSON.stringify(await host.problems());

  beforeAll(async () => {
    const engines = [
      { kind: 'docker-28' },
      { kind: 'system' },
      { kind: 'docker-28', args: ['--userland-proxy=false'] },
    ] as const;
    // The engines start one after another, so that the agent's image is built only once.
    for (const options of engines) builds.push(await BuildEngine.start({ agentImage: 'cached', ...options }));
    await router.connect(builds.map(({ engine }) => engine));
    const settings = 'disable_update_check = true performance { raft_multiplier = 1 }';
    const flags = ['-server', '-bootstrap', `-bind=${router.address}`, `-data-dir=${directory}`, '-hcl', settings];
    server = router.spawn(router.netns, (consul as { binary: string }).binary, 'agent', ...flags);
    const starts = ['docker-28', 'docker-20', 'no-proxy'].map(async (name, at) => {
      const host = (hosts[name as keyof typeof hosts] = new Host(name, builds[at]!));
      await host.startAgent(router.address, [`-retry-join=${router.address}`, '-retry-interval=1s']);
      await host.docker('network', 'create', 'app');
      await serve(host, name, name, '--network=app');
      await host.start('same-network', '--network=app', 'acme/plain');
      await host.start('other-network', 'acme/plain');
    });
    await Promise.all(starts);
  }, timeout);

  afterAll(async () => {
    await router.close();
    await Promise.all(builds.map(({ engine }) => engine.close()));
    rmSync(directory, { recursive: true, force: true });
  }, timeout);

  test('psql and redis-cli reach their servers on other hosts by name and default port', async () => {
    const [version] = readdirSync('/usr/lib/postgresql');
    const bin = `/usr/lib/postgresql/${version}/bin`;
    const postgres = `${bin}/initdb -N -A trust --locale=C /data/db && echo 'host all all all trust' >>/data/db/pg_hba.conf && exec ${bin}/postgres -D /data/db -h '*' -k /data`;
    await hosts['docker-20'].start(
      'db',
      `--user=${execFileSync('id', ['-u', 'postgres'], { encoding: 'utf8' }).trim()}`,
      '-p',
      '5432',
      '-l',
      'SERVICE_NAME=db',
      '--tmpfs=/data:mode=1777',
      ...withPrograms,
      'sh',
      '-c',
      postgres,
    );
    await hosts['no-proxy'].start(
      'cache',
      '-p',
      '6379',
      '-l',
      'SERVICE_NAME=cache',
      ...withPrograms,
      'redis-server',
      '--protected-mode',
      'no',
    );
    const caller = hosts['docker-28'];
    await caller.start('tools', '--network=app', ...withPrograms);
    const exec = (...command: string[]) => expect.poll(() => caller.docker('exec', 'tools', ...command), patiently);
    await exec(`${bin}/psql`, '-h', 'db.virtual.consul', '-U', 'postgres', '-tAc', 'select 6 * 7').toBe('42');
    await exec('redis-cli', '-h', 'cache.virtual.consul', 'ping').toBe('PONG');
  });

  test.each(['docker-28', 'docker-20', 'no-proxy'] as const)(
    'every kind of caller on %s reaches local and remote instances',
    async (name) => {
      const host = hosts[name];
      for (const target of Object.keys(hosts)) {
        const address = await host.resolve(target);
        for (const caller of ['same-network', 'other-network', name]) {
          expect(await host.fetch(caller, `http://${target}.virtual.consul:1234/`), caller).toBe(`${target}:80`);
        }
        expect(await host.fetch('', `http://${address}/`)).toBe(`${target}:80`);
      }
      expect(await host.virtual(name)).toMatchObject({ connections: 4, instances: [{ node: name, excluded: '' }] });
      expect(await host.portolan('ps', name)).toContain(`${name}.virtual.consul`);
      expect(await host.problems()).toEqual([]);
    },
  );

  test.each(['docker-28', 'docker-20'] as const)(
    "on %s, a local container's own address works in its network",
    async (name) => {
      const host = hosts[name];
      await serve(host, 'direct', `direct-${name}`, '--network=app', '-l', 'SERVICE_INTERNAL=true');
      const address = await host.resolve(`direct-${name}`);
      for (const caller of ['same-network', ''])
        expect(await host.fetch(caller, `http://${address}/`)).toBe('direct:80');
    },
  );

  test('a name has the same address on each host', async () => {
    expect(await hosts['no-proxy'].resolve('docker-28')).toBe(await hosts['docker-20'].resolve('docker-28'));
  });

  test('unknown names do not exist, and only A queries get an address', async () => {
    const host = hosts['docker-28'];
    for (const name of ['missing.virtual.consul', 'tag.docker-28.virtual.consul', 'docker-28.virtual.dc2.consul']) {
      expect(await host.dig(name), name).toContain('status: NXDOMAIN');
    }
    expect(await host.dig('docker-28.virtual.consul', 'AAAA')).toMatch(/status: NOERROR[^]*ANSWER: 0/);
    expect(await host.dig('DOCKER-28.virtual.dc1.consul', '+short')).toBe(await host.resolve('docker-28'));
  });

  test('registrations with hostile names and addresses change no rule', async () => {
    const host = hosts['docker-28'];
    const injection = '1.2.3.4:80 }\nflush ruleset\n"';
    const addresses = [injection, '127.0.0.1', '169.254.0.9', '198.18.0.9', 'fd00::1', 'a.example.org'];
    const Service = 'x}#$flush{';
    for (const [at, Address] of addresses.entries()) {
      const body = {
        Node: `a"\n${at}`,
        Address: '192.0.2.9',
        Service: { ID: injection, Service, Address, Port: 8500 },
      };
      await host.api('catalog/register', '-X', 'PUT', '-d', JSON.stringify(body));
    }
    const address = await host.resolve(Service, addresses.length);
    expect((await host.virtual(Service))?.instances?.filter(({ excluded }) => excluded === '')).toEqual([]);
    for (const caller of ['same-network', '']) expect(await host.fetch(caller, `http://${address}/`)).toEqual(refused);
    expect(await host.run('nft', 'list', 'table', 'ip', 'portolan')).not.toMatch(/flush|1\.2\.3\.4|:8500/);
    expect(await host.fetch('same-network', 'http://docker-20.virtual.consul/')).toBe('docker-20:80');
  });

  test.each(['docker-28', 'docker-20'] as const)(
    '%s serves neither another machine nor an internal network',
    async (name) => {
      const host = hosts[name];
      const address = await host.resolve(name);
      const before = (await host.virtual(name))!.connections;
      for (const target of [address, host.gateway])
        await runIn(router.netns, 'ip', 'route', 'add', target, 'via', host.address);
      await expect(runIn(router.netns, 'curl', '-sS', '-m', '3', '--noproxy', '*', address)).rejects.toThrow('connect');
      for (const transport of ['+notcp', '+tcp']) {
        const query = runIn(
          router.netns,
          'dig',
          `@${host.gateway}`,
          transport,
          '+tries=1',
          '+time=1',
          'www.example.org',
        );
        await expect(query).rejects.toMatchObject({ code: 9 });
      }

      // The container adds the default route that Docker omits.
      await host.docker('network', 'create', '--internal', '--subnet=10.250.0.0/24', '--gateway=10.250.0.1', 'closed');
      await host.start('closed', '--network=closed', '--cap-add=NET_ADMIN', 'acme/plain');
      await host.docker('exec', 'closed', 'busybox', 'ip', 'route', 'replace', 'default', 'via', '10.250.0.1');
      await host.resolve(name);
      expect(await host.fetch('closed', `http://${address}/`)).toEqual(refused);
      const lookup = host.docker(
        'exec',
        'closed',
        'busybox',
        'timeout',
        '2',
        'nslookup',
        'www.example.org',
        host.gateway,
      );
      await expect(lookup).rejects.toThrow('Command failed');
      expect((await host.virtual(name))!.connections).toBe(before);
    },
  );

  test('the first container of a new network can connect at once', async () => {
    const host = hosts['docker-28'];
    await host.docker('network', 'create', 'new');
    const wget = ['acme/plain', 'wget', '-qO-', 'http://docker-20.virtual.consul/'];
    expect(await host.docker('run', '--rm', '--network=new', `--dns=${host.gateway}`, ...wget)).toBe('docker-20:80');
  });

  test(
    `nginx resolves once and fails no request during ${replacements} replacements`,
    { timeout: 6 * timeout },
    async () => {
      const caller = hosts['docker-28'];
      const hostOf = (number: number): Host => hosts[number % 2 === 0 ? 'docker-28' : 'docker-20'];
      const startBackend = async (number: number): Promise<void> => {
        await serve(
          hostOf(number),
          `shop-${number}`,
          'shop',
          '-l',
          'SERVICE_CHECK_HTTP=/',
          '-l',
          'SERVICE_CHECK_INTERVAL=1s',
        );
      };
      await Promise.all([startBackend(0), startBackend(1)]);
      await caller.resolve('shop', 2);
      // With these timeouts, a request that hangs becomes an error whose phase nginx logs.
      const nginx = nginxCommand(
        'location / { proxy_pass http://shop.virtual.consul; proxy_next_upstream off; proxy_connect_timeout 20s; proxy_read_timeout 20s; }',
      );
      await caller.start('nginx', '--network=app', ...withPrograms, 'sh', '-c', nginx);
      await expect.poll(() => caller.fetch('same-network', 'http://nginx/')).toMatch(/^shop-/);
      const load = 'while :; do wget -qO- http://nginx/ 2>&1; busybox usleep 20000; done';
      await caller.start('load', '--network=app', 'acme/plain', 'sh', '-c', load);

      for (let old = 0; old < replacements; old++) {
        await startBackend(old + 2);
        await caller.resolve('shop', 3);
        await hostOf(old).portolan('drain', '-wait=2s', `shop-${old}`);
        await hostOf(old).docker('rm', '-f', `shop-${old}`);
      }
      const responses = async (): Promise<string[]> => (await caller.docker('logs', 'load')).split('\n');
      await expect.poll(responses).toContain(`shop-${replacements + 1}:80`);
      const failures = (await responses()).filter((line) => !/^shop-\d+:80$/.test(line));
      expect(failures, await caller.build.cli(['logs', 'nginx'])).toEqual([]);
      await caller.docker('rm', '-f', 'load', 'nginx');
    },
  );

  test('the agent repairs its table after a flush, and after a firewall has restored an older copy', async () => {
    const host = hosts['docker-20'];
    const address = await host.resolve('docker-28');
    const saved = join(directory, 'saved.nft');
    await host.run('sh', '-c', `nft list table ip portolan >${saved}`);
    const cache = await host.resolve('cache');
    for (const command of ['nft flush table ip portolan', `nft delete table ip portolan && nft -f ${saved}`]) {
      await host.run('sh', '-c', command);
      await expect.poll(() => host.run('nft', 'list', 'set', 'ip', 'portolan', 'names')).toContain(cache);
      await expect.poll(() => host.fetch('same-network', `http://${address}/`)).toBe('docker-28:80');
    }
  });

  test('containers resolve other names, also with a second resolver while the agent is down', async () => {
    const host = hosts['docker-20'];
    const lookUp = (container: string) => host.docker('exec', container, 'nslookup', '-type=a', 'www.example.org');
    for (const container of ['same-network', 'other-network'])
      expect(await lookUp(container)).toContain(exampleAddress);
    expect(await host.run('dig', '@127.0.0.1', '-p', '8600', 'www.example.org')).toContain('status: REFUSED');
    const address = await host.resolve('docker-28');
    await host.start('two-resolvers', '--network=app', `--dns=${router.address}`, 'acme/plain');
    expect(await host.fetch('two-resolvers', 'http://docker-28.virtual.consul/')).toBe('docker-28:80');
    await host.docker('kill', 'portolan');
    expect(await lookUp('two-resolvers')).toContain(exampleAddress);

    // A restart of the host leaves the kernel without a table. No lookup precedes the connection.
    await host.run('nft', 'delete', 'table', 'ip', 'portolan');
    await host.docker('start', 'portolan');
    await expect.poll(() => host.fetch('same-network', `http://${address}/`), patiently).toBe('docker-28:80');
  });

  test('connections survive the loss of all servers, and a kill and restart of the agent', async () => {
    const host = hosts['docker-28'];
    const address = await host.resolve('cache');
    const open = 'while :; do echo CLIENT ID; busybox usleep 200000; done | nc cache.virtual.consul 6379';
    await host.start('open', '--network=app', 'acme/plain', 'sh', '-c', open);
    const replies = async (): Promise<string[]> => (await host.docker('logs', 'open')).split(/\s+/);
    const expectConnections = async (): Promise<void> => {
      const before = (await replies()).length;
      await expect.poll(async () => (await replies()).length).toBeGreaterThan(before + 1);
      expect(await host.docker('exec', 'tools', 'redis-cli', '-h', address, 'ping')).toBe('PONG');
    };
    await expectConnections();
    server.kill('SIGKILL');
    await once(server, 'exit');
    await expect.poll(() => problemsOf(host), patiently).toMatch(/servers_unreachable|no_known_server/);
    await expectConnections();
    await host.docker('kill', 'portolan');
    await expectConnections();
    await host.docker('start', 'portolan');
    await host.untilServing();
    expect(await host.dig('cache.virtual.consul', '+short')).toBe(address);
    expect(await host.dig('never-seen.virtual.consul')).toContain('status: SERVFAIL');
    await expectConnections();
    expect(new Set(await replies()).size).toBe(1);

    // The other rules are of no further use, so the whole ruleset can be flushed.
    await host.run('nft', 'flush', 'ruleset');
    await expect.poll(() => host.run('redis-cli', '-h', address, 'ping')).toBe('PONG');
  });

  test('a resolver that forwards to the agent is detected and not used', async () => {
    const host = hosts['no-proxy'];
    await host.docker('rm', '-f', 'portolan');
    router.spawn(
      host.build.engine.netns,
      ...dnsmasq,
      '--bind-interfaces',
      '--listen-address=127.0.0.53',
      `--server=${host.gateway}`,
    );
    await expect.poll(() => host.run('ss', '-lnu')).toContain('127.0.0.53');
    await host.startAgent('127.0.0.53', []);
    await expect.poll(() => problemsOf(host)).toContain('127.0.0.53 forwards its queries back to this agent');
    expect(await host.dig('www.example.org')).toContain('status: REFUSED');
  });

  test('without capabilities, the agent runs and names the options to add', async () => {
    const host = hosts['no-proxy'];
    await host.docker('rm', '-f', 'portolan');
    await host.startAgent(router.address, [], '--name portolan --network host');
    await expect.poll(() => problemsOf(host)).toMatch(/--cap-add NET_ADMIN[^]*--cap-add NET_BIND_SERVICE/);
  });
});
