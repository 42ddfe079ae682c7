// Tests the public API of RaftNode on simulated disks and a simulated network, without random faults.
import { describe, expect, test, vi } from 'vitest';
import { raftOptions, SegmentedLog, suffrage } from '../../../../src/cluster/raft/index.ts';
import { bootstrapped, Cluster, members } from './node-cluster.ts';
import { ListMachine } from './support.ts';

test('a leader whose process was suspended reports its lease as expired before any of its timers has fired', async () => {
  const cluster = await bootstrapped('a', 'b', 'c');
  const leader = await cluster.leader();
  const follower = [...cluster.nodes.values()].find((node) => node !== leader)!;
  await cluster.clock.advance(5_000);
  expect([leader.isLeaseHeld, follower.isLeaseHeld]).toEqual([true, false]);
  const thawedMs = cluster.clock.monotonicMs() + raftOptions(1).heartbeatTimeoutMs;
  const clock = vi.spyOn(cluster.clock, 'monotonicMs').mockReturnValue(thawedMs);
  expect([leader.isLeader, leader.isLeaseHeld]).toEqual([true, false]);
  clock.mockRestore();
});

test('a pause of all servers that is longer than the lease causes no election', async () => {
  const cluster = await bootstrapped('a', 'b', 'c');
  const leader = await cluster.leader();
  const { term } = leader;
  const monotonicMs = cluster.clock.monotonicMs.bind(cluster.clock);
  vi.spyOn(cluster.clock, 'monotonicMs').mockImplementation(() => monotonicMs() + 1.5 * raftOptions(1).leaderLeaseMs);
  await cluster.clock.advance(10_000);
  expect([leader.isLeaseHeld, leader.term]).toEqual([true, term]);
});

test('a pause causes no election at whichever reading of the clock it begins', async () => {
  const electedAfter = [];
  for (let readingsBefore = 0; readingsBefore < 100; readingsBefore++) {
    const cluster = await bootstrapped('a', 'b', 'c');
    const leader = await cluster.leader();
    const { term } = leader;
    await cluster.clock.advance(1_000);
    const monotonicMs = cluster.clock.monotonicMs.bind(cluster.clock);
    const pauseMs = 1.5 * raftOptions(1).leaderLeaseMs;
    let readings = 0;
    cluster.clock.monotonicMs = () => monotonicMs() + (readings++ < readingsBefore ? 0 : pauseMs);
    await cluster.clock.advance(3_000);
    expect(readings).toBeGreaterThan(readingsBefore);
    if (!leader.isLeaseHeld || leader.term !== term) electedAfter.push(readingsBefore);
  }
  expect(electedAfter).toEqual([]);
});

