/** Creates the runner's steps. Each step is one process. All test paths are relative to `test/`. */
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { isInProcess, shortenToFolders, suiteOf } from './files.ts';
import { tagFilter, type Tier, tierOf } from '../helpers/tiers.ts';

type Environment = Readonly<Record<string, string>>;

export interface Step {
  readonly name: string;
  readonly command: readonly string[];
  readonly env?: Environment;
  /** The folder of `test/` that the step belongs to. */
  readonly suite: string;
  /** The value of a `@schedule` comment. An `alone` file runs beside only `light` ones, which need at most one core. */
  readonly schedule?: 'alone' | 'light' | undefined;
  /** It determines only the order of the steps, and which files share a process. */
  readonly expectedSeconds: number;
  /** Whether the runner prints a line for each file instead of one for the step. */
  readonly listsFiles?: boolean;
  /** The step runs only the cases of these tiers, which are consecutive. */
  readonly tiers?: readonly Tier[] | undefined;
  /** If the step repeats tests in another environment, this describes that environment. */
  readonly repetition?: string | undefined;
}

type StepOptions = Pick<Step, 'env' | 'tiers' | 'repetition'>;

/** The expected duration of a file that durations.json does not list, by suite, in seconds. */
const typicalSeconds: Readonly<Record<string, number>> = { engine: 90, e2e: 10 };
const otherSuiteSeconds = 70;
/** Short files of one folder share a process up to this total, in seconds, because each process takes 2 s to start. */
const batchSecondsMax = 45;

const filterOf = (file: string, tiers: Step['tiers']): string => (tiers === undefined ? '' : tagFilter(file, tiers));

function vitest(paths: readonly string[], filter: string, workers: string): string[] {
  return [
    process.execPath,
    'node_modules/vitest/vitest.mjs',
    'run',
    ...paths.map((path) => `test/${path}`),
    `--maxWorkers=${workers}`,
    ...(filter === '' ? [] : [`--tagsFilter=${filter}`]),
    '--reporter=dot',
    '--reporter=./test/runner/reporter.ts',
    // Node.js loads TypeScript itself, which is faster than Vite's module runner.
    '--configLoader=native',
    '--experimental.viteModuleRunner=false',
    '--experimental.nodeLoader=false',
  ];
}

export function checkSteps(): Step[] {
  const folders = ['src', 'test', 'deploy', '.ci'];
  const commands = {
    lint: ['oxlint', '--type-aware', '--deny-warnings', ...folders],
    types: ['tsc', '-p', 'tsconfig.json'],
    'unused code': ['knip'],
    'types of the web UI': ['tsc', '-p', 'src/ui'],
    format: ['oxfmt', '--check', ...folders],
  };
  return Object.entries(commands).map(([name, command]) => ({ name, command, suite: 'check', expectedSeconds: 30 }));
}

/** Files with the same filter share one vitest invocation with all cores, so that each worker loads a source file only once. */
function inProcessSteps(files: readonly string[], options: StepOptions): Step[] {
  return [...new Set(files.map((file) => filterOf(file, options.tiers)))].map((filter) => {
    const group = files.filter((file) => filterOf(file, options.tiers) === filter);
    const command = vitest(shortenToFolders(group), filter, '100%');
    return { ...options, name: nameOf(group, options), command, suite: 'unit', expectedSeconds: 150 };
  });
}

function nameOf([first, ...others]: readonly string[], { repetition }: StepOptions): string {
  return [first, others.length > 0 && `and ${others.length} more`, repetition].filter(Boolean).join(' ');
}

export const manualStep = (subject: 'pages' | 'packages'): Step => ({
  name: `manual (${subject})`,
  command: [process.execPath, 'test/manual/run.mjs', subject],
  suite: 'manual',
  expectedSeconds: 200,
});

/** The cases that a file has in a later tier have their own duration. */
export const durationKey = (file: string, tiers: Step['tiers']): string =>
  tiers === undefined || tiers.includes(tierOf(file)) ? file : `${file} (${tiers.join(', ')})`;

interface Batch {
  readonly files: string[];
  readonly filter: string;
  readonly schedule: Step['schedule'];
  expectedSeconds: number;
}

function batchesOf(files: readonly string[], tiers: Step['tiers']): Batch[] {
  const measured = JSON.parse(readFileSync('test/runner/durations.json', 'utf8')) as Record<string, number>;
  const batches: Batch[] = [];
  for (const file of files) {
    const schedule = /@schedule (alone|light)\b/.exec(readFileSync(`test/${file}`, 'utf8'))?.[1] as Step['schedule'];
    const expectedSeconds = measured[durationKey(file, tiers)] ?? typicalSeconds[suiteOf(file)] ?? otherSuiteSeconds;
    const filter = filterOf(file, tiers);
    const hasRoom = (batch: Batch): boolean =>
      dirname(batch.files[0]!) === dirname(file) &&
      batch.filter === filter &&
      batch.schedule === schedule &&
      batch.expectedSeconds + expectedSeconds <= batchSecondsMax;
    const batch = batches.find(hasRoom);
    if (batch === undefined) {
      batches.push({ files: [file], filter, schedule, expectedSeconds });
    } else {
      batch.files.push(file);
      batch.expectedSeconds += expectedSeconds;
    }
  }
  return batches;
}

export function systemSteps(files: readonly string[], options: StepOptions = {}): Step[] {
  if (files.length === 0) return [];
  return batchesOf(files, options.tiers).map(({ files, filter, schedule, expectedSeconds }) => ({
    ...options,
    name: nameOf(files, options),
    command: vitest(files, filter, '1'),
    suite: suiteOf(files[0]!),
    schedule,
    expectedSeconds,
    listsFiles: true,
  }));
}

/** Returns the steps for files of any suite. */
export function testSteps(files: readonly string[], options: StepOptions = {}): Step[] {
  const systemFiles = files.filter((file) => !isInProcess(file));
  return [...inProcessSteps(files.filter(isInProcess), options), ...systemSteps(systemFiles, options)];
}
