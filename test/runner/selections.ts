/** Turns the runner's arguments into steps. */
import { isInProcess, suiteOf, testFiles } from './files.ts';
import { soakFiles } from './soak-files.ts';
import { checkSteps, manualStep, type Step, systemSteps, testSteps } from './steps.ts';
import { type Part, partOf, parts, type Tier, tierOf, tiersIn } from '../helpers/tiers.ts';

/** The fuzzers whose only size is the number of inputs. */
const fuzzers = ['e2e/write-fuzz', 'chaos/fuzz'];

/** The steps of a tier besides its own test files. */
const furtherSteps: Partial<Record<`${Tier}:${Part}`, () => Step[]>> = {
  'ci:interop': () => [manualStep('pages')],
  'release:interop': () => [manualStep('packages')],
  'nightly:containers': () =>
    systemSteps(testFiles('engine/image', 'engine/compose'), {
      env: { PORTOLAN_TEST_IMAGE_STORE: 'containerd' },
      repetition: 'with the containerd image store',
    }),
};

const filesOf = (tier: Tier): string[] => testFiles('').filter((file) => tiersIn(file).includes(tier));

function tierSteps(tier: Tier, selectedParts: readonly Part[], candidates = filesOf(tier)): Step[] {
  const files = candidates.filter((file) => selectedParts.includes(partOf(file)));
  const further = selectedParts.flatMap((part) => furtherSteps[`${tier}:${part}`]?.() ?? []);
  return [...testSteps(files, { tiers: [tier] }), ...further];
}

const fastSteps = (tiers: readonly Tier[]): Step[] => testSteps(filesOf('fast'), { tiers });

/** The nightly run. It has the full sizes and new seeds of all tiers, and the remaining tests of the tier `nightly`. */
function soakSteps(): Step[] {
  const env = { PORTOLAN_SOAK: 'true' };
  const fuzzEnv = { ...env, PORTOLAN_FUZZ: process.env['PORTOLAN_FUZZ'] ?? '1000000' };
  const fuzzFiles = testFiles(...fuzzers);
  const randomFiles = soakFiles();
  const otherFiles = randomFiles.filter((file) => !fuzzFiles.includes(file) && suiteOf(file) !== 'unit');
  const fixedFiles = filesOf('nightly').filter((file) => !randomFiles.includes(file));
  // No system files share a process, because all of them take long at their full size.
  return [
    ...fuzzFiles.flatMap((file) => systemSteps([file], { env: fuzzEnv })),
    // All unit tests run, because each property test gets a new seed.
    ...testSteps(testFiles('unit/'), { env }),
    ...otherFiles.flatMap((file) => systemSteps([file], { env })),
    ...tierSteps('nightly', parts, fixedFiles),
  ];
}

const manualSteps = (): Step[] => [manualStep('pages'), manualStep('packages')];

const namedSelections = new Map<string, () => Step[]>([
  ['fast', () => fastSteps(['fast'])],
  // These two are together the tiers `fast` and `ci`. The first needs no installation, and loads each of its files once.
  ['ci:early', () => fastSteps(['fast', 'ci'])],
  [
    'ci:late',
    () =>
      tierSteps(
        'ci',
        parts,
        testFiles('').filter((file) => tierOf(file) === 'ci'),
      ),
  ],
  ['check', checkSteps],
  ['system', () => [...systemSteps(testFiles('').filter((file) => !isInProcess(file))), ...manualSteps()]],
  ['soak', soakSteps],
  ['manual', manualSteps],
]);
for (const tier of ['ci', 'release', 'nightly'] as const) {
  namedSelections.set(tier, () => tierSteps(tier, parts));
  for (const part of parts) namedSelections.set(`${tier}:${part}`, () => tierSteps(tier, [part]));
}

/**
 * Returns the steps of the selections, each of which is a name or the start of a path. A path selects the cases of all tiers.
 * @throws Error if a path matches no test file.
 */
export function stepsFor(selections: readonly string[]): Step[] {
  const prefixes = selections.filter((each) => !namedSelections.has(each)).map((path) => path.replace(/^test\//, ''));
  const unknown = prefixes.find((prefix) => testFiles(prefix).length === 0);
  if (unknown !== undefined) {
    const names = [...namedSelections.keys()].join(', ');
    throw new Error(`No test file starts with test/${unknown}. Give the start of a path, or one of ${names}.`);
  }
  return [...selections.flatMap((name) => namedSelections.get(name)?.() ?? []), ...testSteps(testFiles(...prefixes))];
}
