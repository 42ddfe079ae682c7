// Tests the stores of a Raft directory on a disk that fails and recovers.
import { mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { nodeDisk } from '../../../../../src/platform/fs/disk.ts';
import { DirectorySnapshotStore, openRaftDirectory } from '../../../../../src/cluster/raft/index.ts';
import { FaultyDisk } from '../../../../helpers/sim/faulty-disk.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { members } from '../node-cluster.ts';
import { command, quietLogger } from '../support.ts';

let clock: VirtualClock;
let disk: FaultyDisk;

function newDisk(seed: number): void {
  clock = new VirtualClock({ drain: () => new Promise((resolve) => process.nextTick(resolve)) });
  disk = new FaultyDisk({ clock, random: new SeededRandom(seed) });
}

beforeEach(() => newDisk(1));

async function open() {
  const options = { disk: disk.mount(), directory: 'raft', clock, logger: quietLogger, segmentBytes: 4096 };
  const stores = await openRaftDirectory(options);
  await stores.completeOpening!();
  return stores;
}

/** Each entry spans several sectors, so that a failed sync can lose a part of it. */
const entry = (index: number) => command(index, 'x'.repeat(3000));
const seeds = Array.from({ length: 20 }, (_, seed) => seed);

test.each([
  ['full', 'ENOSPC'],
  ['hung', 'ETIMEDOUT'],
  ['missing', 'ENOENT'],
] as const)('on a %s disk, an append is reported as %s and completes after the recovery', async (fault, code) => {
  const { log, monitor } = await open();
  await log.append([entry(1), entry(2)]);
  disk.fault = fault;
  let isDurable = false;
  void log.append([entry(3)]).then(() => (isDurable = true));
  await clock.advance(12_000);
  expect([isDurable, monitor!.failure?.code]).toEqual([false, code]);
  disk.fault = undefined;
  await clock.advance(1_000);
  expect([isDurable, monitor!.failure]).toEqual([true, undefined]);
  disk.crash();
  expect((await open()).log.lastIndex).toBe(3);
});

test('data whose sync failed is written again before it is acknowledged', async () => {
  for (const seed of seeds) {
    newDisk(seed);
    const { log, stable } = await open();
    disk.fault = 'failing';
    const state = { currentTerm: 7, votedTerm: 7, votedFor: 'a:8300' };
    let isDurable = false;
    void Promise.all([log.append([entry(1)]), stable.write(state)]).then(() => (isDurable = true));
    await clock.advanceUntil(() => isDurable, 3_600_000);
    disk.fault = undefined;
    disk.crash();
    const reopened = await open();
    expect([reopened.log.lastIndex, await reopened.stable.read()], `seed ${seed}`).toEqual([1, state]);
  }
});

test('reopening the log syncs an entry that was only in the page cache, so the entry survives a later crash', async () => {
  for (const seed of seeds) {
    newDisk(seed);
    const { log } = await open();
    await log.append([command(1)]);
    disk.fault = 'failing';
    void log.append([entry(2)]);
    await clock.advance(1);
    disk.fault = undefined;
    disk.unmount();
    const { lastIndex } = (await open()).log;
    disk.crash();
    expect((await open()).log.lastIndex, `seed ${seed}`).toBe(lastIndex);
  }
});

test('the log can be reopened and read on a full disk after a new segment could not be written', async () => {
  const { log } = await open();
  await log.append([entry(1), entry(2)]);
  disk.fault = 'full';
  void log.append([entry(3)]);
  await clock.advance(1);
  disk.unmount();
  const reopened = await open();
  expect(reopened.monitor!.failure?.code).toBe('ENOSPC');
  expect(await reopened.log.read(1, 2, Infinity)).toHaveLength(2);
});

test('the saved commit index and term survive a restart, and are ignored if their file is damaged', async () => {
  const { commitRecord } = await open();
  commitRecord!.update({ index: 4, term: 2 });
  commitRecord!.update({ index: 5, term: 2 });
  await commitRecord!.close();
  expect((await open()).commitRecord!.recovered).toEqual({ index: 5, term: 2 });
  disk.flipBit('raft/commit', 6, 0);
  expect((await open()).commitRecord!.recovered).toEqual({ index: 0, term: 0 });
});

test('the commit record of a clean stop survives a power cut', async () => {
  for (const seed of seeds) {
    newDisk(seed);
    const { commitRecord, stable } = await open();
    commitRecord!.update({ index: 4, term: 2 });
    await clock.advance(100);
    await stable.write({ currentTerm: 2, votedTerm: 0, votedFor: '' });
    commitRecord!.update({ index: 5, term: 2 });
    await commitRecord!.close();
    disk.crash();
    expect((await open()).commitRecord!.recovered, `seed ${seed}`).toEqual({ index: 5, term: 2 });
  }
});

test('the configuration in the commit record is ignored after an earlier release has overwritten the position', async () => {
  const configuration = {
    index: 3,
    configuration: { Servers: [{ Suffrage: 0 as const, ID: 'a', Address: 'a:8300' }] },
  };
  const first = (await open()).commitRecord!;
  first.update({ index: 4, term: 2 }, configuration);
  await first.close();
  const second = (await open()).commitRecord!;
  expect(second.recoveredConfiguration).toEqual(configuration);
  second.update({ index: 9, term: 3 });
  await second.close();
  expect((await open()).commitRecord).toMatchObject({ recovered: { index: 9 }, recoveredConfiguration: undefined });
});

test('a snapshot fails while the Raft directory is missing, and does not recreate the directory', async () => {
  const root = mkdtempSync(join(tmpdir(), 'portolan-snapshots-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const snapshots = await DirectorySnapshotStore.open({ disk: nodeDisk(root), directory: 'raft/snapshots', clock });
  const point = { index: 5, term: 2, configuration: { Servers: [] }, configurationIndex: 1 };
  renameSync(join(root, 'raft'), join(root, 'moved'));
  await expect(snapshots.create(point)).rejects.toMatchObject({ code: 'ENOENT' });
  expect(readdirSync(root)).toEqual(['moved']);
  renameSync(join(root, 'moved'), join(root, 'raft'));
  expect(await (await snapshots.create(point)).commit()).toMatchObject({ Index: 5 });
});

test('a power cut never returns the commit record to an earlier list of voters', async () => {
  const grown = { index: 5, configuration: members('a', 'b', 'c') };
  for (const seed of seeds) {
    newDisk(seed);
    const { commitRecord } = await open();
    commitRecord!.update({ index: 2, term: 2 }, { index: 1, configuration: members('a') });
    await clock.advance(100);
    commitRecord!.update({ index: 6, term: 2 }, grown);
    await clock.advance(100);
    disk.crash();
    expect((await open()).commitRecord!.recoveredConfiguration, `seed ${seed}`).toEqual(grown);
  }
});
