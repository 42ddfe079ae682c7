// Asserts on the virtual clock how quickly servers recover from the faults that chaos/servers causes in real processes.
import { expect, test } from 'vitest';
import { byteStringFromUtf8 } from '../../src/base/lib/index.ts';
import { seedsOf } from '../helpers/settings.ts';
import { isOutcomeUnknown, type Machine, ServerCluster } from './support/server-cluster.ts';

/** The time within which a restarted server must serve consistent reads, in ms. */
const recoveryLimitMs = 10_000;
/** Servers hold requests for this long (`rpc_hold_timeout`), so a shorter pause in writes causes no errors, in ms. */
const writePauseLimitMs = 7_000;
const seeds = seedsOf({ quick: 1, soak: 20 });
const Key = byteStringFromUtf8('key');

/** Repeats a write until it is acknowledged, because one that is in progress fails when the leader steps down. */
async function write(cluster: ServerCluster, at: Machine): Promise<void> {
  try {
    await cluster.call(at, 'KVS.Apply', { Op: 'set', DirEnt: { Key, Value: Buffer.from('value') } });
  } catch (error) {
    if (!isOutcomeUnknown(error)) throw error;
    await write(cluster, at);
  }
}

async function durationMs(cluster: ServerCluster, work: () => Promise<unknown>): Promise<number> {
  const startMs = cluster.clock.monotonicMs();
  await work();
  return cluster.clock.monotonicMs() - startMs;
}

test.each(seeds)(
  'a killed leader or follower serves consistent reads soon after its restart (seed %i)',
  async (seed) => {
    const cluster = await ServerCluster.start({ seed, expect: 3 });
    await write(cluster, cluster.leader!);
    for (const role of ['leader', 'follower']) {
      const victim = role === 'leader' ? cluster.leader! : cluster.followers[0]!;
      cluster.kill(victim);
      const tookMs = await durationMs(cluster, async () => {
        await cluster.join(victim);
        const { Entries } = await cluster.call(victim, 'KVS.Get', { Key, RequireConsistent: true });
        expect(Entries).toHaveLength(1);
      });
      expect(tookMs, role).toBeLessThan(recoveryLimitMs);
    }
  },
);

test.each(seeds)('writes pause for less than the hold timeout when the leader leaves (seed %i)', async (seed) => {
  const cluster = await ServerCluster.start({ seed, expect: 3 });
  const { leader, followers } = cluster;
  const state = { hasLeft: false };
  const leaving = leader!.process!.server.prepareLeave().finally(() => (state.hasLeft = true));
  const writeOnce = async (): Promise<void> => {
    expect(await durationMs(cluster, () => write(cluster, followers[0]!))).toBeLessThan(writePauseLimitMs);
    await cluster.clock.advance(100);
  };
  while (!state.hasLeft) await writeOnce();
  await leaving;
  await writeOnce();
  expect(followers).toContain(cluster.leader);
});
