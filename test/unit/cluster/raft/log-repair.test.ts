// Tests running servers whose log files are emptied or deleted.
import { expect, test } from 'vitest';
import { sleep } from '../../../../src/base/interfaces/index.ts';
import { bootstrap, Cluster } from './node-cluster.ts';

const keys = Array.from({ length: 30 }, (_, i) => `key ${i}`);
/** A little more than the interval between two checks of the files, in ms. */
const checkMs = 2_200;

async function start(ids: readonly string[], sizes: Cluster['sizes'] = { segmentBytes: 512, cacheBytes: 64 }) {
  const cluster = new Cluster();
  cluster.hasPreVote = true;
  cluster.sizes = sizes;
  await bootstrap(cluster, ids);
  for (const key of keys) await cluster.write(key);
  await cluster.clock.advance(300);
  return cluster;
}

async function stateAfterPowerCut(cluster: Cluster): Promise<readonly string[]> {
  cluster.crash('a');
  const node = await cluster.start('a');
  await cluster.settle((await cluster.leader()).barrier());
  expect(node.health.loss).toBeUndefined();
  return cluster.machines.get('a')!.applied;
}

const damages = {
  emptied: (cluster: Cluster, id: string) => cluster.emptyLog(id),
  deleted: (cluster: Cluster, id: string) => {
    for (const path of cluster.segments(id)) cluster.disks.get(id)!.remove(path);
  },
};

test.each(['emptied', 'deleted'] as const)('servers whose logs are all %s keep their leader and data', async (how) => {
  const ids = ['a', 'b', 'c'];
  const cluster = await start(ids);
  const { term } = await cluster.leader();
  for (const id of ids) damages[how](cluster, id);
  await cluster.write('meanwhile');
  await cluster.clock.advance(checkMs);
  for (const { health, term: now } of cluster.nodes.values()) {
    expect([health.repairedAtMs, health.diskFailure, now]).toEqual([expect.any(Number), undefined, term]);
  }
  for (const id of ids) await cluster.stop(id);
  for (const id of ids) await cluster.start(id);
  await cluster.write('after');
  await cluster.clock.advance(300);
  for (const id of ids) {
    expect(cluster.machines.get(id)!.applied).toEqual([...keys, 'meanwhile', 'after']);
    expect(cluster.nodes.get(id)!.health.loss).toBeUndefined();
  }
});

test('a server notices an emptied segment that is not the last one', async () => {
  const cluster = await start(['a']);
  cluster.disks.get('a')!.writeFile(cluster.segments('a')[1]!, Buffer.alloc(0));
  await cluster.clock.advance(checkMs);
  expect(await stateAfterPowerCut(cluster)).toEqual(keys);
});

test('a server notices a cut, although a later write has restored the length of the file', async () => {
  const cluster = await start(['a'], {});
  await cluster.clock.advance(checkMs);
  const [path] = cluster.segments('a');
  const disk = cluster.disks.get('a')!;
  disk.writeFile(path!, disk.readFile(path!).subarray(0, 200));
  await cluster.write('meanwhile');
  await cluster.clock.advance(checkMs);
  expect(await stateAfterPowerCut(cluster)).toEqual([...keys, 'meanwhile']);
});

test('a server that is stopped right after a clean-up repairs its log first', async () => {
  const cluster = await start(['a']);
  cluster.emptyLog('a');
  await cluster.stop('a');
  expect(await stateAfterPowerCut(cluster)).toEqual(keys);
});

test('a server that cannot save its state reports a disk failure, and repairs its log later', async () => {
  const cluster = await start(['a']);
  const node = cluster.nodes.get('a')!;
  cluster.emptyLog('a');
  cluster.disks.get('a')!.fault = 'full';
  await cluster.clock.advance(checkMs);
  expect([node.diskFailure?.code, node.isLeader, node.health.isRepairPending]).toEqual(['ENOSPC', false, true]);
  cluster.disks.get('a')!.fault = undefined;
  await cluster.clock.advance(checkMs);
  expect(await stateAfterPowerCut(cluster)).toEqual(keys);
});

test('a deleted directory is a disk failure, and is not created again', async () => {
  const cluster = await start(['a']);
  cluster.disks.get('a')!.remove('raft');
  await cluster.clock.advance(2 * checkMs);
  expect([cluster.nodes.get('a')!.diskFailure?.code, cluster.disks.get('a')!.files()]).toEqual(['ENOENT', []]);
});

test.each([
  ['its contents', () => ['raft/commit', 'raft/log', 'raft/snapshots', 'raft/term']],
  ['all of its files', (files: readonly string[]) => files],
])('a directory whose operator has deleted %s stays empty', async (_, pathsOf) => {
  const cluster = await start(['a']);
  const disk = cluster.disks.get('a')!;
  for (const path of pathsOf(disk.files())) disk.remove(path);
  await cluster.clock.advance(2 * checkMs);
  expect(cluster.nodes.get('a')!.diskFailure?.code).toBe('ENOENT');
  await cluster.stop('a');
  expect(disk.files()).toEqual([]);
});

test('entries that were neither applied nor in memory count as lost, and return from the leader', async () => {
  const cluster = await start(['a', 'b', 'c']);
  for (const id of ['a', 'b', 'c']) await cluster.stop(id);
  // Without the record, the server applies nothing until it has a leader.
  cluster.disks.get('a')!.remove('raft/commit');
  const node = await cluster.start('a');
  const { lastIndex } = node;
  cluster.emptyLog('a');
  await cluster.clock.advance(2 * checkMs);
  expect(node.health.loss?.missing).toMatchObject({ from: 1, through: lastIndex });
  await cluster.start('b');
  await cluster.write('after');
  await cluster.clock.advance(300);
  expect([cluster.machines.get('a')!.applied, node.health.loss]).toEqual([[...keys, 'after'], undefined]);
});

