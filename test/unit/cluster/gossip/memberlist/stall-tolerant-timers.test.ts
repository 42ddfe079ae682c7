import { expect, test } from 'vitest';
import { Ticker } from '../../../../../src/cluster/gossip/memberlist/stall-tolerant-timers.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test.each([
  [100, true],
  [0, false],
  [-1, false],
])('a ticker runs its task only if the interval is positive (%i ms: %s)', async (intervalMs, ticks) => {
  const clock = new VirtualClock();
  let hasTicked = false;
  const task = { intervalMs: () => intervalMs, isNeeded: () => !hasTicked, tick: () => void (hasTicked = true) };
  new Ticker(clock, new SeededRandom(1), task).wake();
  await clock.advance(1000);
  expect(hasTicked).toBe(ticks);
});
