// Runs the kinds of Compose files that are written for the images of Consul and registrator.
import { execFileSync } from 'node:child_process';
import { chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { importPrograms, realConsul } from '../helpers/engine/images/program-image.ts';

const noEngine = engineSkipReason({ own: true }) ?? (await buildSkipReason());
const consul = noEngine === undefined ? await realConsul() : { reason: noEngine };
const pollOptions = { timeout: 90_000, interval: 500 };
const server = 'agent -server -bootstrap-expect=1';
const compat = 'portolan-compat';

describe.skipIf(noEngine !== undefined)('a Compose file for Consul', { timeout: 240_000 }, () => {
  let build: BuildEngine;
  let folder: string;

  beforeAll(async () => {
    build = await BuildEngine.start({ agentImage: 'cached' });
    for (const target of ['compat', 'registrator']) {
      await build.cli(['build', `--tag=portolan-${target}`, `--target=${target}`, '.'], {
        env: { DOCKER_BUILDKIT: '0' },
      });
    }
  }, 480_000);
  afterAll(() => build?.engine.close());

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'portolan-compatible-'));
  });
  afterEach(async () => {
    await compose('down', '--volumes', '--timeout=0');
    rmSync(folder, { recursive: true });
  }, 60_000);

  const compose = (...args: string[]): Promise<string> =>
    build.cli(['compose', '-p', 'test', ...args], { cwd: folder });
  const inside = (service: string, script: string): Promise<string> =>
    build.engine.api.exec(`test-${service}-1`, ['sh', '-c', script]);
  const logOf = (service: string): Promise<string> => build.engine.api.logs(`test-${service}-1`);
  const request = (path: string, options = ''): Promise<string> =>
    inside('a', `curl -fsS ${options} localhost:8500/v1/${path}`);
  const putKey = (): Promise<void> => expect.poll(() => request('kv/key', '-XPUT -dkept'), pollOptions).toBe('true');
  const expectKey = (): Promise<void> => expect.poll(() => request('kv/key?raw'), pollOptions).toBe('kept');
  const userOfAgent = (): Promise<string> => inside('a', 'grep ^Uid /proc/$(busybox pidof node)/status | cut -f2');

  function write(path: string, content: object): void {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), JSON.stringify(content));
  }

  async function up(services: Readonly<Record<string, object>>, subnet = '10.86.0.0/24'): Promise<void> {
    const networks = { default: { ipam: { config: [{ subnet }] } } };
    write('compose.yaml', { services, networks, volumes: { 'data-a': {}, 'data-b': {}, 'data-c': {} } });
    await compose('up', '-d');
  }

  test.each([
    ['the default command', { volumes: ['data-a:/portolan/data'] }],
    ['a volume and a read-only root', { command: server, volumes: ['data-a:/consul/data'], read_only: true }],
    ['a volume at /consul and the word consul', { command: `consul ${server}`, volumes: ['data-a:/consul'] }],
    ['a shell', { command: `sh -c "consul ${server} -data-dir=/consul/data"`, volumes: ['data-a:/consul/data'] }],
    [
      "root's directory and a read-only root",
      { image: compat, command: server, volumes: ['./data:/consul/data'], read_only: true },
    ],
    [
      "root's directory at /consul and a shell",
      { image: compat, command: `/bin/sh -c "true && consul ${server}"`, volumes: ['./data:/consul'] },
    ],
    [
      "data_dir in a file and root's directory there",
      { image: compat, command: server, volumes: ['./config:/consul/config:ro', './data:/var/lib/consul'] },
    ],
    [
      'the entry point consul and data_dir in a file',
      {
        image: compat,
        entrypoint: 'consul',
        command: `${server} -config-dir=/config`,
        volumes: ['./config:/config:ro', 'data-a:/var/lib/consul'],
      },
    ],
  ])('with %s, an unprivileged agent keeps a key through a restart, down and up', async (_, service) => {
    write('config/agent.json', { data_dir: '/var/lib/consul' });
    await up({ a: { image: 'portolan', ...service } });
    await putKey();
    expect(await userOfAgent()).toBe('image' in service ? '100' : '8500');
    await compose('restart');
    await expectKey();
    await compose('down');
    await compose('up', '-d');
    await expectKey();
    await inside('a', 'consul members && consul reload && wget -q --spider http://localhost:8500/v1/status/leader');
    expect(await logOf('a')).not.toMatch(/data_directory_unused|only after a restart/);
  });

  test.each([
    ['root and a volume', { volumes: ['./config:/consul/config', 'data-a:/consul/data'] }],
    ['consul and a directory', { user: 'consul', volumes: ['./config:/consul/config', './data:/consul/data'] }],
    ['its IDs and no volume', { user: '100:1000', volumes: ['./config:/consul/config'] }],
  ])('the private files of the user consul work with %s', async (_, service) => {
    write('config/agent.json', { datacenter: 'private' });
    execFileSync('sh', ['-ec', 'mkdir data; chown -R 100:1000 config data; chmod -R go= config data'], { cwd: folder });
    await up({ a: { image: compat, command: server, ...service } });
    await putKey();
    expect(await inside('a', 'nc -z localhost 8500 2>/dev/null && consul catalog datacenters')).toBe('private');
    expect(await logOf('a')).not.toContain('data_directory_unused');
  });

  test('three servers that use -join keep a key when their names and addresses change', async () => {
    const command = 'agent -server -bootstrap-expect=3';
    const services = {
      a: { image: compat, command: `sh -c "sleep 3; consul ${command}"`, volumes: ['data-a:/consul/data'] },
      b: { image: compat, command: `${command} -join=a`, volumes: ['data-b:/consul/data'] },
      c: { image: 'portolan', command: `${command} -join=a`, volumes: ['data-c:/consul/data'] },
    };
    await up(services);
    await putKey();
    await compose('down');
    await up(services, '10.86.1.0/24');
    await expectKey();
    await expect.poll(() => request('status/peers'), pollOptions).toMatch(/^\[("10\.86\.1\.\d+:8300",?){3}\]$/);
  });

  describe('three servers without their own volumes', () => {
    const command = 'agent -server -bootstrap-expect=3';
    const volumes = ['data-a:/consul/data'];
    const joining = { image: 'portolan', command: `${command} -join=a` };
    const firstWithVolume = { a: { image: compat, command, volumes }, b: joining, c: joining };
    const expectThreeVoters = (): Promise<void> =>
      expect.poll(() => inside('a', 'portolan operator raft list-peers | grep -c true'), pollOptions).toBe('3');

    test('wait after down and up, and get their key back by following the advice of doctor', async () => {
      await up(firstWithVolume);
      await putKey();
      await expectThreeVoters();
      await compose('down');
      await up(firstWithVolume);
      const pattern = /echo '.*peers\.json/;
      let report = '';
      const doctor = async (): Promise<string> =>
        (report = await inside('a', 'portolan doctor -metadata=never; echo "exit $?"'));
      await expect.poll(doctor, pollOptions).toMatch(pattern);
      expect(report).toMatch(/exit 1$/);
      await expect(request('kv/key', '-XPUT -dnew')).rejects.toThrow('500');

      const command = pattern.exec(report)![0].replace('CONTAINER', 'test-a-1');
      execFileSync('sh', ['-c', command], { env: { ...process.env, DOCKER_HOST: build.engine.host } });
      await compose('restart', 'a');
      await expectKey();
      await expectThreeVoters();
    });

    test('keep their key after a restart, and after the server with the volume is created again', async () => {
      await up(firstWithVolume);
      await putKey();
      await expectThreeVoters();
      await compose('restart');
      await expectKey();
      await compose('rm', '--stop', '--force', '--volumes', 'a');
      await up({ ...firstWithVolume, a: { ...firstWithVolume.a, command: `${command} -retry-join=b` } });
      await expectKey();
    });
  });

  test("the variables select the directories and the user, who can use the host's port 53", async () => {
    write('config/agent.json', { ports: { dns: 53 } });
    const environment = {
      CONSUL_DATA_DIR: '/data',
      CONSUL_CONFIG_DIR: '/config',
      CONSUL_UID: '101',
      CONSUL_GID: '1001',
    };
    const volumes = ['./data:/data', './config:/config'];
    await up({
      a: { image: compat, command: `${server} -bind=127.0.0.1`, network_mode: 'host', environment, volumes },
    });
    await expect
      .poll(() => inside('a', 'nslookup -type=a consul.service.consul 127.0.0.1'), pollOptions)
      .toMatch(/consul\.service\.consul\nAddress: 127\.0\.0\.1/);
    expect(statSync(join(folder, 'data/raft'))).toMatchObject({ uid: 101, gid: 1001 });
  });

  test("root's private configuration directory changes its owner, but its files and a readable directory do not", async () => {
    for (const name of ['private', 'readable']) write(`${name}/agent.json`, { datacenter: name });
    execFileSync('sh', ['-ec', 'chmod 700 private; chmod 755 readable; chmod 644 */agent.json'], { cwd: folder });
    await up({ a: { image: compat, command: server, volumes: ['./private:/consul/config:ro'] } });
    expect(await build.engine.docker('wait', 'test-a-1')).toBe('1');
    expect(await logOf('a')).toContain("Run 'chown 100' for that directory on the host");
    for (const name of ['private', 'readable']) {
      await up({ a: { image: compat, command: server, volumes: [`./${name}:/consul/config`] } });
      await expect.poll(() => inside('a', 'consul catalog datacenters'), pollOptions).toBe(name);
      await compose('down', '--timeout=0');
    }
    const owners = ['private', 'private/agent.json', 'readable'].map((path) => statSync(join(folder, path)).uid);
    expect(owners).toEqual([100, 0, 0]);
  });

  test('a copy of /bin/consul works in this image, and says in another one what to do', async () => {
    const volumes = ['./shared:/shared'];
    await up({ a: { image: compat, volumes } });
    expect(await inside('a', 'cp -a /bin/consul /shared && /shared/consul version')).toMatch(/Portolan/i);
    const copy = build.cli(['run', '--rm', '-v', `${folder}/shared:/shared`, 'busybox:1.36', '/shared/consul', 'info']);
    await expect(copy).rejects.toThrow(/does not have Portolan.*docker exec CONTAINER consul/);
  });

  test("-dev registers containers once it has the socket's group, which its log names", async () => {
    const a = { image: compat, volumes: [`${build.socket}:/var/run/docker.sock`] };
    const web = { image: 'acme/one', ports: ['80'], labels: { SERVICE_NAME: 'web' } };
    const group = await build.socketGroup();
    await up({ a, web });
    await expect.poll(() => logOf('a'), pollOptions).toMatch(new RegExp(`--group-add ${group}.*group_add`));
    await up({ a: { ...a, group_add: [group] }, web });
    await expect.poll(() => request('catalog/services'), pollOptions).toContain('"web');
  });

  test("-dev registers containers with a socket of root's group once it has the variable that its log names", async () => {
    const { gid } = statSync(build.socket);
    chownSync(build.socket, 0, 0);
    onTestFinished(() => chownSync(build.socket, 0, gid));
    const a = { image: compat, volumes: [`${build.socket}:/var/run/docker.sock`] };
    const web = { image: 'acme/one', ports: ['80'], labels: { SERVICE_NAME: 'web' } };
    await up({ a, web });
    await expect.poll(() => logOf('a'), pollOptions).toContain('CONSUL_GID=0');
    await up({ a: { ...a, environment: { CONSUL_GID: '0' } }, web });
    await expect.poll(() => request('catalog/services'), pollOptions).toContain('"web');
  });

  test('the advice for an unwritable data directory makes the agent start', async () => {
    await up({ a: { image: 'portolan', command: server, volumes: ['./data:/portolan/data'] } });
    expect(await build.engine.docker('wait', 'test-a-1')).toBe('1');
    const [, command = ''] = /run "(.*)" as root/.exec(await logOf('a')) ?? [];
    execFileSync('sh', ['-c', command.replaceAll('/portolan/data', join(folder, 'data'))]);
    await compose('start');
    await putKey();
  });

  test.each([
    ['lo', { CONSUL_BIND_INTERFACE: 'lo', CONSUL_CLIENT_INTERFACE: 'lo' }, '', '127.0.0.1'],
    ['a link-local address', {}, '169.254.1.1/32', '169.254.1.1'],
    ['several addresses', {}, '10.70.0.5/16 10.70.0.99/32', '10.70.0.5'],
    ['only IPv6', {}, 'fd00::5/64', 'fd00::5'],
    [
      'whole flags',
      { CONSUL_BIND: '-bind=10.71.0.5', CONSUL_CLIENT: '-client=0.0.0.0' },
      '10.70.0.5/24 10.71.0.5/24',
      '10.71.0.5',
    ],
  ])('the variables for addresses work with %s', async (_, variables, addresses, expected) => {
    const script = [
      'echo 0 >/proc/sys/net/ipv6/conf/default/disable_ipv6; echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad',
      'ip link add test0 up type veth peer name peer0; ip link set peer0 up',
      ...(addresses.match(/\S+/g) ?? []).map((address) => `ip address add ${address} dev test0`),
      `exec docker-entrypoint.sh ${server}`,
    ];
    const environment = { CONSUL_BIND_INTERFACE: 'test0', CONSUL_CLIENT_INTERFACE: 'test0', ...variables };
    await up({ a: { image: compat, privileged: true, environment, command: ['sh', '-ec', script.join('\n')] } });
    const host = expected.includes(':') ? `[${expected}]` : expected;
    const leader = (): Promise<string> => inside('a', `curl -gfsS ${host}:8500/v1/status/leader`);
    await expect.poll(leader, pollOptions).toBe(`"${host}:8300"`);
  });

  test("the migration guide's application starts when a slow agent has a leader", async () => {
    const guide = readFileSync(join(repository, 'docs/guides/migration.md'), 'utf8');
    const example = /```yaml\n([^`]*service_healthy[^`]*)```/.exec(guide)![1]!;
    const { services } = parse(example) as { services: Record<'consul' | 'app', { command?: string }> };
    const put = (path: string): string => `curl -fsS -XPUT -d '{"Name": "app"}' consul:8500/v1/${path}`;
    const command = ['sh', '-c', `${put('agent/service/register')} && ${put('kv/app')}`];
    await up({
      consul: { ...services.consul, command: `sh -c "sleep 3; consul ${services.consul.command}"` },
      app: { ...services.app, image: 'node:26-bookworm-slim', command },
    });
    expect(await build.engine.docker('wait', 'test-app-1')).toBe('0');
    expect(await inside('consul', 'consul catalog services')).toContain('app');
  });

  test.each([
    ['the default image', { image: 'portolan' }],
    ['-dev', { image: compat }],
    ['a server with a volume', { image: compat, command: server, volumes: ['data-a:/consul/data'] }],
  ])('with %s, Node.js starts once, with the heap limit and one malloc arena', async (_, service) => {
    const report = 'console.error("Node.js starts with",process.execArgv.join(),process.env.MALLOC_ARENA_MAX)';
    const environment = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(report)}` };
    // The second container finds a volume that has been used.
    for (const isFirst of [true, false]) {
      if (!isFirst) await compose('down');
      await up({ a: { ...service, environment, mem_limit: '512m' } });
      await putKey();
      expect((await logOf('a')).match(/(?<=Node\.js starts with ).*/g)).toEqual(['--max-old-space-size=422 1']);
    }
  });

  test('a registrator waits for its agent', async () => {
    const volumes = [`${build.socket}:/tmp/docker.sock`];
    const services = {
      registrator: { image: 'portolan-registrator', command: '-internal consul://a:8500', volumes },
      web: { image: 'acme/one' },
    };
    await up(services);
    await expect.poll(() => logOf('registrator'), pollOptions).toContain('Agent is unreachable; retrying');
    await up({ ...services, a: { image: compat } });
    await expect.poll(() => request('catalog/services'), pollOptions).toContain('"one"');
  });

  test.each([
    ['/consul/data', []],
    ['/var/lib/consul', ['./config:/consul/config:ro']],
  ])("a server exits beside root's directory at %s, and keeps a key after its advice", async (path, config) => {
    write('config/agent.json', { data_dir: path });
    await up({ a: { image: 'portolan', command: server, volumes: [`./data:${path}`, ...config] } });
    expect(await build.engine.docker('wait', 'test-a-1')).toBe('1');
    await compose('start');
    expect(await build.engine.docker('wait', 'test-a-1')).toBe('1');
    expect(await logOf('a')).toContain('User 8500 cannot write to the mount');
    const [, command = ''] = /run "(.*)" as root/.exec(await logOf('a')) ?? [];
    execFileSync('sh', ['-c', command.replaceAll(path, join(folder, 'data'))]);
    await compose('start');
    await putKey();
    await compose('down');
    await compose('up', '-d');
    await expectKey();
  });

  test('beside a read-only mount, a server exits, but not a client or a server that needs no data from it', async () => {
    const volumes = ['data-a:/consul/data:ro'];
    write('consul/config/agent.json', {});
    await up({
      a: { image: 'portolan', command: server, volumes: ['./consul:/consul:ro'] },
      b: { image: 'portolan', command: server, volumes },
      c: { image: 'portolan', command: 'agent', volumes },
    });
    await putKey();
    expect(await build.engine.docker('wait', 'test-b-1')).toBe('1');
    expect(await logOf('b')).toContain('The mount is read-only');
    await expect.poll(() => logOf('c'), pollOptions).toContain('the agent stores its state in /portolan/data');
  });

  test("a server's state in its anonymous volume takes precedence over root's directory", async () => {
    const service = { command: server, volumes: ['./data:/consul/data'] };
    await up({ a: { image: 'portolan', ...service, command: `${server} -data-dir=/portolan/data` } });
    await putKey();
    expect(await inside('a', 'portolan doctor')).toContain('/consul/data is mounted');
    await up({ a: { image: compat, ...service } });
    await expectKey();
    expect(await logOf('a')).toContain('already has state');
    expect(statSync(join(folder, 'data')).uid).toBe(0);
  });

  test.each([
    ['an empty named volume', { volumes: ['data-a:/consul/data', 'data-b:/portolan/data'] }],
    ['a flag', { command: `${server} -data-dir=/portolan/data` }],
    ['a variable', { environment: { CONSUL_LOCAL_CONFIG: '{"data_dir": "/portolan/data"}' } }],
  ])('%s selects /portolan/data despite a volume at /consul/data', async (_, service) => {
    await up({ a: { image: 'portolan', command: server, volumes: ['data-a:/consul/data'], ...service } });
    await expect.poll(() => logOf('a'), pollOptions).toContain('the agent stores its state in /portolan/data');
    expect(await inside('a', 'ls -A /consul/data')).toBe('');
  });

  test.skipIf('reason' in consul)("no image changes a Consul server's data", async () => {
    await importPrograms(build.engine, 'consul', { programs: 'binary' in consul ? [consul.binary] : [] });
    const volumes = ['./data:/consul/data'];
    const explicit = `${server} -data-dir=/consul/data`;
    await up({ a: { image: 'consul', command: `consul ${explicit} -hcl=disable_update_check=true`, volumes } });
    await expect.poll(() => logOf('a'), pollOptions).toContain('cluster leadership acquired');
    await compose('down');
    const fingerprint = (): string =>
      execFileSync('sh', ['-c', 'tar -c data | sha256sum'], { cwd: folder, encoding: 'utf8' });
    const before = fingerprint();
    write('config/agent.json', { data_dir: '/var/lib/consul' });

    const starting = { a: { image: 'portolan', command: 'agent -dev', volumes, user: '0' } };
    const exiting = {
      b: { image: 'portolan', command: explicit, volumes, user: '0' },
      c: { image: compat, command: server, volumes },
      d: { image: compat, command: explicit, volumes },
      e: { image: 'portolan', command: server, volumes },
      f: { image: compat, command: server, volumes: ['./data:/var/lib/consul', './config:/consul/config'] },
    };
    await up({ ...starting, ...exiting });
    await putKey();
    for (const name of Object.keys(exiting)) expect(await build.engine.docker('wait', `test-${name}-1`)).toBe('1');
    for (const name of Object.keys({ ...starting, ...exiting })) {
      expect(await logOf(name)).toMatch(/data of a Consul server[^]*docs\/guides\/migration\.md/);
    }
    expect(fingerprint()).toBe(before);
  });
});
