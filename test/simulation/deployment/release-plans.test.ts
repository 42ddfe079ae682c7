// Compares what the planners of the releases and of this checkout do with generated applications, histories and changes.
// Each difference needs a row in release-plans/intended-differences.ts. PORTOLAN_SEED repeats one case.
import { beforeAll, describe, expect, test } from 'vitest';
import { type ComposeFile, mapValues } from '../../helpers/deployment-model/compose-file.ts';
import { loadPrograms } from '../../helpers/deployment-model/programs.ts';
import { type ReleasedVersion, versionsSince } from '../../helpers/releases.ts';
import { isOneSeed, seedsOf } from '../../helpers/settings.ts';
import {
  hasPolicy,
  isChange,
  isDatabase,
  isNewRefusal,
  overlap,
  recreation,
  runsOtherCode,
  runsOwnBuild,
} from './release-plans/conditions.ts';
import { describeDifference, type Difference, differencesOf, run } from './release-plans/differences.ts';
import { type Row, rows, rowsBetween } from './release-plans/intended-differences.ts';
import { KeyCoverage } from './release-plans/key-coverage.ts';
import { generateScenario } from './release-plans/scenario.ts';

const seeds = seedsOf({ quick: 1000, soak: 30_000 });
/** It only detects a hang, also in a soak run. */
const timeout = 3_600_000;
/** A failure prints this many differences, the shortest first. */
const examplesMax = 5;
/** The model has the scripts from this release on. */
const versions = versionsSince('0.5.0');

interface Comparison {
  /** The descriptions of the differences that have no row. */
  readonly unexplained: Readonly<Record<'updated' | 'pinned', readonly string[]>>;
  readonly usedRows: ReadonlySet<Row>;
  /** The number of cases in which the release has accepted the command. */
  readonly acceptedCount: number;
}

async function compareWithCheckout(version: ReleasedVersion): Promise<Comparison> {
  const [release, checkout] = [await loadPrograms(version), await loadPrograms('checkout')];
  // A pinned script gets its plans from the upgraded agents.
  const successors = { updated: checkout, pinned: { script: release.script, planner: checkout.planner } };
  const table = rowsBetween(version, 'checkout');
  const unexplained = { updated: [] as string[], pinned: [] as string[] };
  const usedRows = new Set<Row>();
  let acceptedCount = 0;
  for (const seed of seeds) {
    const scenario = generateScenario(seed, release);
    const earlier = run(scenario, release);
    if (earlier.errors.length === 0) acceptedCount++;
    for (const script of ['updated', 'pinned'] as const) {
      for (const difference of differencesOf(scenario, earlier, run(scenario, successors[script]))) {
        const row = table.find(({ matches }) => matches(difference));
        if (row === undefined) unexplained[script].push(describeDifference(difference));
        else usedRows.add(row);
      }
    }
  }
  return { unexplained, usedRows, acceptedCount };
}

describe("this checkout's plans", { tags: 'ci' }, () => {
  const comparisons = new Map<ReleasedVersion, Comparison>();

  beforeAll(async () => {
    for (const version of versions) comparisons.set(version, await compareWithCheckout(version));
  }, timeout);

  describe.each(versions)('beside those of %s', (version) => {
    test.each(['updated', 'pinned'] as const)('differ only as intended with the %s script', (script) => {
      const all = comparisons.get(version)!.unexplained[script];
      const examples = all.toSorted((a, b) => a.length - b.length).slice(0, examplesMax);
      expect(all.length, examples.join('\n')).toBe(0);
    });

    test.skipIf(isOneSeed)('are compared mostly on commands that the release accepts', () => {
      expect(comparisons.get(version)!.acceptedCount).toBeGreaterThan(seeds.length / 2);
    });
  });

  test.skipIf(isOneSeed)('use every row of the table', () => {
    const unused = rows.filter((row) => ![...comparisons.values()].some(({ usedRows }) => usedRows.has(row)));
    expect(unused.map(({ reason }) => reason)).toEqual([]);
  });
});

describe.skipIf(isOneSeed)('the generated cases', { tags: 'ci', timeout }, () => {
  test('reveal the three known faults of 0.6.0, and no row accepts them', async () => {
    const faults = new Map<string, (found: Difference) => boolean>(
      Object.entries({
        'two database servers run on one volume': (found) =>
          isChange(found, 'method', recreation, overlap) && isDatabase(found),
        'changed source is not built': (found) =>
          isChange(found, 'acquisition', 'build', 'none') &&
          runsOtherCode(found) &&
          hasPolicy(found, 'never', 'missing', 'if_not_present') &&
          runsOwnBuild(found),
        'a pre_start hook blocks a release': (found) => isNewRefusal(found, /pre_start hook/),
      }),
    );
    const [earlier, later] = [await loadPrograms('0.5.0'), await loadPrograms('0.6.0')];
    for (const seed of seeds) {
      const scenario = generateScenario(seed, earlier);
      const differences = differencesOf(scenario, run(scenario, earlier), run(scenario, later));
      const unexplained = differences.filter((each) => !rows.some(({ matches }) => matches(each)));
      for (const [name, isFault] of faults) if (unexplained.some(isFault)) faults.delete(name);
      if (faults.size === 0) break;
    }
    expect([...faults.keys()], 'the faults that were not found').toEqual([]);
  });

  /** Returns the keys that the planner reads in some deployments, and that none of their services has. */
  async function missingKeys(caseCount: number, edit = (file: ComposeFile) => file): Promise<readonly string[]> {
    const coverage = new KeyCoverage();
    const checkout = await loadPrograms('checkout', (text) => coverage.observe(edit(JSON.parse(text) as ComposeFile)));
    for (const seed of seeds.slice(0, caseCount)) run(generateScenario(seed, checkout), checkout);
    return coverage.missing;
  }

  test('have every key of a service that the planner reads', async () => {
    expect(await missingKeys(seeds.length / 5), 'the keys to add to release-plans/service-keys.ts').toEqual([]);
  });

  test('are found incomplete without a nested key that the planner reads', async () => {
    const withoutOrder = (file: ComposeFile): ComposeFile => ({
      ...file,
      services: mapValues(file.services, (each) => ({ ...each, deploy: { ...each.deploy, update_config: {} } })),
    });
    expect(await missingKeys(seeds.length / 50, withoutOrder)).toContain('deploy.update_config.order');
  });
});