describe('a single server', () => {
  test('a single server does nothing before it is bootstrapped', async () => {
    const cluster = new Cluster();
    const node = await cluster.start('a');
    await cluster.clock.advance(60_000);
    expect([node.role, node.term, node.lastIndex, node.leaderAddress]).toEqual(['follower', 0, 0, '']);
    await expect(node.propose(Buffer.from('x'))).rejects.toMatchObject({ code: 'not-leader' });
    expect(node.stats()).toMatchObject({ last_contact: 'never', num_peers: '0', state: 'Follower' });
  });

  test("a new single server logs its configuration at index 1, the leader's no-op entry at 2 and the first command at 3", async () => {
    const cluster = await bootstrapped('a');
    expect(await cluster.write('one')).toBe(3);
    const entry = await cluster.settle(cluster.nodes.get('a')!.propose(Buffer.from('two')));
    expect(entry).toEqual({ index: 4, result: 2 });
  });

  test('a single server recovers its state after a restart and accepts new commands', async () => {
    const cluster = await bootstrapped('a');
    for (const text of ['one', 'two', 'three']) await cluster.write(text);
    await cluster.stop('a');
    const node = await cluster.start('a');
    await cluster.leader();
    await cluster.settle(node.barrier());
    expect(cluster.machines.get('a')!.applied).toEqual(['one', 'two', 'three']);
    expect(node.configuration).toEqual({ index: 1, configuration: members('a') });
    await cluster.write('four');
    expect(cluster.machines.get('a')!.applied).toHaveLength(4);
  });

  test('a single server recovers from its snapshot and the entries after it', async () => {
    const cluster = await bootstrapped('a');
    for (let i = 0; i < 50; i++) await cluster.write(`command ${i}`);
    const node = cluster.nodes.get('a')!;
    const meta = await cluster.settle(node.snapshot());
    expect(meta).toMatchObject({ Index: 52, Configuration: members('a'), ConfigurationIndex: 1 });
    await expect(cluster.settle(node.snapshot())).rejects.toMatchObject({ code: 'nothing-new' });
    await cluster.write('after');
    await cluster.stop('a');
    const restarted = await cluster.start('a');
    expect(restarted.stats()).toMatchObject({ last_snapshot_index: '52' });
    await cluster.leader();
    await cluster.settle(restarted.barrier());
    expect(cluster.machines.get('a')!.applied).toHaveLength(51);
  });

  test('a single server bounds the size of its log, although it has few entries', async () => {
    const cluster = new Cluster();
    const node = await cluster.start('a', 10_240, { snapshotLogBytes: 16_000 });
    await cluster.settle(node.bootstrap({ Servers: [{ Suffrage: suffrage.voter, ID: 'a', Address: 'a:8300' }] }));
    for (let count = 0; count < 100; count++) {
      // The state stays small, as if each command overwrote one key.
      cluster.machines.get('a')!.applied = [];
      await cluster.write('x'.repeat(1_000));
    }
    const segments = await cluster.settle(cluster.disks.get('a')!.mount().list('raft/log'));
    // Each entry fills a segment. The log holds the trailing entries and the new ones, each up to the limit.
    expect(segments.length).toBeGreaterThanOrEqual(15);
    expect(segments.length).toBeLessThanOrEqual(36);
  });

  test('a single server yields to the event loop while it writes a slow snapshot', async () => {
    const cluster = await bootstrapped('a');
    let spentMs = 0;
    const realMs = cluster.clock.monotonicMs.bind(cluster.clock);
    vi.spyOn(cluster.clock, 'monotonicMs').mockImplementation(() => realMs() + spentMs);
    cluster.machines.get('a')!.snapshot = async function* () {
      for (let chunk = 0; chunk < 100; chunk++) {
        spentMs += 1;
        yield Buffer.from('x');
      }
    };
    const after = vi.spyOn(cluster.clock, 'after');
    const meta = await cluster.settle(cluster.nodes.get('a')!.snapshot());
    expect(meta.Size).toBe(100);
    expect(after.mock.calls.filter(([delayMs]) => delayMs === 0)).toHaveLength(50);
  });

  test('a single server appends the proposals of one event loop iteration as one batch, even if they come from different microtasks', async () => {
    const cluster = await bootstrapped('a');
    const node = cluster.nodes.get('a')!;
    const append = vi.spyOn(SegmentedLog.prototype, 'append');
    const proposed = [0, 1, 7].map(async (promises) => {
      for (let turn = 0; turn < promises; turn++) await Promise.resolve();
      return await node.propose(Buffer.from(`after ${promises}`));
    });
    await cluster.settle(Promise.all(proposed));
    expect(append.mock.calls.map(([entries]) => entries.map(({ Index }) => Index))).toEqual([[3, 4, 5]]);
    append.mockRestore();
  });

  test('a single server can be bootstrapped only once', async () => {
    const cluster = await bootstrapped('a');
    await expect(cluster.settle(cluster.nodes.get('a')!.bootstrap(members('a')))).rejects.toMatchObject({
      code: 'already-bootstrapped',
    });
  });

  test("a single server restores an archive as a snapshot whose index is the archive's index plus one", async () => {
    const cluster = await bootstrapped('a');
    await cluster.write('old');
    const node = cluster.nodes.get('a')!;
    const chunks = async function* chunks(): AsyncGenerator<Uint8Array> {
      yield Buffer.from('["restored"]');
    };
    await cluster.settle(node.restore({ index: 500, chunks }));
    expect(cluster.machines.get('a')!.applied).toEqual(['restored']);
    expect(node.stats()).toMatchObject({ last_snapshot_index: '501' });
    await cluster.write('new');
    await cluster.stop('a');
    await cluster.start('a');
    await cluster.settle((await cluster.leader()).barrier());
    expect(cluster.machines.get('a')!.applied).toEqual(['restored', 'new']);
  });

  test('a single server keeps its state when an archive is invalid', async () => {
    const cluster = await bootstrapped('a');
    await cluster.write('old');
    const node = cluster.nodes.get('a')!;
    const chunks = async function* chunks(): AsyncGenerator<Uint8Array> {
      yield Buffer.from('no state');
    };
    await expect(cluster.settle(node.restore({ index: 1, chunks }))).rejects.toThrow('JSON');
    await cluster.write('new');
    expect(cluster.machines.get('a')!.applied).toEqual(['old', 'new']);
  });

  test('a single server rejects proposals after it is closed', async () => {
    const cluster = await bootstrapped('a');
    const node = cluster.nodes.get('a')!;
    await cluster.stop('a');
    await expect(node.propose(Buffer.from('x'))).rejects.toMatchObject({ code: 'shutdown' });
    expect(node.isLeader).toBe(false);
  });
});

