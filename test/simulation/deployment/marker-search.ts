/**
 * Runs the marker test with new seeds, and prints each history that fails. Some of those are false
 * alarms, so it is not a test of any tier, and no release waits for it. See "The nightly run" in .github/testing.md.
 */
import { loadPrograms } from '../../helpers/deployment-model/programs.ts';
import { randomHistory } from '../../helpers/markers/history.ts';
import { seedsOf } from '../../helpers/settings.ts';
import { describeFailure, replay } from './marker-replay.ts';

const programs = await loadPrograms('checkout');
const seeds = seedsOf({ quick: 3000, soak: 3000 });
let failureCount = 0;
for (const seed of seeds) {
  const { violations } = await replay(randomHistory(seed), programs);
  if (violations.length === 0) continue;
  failureCount++;
  console.log(`${await describeFailure(seed, programs)}\n`);
}
console.log(`${failureCount} of ${seeds.length} histories from seed ${seeds[0]} have failed.`);
process.exitCode = failureCount === 0 ? 0 : 1;
