import { expect, test } from 'vitest';
import { UserEvents } from '../../../../../src/cluster/gossip/serf/user-events.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('a recent event and its queued broadcast do not keep the buffers alive that they were part of', () => {
  const events = new UserEvents({
    queue: { retransmitMultiplier: 4, memberCount: () => 3, lengthMax: 10, onQueued: () => {} },
    bytesMax: 512,
    clock: new VirtualClock(),
    metrics: silentMetrics,
    deliver: () => undefined,
  });
  events.fire('deploy', Buffer.alloc(65_536).subarray(0, 100), false);
  const payloads = events.pushPullEvents.flatMap((slot) => slot?.Events ?? []).map(({ Payload }) => Payload!);
  const kept = [...payloads, ...events.queue.take(0, 1400)];
  expect(kept).toHaveLength(2);
  expect(kept.map(({ buffer }) => buffer.byteLength)).toEqual(kept.map(({ length }) => length));
});
