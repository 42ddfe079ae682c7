// `docker stop` kills an agent that has not exited after ten seconds. The tests with a real engine must allow more on a
// busy machine, so the waits of a graceful leave are measured here, on the virtual clock.
import { expect, test } from 'vitest';
import type { VirtualClock } from '../helpers/sim/virtual-clock.ts';
import { singleServer } from '../helpers/sim/single-server.ts';
import { SerfCluster } from '../helpers/sim/serf-cluster.ts';

/** Docker's default stop timeout, less a second for the work that takes no virtual time, in ms. */
const leaveMsMax = 9000;

async function durationMs(clock: VirtualClock, work: Promise<unknown>): Promise<number> {
  const startMs = clock.monotonicMs();
  let endMs: number | undefined;
  void work.then(() => (endMs = clock.monotonicMs()));
  await clock.advanceUntil(() => endMs !== undefined, 60_000);
  return endMs! - startMs;
}

async function gossipLeaveMs(members: number, { areOthersDown = false } = {}): Promise<number> {
  const cluster = new SerfCluster(1);
  const [leaver, ...others] = await cluster.startPool(members);
  if (areOthersDown) for (const other of others) await cluster.run(other.serf.shutdown());
  return await durationMs(cluster.clock, leaver!.serf.leave());
}

test.each([false, true])(
  'a client leaves within the stop timeout (the other members are down: %s)',
  async (areOthersDown) => {
    expect(await gossipLeaveMs(3, { areOthersDown })).toBeLessThan(leaveMsMax);
  },
);

test('the only server of two clients leaves within the stop timeout', async () => {
  const { server, clock } = singleServer();
  await server.start();
  const raftMs = await durationMs(
    clock,
    server.prepareLeave().then(() => server.finishLeave()),
  );
  const [wanMs, lanMs] = [await gossipLeaveMs(1), await gossipLeaveMs(3)];
  expect(wanMs + lanMs + raftMs).toBeLessThan(leaveMsMax);
});
