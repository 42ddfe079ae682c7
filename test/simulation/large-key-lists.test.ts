// Simulates reads of a large list of keys through a follower, which serves them without a copy from the leader.
import { expect, test } from 'vitest';
import { byteStringFromUtf8 as key } from '../../src/base/lib/index.ts';
import { ServerCluster } from './support/server-cluster.ts';

test('a follower serves a large list from its own state, and never an outdated one', async () => {
  const cluster = await ServerCluster.start({ seed: 1, expect: 3 });
  const [leader, follower] = [cluster.leader!, cluster.followers[0]!];
  const put = (name: string, bytes: number) =>
    cluster.call(leader, 'KVS.Apply', { Op: 'set', DirEnt: { Key: key(name), Value: Buffer.alloc(bytes) } });
  const list = (options: object = {}) => cluster.call(follower, 'KVS.List', { Key: key('app/'), ...options });
  for (const name of ['app/a', 'app/b', 'app/c']) await put(name, 400_000);
  await cluster.waitForConvergence();

  // The leader acknowledges a write before the follower has applied it.
  for (const [at, options] of [{}, { RequireConsistent: true }].entries()) {
    await put(`app/new-${at}`, 1);
    const { Entries, LastContact, KnownLeader } = await list(options);
    expect([Entries!.length, LastContact, KnownLeader]).toEqual([4 + at, 0, true]);
    expect(Entries![0]).toBe(follower.process!.store.kvGet(key('app/a')).result![0]);
  }

  const { Index } = await list();
  const watch = follower.process!.server.caller.call('KVS.List', {
    Datacenter: 'dc1',
    Key: key('app/'),
    MinQueryIndex: Index,
  });
  await cluster.clock.advance(5000);
  await cluster.call(leader, 'KVS.Apply', { Op: 'delete', DirEnt: { Key: key('app/new-0') } });
  expect((await cluster.within(watch, 1000)).Entries).toHaveLength(4);
});
