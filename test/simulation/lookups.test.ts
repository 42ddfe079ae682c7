// Simulates lookups on three servers and three clients under random faults, and checks the rules in
// .github/architecture.md against the committed writes. Two of five seeds run with ACLs. It omits gossip and the HTTP
// response cache, and checks rule 2 only on clients.
// PORTOLAN_SEEDS=10000 runs that many seeds, and PORTOLAN_SEED=n replays one.
import { expect, test } from 'vitest';
import { seedsOf } from '../helpers/settings.ts';
import { faultKinds } from './support/lookups/faults.ts';
import { type LookupReport, LookupSimulation } from './support/lookups/lookup-simulation.ts';

const seeds = seedsOf({ quick: faultKinds.length, soak: 500 });
/** The test timeout, in ms. Each seed takes about 0.4 s, and a slow machine may take many times that. */
const timeoutMs = 120_000 + seeds.length * 5000;
/** Two of five seeds run with ACLs. */
const run = (seed: number): Promise<LookupReport> => new LookupSimulation(seed, seed % 5 < 2).run();

test.each([
  [2201, 'a server is frozen before its first Raft event'],
  [2553, 'a restore lowers the index between two requests of a watcher'],
  [3388, 'the reply to a blocking query is delayed by a partition'],
  [4814, 'a server is frozen before the first request from the leader'],
  [9140, 'a delayed reply arrives during a fetch from a restarted server'],
])('lookups follow the rules with seed %i, where %s', { tags: 'ci', timeout: timeoutMs }, async (seed) => {
  await expect(new LookupSimulation(seed).run()).resolves.toHaveProperty('result');
});

test(
  `lookups follow the rules under random faults (${seeds.length} seeds)`,
  { tags: 'ci', timeout: timeoutMs },
  async () => {
    const reports: LookupReport[] = [];
    for (const seed of seeds) reports.push(await run(seed));
    expect(await run(seeds[0]!), 'the same seed produces the same run').toEqual(reports[0]);
    if (seeds.length < faultKinds.length) return;
    // Check that every kind of event occurred, because otherwise the run proves nothing.
    const events = new Set(reports.flatMap((report) => Object.keys(report)));
    expect([...events].sort()).toEqual([...faultKinds, 'error', 'outageResult', 'result', 'wake', 'write'].sort());
  },
);

test('lookups follow the rules under random faults (first seed)', async () => {
  await expect(run(seeds[0]!)).resolves.toHaveProperty('result');
});
