/** Shared code of the memberlist simulations: the seeds to run and the invariants of every pool. */
import { relative } from 'node:path';
import { expect } from 'vitest';
import type { MemberlistMember } from '../../../src/cluster/gossip/memberlist/index.ts';
import { runSeed, seedsOf } from '../../helpers/settings.ts';
import type { Pool, PoolMember } from '../../helpers/sim/memberlist-pool.ts';

/** This many seeds expose rare cases, and keep each test under a minute. */
const manySeedsCount = 1_000;
export const seeds: readonly number[] = seedsOf({ quick: 3, soak: manySeedsCount });
/** The seeds of a test that asserts a mean or a frequency. */
export const manySeeds: readonly number[] = Array.from({ length: manySeedsCount }, (_, at) => runSeed + at);
/** The timeout of one test, in ms. */
export const limitMs = Math.max(120_000, seeds.length * 5_000);
/** The interval between invariant checks, in virtual ms. */
const checkIntervalMs = 500;

/** Runs a simulation for each seed. */
export async function forEachSeed(run: (seed: number) => Promise<void>, selected = seeds): Promise<void> {
  for (const seed of selected) {
    try {
      await run(seed);
    } catch (error) {
      const file = relative(process.cwd(), expect.getState().testPath ?? 'test/simulation');
      const text = (error as Error).message;
      throw new Error(`seed ${seed} (PORTOLAN_SEED=${seed} npx vitest run ${file}): ${text}`, { cause: error });
    }
  }
}

/** Checks the pool's invariants every half second. */
export class InvariantChecker {
  readonly #pool: Pool;
  /**
   * For each observing member, the last record that it had of every member. A restarted member counts as a new
   * observer.
   */
  readonly #seen = new Map<PoolMember, Map<string, MemberlistMember>>();

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  async advance(ms: number, running: () => readonly PoolMember[]): Promise<void> {
    for (let passed = 0; passed < ms; passed += checkIntervalMs) {
      await this.#pool.clock.advance(Math.min(checkIntervalMs, ms - passed));
      for (const member of running()) this.#check(member);
    }
  }

  // This runs millions of times, so it avoids the cost of `expect`.
  #check(observer: PoolMember): void {
    const { memberlist, name } = observer;
    const { queuedBroadcasts, healthScore } = memberlist;
    // The queue holds at most one message per member, so it cannot exceed the pool size.
    if (queuedBroadcasts > this.#pool.members.length)
      throw new Error(`${name} has ${queuedBroadcasts} broadcasts waiting`);
    if (healthScore >= this.#pool.profile.awarenessMax) throw new Error(`${name} has health score ${healthScore}`);
    let seen = this.#seen.get(observer);
    if (seen === undefined) this.#seen.set(observer, (seen = new Map()));
    for (const member of memberlist.members()) {
      const last = seen.get(member.name);
      if (last === member) continue;
      seen.set(member.name, member);
      // Skip members that were dead or had left, because their incarnation number may start again after they are
      // removed or replaced.
      if (last === undefined || last.state === 'dead' || last.state === 'left') continue;
      if (member.address === last.address && member.incarnation < last.incarnation) {
        throw new Error(
          `${name} saw ${member.name} go back from incarnation ${last.incarnation} to ${member.incarnation}`,
        );
      }
    }
  }
}