test('a power cut at any time of a repair loses nothing without a report', { tags: 'ci' }, async () => {
  let completeRuns = 0;
  for (let delayMs = 0; delayMs < 16; delayMs += 0.5) {
    const cluster = await start(['a'], { cacheBytes: 64 });
    const disk = cluster.disks.get('a')!;
    const acknowledged = [...keys];
    cluster.emptyLog('a');
    const isSaving = () => disk.files().some((path) => path.startsWith('raft/snapshots/'));
    while (!isSaving()) await cluster.clock.advance(0.5);
    const node = cluster.nodes.get('a')!;
    void (async () => {
      for (let i = 0; ; i++) acknowledged.push(await node.propose(Buffer.from(`late ${i}`)).then(() => `late ${i}`));
    })().catch(() => undefined);
    await cluster.clock.advance(delayMs);
    cluster.crash('a');
    const hasSnapshot = disk.files().some((path) => path.endsWith('meta.json') && !path.includes('.tmp'));
    const restarted = await cluster.start('a');
    const isReported = restarted.health.loss !== undefined;
    if (isReported) await cluster.acceptLoss('a');
    await cluster.settle((await cluster.leader()).barrier());
    const { applied } = cluster.machines.get('a')!;
    const result = { isReported, kept: applied.slice(0, acknowledged.length) };
    expect(result, `after ${delayMs} ms`).toEqual({ isReported: !hasSnapshot, kept: hasSnapshot ? acknowledged : [] });
    if (hasSnapshot) completeRuns++;
  }
  expect(completeRuns).toBeGreaterThan(10);
});

test('a server creates the folders again that a clean-up has removed because they were empty', async () => {
  const cluster = await start(['a']);
  for (const folder of ['raft/log', 'raft/snapshots']) cluster.disks.get('a')!.remove(folder);
  await cluster.write('meanwhile');
  await cluster.clock.advance(checkMs);
  expect(await stateAfterPowerCut(cluster)).toEqual([...keys, 'meanwhile']);
});

test('a server saves its state again if the snapshot that its log continues is deleted', async () => {
  const cluster = await start(['a']);
  await cluster.stop('a');
  await cluster.start('a', 0);
  await cluster.write('last');
  const { ID } = await cluster.settle(cluster.nodes.get('a')!.snapshot());
  cluster.disks.get('a')!.remove(`raft/snapshots/${ID}`);
  await cluster.clock.advance(checkMs);
  expect(await stateAfterPowerCut(cluster)).toEqual([...keys, 'last']);
});

test.each([
  ['meta.json', 'deleted'],
  ['state.bin', 'deleted'],
  ['meta.json', 'emptied'],
  ['state.bin', 'emptied'],
])('a server saves its state again if the file %s of its snapshot is %s', async (name, how) => {
  const cluster = await start(['a']);
  await cluster.stop('a');
  await cluster.start('a', 0);
  await cluster.write('last');
  const { ID } = await cluster.settle(cluster.nodes.get('a')!.snapshot());
  const path = `raft/snapshots/${ID}/${name}`;
  if (how === 'deleted') cluster.disks.get('a')!.remove(path);
  else cluster.disks.get('a')!.writeFile(path, Buffer.alloc(0));
  await cluster.clock.advance(checkMs);
  expect(await stateAfterPowerCut(cluster)).toEqual([...keys, 'last']);
});

test('a server that is stopped right after a clean-up has freed its full disk repairs its log first', async () => {
  const cluster = await start(['a']);
  cluster.disks.get('a')!.fault = 'full';
  const pending = 'x'.repeat(1_000);
  await expect(cluster.write(pending)).rejects.toThrow('leadership lost');
  cluster.emptyLog('a');
  cluster.disks.get('a')!.fault = undefined;
  await cluster.stop('a');
  expect(await stateAfterPowerCut(cluster)).toEqual([...keys, pending]);
});

test('a stop waits for a slow repair that began on a full disk', async () => {
  const cluster = await start(['a']);
  cluster.emptyLog('a');
  cluster.disks.get('a')!.fault = 'full';
  await cluster.clock.advance(checkMs);
  cluster.machines.get('a')!.snapshot = async function* slowChunks() {
    for (const character of JSON.stringify(keys)) {
      await sleep(cluster.clock, 60);
      yield Buffer.from(character);
    }
  };
  cluster.disks.get('a')!.fault = undefined;
  await cluster.stop('a');
  expect(await stateAfterPowerCut(cluster)).toEqual(keys);
});

test.each(['full', 'hung', 'missing'] as const)('a disk that stays %s delays a stop by at most 2 s', async (fault) => {
  const cluster = await start(['a']);
  cluster.emptyLog('a');
  cluster.disks.get('a')!.fault = fault;
  const node = cluster.nodes.get('a')!;
  node.propose(Buffer.from('late')).catch(() => undefined);
  await cluster.clock.advanceUntil(() => node.diskFailure !== undefined, 20_000);
  const beganMs = cluster.clock.monotonicMs();
  await cluster.stop('a');
  expect(cluster.clock.monotonicMs() - beganMs).toBeLessThanOrEqual(2_000);
});
