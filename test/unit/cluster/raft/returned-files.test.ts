// Tests servers whose operator puts log files back, or unpacks a copy of the data directory.
import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { openRaftDirectory } from '../../../../src/cluster/raft/index.ts';
import { recover } from '../../../../src/cluster/raft/startup-recovery.ts';
import { bootstrap, Cluster, members } from './node-cluster.ts';
import { ListMachine, quietLogger } from './support.ts';

type Files = ReadonlyMap<string, Buffer>;

/** A little more than the interval between two checks of the files, in ms. */
const checkMs = 2_200;
const numbered = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix} ${i}`);
const oldKeys = numbered('old', 6);

const diskOf = (cluster: Cluster) => cluster.disks.get('a')!;
const nodeOf = (cluster: Cluster) => cluster.nodes.get('a')!;
const takeSnapshot = (cluster: Cluster) => cluster.settle(nodeOf(cluster).snapshot());

async function write(cluster: Cluster, keys: readonly string[]): Promise<void> {
  for (const key of keys) await cluster.write(key);
  await cluster.clock.advance(300);
}

async function start(keys: readonly string[], ids = ['a']): Promise<Cluster> {
  const cluster = new Cluster();
  cluster.hasPreVote = true;
  cluster.sizes = {};
  await write(await bootstrap(cluster, ids), keys);
  return cluster;
}

function copy(cluster: Cluster, paths = diskOf(cluster).files()): Files {
  return new Map(paths.map((path) => [path, diskOf(cluster).readFile(path)]));
}

function putBack(cluster: Cluster, files: Files, how: 'replaceFile' | 'writeFile' = 'replaceFile'): void {
  for (const [path, bytes] of files) diskOf(cluster)[how](path, bytes);
}

function readKeptFiles(cluster: Cluster): readonly Buffer[] {
  return [...copy(cluster)].filter(([path]) => path.includes('.kept-')).map(([, bytes]) => bytes);
}

async function stateAfterStart(cluster: Cluster, { hasLoss = false } = {}): Promise<readonly string[]> {
  await cluster.start('a');
  if (hasLoss) await cluster.acceptLoss('a');
  await cluster.settle((await cluster.leader()).barrier());
  await cluster.clock.advance(1_000);
  return cluster.machines.get('a')!.applied;
}

/** Stops all servers, removes their logs, starts them and accepts the loss. @returns The log of the server a. */
async function rotateLogs(cluster: Cluster): Promise<Files> {
  const ids = [...cluster.nodes.keys()];
  for (const id of ids) await cluster.stop(id);
  const files = copy(cluster, cluster.segments('a'));
  for (const id of ids) for (const path of cluster.segments(id)) cluster.disks.get(id)!.remove(path);
  for (const id of ids) await cluster.start(id);
  await cluster.acceptLoss(...ids);
  return files;
}

describe('a stopped server', () => {
  describe.each([
    { writes: 12, hasBackup: false },
    { writes: 12, hasBackup: true },
    { writes: 2, hasBackup: true },
    { writes: 2, hasBackup: false },
  ])('a log that returns after $writes writes (backup: $hasBackup)', ({ writes, hasBackup }) => {
    test.each([
      ['newer', /out of the data directory: (.*?)\. To return/, numbered('new', writes)],
      ['older', /instead: (.*?), and (\S+) if it exists/, oldKeys],
    ])('the server does not start until the operator chooses the %s history', async (history, choice, expected) => {
      const cluster = await start(['saved']);
      await takeSnapshot(cluster);
      await write(cluster, oldKeys);
      const rotated = await rotateLogs(cluster);
      await write(cluster, numbered('new', writes));
      if (hasBackup) await takeSnapshot(cluster);
      await cluster.stop('a');
      putBack(cluster, rotated);
      const before = copy(cluster);
      const refusal = await cluster.start('a').then(() => 'The server has started.', String);
      expect(refusal).toContain('different histories');
      expect(copy(cluster)).toEqual(before);
      for (const path of choice.exec(refusal)!.slice(1).join(' ').split(' ')) diskOf(cluster).remove(path);
      // The commit record still proves the newer writes, so their loss needs an acceptance too.
      expect(await stateAfterStart(cluster, { hasLoss: history === 'older' })).toEqual(['saved', ...expected]);
    });
  });

  test('a snapshot that returns after the log has started again prevents the start', async () => {
    const cluster = await start(oldKeys);
    const folder = `raft/snapshots/${(await takeSnapshot(cluster)).ID}`;
    const snapshot = copy(cluster, [`${folder}/meta.json`, `${folder}/state.bin`]);
    await cluster.stop('a');
    diskOf(cluster).remove(folder);
    cluster.emptyLog('a');
    await cluster.start('a');
    await cluster.acceptLoss('a');
    await write(cluster, ['new']);
    await cluster.stop('a');
    putBack(cluster, snapshot);
    await expect(cluster.start('a')).rejects.toThrow(`move these out of the data directory: ${folder}.`);
  });

  test('a log that a newer snapshot has replaced is renamed, and reported until it is moved away', async () => {
    const cluster = await start(oldKeys);
    const rotated = await rotateLogs(cluster);
    await write(cluster, ['new']);
    await takeSnapshot(cluster);
    await cluster.stop('a');
    putBack(cluster, rotated);
    expect(await stateAfterStart(cluster)).toEqual(['new']);
    await cluster.stop('a');
    await cluster.start('a');
    expect(readKeptFiles(cluster)).toEqual([...rotated.values()]);
    expect(nodeOf(cluster).health.keptFiles).toEqual(['00000000000000000001.kept-1']);
    diskOf(cluster).remove(`raft/log/${nodeOf(cluster).health.keptFiles[0]}`);
    await cluster.clock.advance(checkMs);
    expect(nodeOf(cluster).health.keptFiles).toEqual([]);
  });

  test("the server's own log is not kept if it stops while it installs a leader's snapshot", async () => {
    const cluster = new Cluster();
    for (const id of ['a', 'b', 'c']) await cluster.start(id, 5);
    await cluster.settle(nodeOf(cluster).bootstrap(members('a', 'b', 'c')));
    await write(cluster, ['first']);
    await cluster.stop('a');
    await write(cluster, numbered('later', 60));
    await cluster.settle((await cluster.leader()).snapshot());
    await cluster.start('a');
    let isRestoring = false;
    cluster.machines.get('a')!.restore = () => new Promise(() => (isRestoring = true));
    await cluster.clock.advanceUntil(() => isRestoring, 60_000);
    await cluster.stop('a');
    expect(await stateAfterStart(cluster)).toHaveLength(61);
    expect(
      diskOf(cluster)
        .files()
        .filter((path) => /^raft\/log\/.*(?<!\.log)$/.test(path)),
    ).toEqual([]);
  });

  test('a log whose entries the leader replaces is kept', async () => {
    const cluster = await start(oldKeys, ['a', 'b', 'c']);
    const rotated = await rotateLogs(cluster);
    await write(cluster, ['new']);
    await cluster.stop('a');
    putBack(cluster, rotated);
    expect(await stateAfterStart(cluster)).toEqual(['new']);
    expect(readKeptFiles(cluster)).toEqual([...rotated.values()]);
  });

  test.each([
    ['its first file is missing', /starts at entry \d+, but .* put them back/, (paths: readonly string[]) => paths[0]!],
    ['a file in the middle is missing', /is missing: .* put them back/, (paths: readonly string[]) => paths[1]!],
  ])('a refusal changes no file if %s, and the server starts when it is back', async (_, message, choose) => {
    const cluster = await bootstrap(new Cluster(), ['a']);
    const keys = numbered('key', 40);
    await write(cluster, keys);
    cluster.crash('a');
    const disk = diskOf(cluster);
    const removed = copy(cluster, [choose(cluster.segments('a'))]);
    for (const path of [...removed.keys(), 'raft/term']) disk.remove(path);
    disk.writeFile('raft/snapshots/2-9-1.tmp/state.bin', Buffer.from('unfinished'));
    const last = cluster.segments('a').at(-1)!;
    disk.writeFile(last, Buffer.concat([disk.readFile(last), Buffer.from('incomplete write')]));
    const before = copy(cluster);
    await expect(cluster.start('a')).rejects.toThrow(message);
    expect(copy(cluster)).toEqual(before);
    putBack(cluster, removed);
    expect(await stateAfterStart(cluster)).toEqual(keys);
  });

  test('a log that returns without being decompressed is kept', async () => {
    const cluster = await start(oldKeys);
    await cluster.stop('a');
    const [path] = cluster.segments('a');
    const compressed = gzipSync(diskOf(cluster).readFile(path!));
    diskOf(cluster).replaceFile(path!, compressed);
    await cluster.start('a');
    expect(readKeptFiles(cluster)).toEqual([compressed]);
  });

  test('a power cut at any time of the repair prevents no start, and loses no file', { tags: 'ci' }, async () => {
    const outcomes = new Set<boolean>();
    for (let delayMs = 0; delayMs < 6; delayMs += 0.2) {
      const cluster = await start(oldKeys);
      const earlier = copy(cluster, cluster.segments('a'));
      await write(cluster, ['saved']);
      cluster.emptyLog('a');
      await cluster.clock.advance(checkMs);
      await write(cluster, ['new']);
      await cluster.stop('a');
      putBack(cluster, earlier);
      const options = { disk: diskOf(cluster).mount(), directory: 'raft', clock: cluster.clock, logger: quietLogger };
      let isComplete = false;
      void openRaftDirectory(options)
        .then((stores) => recover({ ...stores, stateMachine: new ListMachine(), logger: quietLogger }))
        .then(() => (isComplete = true));
      await cluster.clock.advance(delayMs);
      outcomes.add(isComplete);
      cluster.crash('a');
      expect(await stateAfterStart(cluster), `after ${delayMs} ms`).toEqual([...oldKeys, 'saved', 'new']);
      expect(readKeptFiles(cluster).some((bytes) => bytes.equals([...earlier.values()][0]!))).toBe(true);
    }
    expect(outcomes).toEqual(new Set([false, true]));
  });
});

describe('a running server', () => {
  async function startAfterArchiving(): Promise<{ cluster: Cluster; archive: Files }> {
    const cluster = await start(oldKeys);
    await cluster.stop('a');
    const archive = copy(cluster);
    await cluster.start('a');
    await write(cluster, ['new']);
    return { cluster, archive };
  }

  async function expectRestored(cluster: Cluster, archive: Files): Promise<void> {
    await cluster.clock.advance(checkMs);
    expect(nodeOf(cluster).diskFailure?.message).toContain('has replaced the log');
    await expect(takeSnapshot(cluster)).rejects.toThrow(/has replaced the log|nothing new/);
    await cluster.stop('a');
    expect(copy(cluster)).toEqual(archive);
    expect(await stateAfterStart(cluster)).toEqual(oldKeys);
  }

  describe.each([
    ['as new files', 'replaceFile'],
    ['into the existing files', 'writeFile'],
  ] as const)('an archive that is written %s', (_, how) => {
    test('the server leaves its own archive for the next start', async () => {
      const { cluster, archive } = await startAfterArchiving();
      putBack(cluster, archive, how);
      await expectRestored(cluster, archive);
    });

    test('a new server leaves a longer log for the next start', async () => {
      const { archive } = await startAfterArchiving();
      const cluster = await start([]);
      putBack(cluster, archive, how);
      await expectRestored(cluster, archive);
    });
  });

  test('a write right after the unpacking is not acknowledged, and changes no file', async () => {
    const { cluster, archive } = await startAfterArchiving();
    putBack(cluster, archive);
    await expect(cluster.write('late')).rejects.toThrow('leadership lost');
    await expectRestored(cluster, archive);
  });

  test('an archive in the emptied directory is recognized although its log has another name', async () => {
    const { cluster, archive } = await startAfterArchiving();
    cluster.emptyLog('a');
    await cluster.clock.advance(checkMs);
    diskOf(cluster).remove('raft');
    putBack(cluster, archive);
    await expectRestored(cluster, archive);
  });

  test('a repair renames a file that was put back beside the log', async () => {
    const { cluster, archive } = await startAfterArchiving();
    const [formerPath] = cluster.segments('a');
    cluster.emptyLog('a');
    await cluster.clock.advance(checkMs);
    const [path] = cluster.segments('a');
    diskOf(cluster).replaceFile(formerPath!, archive.get(formerPath!)!);
    await cluster.clock.advance(checkMs);
    diskOf(cluster).remove(path!);
    await cluster.stop('a');
    expect(await stateAfterStart(cluster)).toEqual([...oldKeys, 'new']);
    expect(readKeptFiles(cluster)).toEqual([archive.get(formerPath!)]);
  });

  test.each([
    ['an identical copy', (bytes: Buffer) => bytes, 0],
    ['an empty file', () => Buffer.alloc(0), 0],
    ['its compressed form', (bytes: Buffer) => gzipSync(bytes), 1],
  ])('the server continues if %s replaces the log', async (_, convert, keptFiles) => {
    const cluster = await start(oldKeys);
    const [path] = cluster.segments('a');
    diskOf(cluster).replaceFile(path!, convert(diskOf(cluster).readFile(path!)));
    await write(cluster, ['new']);
    await cluster.clock.advance(checkMs);
    cluster.crash('a');
    expect(await stateAfterStart(cluster)).toEqual([...oldKeys, 'new']);
    expect(readKeptFiles(cluster)).toHaveLength(keptFiles);
  });
});
