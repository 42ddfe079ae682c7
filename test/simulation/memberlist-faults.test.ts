// Pools of members that crash, stall, leave, come back and are cut off, from one seed each. A failure names its seed and
// how to run that one alone; `PORTOLAN_SEEDS=n` runs that many.
import { describe, expect, test } from 'vitest';
import { suspicionMinMs } from '../../src/gossip/memberlist/index.ts';
import { calmLink } from '../helpers/sim/network.ts';
import { Pool, type PoolMember, stateOf } from '../unit/gossip/memberlist/support.ts';
import { forEachSeed, limitMs, seeds, soakSeeds, Watch } from './support/memberlist-runs.ts';

test(
  'after partitions, crashes, restarts, stalls and leaves everyone agrees on who is there',
  async () => {
    await forEachSeed(async (seed) => {
      const pool = new Pool(seed, { conditions: { ...calmLink, loss: 0.02 }, profile: { deadNodeReclaimMs: 30_000 } });
      await pool.grow(4 + (seed % 7));
      const running = new Set(pool.members);
      const watch = new Watch(pool);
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
            const back = await pool.add(victim.name, {}, victim.address);
            void back.memberlist.join([...running].map(({ address }) => address));
            running.add(back);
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
      pool.network.conditions = calmLink;
      // Halves that hold each other for dead never talk again by themselves; the layer above tries the dead ones.
      const everyone = [...running];
      for (let round = 0; round < 30 && !pool.agrees(everyone); round++) {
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
  limitMs,
);

describe('a crash', () => {
  test(
    'is suspected after the time SWIM expects and believed within the formula',
    async () => {
      const firstSuspicionsMs: number[] = [];
      /** How long suspicions lasted, in shortest times. */
      const suspicionShares: number[] = [];
      await forEachSeed(async (seed) => {
        const pool = new Pool(seed);
        const size = 6 + (seed % 15);
        const members = await pool.grow(size);
        await pool.clock.advance(5_000 + seed * 37);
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
        // Never later than a suspicion nobody confirms, and the gossip that spreads it.
        expect(deadMs).toBeLessThanOrEqual(suspectedMs + 6 * minMs + 3_000);
      });
      const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
      const meanMs = mean(firstSuspicionsMs);
      expect(Math.min(...firstSuspicionsMs)).toBeGreaterThan(500);
      if (seeds.length < soakSeeds) return;
      // SWIM: a member is asked by somebody within e/(e-1) = 1.58 intervals on average, and the verdict takes one more.
      expect(meanMs).toBeLessThan(2_580);
      // In pools of six and more others confirm a suspicion, so that the shortest time is the rule.
      expect(mean(suspicionShares)).toBeLessThan(1.25);
    },
    limitMs,
  );

  test(
    'that one cut-off member alone believes in is refuted',
    async () => {
      let believedRuns = 0;
      await forEachSeed(async (seed) => {
        const pool = new Pool(seed);
        const members = await pool.grow(8);
        const [accuser, victim] = members as [PoolMember, PoolMember];
        // What it suspects meanwhile it tells as soon as it can, and those it accuses answer in time.
        for (const { address } of members.slice(2)) pool.network.block(accuser.address, address);
        pool.network.block(accuser.address, victim.address);
        await pool.clock.advance(3_000);
        pool.network.heal();
        await pool.clock.advance(30_000);
        await pool.clock.advanceUntil(() => pool.agrees(), 60_000);
        const isBelieved = members.slice(1).some(({ events }) => events.includes(`dead ${victim.name}`));
        if (isBelieved) believedRuns++;
      });
      // Rarely every telling of the suspicion falls into the cut, so that the victim learns of it with its death only.
      if (seeds.length >= soakSeeds) expect(believedRuns / seeds.length).toBeLessThan(0.02);
    },
    limitMs,
  );
});
