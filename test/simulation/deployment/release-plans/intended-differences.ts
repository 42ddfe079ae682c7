/**
 * The intended differences from the last release. Any other difference is a fault. A row may depend on a service's nature
 * and on what the file states, but must not repeat how the planner infers a nature. A release empties the table.
 */
import { type Difference, differencesOf, replacementsOnlyIn, type Result } from './differences.ts';
import { addsWriter, hidesWrittenFiles, leavesFiles, splitsVolume } from './endangered-data.ts';
import { isDatabaseNature } from './natures.ts';

export interface Row {
  readonly reason: string;
  /** Whether it may refuse what the release accepts, or replace a container of an unchanged file. The changelog has the step. */
  readonly needsUpgradeStep?: boolean;
  /** @param strict What the release does with the same command in strict mode. */
  readonly matches: (found: Difference, strict: Result) => boolean;
}

const isGuarded = ({ aspect, after }: Difference): boolean =>
  aspect === 'refusal' &&
  /--confirm-volumes=|does not need that data|confirmation would|also has this effect/.test(after);

const isDatabase = ({ scenario, service }: Difference): boolean =>
  isDatabaseNature(scenario.services.get(service)?.nature);

/** Whether strict mode already had the same result. Where that stopped for a doubt, it shows nothing. */
function isAsInStrictMode(found: Difference, strict: Result): boolean {
  const { scenario, aspect, service, host, after, results } = found;
  const [earlier] = results;
  if (strict.errors.length > 0)
    return aspect !== 'refusal' || strict.errors.includes(after) || /^\S+ cannot pull /.test(after);
  return [...differencesOf(scenario, earlier, strict), ...replacementsOnlyIn(scenario, earlier, strict)].some(
    (each) => each.aspect === aspect && each.service === service && each.host === host && each.after === after,
  );
}

export const rows: readonly Row[] = [
  {
    reason: 'A plan that gives a store a second writer, or separates a service from its data, needs a confirmation.',
    needsUpgradeStep: true,
    matches: (found) =>
      isGuarded(found) &&
      [addsWriter, hidesWrittenFiles, leavesFiles, splitsVolume].some((harms) =>
        harms(found.scenario, found.results[0]),
      ),
  },
  {
    reason: 'Without strict mode, a command pulls, builds and waits as it does with it. That restarts no database.',
    needsUpgradeStep: true,
    matches: (found, strict) => {
      const { scenario, aspect, after } = found;
      const restartsDatabase = isDatabase(found) && aspect === 'containers' && /removed|restarted/.test(after);
      if (scenario.options.isStrict || aspect === 'additions' || restartsDatabase) return false;
      return isAsInStrictMode(found, strict);
    },
  },
];
