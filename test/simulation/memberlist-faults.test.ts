// Simulates pools whose members crash, stall, leave, restart and are partitioned, with one run per seed. A failure
// reports its seed and how to replay it. `PORTOLAN_SEEDS=n` runs n seeds.
import { describe, expect, test } from 'vitest';
import { suspicionMinMs } from '../../src/cluster/gossip/memberlist/index.ts';
import { reliableLink } from '../helpers/sim/network.ts';
import { Pool, type PoolMember, stateOf } from '../helpers/sim/memberlist-pool.ts';
import { forEachSeed, limitMs, manySeeds, seeds, InvariantChecker } from './support/memberlist-runs.ts';

test(
  'membership converges after partitions, crashes, restarts, stalls and leaves',
  { tags: 'ci', timeout: limitMs },
  async () => {
    await forEachSeed(async (seed) => {
      const pool = new Pool(seed, {
        conditions: { ...reliableLink, loss: 0.02 },
        profile: { deadNodeReclaimMs: 30_000 },
      });
      await pool.grow(4 + (seed % 7));
      const running = new Set(pool.members);
      const watch = new InvariantChecker(pool);
      const advance = (ms: number): Promise<void> => watch.advance(ms, () => [...running]);
      const { random } = pool;
      const pick = (): PoolMember => [...running][random.integer(running.size)]!;
      const crashed: PoolMember[] = [];
      for (let step = 0; step < 6; step++) {
        switch (random.integer(6)) {
          case 0: {
            const groups: string[][] = [[], []];
            for (const { address } of running) groups[random.integer(2)]!.push(address);
            pool.network.partition(groups);
            break;
          }
          case 1:
            pool.network.conditions = { loss: 0.3, duplicates: 0.2, reordered: 0.3, delayMinMs: 5, delayMaxMs: 200 };
            break;
          case 2: {
            if (running.size < 3) break;
            const victim = pick();
            running.delete(victim);
            crashed.push(victim);
            victim.host.crash();
            break;
          }
          case 3: {
            const victim = crashed.shift();
            if (victim === undefined) break;
            const restarted = await pool.add(victim.name, {}, victim.address);
            void restarted.memberlist.join([...running].map(({ address }) => address));
            running.add(restarted);
            break;
          }
          case 4: {
            const { host } = pick();
            host.stall();
            await advance(random.integer(15_000));
            host.resume();
            break;
          }
          default: {
            if (running.size < 3) break;
            const leaver = pick();
            running.delete(leaver);
            await pool.settle(leaver.memberlist.leave(5_000).catch(() => {}));
            await leaver.memberlist.shutdown();
          }
        }
        await advance(random.integer(20_000));
      }
      pool.network.heal();
      pool.network.conditions = reliableLink;
      // Members on opposite sides of a healed partition consider each other dead, and memberlist never reconnects them.
      // This loop rejoins them, as Serf's reconnect would.
      const everyone = [...running];
      for (let round = 0; round < 30 && !pool.isConverged(everyone); round++) {
        for (const member of everyone) {
          const other = everyone[random.integer(everyone.length)]!;
          if (stateOf(member, other.name) !== 'alive') void member.memberlist.join([other.address]);
        }
        await advance(10_000);
      }
      for (const member of everyone) {
        const seen = member.memberlist
          .members()
          .filter(({ state }) => state === 'alive' || state === 'suspect')
          .map(({ name, state }) => `${name} ${state}`);
        expect(seen.toSorted(), `what ${member.name} sees`).toEqual(
          everyone.map(({ name }) => `${name} alive`).toSorted(),
        );
      }
    });
  },
);

