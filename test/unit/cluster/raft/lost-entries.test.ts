// Tests servers that find at their start that their log has lost entries.
import { describe, expect, test } from 'vitest';
import { recoverFromPeersFile } from '../../../../src/cluster/raft/index.ts';
import { bootstrap, Cluster, members } from './node-cluster.ts';
import { ListMachine, quietLogger } from './support.ts';

const keys = ['k1', 'k2', 'k3', 'k4', 'k5'];

async function start(...ids: readonly string[]): Promise<Cluster> {
  const cluster = new Cluster();
  cluster.hasPreVote = true;
  cluster.sizes = {};
  await bootstrap(cluster, ids);
  await cluster.write('old');
  await cluster.clock.advance(300);
  return cluster;
}

/** Writes the keys while `lagging` is stopped, and then stops the other servers. */
async function writeAndStop(cluster: Cluster, lagging: readonly string[] = []): Promise<void> {
  for (const id of lagging) await cluster.stop(id);
  for (const key of keys) await cluster.write(key);
  await cluster.clock.advance(300);
  for (const id of [...cluster.nodes.keys()]) await cluster.stop(id);
}

/** Removes the entries from that of `text` on. */
function cutLog(cluster: Cluster, id: string, text: string): void {
  const disk = cluster.disks.get(id)!;
  const [path] = cluster.segments(id);
  const bytes = disk.readFile(path!);
  disk.writeFile(path!, bytes.subarray(0, bytes.indexOf(text)));
}

async function restart(cluster: Cluster, id: string): Promise<void> {
  await cluster.stop(id);
  await cluster.start(id);
}

const lossOf = (cluster: Cluster, id: string) => cluster.nodes.get(id)!.health.loss;
const hasLeader = (cluster: Cluster) => [...cluster.nodes.values()].some(({ isLeader }) => isLeader);

/** Returns the state of each running server after one more write. */
async function states(cluster: Cluster): Promise<readonly string[]> {
  await cluster.write('new');
  await cluster.clock.advance(500);
  return [...cluster.nodes.keys()].map((id) => cluster.machines.get(id)!.applied.join(' '));
}

/** Expects that no running server campaigns, however long it waits. */
async function expectToWait(cluster: Cluster): Promise<void> {
  const describeNodes = () => [...cluster.nodes.values()].map(({ role, term }) => ({ role, term }));
  const followers = describeNodes().map(({ term }) => ({ role: 'follower', term }));
  await cluster.clock.advance(30_000);
  expect(describeNodes()).toEqual(followers);
}

describe('a single server', () => {
  test('a single server waits across restarts, until the operator accepts the loss', async () => {
    const cluster = await start('a');
    await writeAndStop(cluster);
    cutLog(cluster, 'a', 'k3');
    await cluster.start('a');
    await expectToWait(cluster);
    await restart(cluster, 'a');
    await expectToWait(cluster);
    expect(lossOf(cluster, 'a')).toMatchObject({ missing: { from: 6, through: 8 }, acceptanceFile: 'accept-loss-8' });
    await cluster.acceptLoss('a');
    expect([hasLeader(cluster), lossOf(cluster, 'a')]).toEqual([true, undefined]);
    await restart(cluster, 'a');
    expect([await states(cluster), lossOf(cluster, 'a')]).toEqual([['old k1 k2 new'], undefined]);
    expect(cluster.disks.get('a')!.files()).toEqual(['raft/commit', ...cluster.segments('a'), 'raft/term']);
  });

  test('a single server whose whole log was rotated keeps its configuration after the acceptance', async () => {
    const cluster = await start('a');
    await writeAndStop(cluster);
    const disk = cluster.disks.get('a')!;
    const [path] = cluster.segments('a');
    disk.writeFile(`${path}.1`, disk.readFile(path!));
    disk.remove(path!);
    await cluster.start('a');
    await expectToWait(cluster);
    await cluster.acceptLoss('a');
    expect(await states(cluster)).toEqual(['new']);
    await restart(cluster, 'a');
    expect([await states(cluster), lossOf(cluster, 'a')]).toEqual([['new new'], undefined]);
  });

  test.each([
    { hasSnapshot: false, sizes: {} },
    { hasSnapshot: true, sizes: {} },
    { hasSnapshot: false, sizes: { segmentBytes: 100 } },
    { hasSnapshot: true, sizes: { segmentBytes: 100 } },
  ])('a single server waits until its files are back, and then reports nothing: %j', async ({ hasSnapshot, sizes }) => {
    const cluster = new Cluster();
    cluster.sizes = sizes;
    await bootstrap(cluster, ['a']);
    await cluster.write('old');
    if (hasSnapshot) await cluster.settle(cluster.nodes.get('a')!.snapshot());
    await writeAndStop(cluster);
    const disk = cluster.disks.get('a')!;
    const files = cluster.segments('a').map((path) => [path, disk.readFile(path)] as const);
    for (const [path] of files) disk.remove(path);
    await cluster.start('a');
    await restart(cluster, 'a');
    await expectToWait(cluster);
    await cluster.stop('a');
    for (const [path, bytes] of files) disk.replaceFile(path, bytes);
    const node = await cluster.start('a');
    expect(await states(cluster)).toEqual(['old k1 k2 k3 k4 k5 new']);
    expect([node.health.loss, node.health.keptFiles]).toEqual([undefined, []]);
  });

  test('a server whose loss only the name of a file proves bootstraps no new cluster', async () => {
    const cluster = await start('a');
    await writeAndStop(cluster);
    const disk = cluster.disks.get('a')!;
    for (const path of disk.files()) disk.remove(path);
    disk.writeFile('raft/log/00000000000000000009.log', Buffer.alloc(0));
    const node = await cluster.start('a');
    await expect(cluster.settle(node.bootstrap(members('a')))).rejects.toThrow('only works on new clusters');
  });

  test('a file that was left from an earlier acceptance does not accept a new loss', async () => {
    const cluster = await start('a');
    cluster.disks.get('a')!.writeFile('raft/accept-loss-3', Buffer.alloc(0));
    await writeAndStop(cluster);
    cutLog(cluster, 'a', 'k1');
    await cluster.start('a');
    await expectToWait(cluster);
    expect(lossOf(cluster, 'a')?.missing).toMatchObject({ from: 4, through: 8 });
  });

  test('a damaged snapshot is no loss while the log has all entries', async () => {
    const cluster = await start('a');
    const { ID } = await cluster.settle(cluster.nodes.get('a')!.snapshot());
    await writeAndStop(cluster);
    cluster.disks.get('a')!.flipBit(`raft/snapshots/${ID}/state.bin`, 3, 0);
    await cluster.start('a');
    expect([lossOf(cluster, 'a'), await states(cluster)]).toEqual([undefined, ['old k1 k2 k3 k4 k5 new']]);
  });
});