describe('three servers', () => {
  test('three servers elect one leader and replicate the same state', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    for (const text of ['one', 'two']) await cluster.write(text);
    await cluster.clock.advance(500);
    expect([...cluster.nodes.values()].filter((node) => node.isLeader)).toHaveLength(1);
    for (const machine of cluster.machines.values()) expect(machine.applied).toEqual(['one', 'two']);
    const leader = await cluster.leader();
    for (const node of cluster.nodes.values()) expect(node.leaderAddress).toBe(leader.leaderAddress);
    const follower = [...cluster.nodes.values()].find((node) => !node.isLeader)!;
    await expect(follower.propose(Buffer.from('x'))).rejects.toThrow('node is not the leader');
    await expect(follower.verifyLeader()).rejects.toMatchObject({ code: 'not-leader' });
    expect(follower.stats()).toMatchObject({ state: 'Follower', num_peers: '2', last_log_index: '4' });
    expect(follower.lastContactMs).toBeLessThan(200);
    expect(leader.stats()).toMatchObject({ state: 'Leader', last_contact: '0' });
    await cluster.settle(leader.verifyLeader());
  });

  test('three servers continue without one server, which catches up after a restart', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    const first = await cluster.leader();
    const id = [...cluster.nodes].find(([, node]) => node === first)![0];
    await cluster.stop(id);
    const index = await cluster.write('without');
    await cluster.start(id);
    await cluster.clock.advanceUntil(() => cluster.nodes.get(id)!.appliedIndex >= index, 20_000);
    expect(cluster.machines.get(id)!.applied).toEqual(['without']);
  });

  test('a partitioned leader steps down, and its pending requests fail with leadership-lost', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    const leader = await cluster.leader();
    const id = [...cluster.nodes].find(([, node]) => node === leader)![0];
    cluster.network.partition(new Map([[`${id}:8300`, 1]]));
    const lost = leader.propose(Buffer.from('lost'));
    const verification = leader.verifyLeader();
    verification.catch(() => {});
    await expect(cluster.settle(lost)).rejects.toMatchObject({ code: 'leadership-lost' });
    await expect(verification).rejects.toMatchObject({ code: 'leadership-lost' });
    expect(leader.isLeader).toBe(false);
    const next = await cluster.leader();
    await cluster.settle(next.propose(Buffer.from('kept')));
    cluster.network.heal();
    await cluster.clock.advance(5000);
    for (const machine of cluster.machines.values()) expect(machine.applied).toEqual(['kept']);
  });

  test('the leader transfers leadership to a named server and rejects an unknown one', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    const leader = await cluster.leader();
    const target = [...cluster.nodes].find(([, node]) => node !== leader)![0];
    const seen: string[] = [];
    const stop = cluster.nodes.get(target)!.onLeadership(({ role }) => seen.push(role));
    await cluster.settle(leader.transferLeadership(target));
    await cluster.clock.advanceUntil(() => cluster.nodes.get(target)!.isLeader, 5000);
    expect(seen).toContain('leader');
    stop();
    await expect(cluster.settle(cluster.nodes.get(target)!.transferLeadership('unknown'))).rejects.toThrow(
      'cannot find peer',
    );
  });

  test('a follower yields to the event loop while it installs a restored state, so that heartbeats continue', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    await cluster.write('first');
    const follower = cluster.machines.get([...cluster.nodes].find(([, node]) => !node.isLeader)![0])!;
    const bytesPerSlice = [0];
    follower.restore = async (chunks) => {
      for await (const chunk of chunks) {
        bytesPerSlice.push(bytesPerSlice.pop()! + chunk.length);
        cluster.clock.after(0, () => bytesPerSlice.push(0));
      }
    };
    const state = Buffer.from(JSON.stringify(['x'.repeat(300_000)]));
    const chunks = async function* (): AsyncGenerator<Uint8Array> {
      yield state;
    };
    await cluster.settle((await cluster.leader()).restore({ index: 500, chunks }));
    await cluster.clock.advance(1000);
    expect(bytesPerSlice.reduce((sum, bytes) => sum + bytes)).toBe(state.length);
    expect(Math.max(...bytesPerSlice)).toBeLessThanOrEqual(16 * 1024);
  });

  test('the leader sends a snapshot to a follower whose missing entries have been compacted', async () => {
    const cluster = new Cluster();
    for (const id of ['a', 'b', 'c']) await cluster.start(id, 5);
    await cluster.settle(cluster.nodes.get('a')!.bootstrap(members('a', 'b', 'c')));
    await cluster.write('first');
    const laggingId = [...cluster.nodes].find(([, node]) => !node.isLeader)![0];
    await cluster.stop(laggingId);
    for (let i = 0; i < 60; i++) await cluster.write(`command ${i}`);
    await cluster.settle((await cluster.leader()).snapshot());
    const index = await cluster.write('last');
    const node = await cluster.start(laggingId, 5);
    await cluster.clock.advanceUntil(() => node.appliedIndex >= index, 30_000);
    expect(node.stats()['last_snapshot_index']).not.toBe('0');
    expect(cluster.machines.get(laggingId)!.applied).toHaveLength(62);
    expect(node.configuration.configuration).toEqual(members('a', 'b', 'c'));
  });

  test('a new leader sends log entries instead of a snapshot to a returning follower if the missing entries are still in the log', async () => {
    const cluster = new Cluster();
    for (const id of ['a', 'b', 'c']) await cluster.start(id, 5);
    await cluster.settle(cluster.nodes.get('a')!.bootstrap(members('a', 'b', 'c')));
    for (let i = 0; i < 20; i++) await cluster.write(`command ${i}`);
    await cluster.clock.advance(500);
    const [formerId, former] = [...cluster.nodes].find(([, node]) => node.isLeader)!;
    for (const node of cluster.nodes.values()) if (node !== former) await cluster.settle(node.snapshot());
    await cluster.stop(formerId);
    const index = await cluster.write('last');
    await cluster.clock.advance(2000);
    const node = await cluster.start(formerId, 5);
    await cluster.clock.advanceUntil(() => node.appliedIndex >= index, 30_000);
    expect(cluster.machines.get(formerId)!.applied).toHaveLength(21);
    expect(node.stats()['last_snapshot_index']).toBe('0');
  });

  test.each([1, 500])(
    'a server that loses leadership during a snapshot restore (index %i) reports a conflict and applies no new entries',
    async (archiveIndex) => {
      const cluster = await bootstrapped('a', 'b', 'c');
      await cluster.write('old');
      await cluster.clock.advance(500);
      const [formerId, former] = [...cluster.nodes].find(([, node]) => node.isLeader)!;
      cluster.network.partition(new Map([[`${formerId}:8300`, 1]]));
      const chunks = async function* chunks(): AsyncGenerator<Uint8Array> {
        yield Buffer.from('["restored"]');
      };
      await expect(cluster.settle(former.restore({ index: archiveIndex, chunks }))).rejects.toThrow('leadership lost');
      await cluster.write('new');
      cluster.network.heal();
      await cluster.clock.advance(15_000);
      expect(former.health.conflict?.error).toContain("conflicts with this server's snapshot");
      expect(cluster.machines.get(formerId)!.applied).toEqual(['restored']);
    },
  );

  test('three servers all restore the state of an archive', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    await cluster.write('old');
    const chunks = async function* chunks(): AsyncGenerator<Uint8Array> {
      yield Buffer.from('["restored"]');
    };
    await cluster.settle((await cluster.leader()).restore({ index: 90, chunks }));
    await cluster.write('new');
    await cluster.clock.advance(5000);
    for (const machine of cluster.machines.values()) expect(machine.applied).toEqual(['restored', 'new']);
  });
});