describe('failure detection', () => {
  async function crashMembers(selected: readonly number[]) {
    const firstSuspicionsMs: number[] = [];
    /** The duration of each suspicion, as a multiple of the minimum timeout. */
    const suspicionShares: number[] = [];
    await forEachSeed(async (seed) => {
      const pool = new Pool(seed);
      const size = 6 + (seed % 15);
      const members = await pool.grow(size);
      // The delay is bounded, because the seeds of a soak run have nine digits.
      await pool.clock.advance(5_000 + ((seed * 37) % 40_000));
      const victim = members[seed % size]!;
      const rest = members.filter((member) => member !== victim);
      const startMs = pool.clock.monotonicMs();
      victim.host.crash();
      await pool.clock.advanceUntil(() => rest.some((member) => stateOf(member, victim.name) === 'suspect'), 60_000);
      const suspectedMs = pool.clock.monotonicMs() - startMs;
      firstSuspicionsMs.push(suspectedMs);
      await pool.clock.advanceUntil(() => rest.every((member) => stateOf(member, victim.name) === 'dead'), 90_000);
      const deadMs = pool.clock.monotonicMs() - startMs;
      const minMs = suspicionMinMs(4, size, 1_000);
      expect(deadMs).toBeGreaterThanOrEqual(suspectedMs + minMs);
      suspicionShares.push((deadMs - suspectedMs) / minMs);
      // The upper bound is the longest suspicion timeout (six times the minimum), plus 3 s to gossip the failure.
      expect(deadMs).toBeLessThanOrEqual(suspectedMs + 6 * minMs + 3_000);
    }, selected);
    return { firstSuspicionsMs, suspicionShares };
  }

  test('a crashed member is declared dead within the suspicion timeout', { tags: 'ci', timeout: limitMs }, async () => {
    const { firstSuspicionsMs } = await crashMembers(seeds);
    expect(Math.min(...firstSuspicionsMs)).toBeGreaterThan(500);
  });

  test("a crash is suspected in SWIM's expected time", { tags: 'release', timeout: 5 * limitMs }, async () => {
    const { firstSuspicionsMs, suspicionShares } = await crashMembers(manySeeds);
    const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
    // In SWIM, a member is probed within e/(e-1) = 1.58 intervals on average, and the probe takes one more interval
    // to fail. With a 1 s interval, that makes 2,580 ms.
    expect(mean(firstSuspicionsMs)).toBeLessThan(2_580);
    // In pools of six or more, other members confirm the suspicion, so the minimum timeout usually applies.
    expect(mean(suspicionShares)).toBeLessThan(1.25);
  });

  /** Returns the share of the runs in which the victim was declared dead. It throws unless each pool converges. */
  async function raiseFalseSuspicions(selected: readonly number[]): Promise<number> {
    let falseFailureRuns = 0;
    await forEachSeed(async (seed) => {
      const pool = new Pool(seed);
      const members = await pool.grow(8);
      const [accuser, victim] = members as [PoolMember, PoolMember];
      // Cut off the accuser for 3 s, so that it suspects other members. After the partition heals, it gossips these
      // suspicions, and the accused members must refute them in time.
      for (const { address } of members.slice(2)) pool.network.block(accuser.address, address);
      pool.network.block(accuser.address, victim.address);
      await pool.clock.advance(3_000);
      pool.network.heal();
      await pool.clock.advance(30_000);
      await pool.clock.advanceUntil(() => pool.isConverged(), 60_000);
      const wasDeclaredDead = members.slice(1).some(({ events }) => events.includes(`dead ${victim.name}`));
      if (wasDeclaredDead) falseFailureRuns++;
    }, selected);
    return falseFailureRuns / selected.length;
  }

  test(
    'a member refutes a false suspicion raised by one partitioned member',
    { tags: 'ci', timeout: limitMs },
    async () => {
      await raiseFalseSuspicions(seeds);
    },
  );

  test('a false suspicion rarely ends in a failure', { tags: 'release', timeout: 5 * limitMs }, async () => {
    // In up to 2% of the runs, the victim may be declared dead. That happens if the accuser sends all copies of its
    // suspicion during the partition, so that the victim cannot refute it in time.
    expect(await raiseFalseSuspicions(manySeeds)).toBeLessThan(0.02);
  });
});
