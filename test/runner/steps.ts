/** Turns the runner's arguments into steps. Each step is one process. All test paths are relative to `test/`. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { soakFiles } from './soak-files.ts';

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
}

/** These suites need only Node.js, and start no agent. All other suites form the system tier. */
const inProcessSuites = ['unit', 'simulation'];
const smokeFiles = ['e2e/smoke', 'e2e/lazy-loading', 'e2e/containers/registration'].map((name) => `${name}.test.ts`);
/** The fuzzers whose only size is the number of inputs. */
const fuzzers = ['e2e/write-fuzz', 'chaos/fuzz'];

/** The expected duration of a file that durations.json does not list, by suite, in seconds. */
const typicalSeconds: Readonly<Record<string, number>> = { engine: 90, e2e: 10 };
const otherSuiteSeconds = 70;
/** Short files of one folder share a process up to this total, in seconds, because each process takes 2 s to start. */
const batchSecondsMax = 45;

const suiteOf = (file: string): string => file.split('/')[0]!;
const isInProcess = (file: string): boolean => inProcessSuites.includes(suiteOf(file));

/** Returns the test files whose paths start with one of the prefixes, with the largest first. */
function testFiles(...prefixes: readonly string[]): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.test.ts') && prefixes.some((prefix) => path.startsWith(prefix)))
    .map((path) => ({ path, bytes: statSync(`test/${path}`).size }))
    .toSorted((a, b) => b.bytes - a.bytes)
    .map(({ path }) => path);
}

interface Runtime {
  readonly path: string;
  readonly major: number;
}

const currentNode: Runtime = { path: process.execPath, major: parseInt(process.versions.node, 10) };

/** Returns the runtime of the image, which the system tests use. It is installed if necessary. */
function node24(): Runtime {
  const args = ['test/helpers/with-node-24.sh', 'node', '-p', 'process.execPath'];
  return { path: execFileSync('sh', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 2] }).trim(), major: 24 };
}

function vitest(node: Runtime, paths: readonly string[], workers: string): string[] {
  // Node.js 24 loads TypeScript itself, which is faster than the module runner of Vite.
  const nativeLoading = [
    '--configLoader=native',
    '--experimental.viteModuleRunner=false',
    '--experimental.nodeLoader=false',
  ];
  return [
    node.path,
    'node_modules/vitest/vitest.mjs',
    'run',
    ...paths.map((path) => `test/${path}`),
    `--maxWorkers=${workers}`,
    '--reporter=dot',
    '--reporter=./test/runner/reporter.ts',
    ...(node.major >= 24 ? nativeLoading : []),
  ];
}

function checkSteps(): Step[] {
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

/** The files run in one vitest invocation with all cores, so that each source file is transformed only once. */
function inProcessStep(prefixes: readonly string[], env: Environment = {}): Step {
  const command = vitest(currentNode, prefixes, '100%');
  return { name: prefixes.join(' and '), command, env, suite: 'unit', expectedSeconds: 150 };
}

function fastSteps(): Step[] {
  return [
    inProcessStep(inProcessSuites.map((suite) => `${suite}/`)),
    { name: 'e2e smoke', command: vitest(currentNode, smokeFiles, '1'), suite: 'e2e', expectedSeconds: 15 },
  ];
}

/** It uses the current Node.js, because its unprivileged user may be unable to read the copy in the checkout. */
const manualStep: Step = {
  name: 'manual',
  command: [process.execPath, 'test/manual/run.mjs'],
  suite: 'manual',
  expectedSeconds: 200,
};

interface Batch {
  readonly files: string[];
  readonly schedule: Step['schedule'];
  expectedSeconds: number;
}

function batchesOf(files: readonly string[], secondsMax: number): Batch[] {
  const measured = JSON.parse(readFileSync('test/runner/durations.json', 'utf8')) as Record<string, number>;
  const batches: Batch[] = [];
  for (const file of files) {
    const schedule = /@schedule (alone|light)\b/.exec(readFileSync(`test/${file}`, 'utf8'))?.[1] as Step['schedule'];
    const expectedSeconds = measured[file] ?? typicalSeconds[suiteOf(file)] ?? otherSuiteSeconds;
    const hasRoom = (batch: Batch): boolean =>
      dirname(batch.files[0]!) === dirname(file) &&
      batch.schedule === schedule &&
      batch.expectedSeconds + expectedSeconds <= secondsMax;
    const batch = batches.find(hasRoom);
    if (batch === undefined) {
      batches.push({ files: [file], schedule, expectedSeconds });
    } else {
      batch.files.push(file);
      batch.expectedSeconds += expectedSeconds;
    }
  }
  return batches;
}

function systemSteps(files: readonly string[], env: Environment = {}, secondsMax = batchSecondsMax): Step[] {
  if (files.length === 0) return [];
  const node = node24();
  const PATH = [dirname(node.path), process.env['PATH']].join(delimiter);
  return batchesOf(files, secondsMax).map(({ files, schedule, expectedSeconds }) => ({
    name: files.length === 1 ? files[0]! : `${files[0]} and ${files.length - 1} more`,
    command: vitest(node, files, '1'),
    env: { ...env, PATH },
    suite: suiteOf(files[0]!),
    schedule,
    expectedSeconds,
    listsFiles: true,
  }));
}

function soakSteps(): Step[] {
  const env = { PORTOLAN_SOAK: 'true' };
  const fuzzFiles = testFiles(...fuzzers);
  const otherFiles = soakFiles().filter((file) => !fuzzFiles.includes(file) && suiteOf(file) !== 'unit');
  // No files share a process, because all of them take long at their full size.
  return [
    ...systemSteps(fuzzFiles, { ...env, PORTOLAN_FUZZ: process.env['PORTOLAN_FUZZ'] ?? '1000000' }, 0),
    ...systemSteps(testFiles('engine/image', 'engine/compose'), { PORTOLAN_TEST_IMAGE_STORE: 'containerd' }, 0),
    // All unit tests run, because each property test gets a new seed.
    inProcessStep(['unit/'], env),
    ...systemSteps(otherFiles, env, 0),
  ];
}

const namedSelections: Readonly<Record<string, () => Step[]>> = {
  fast: fastSteps,
  check: checkSteps,
  system: () => [...systemSteps(testFiles('').filter((file) => !isInProcess(file))), manualStep],
  soak: soakSteps,
  manual: () => [manualStep],
};

/**
 * Returns the steps of the selections, each of which is a name or the start of a path.
 * @throws Error if a path matches no test file.
 */
export function stepsFor(selections: readonly string[]): Step[] {
  const isName = (selection: string): boolean => Object.hasOwn(namedSelections, selection);
  const prefixes = selections.filter((each) => !isName(each)).map((path) => path.replace(/^test\//, ''));
  const unknown = prefixes.find((prefix) => testFiles(prefix).length === 0);
  if (unknown !== undefined) {
    const names = Object.keys(namedSelections).join(', ');
    throw new Error(`No test file starts with test/${unknown}. Give the start of a path, or one of ${names}.`);
  }
  const inProcess = prefixes.filter((prefix) => testFiles(prefix).some(isInProcess));
  return [
    ...selections.filter(isName).flatMap((name) => namedSelections[name]!()),
    ...(inProcess.length > 0 ? [inProcessStep(inProcess)] : []),
    ...systemSteps(testFiles(...prefixes).filter((file) => !isInProcess(file))),
  ];
}
