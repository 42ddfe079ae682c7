import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { ImageLayout } from '../../../../src/agent/startup/data-directory/image-layout.ts';
import { mountsNamedForData } from '../../../../src/agent/startup/data-directory/mounts.ts';
import { acquireDataDirectory, type DataDirectory } from '../../../../src/agent/assembly/data-directory.ts';
import type { AgentFlags } from '../../../../src/base/config/index.ts';
import { readConfig } from '../../../../src/platform/fs/config-loader.ts';

const volumeId = 'ab'.repeat(32);
let root: string;
let mounted: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'portolan-data-'));
  mounted = join(root, 'consul/data');
  mkdirSync(mounted, { recursive: true });
});
afterEach(() => rmSync(root, { recursive: true }));

const mountLine = (source: string, target: string, options = 'rw', type = 'ext4'): string =>
  `9 8 8:1 ${source} ${target.replaceAll(' ', String.raw`\040`)} ${options} - ${type} /dev/sda1 rw\n`;

/** Returns the layout of a new container whose default directory is mounted from `source`. */
function container(source = `/var/lib/docker/volumes/${volumeId}/_data`): ImageLayout {
  const defaultDirectory = mkdtempSync(join(root, 'default-'));
  return {
    defaultDirectory,
    compatibleDirectory: mounted,
    configuredDirectories: [defaultDirectory],
    guessDirectories: () => [],
    isExplicit: false,
    isCompatTarget: false,
    mountinfo: mountLine('/', '/') + mountLine(source, defaultDirectory) + mountLine('/srv/consul', dirname(mounted)),
  };
}

async function start(flags: AgentFlags = {}, image = container()): Promise<DataDirectory> {
  const { config } = readConfig(
    { server: true, node: '0123456789ab', 'data-dir': image.defaultDirectory, ...flags },
    [],
  );
  const directory = await acquireDataDirectory(config, { ...image, isExplicit: 'data-dir' in flags });
  onTestFinished(() => directory.lock?.release());
  return directory;
}

async function startAndStop(flags: AgentFlags, image = container()): Promise<void> {
  (await start(flags, image)).lock?.release();
}

function create(directory: string, path: string): void {
  mkdirSync(dirname(join(directory, path)), { recursive: true });
  writeFileSync(join(directory, path), '');
}

const usesMount = (): object => ({ path: mounted, problems: [] });
const usesDefault = (cause: string): object => ({
  path: expect.stringContaining('/default-'),
  problems: [{ code: 'data_directory_unused', cause: expect.stringContaining(cause) }],
});

const refusalFor = (cause: string): RegExp => new RegExp(`is mounted, but this server cannot.*${cause}`);
const client = { server: false };

test('without a mount, the default directory is used without a warning', async () => {
  const image = { ...container(), compatibleDirectory: join(root, 'consul-other') };
  expect(await start({}, image)).toMatchObject({ path: image.defaultDirectory, problems: [] });
});

test.each([`/var/lib/containers/storage/volumes/${volumeId}/_data`, `/${volumeId}/_data`])(
  'the mount replaces the empty anonymous volume %s',
  async (source) => expect(await start({}, container(source))).toMatchObject(usesMount()),
);

test.each(['/var/lib/docker/volumes/shop_data/_data', '/srv/portolan', '/'])(
  "the user's empty mount of %s at the default directory takes precedence",
  async (source) => expect(await start({}, container(source))).toMatchObject(usesDefault('also mounted')),
);

test('state in the default directory takes precedence', async () => {
  const image = container();
  create(image.defaultDirectory, 'node-id');
  expect(await start({}, image)).toMatchObject(usesDefault('already has state'));
  expect(readdirSync(mounted)).toEqual([]);
});

test('only one of the clients that start together uses the mount, and the others warn', async () => {
  const results = await Promise.all([start(client), start(client), start(client)]);
  expect(results.filter(({ path }) => path === mounted)).toMatchObject([usesMount()]);
  expect(results.flatMap(({ problems }) => problems)).toHaveLength(2);
});

