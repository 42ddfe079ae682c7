import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { ImageLayout } from '../../../../src/agent/startup/data-directory/image-layout.ts';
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

const mountLine = (source: string, target: string): string => `9 8 8:1 ${source} ${target} rw - ext4 /dev/sda1 rw\n`;

/** Returns the layout of a new container whose default directory is mounted from `source`. */
function container(source = `/var/lib/docker/volumes/${volumeId}/_data`): ImageLayout {
  const defaultDirectory = mkdtempSync(join(root, 'default-'));
  return {
    defaultDirectory,
    compatibleDirectory: mounted,
    configuredDirectories: [defaultDirectory],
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

test('only one of the agents that start together uses the mount, and the others warn', async () => {
  const results = await Promise.all([start(), start(), start()]);
  expect(results.filter(({ path }) => path === mounted)).toMatchObject([usesMount()]);
  expect(results.flatMap(({ problems }) => problems)).toHaveLength(2);
});

test("a server that cannot use another node's mount is told to save its state before it gets a volume", async () => {
  await startAndStop({ node: 'a' });
  const { problems } = await start({ node: 'b' });
  expect(problems).toMatchObject([{ remedy: expect.stringMatching(/snapshot save.*docker compose down/) }]);
});

test("a stopped node's directory is kept for it until another node selects it explicitly", async () => {
  await startAndStop({ node: 'a' });
  expect(await start({ node: 'b' })).toMatchObject(usesDefault('the node a'));
  expect(await start()).toMatchObject(usesDefault('the node a'));
  await startAndStop({ node: 'b', 'data-dir': mounted });
  expect(await start({ node: 'b' })).toMatchObject(usesMount());
});

test('a server keeps its directory under a new generated name, but a client does not take it', async () => {
  await startAndStop({});
  expect(await start({ server: false })).toMatchObject(usesDefault('another node'));
  expect(await start({ node: 'ba9876543210' })).toMatchObject(usesMount());
});

test('a renamed node is recognized by its anonymous volume', async () => {
  const image = container();
  await startAndStop({ node: 'a' }, image);
  expect(await start({ node: 'b' }, image)).toMatchObject(usesMount());
});

test('only the target compat takes over state without an owner record', async () => {
  create(mounted, 'node-id');
  expect(await start()).toMatchObject(usesDefault('another node'));
  expect(await start({}, { ...container(), isCompatTarget: true })).toMatchObject(usesMount());
});

test.each(['raft/raft.db', 'raft/wal/wal-meta.db'])('a directory with %s is not changed', async (file) => {
  create(mounted, file);
  expect(await start()).toMatchObject(usesDefault('Consul server'));
  await expect(start({ 'data-dir': mounted })).rejects.toThrow('migration.md');
  await expect(start({}, { ...container(), isCompatTarget: true })).rejects.toThrow('migration.md');
  expect(readdirSync(mounted)).toEqual(['raft']);
});

test("a Consul server's directory that an earlier release has used still opens", async () => {
  create(mounted, 'raft/raft.db');
  create(mounted, 'raft/log/segment');
  expect(await start({ 'data-dir': mounted })).toMatchObject(usesMount());
});

test('a mounted directory from an overridden setting is reported', async () => {
  const image = { ...container(), compatibleDirectory: join(root, 'other'), configuredDirectories: [mounted] };
  expect(await start({}, image)).toMatchObject(usesDefault(`${mounted} is mounted`));
});

test('a development agent reports that the mount does not keep its keys', async () => {
  expect((await start({ dev: true })).problems).toMatchObject([{ cause: expect.stringContaining('in memory') }]);
});

test('a second agent changes nothing in a mount, which its owner then uses again', async () => {
  const owner = await start();
  create(mounted, 'raft/log/segment');
  const files = readdirSync(mounted, { recursive: true });
  expect(await start()).toMatchObject(usesDefault('cannot be locked'));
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
