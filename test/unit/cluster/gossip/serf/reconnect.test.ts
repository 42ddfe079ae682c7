import { expect, test } from 'vitest';
import { SerfCluster, type SimMember } from '../../../../helpers/sim/serf-cluster.ts';

test('a reconnect to an unreachable member does not delay a join', async () => {
  const cluster = new SerfCluster(1);
  const [member, failed] = (await cluster.startPool(2)) as [SimMember, SimMember];
  const other = await cluster.start('other');
  cluster.network.partition([[failed.address]]);
  await cluster.clock.advanceUntil(
    () => member.logLines.some((line) => line.includes('attempting reconnect')),
    120_000,
  );
  const startedMs = cluster.clock.monotonicMs();
  await cluster.join(member, other);
  expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(1_000);
});