test('only one of the servers that start together uses the mount, and the others exit', async () => {
  const results = await Promise.allSettled([start(), start(), start()]);
  expect(results.filter(({ status }) => status === 'fulfilled')).toMatchObject([{ value: usesMount() }]);
});

test("a stopped node's directory is kept for it until another node selects it explicitly", async () => {
  await startAndStop({ node: 'a' });
  create(mounted, 'raft/log/segment');
  expect(await start({ ...client, node: 'b' })).toMatchObject(usesDefault('the node a'));
  expect(await start({ dev: true })).toMatchObject(usesDefault('the node a'));
  const image = container();
  // A refusal leaves no state, with which the next start would keep the default directory.
  for (const node of ['b', '0123456789ab'])
    await expect(start({ node }, image)).rejects.toThrow(refusalFor('the node a'));
  await expect(start({ node: 'b' })).rejects.toThrow(`pass -data-dir=${mounted}.`);
  await startAndStop({ node: 'b', 'data-dir': mounted });
  expect(await start({ node: 'b' })).toMatchObject(usesMount());
});

test('a server takes over the mount of a development agent with another name, but not that of a client', async () => {
  await startAndStop({ dev: true, node: 'a' });
  create(mounted, 'node-id');
  await startAndStop({ node: 'portolan' });
  await startAndStop({ ...client, node: 'portolan' });
  await expect(start({ node: 'b' })).rejects.toThrow(refusalFor('the node portolan'));
});

test('a server keeps its directory under a new generated name, but a client does not take it', async () => {
  await startAndStop({});
  expect(await start(client)).toMatchObject(usesDefault('another node'));
  expect(await start({ node: 'ba9876543210' })).toMatchObject(usesMount());
});

test('a renamed node is recognized by its anonymous volume', async () => {
  const image = container();
  await startAndStop({ node: 'a' }, image);
  create(mounted, 'raft/log/segment');
  expect(await start({ node: 'b' }, image)).toMatchObject(usesMount());
});

test('only the target compat takes over state without an owner record', async () => {
  create(mounted, 'node-id');
  expect(await start(client)).toMatchObject(usesDefault('another node'));
  await expect(start()).rejects.toThrow(refusalFor('another node'));
  expect(await start({}, { ...container(), isCompatTarget: true })).toMatchObject(usesMount());
});

test.each(['raft/raft.db', 'raft/wal/wal-meta.db'])('a directory with %s is not changed', async (file) => {
  create(mounted, file);
  expect(await start(client)).toMatchObject(usesDefault('Consul server'));
  await expect(start()).rejects.toThrow(refusalFor('Consul server'));
  await expect(start({ 'data-dir': mounted })).rejects.toThrow('migration.md');
  await expect(start({}, { ...container(), isCompatTarget: true })).rejects.toThrow('migration.md');
  expect(readdirSync(mounted)).toEqual(['raft']);
});

test("a Consul server's directory that an earlier release has used still opens", async () => {
  create(mounted, 'raft/raft.db');
  create(mounted, 'raft/log/segment');
  expect(await start({ 'data-dir': mounted })).toMatchObject(usesMount());
});

test('a server exits if it cannot record that the mount is its own', async () => {
  mkdirSync(join(mounted, 'owner.json'));
  await expect(start()).rejects.toThrow(refusalFor('owner.json'));
  expect(await start(client)).toMatchObject(usesDefault('owner.json'));
});

test('a server with state keeps the default directory beside a mount that it cannot use', async () => {
  create(mounted, 'raft/raft.db');
  const image = container();
  create(image.defaultDirectory, 'raft/log/segment');
  expect(await start({}, image)).toMatchObject(usesDefault('Consul server'));
  expect(await start({}, container('/srv/portolan'))).toMatchObject(usesDefault('Consul server'));
  const explicit = container();
  expect(await start({ 'data-dir': explicit.defaultDirectory }, explicit)).toMatchObject(usesDefault('Consul server'));
});

