import { describe, expect, test } from 'vitest';
import { RetryJoin } from '../../../../src/agent/cluster/retry-join.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

function startJoin(initial: { readonly entries: readonly string[]; readonly joined: number }) {
  const world = { ...initial, isIsolated: false, attempts: [] as string[], exhausted: 0 };
  const clock = new VirtualClock();
  const retryJoin = new RetryJoin({
    cluster: 'LAN',
    entries: () => world.entries,
    isIsolated: () => world.isIsolated,
    intervalMs: 30_000,
    retriesMax: 1,
    discover: async (entry) => [entry],
    join: async (addresses) => {
      world.attempts.push(addresses.join());
      return { joined: world.joined, errors: [] };
    },
    onExhausted: () => world.exhausted++,
    clock,
    logger: silentLogger,
  });
  retryJoin.start();
  return { world, clock, retryJoin };
}

describe('retry_join', () => {
  test('retry_join runs again at its interval while the agent is isolated, without a limit of attempts', async () => {
    const { world, clock } = startJoin({ entries: ['a'], joined: 1 });
    await clock.advance(100_000);
    expect(world.attempts).toHaveLength(1);
    Object.assign(world, { isIsolated: true, joined: 0 });
    await clock.advance(100_000);
    expect(world).toMatchObject({ attempts: { length: 5 }, exhausted: 0 });
    world.isIsolated = false;
    await clock.advance(100_000);
    expect(world.attempts).toHaveLength(5);
  });

  test('retry_join uses entries that a reload has added, and makes no attempt after stop()', async () => {
    const { world, clock, retryJoin } = startJoin({ entries: [], joined: 1 });
    world.isIsolated = true;
    await clock.advance(20_000);
    world.entries = ['b'];
    await clock.advance(5_000);
    retryJoin.stop();
    await clock.advance(100_000);
    expect(world.attempts).toEqual(['b']);
  });

  test('retry_join makes no further attempt after the initial attempts are exhausted', async () => {
    const { world, clock } = startJoin({ entries: ['a'], joined: 0 });
    world.isIsolated = true;
    await clock.advance(200_000);
    expect(world).toMatchObject({ attempts: ['a', 'a'], exhausted: 1 });
  });
});