describe('membership changes', () => {
  test('membership changes add, promote, demote and remove a server', async () => {
    const cluster = await bootstrapped('a');
    await cluster.write('one');
    const b = await cluster.start('b');
    const leader = cluster.nodes.get('a')!;
    const added = await cluster.settle(leader.addNonvoter('b', 'b:8300'));
    await cluster.clock.advanceUntil(() => b.appliedIndex >= added, 5000);
    expect(cluster.machines.get('b')!.applied).toEqual(['one']);
    expect(leader.stats()).toMatchObject({
      latest_configuration: '[{Suffrage:Voter ID:a Address:a:8300} {Suffrage:Nonvoter ID:b Address:b:8300}]',
      latest_configuration_index: String(added),
      num_peers: '0',
    });
    await expect(cluster.settle(leader.addVoter('b', 'b:8300', added - 1))).rejects.toThrow(
      'configuration changed since',
    );
    await cluster.settle(leader.addVoter('b', 'b:8300', added));
    expect(leader.stats()).toMatchObject({ num_peers: '1' });
    await cluster.settle(leader.demoteVoter('b'));
    await cluster.settle(leader.removeServer('b'));
    expect(leader.configuration.configuration).toEqual(members('a'));
    await expect(cluster.settle(leader.removeServer('a'))).rejects.toThrow('need at least one voter');
  });

  test('membership changes are applied one at a time', async () => {
    const cluster = await bootstrapped('a');
    for (const id of ['b', 'c']) await cluster.start(id);
    const leader = cluster.nodes.get('a')!;
    const changes = [leader.addVoter('b', 'b:8300'), leader.addVoter('c', 'c:8300')];
    const [first, second] = await cluster.settle(Promise.all(changes));
    expect(second).toBeGreaterThan(first!);
    expect(leader.configuration.configuration).toEqual(members('a', 'b', 'c'));
  });

  test('a leader that removes itself steps down once the removal is committed', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    const leader = await cluster.leader();
    const id = [...cluster.nodes].find(([, node]) => node === leader)![0];
    await cluster.settle(leader.removeServer(id));
    expect(leader.isLeader).toBe(false);
    const term = leader.term;
    const next = await cluster.leader();
    expect(next.configuration.configuration.Servers).toHaveLength(2);
    await cluster.clock.advance(20_000);
    // A removed server does not start elections, so its term does not keep rising.
    expect(leader.term).toBeLessThanOrEqual(term + 1);
    expect(leader.role).toBe('follower');
  });
});