test("a server exits if the image's anonymous volume hides a part of the user's mount", async () => {
  const image = { ...container(), compatibleDirectory: '/not-mounted' };
  const withParent = (options: string): ImageLayout => ({
    ...image,
    mountinfo: mountLine('/volumes/data/_data', root, options) + image.mountinfo,
  });
  await expect(start({}, withParent('rw'))).rejects.toThrow(refusalFor('anonymous volume hides'));
  await startAndStop(client, withParent('rw'));
  expect(await start({}, withParent('ro'))).toMatchObject({ path: image.defaultDirectory });
});

describe('a volume where other images keep their data', () => {
  const guessesFor = (line: string, flags: AgentFlags = {}): readonly string[] =>
    mountsNamedForData(line, [flags, readConfig({ 'data-dir': '/portolan/data', ...flags }, []).config]);

  function withVolume(...files: readonly string[]): ImageLayout {
    const volume = mkdtempSync(join(root, 'volume-'));
    for (const file of files) create(volume, file);
    return { ...container(), compatibleDirectory: '/not-mounted', guessDirectories: () => [volume] };
  }

  test.each(['/data', '/var/lib/consul', '/var/lib/portolan', '/opt/consul/data', '/consul-data', '/bitnami/consul'])(
    'can be at %s',
    (path) => expect(guessesFor(mountLine('/volumes/a/_data', path))).toEqual([path]),
  );

  test.each([
    ...['/consul/config', '/etc/consul', '/certs', '/run/secrets', '/var/log/consul', '/var/run', '/run/portolan'],
    ...['/backups', '/data/backups', '/backup/data', '/var/lib/postgresql/data', '/mnt', '/shared'],
  ])('is not at %s', (path) => expect(guessesFor(mountLine('/volumes/a/_data', path))).toEqual([]));

  test.each<[string, string, AgentFlags?]>([
    ['read-only', mountLine('/srv/a', '/data', 'ro')],
    ['in memory', mountLine('/', '/data', 'rw', 'tmpfs')],
    ['anonymous', mountLine(`/${volumeId}/_data`, '/data')],
    ['for the log', mountLine('/srv/a', '/data'), { 'log-file': '/data/agent.log' }],
    ['for a socket', mountLine('/srv/a', '/data'), { hcl: ['addresses { http = "unix:///data/http.sock" }'] }],
    ['for the configuration', mountLine('/srv/a', '/data'), { 'config-dir': ['/data'] }],
  ])('is not %s', (_title, line, flags) => expect(guessesFor(line, flags)).toEqual([]));

  test.each([[[]], [['lost+found/a', '.gitkeep']], [['node-id']]])('stops a new server if it has %j', async (files) => {
    await expect(start({}, withVolume(...files))).rejects.toThrow(refusalFor('The image keeps its data in'));
  });

  test('does not concern other files, a client, an explicit directory or a server with state', async () => {
    const [explicit, used] = [withVolume(), withVolume()];
    create(used.defaultDirectory, 'raft/log/segment');
    for (const [flags, image] of [
      [{}, withVolume('backup.snap')],
      [client, withVolume()],
      [{ 'data-dir': explicit.defaultDirectory }, explicit],
      [{}, used],
    ] as const)
      expect(await start(flags, image)).toMatchObject({ path: image.defaultDirectory, problems: [] });
  });
});