describe('three servers', () => {
  test('a server whose whole log was rotated gets the entries from the leader', async () => {
    const cluster = await start('a', 'b', 'c');
    await writeAndStop(cluster);
    const disk = cluster.disks.get('a')!;
    const [path] = cluster.segments('a');
    disk.writeFile(`${path}.1`, disk.readFile(path!));
    disk.remove(path!);
    await cluster.start('a');
    await cluster.start('b');
    expect(await states(cluster)).toEqual(['old k1 k2 k3 k4 k5 new', 'old k1 k2 k3 k4 k5 new']);
    expect(lossOf(cluster, 'a')).toBeUndefined();
  });

  /** Leaves the only copy of the keys on the stopped server a. The server b has lost them, and c never had them. */
  async function withOneCopy(): Promise<Cluster> {
    const cluster = await start('a', 'b', 'c');
    await writeAndStop(cluster, ['c']);
    cutLog(cluster, 'b', 'k1');
    await cluster.start('b');
    await cluster.start('c');
    await cluster.clock.advance(10_000);
    return cluster;
  }

  test('the damaged server helps to elect no leader that lacks its entries, and is repaired later', async () => {
    const cluster = await withOneCopy();
    await restart(cluster, 'b');
    await cluster.clock.advance(10_000);
    expect(hasLeader(cluster)).toBe(false);
    expect(lossOf(cluster, 'b')?.missing?.unheard).toMatchObject([{ ID: 'a' }]);
    await cluster.start('a');
    expect(new Set(await states(cluster))).toEqual(new Set(['old k1 k2 k3 k4 k5 new']));
    expect(lossOf(cluster, 'b')).toBeUndefined();
    expect(cluster.disks.get('b')!.files()).not.toContain('raft/loss');
  });

  test('the damaged server votes for a complete one while the third is down', async () => {
    const cluster = await start('a', 'b', 'c');
    await writeAndStop(cluster);
    cluster.emptyLog('b');
    await cluster.start('b');
    await cluster.start('c');
    expect(new Set(await states(cluster))).toEqual(new Set(['old k1 k2 k3 k4 k5 new']));
    expect(lossOf(cluster, 'b')).toBeUndefined();
  });

  test('the operator accepts the loss if the last copy is gone', async () => {
    const cluster = await withOneCopy();
    await cluster.acceptLoss('b');
    await restart(cluster, 'b');
    expect([lossOf(cluster, 'b'), await states(cluster)]).toEqual([undefined, ['old new', 'old new']]);
  });

  test('peers.json accepts the loss and replaces the recorded configuration', async () => {
    const cluster = await withOneCopy();
    await cluster.stop('c');
    await cluster.stop('b');
    const [id, address] = ['b:8300', 'b:8300'];
    cluster.disks.get('b')!.writeFile('raft/peers.json', Buffer.from(JSON.stringify([{ id, address }])));
    const options = { disk: cluster.disks.get('b')!.mount(), directory: 'raft', id, address, clock: cluster.clock };
    const createStateMachine = () => new ListMachine();
    await cluster.settle(recoverFromPeersFile({ ...options, createStateMachine, logger: quietLogger }));
    await cluster.start('b', undefined, {}, id);
    expect([lossOf(cluster, 'b'), await states(cluster)]).toEqual([undefined, ['old new']]);
  });

  /** Starts three servers that have all lost the last keys, and of which c has the most. */
  async function withoutCopy(): Promise<Cluster> {
    const cluster = await start('a', 'b', 'c');
    await writeAndStop(cluster);
    cluster.emptyLog('a');
    cutLog(cluster, 'b', 'k1');
    cutLog(cluster, 'c', 'k4');
    for (const id of ['a', 'b', 'c']) await cluster.start(id);
    await expectToWait(cluster);
    return cluster;
  }

  test('if no voter has the entries, all wait, and the most complete log wins although it is accepted last', async () => {
    const cluster = await withoutCopy();
    for (const id of ['a', 'b', 'c']) expect(lossOf(cluster, id)?.missing).toMatchObject({ through: 8, unheard: [] });
    await cluster.acceptLoss('a', 'b');
    await expectToWait(cluster);
    expect(cluster.nodes.get('b')!.health).toMatchObject({ loss: undefined, preferredVoter: 'c' });
    await cluster.acceptLoss('c');
    expect(new Set(await states(cluster))).toEqual(new Set(['old k1 k2 k3 new']));
    for (const id of ['a', 'b', 'c']) expect(lossOf(cluster, id)).toBeUndefined();
  });

  test('servers that have accepted their loss do not wait for a stopped voter', async () => {
    const cluster = await withoutCopy();
    await cluster.acceptLoss('a', 'b');
    await cluster.stop('c');
    expect(await states(cluster)).toEqual(['old new', 'old new']);
  });

  test('an acceptance on one server does not make the others vote', async () => {
    const cluster = await withoutCopy();
    await cluster.acceptLoss('c');
    await cluster.clock.advance(30_000);
    expect(hasLeader(cluster)).toBe(false);
  });

  test('the files of one server repair all three', async () => {
    const cluster = await start('a', 'b', 'c');
    await writeAndStop(cluster);
    const [path] = cluster.segments('a');
    const bytes = cluster.disks.get('a')!.readFile(path!);
    for (const id of ['a', 'b', 'c']) cluster.emptyLog(id);
    for (const id of ['a', 'b', 'c']) await cluster.start(id);
    await expectToWait(cluster);
    await cluster.stop('a');
    cluster.disks.get('a')!.replaceFile(path!, bytes);
    await cluster.start('a');
    expect(new Set(await states(cluster))).toEqual(new Set(['old k1 k2 k3 k4 k5 new']));
    for (const id of ['a', 'b', 'c']) expect(lossOf(cluster, id)).toBeUndefined();
  });

  test.each(['an acceptance', 'a restore'])(
    'a loss that the other voters have passed over is reported across restarts, until %s',
    async (end) => {
      const cluster = await start('a', 'b', 'c');
      const restore = async () => {
        await cluster.settle(
          (await cluster.leader()).restore({ index: 1, chunks: () => new ListMachine().snapshot() }),
        );
        await cluster.clock.advance(1_000);
      };
      // The repair sends the entry that has followed this earlier restore, which must not clear the report.
      await restore();
      await writeAndStop(cluster);
      cluster.emptyLog('a');
      for (const id of ['b', 'c']) cutLog(cluster, id, 'k3');
      for (const id of ['a', 'b', 'c']) await cluster.start(id);
      await cluster.acceptLoss('b', 'c');
      expect(new Set(await states(cluster))).toEqual(new Set(['k1 k2 new']));
      await restart(cluster, 'a');
      expect(lossOf(cluster, 'a')).toMatchObject({ missing: undefined, lost: { from: 9, through: 11 } });
      await (end === 'a restore' ? restore() : cluster.acceptLoss('a'));
      await cluster.clock.advance(5_000);
      expect(lossOf(cluster, 'a')).toBeUndefined();
    },
  );

  test('servers that have all lost their whole log form their former configuration after the acceptance', async () => {
    const cluster = await start('a', 'b', 'c');
    await writeAndStop(cluster);
    for (const id of ['a', 'b', 'c']) cluster.emptyLog(id);
    for (const id of ['a', 'b', 'c']) await cluster.start(id);
    await expectToWait(cluster);
    await cluster.acceptLoss('a', 'b', 'c');
    expect(await states(cluster)).toEqual(['new', 'new', 'new']);
    expect((await cluster.leader()).configuration.configuration.Servers).toHaveLength(3);
  });

  test('the first server does not lead alone after it has lost the entries that added the others', async () => {
    const cluster = await start('a');
    await cluster.write('cut here');
    for (const id of ['b', 'c']) {
      await cluster.start(id);
      await cluster.settle(cluster.nodes.get('a')!.addVoter(id, `${id}:8300`));
    }
    await writeAndStop(cluster);
    cutLog(cluster, 'a', 'cut here');
    await cluster.start('a');
    await cluster.clock.advance(10_000);
    expect(hasLeader(cluster)).toBe(false);
    await cluster.start('b');
    expect(new Set(await states(cluster))).toEqual(new Set(['old cut here k1 k2 k3 k4 k5 new']));
  });
});
