import { expect, test, vi } from 'vitest';
import { lanProfile, type Serf } from '../../../../../src/cluster/gossip/index.ts';
import { SerfCluster, type SimMember } from '../../../../helpers/sim/serf-cluster.ts';

/** Starts two members that never probe or exchange state, so that only the gossip ticker can deliver a broadcast. */
async function idlePair(): Promise<{ cluster: SerfCluster; sender: SimMember; receiver: SimMember }> {
  const cluster = new SerfCluster(1);
  const profile = { ...lanProfile, probeIntervalMs: 0, pushPullIntervalMs: 0 };
  const [sender, receiver] = (await cluster.startPool(2, { profile })) as [SimMember, SimMember];
  await cluster.clock.advance(10_000);
  return { cluster, sender, receiver };
}

test('an idle member sets no timer for gossip or for its snapshot', async () => {
  const { cluster } = await idlePair();
  const after = vi.spyOn(cluster.clock, 'after');
  await cluster.clock.advance(60_000);
  expect(Math.min(...after.mock.calls.map(([delayMs]) => delayMs))).toBe(15_000);
});

test.each<[string, (serf: Serf) => unknown]>([
  ['a membership message', (serf) => serf.setTags({ role: 'db' })],
  ['a user event', (serf) => serf.userEvent('deploy', new Uint8Array(), false)],
  ['a query', (serf) => serf.query('load', new Uint8Array())],
])('an idle member gossips %s within one interval', async (_, broadcast) => {
  const { cluster, sender, receiver } = await idlePair();
  const before = receiver.events.length;
  broadcast(sender.serf);
  await cluster.clock.advance(lanProfile.gossipIntervalMs + 5);
  expect(receiver.events).toHaveLength(before + 1);
});

test('an idle member gossips an intent within one interval, and both members record its time', async () => {
  const { cluster, sender, receiver } = await idlePair();
  const time = Number(sender.serf.stats['member_time']);
  void sender.serf.removeFailedNode('unknown');
  await cluster.clock.advance(lanProfile.gossipIntervalMs + 5);
  expect(receiver.serf.hasLeaveIntent('unknown')).toBe(true);
  await cluster.clock.advance(2_000);
  for (const { snapshotFile } of [sender, receiver]) expect(snapshotFile.text).toContain(`\nclock: ${time}\n`);
  expect(sender.serf.stats['intent_queue']).toBe('0');
});