describe('a data_dir of a file that the default overrides', () => {
  let named: string;

  beforeEach(() => {
    named = join(root, 'my volume/data');
    mkdirSync(dirname(named));
  });

  function withFile(source = '/srv/data', options?: string, type?: string): ImageLayout {
    const image = container();
    return {
      ...image,
      compatibleDirectory: join(root, 'other'),
      configuredDirectories: [named, image.defaultDirectory],
      mountinfo: image.mountinfo + mountLine(source, dirname(named), options, type),
    };
  }

  test('is used by a server if it is mounted, and a second server exits', async () => {
    expect(await start({}, withFile())).toMatchObject({ path: named, problems: [] });
    await expect(start({}, withFile())).rejects.toThrow('in use by another agent');
  });

  test.each([client, { dev: true }])('is only reported with %o', async (flags) => {
    expect(await start(flags, withFile())).toMatchObject(usesDefault(`${named} is mounted`));
  });

  test('is only reported by a server that has state, or the usual mount', async () => {
    const image = withFile();
    create(image.defaultDirectory, 'node-id');
    expect(await start({}, image)).toMatchObject(usesDefault(`${named} is mounted`));
    const problems = [{ subject: named }];
    expect(await start({}, { ...withFile(), compatibleDirectory: mounted })).toMatchObject({ path: mounted, problems });
  });

  test("is refused if it has a Consul server's data", async () => {
    create(named, 'raft/raft.db');
    await expect(start({}, withFile())).rejects.toThrow('migration.md');
    expect(readdirSync(named)).toEqual(['raft']);
  });

  test.each<[string, ...Parameters<typeof withFile>]>([
    ['a tmpfs', '/', 'rw', 'tmpfs'],
    ['an empty anonymous volume', `/volumes/${'cd'.repeat(32)}/_data`],
    ['a read-only mount that lacks it', '/srv/config', 'ro,relatime'],
  ])('is not used in %s', async (_, ...mount) => {
    const image = withFile(...mount);
    expect(await start({}, image)).toMatchObject({ path: image.defaultDirectory });
  });
});

test('a development agent reports that the mount does not keep its keys', async () => {
  expect((await start({ dev: true })).problems).toMatchObject([{ cause: expect.stringContaining('in memory') }]);
});

test('a second agent changes nothing in a mount, which its owner then uses again', async () => {
  const owner = await start();
  create(mounted, 'raft/log/segment');
  const files = readdirSync(mounted, { recursive: true });
  expect(await start({ dev: true })).toMatchObject(usesDefault('cannot be locked'));
  await expect(start()).rejects.toThrow(refusalFor('cannot be locked'));
  expect(readdirSync(mounted, { recursive: true })).toEqual(files);
  owner.lock?.release();
  expect(await start()).toMatchObject(usesMount());
});

describe('the state that an earlier release has abandoned', () => {
  beforeEach(async () => {
    await startAndStop({});
    create(mounted, 'raft/log/segment');
    const files = ['log', 'log/segment'].map((name) => {
      const { size, mtimeMs } = statSync(join(mounted, 'raft', name));
      return { name, size, mtimeMs };
    });
    writeFileSync(join(mounted, 'abandoned.json'), JSON.stringify(files));
  });

  test('is used only if it is selected explicitly', async () => {
    expect(await start()).toMatchObject(usesDefault('an earlier cluster'));
    expect(await start({ 'data-dir': mounted })).toMatchObject(usesMount());
  });

  test('is named to a container that keeps its anonymous volume, which is never told to restore over it', async () => {
    const image = container();
    create(image.defaultDirectory, 'node-id');
    const restarted = await start({}, image);
    restarted.lock?.release();
    expect(restarted).toMatchObject(usesDefault('an earlier cluster'));
    create(mounted, 'raft/peers.json');
    const { problems } = await start({}, image);
    expect(problems).toMatchObject([{ remedy: expect.stringMatching(/docker compose down.*Do not restore/) }]);
  });

  test.each<[string, () => void]>([
    ['a recovery file', () => create(mounted, 'raft/peers.json')],
    ['a write by an earlier release', () => writeFileSync(join(mounted, 'raft/log/segment'), 'entry')],
    ['its removal', () => rmSync(join(mounted, 'raft'), { recursive: true })],
  ])('no longer keeps a server from the mount after %s', async (_, change) => {
    change();
    expect(await start()).toMatchObject(usesMount());
  });
});
