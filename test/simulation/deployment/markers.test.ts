// Puts a marker into every volume and path of a random application, and applies a seeded history of changes. After each
// successful deployment, every marker and edit must be visible in its container, unless the output has named its path.
import { describe, expect, test } from 'vitest';
import { loadPrograms, type Programs } from '../../helpers/deployment-model/programs.ts';
import { type History, randomHistory, shrink } from '../../helpers/markers/history.ts';
import { Replay } from '../../helpers/markers/replay.ts';
import { seedsOf, sizeOf } from '../../helpers/settings.ts';
import { SimulatedEnvironment } from './marker-environment.ts';

/** The limit for all seeds, in ms. It only detects a hang. */
const timeout = sizeOf({ quick: 600_000, soak: 3_600_000 });
/** The shares of successful deployments vary too much among fewer seeds. */
const seedsForSharesMin = 50;

const replay = (history: History, programs: Programs): Promise<Replay> =>
  Replay.run(history, new SimulatedEnvironment(programs));

/** A failure shows the shortest history that was found to fail. */
async function expectNoViolation(seed: number, programs: Programs): Promise<Replay> {
  const history = randomHistory(seed);
  const result = await replay(history, programs);
  if (result.violations.length === 0) return result;
  const shortest = await shrink(history, async (each) => (await replay(each, programs)).violations.length > 0);
  const { violations, transcript } = await replay(shortest, programs);
  return expect.fail(`PORTOLAN_SEED=${seed}\n${violations.join('\n')}\n\n${transcript}`);
}

describe('the planner', { timeout, tags: 'ci' }, () => {
  test('hides no marker and drops no edit silently, and accepts most deployments', async () => {
    const programs = await loadPrograms('checkout');
    const results: Replay[] = [];
    for (const seed of seedsOf({ quick: 300, soak: 3000 })) results.push(await expectNoViolation(seed, programs));
    if (results.length < seedsForSharesMin) return;

    const sum = (count: (each: Replay) => number): number => results.reduce((total, each) => total + count(each), 0);
    const deployments = sum(({ counts }) => counts.deployments);
    expect(sum(({ counts }) => counts.succeeded) / deployments).toBeGreaterThan(0.85);
    expect(sum(({ counts }) => counts.succeededAtOnce) / deployments).toBeGreaterThan(0.5);
    expect(sum(({ counts }) => counts.remedied) / deployments).toBeGreaterThan(0.1);
    expect(sum(({ oracle }) => oracle.found.markers) / deployments).toBeGreaterThan(6);
    expect(sum(({ oracle }) => oracle.found.edits) / deployments).toBeGreaterThan(2);
  });

  test('of 0.6.0 does both, which shows that the oracle detects them', async () => {
    const programs = await loadPrograms('0.6.0');
    const violations: string[] = [];
    // The histories of odd seeds state no roles.
    for (let seed = 1; seed < 100; seed += 2)
      violations.push(...(await replay(randomHistory(seed), programs)).violations);
    expect(violations).toContainEqual(expect.stringContaining('A marker was hidden silently'));
    expect(violations).toContainEqual(expect.stringContaining('An edit was dropped silently'));
  });
});