describe('a leader that loses its followers', () => {
  test('a transfer without a target skips a server that has not confirmed the latest entries', async () => {
    for (const position of [0, 1]) {
      const cluster = await bootstrapped('a', 'b', 'c');
      const leader = await cluster.leader();
      const followers = [...cluster.nodes].filter(([, node]) => node !== leader);
      const [silent] = followers[position]!;
      cluster.network.cut(leader.leaderAddress, `${silent}:8300`);
      await cluster.write('one');
      await cluster.settle(leader.transferLeadership());
      expect(await cluster.leader()).toBe(followers[1 - position]![1]);
    }
  });

  test('a transfer by an isolated leader fails', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    const leader = await cluster.leader();
    cluster.network.partition(new Map([[leader.leaderAddress, 1]]));
    await expect(cluster.settle(leader.transferLeadership())).rejects.toMatchObject({ code: 'leadership-transfer' });
  });

  test('a leader that is deposed while it stores a restored snapshot stops, and returns without that state', async () => {
    const cluster = await bootstrapped('a', 'b', 'c');
    await cluster.write('one');
    const leader = await cluster.leader();
    const [id] = [...cluster.nodes].find(([, node]) => node === leader)!;
    const disk = cluster.disks.get(id)!;
    const onFailure = vi.fn<(error: Error) => void>();
    cluster.onFailure = onFailure;
    const restoring = leader.restore({ index: 2, chunks: () => new ListMachine().snapshot() });
    const isRenamed = () => disk.files().some((path) => path.endsWith('meta.json') && !path.includes('.tmp'));
    while (!isRenamed()) await cluster.clock.advance(0.01);
    disk.fault = 'hung';
    cluster.network.partition(new Map([[leader.leaderAddress, 1]]));
    await cluster.clock.advance(5_000);
    cluster.network.heal();
    disk.fault = undefined;
    await expect(cluster.settle(restoring)).rejects.toMatchObject({ code: 'leadership-lost' });
    expect(onFailure).toHaveBeenCalledOnce();
    await cluster.stop(id);
    await cluster.start(id);
    await cluster.write('two');
    await cluster.clock.advance(2_000);
    expect(cluster.machines.get(id)!.applied).toEqual(['one', 'two']);
  });
});
