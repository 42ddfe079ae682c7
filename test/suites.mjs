// The steps of `npm test`, `npm run test:system` and `npm run test:soak`.
import { soakFiles } from './soak-files.mjs';

const sourceFolders = ['src', 'test', 'deploy', '.ci'];
const checks = [
  { name: 'types', command: ['tsc', '-p', 'tsconfig.json'] },
  { name: 'types of the web UI', command: ['tsc', '-p', 'src/ui'] },
  { name: 'lint', command: ['oxlint', '--type-aware', '--deny-warnings', ...sourceFolders] },
  { name: 'format', command: ['oxfmt', '--check', ...sourceFolders] },
  { name: 'unused code', command: ['knip'] },
];
/**
 * The unit and simulation tests run in one vitest invocation, so that each source file is transformed only once.
 * Without `--maxWorkers`, vitest would use only one core of a two-core machine.
 */
const inProcess = {
  name: 'unit/ and simulation/',
  command: ['vitest', 'run', 'test/unit/', 'test/simulation/', '--maxWorkers=100%'],
};
/** The recordings mostly wait for timers of the agent, so several files run at once. They use free ports. */
const golden = { name: 'golden/', command: ['vitest', 'run', 'test/golden/', '--maxWorkers=3'] };
const smokeFiles = ['smoke', 'lazy-loading', 'containers/registration'].map((name) => `test/e2e/${name}.test.ts`);
const smoke = { name: 'e2e smoke', command: ['vitest', 'run', ...smokeFiles, '--no-file-parallelism'] };
const manual = { name: 'manual', command: [process.execPath, 'test/manual/run.mjs'] };

/** Each step runs its files one at a time, because files that start real programs use fixed ports. */
function suite(path, env) {
  return { name: path, command: ['vitest', 'run', `test/${path}`, '--no-file-parallelism'], env };
}

/** Splits a suite by files, so that the run does not end with one long step. */
function shards(path, count) {
  const { command } = suite(path);
  return Array.from({ length: count }, (_, index) => {
    const shard = `${index + 1}/${count}`;
    return { name: `${path} ${shard}`, command: [...command, `--shard=${shard}`] };
  });
}

/** The fuzzers whose only size is the number of inputs. */
const fuzzers = ['e2e/write-fuzz', 'chaos/fuzz'];

/** Each file with a soak size is a step of its own, so that a failure names its file and the steps fill both cores. */
function soakSteps() {
  const env = { PORTOLAN_SOAK: 'true' };
  const fuzzEnv = { ...env, PORTOLAN_FUZZ: process.env.PORTOLAN_FUZZ ?? '1000000' };
  const files = soakFiles().filter((file) => !fuzzers.some((prefix) => file.startsWith(prefix)));
  return [
    ...fuzzers.map((prefix) => suite(prefix, fuzzEnv)),
    ...['engine/image', 'engine/compose'].map((prefix) => suite(prefix, { PORTOLAN_TEST_IMAGE_STORE: 'containerd' })),
    // All unit tests run, because each property test gets a new seed.
    suite('unit/', env),
    ...files.filter((file) => !file.startsWith('unit/')).map((file) => suite(file, env)),
  ];
}

/** The concurrency of each tier is sized for two cores. Long steps come first. */
const tiers = {
  fast: {
    concurrency: 3,
    steps: () => [inProcess, golden, smoke, ...checks],
  },
  system: {
    // Three steps run at once: two CPU-bound steps and the interop suite, which mostly waits for timers. If there are
    // more CPU-bound steps than cores, the programs under test sometimes time out waiting for each other.
    concurrency: 3,
    steps: () => [
      suite('interop/'),
      ...shards('engine/', 3),
      ...shards('chaos/', 3),
      ...shards('e2e/', 2),
      suite('browser/'),
      manual,
      suite('tools/'),
    ],
  },
  soak: { concurrency: 2, steps: soakSteps },
};

/**
 * Returns the test steps that the command-line arguments select.
 * @param args Either one tier name, or a list in which each item is `check`, `manual` or a path below `test/`.
 */
export function stepsFor(args) {
  const [first = 'fast'] = args;
  if (args.length <= 1 && Object.hasOwn(tiers, first)) return { ...tiers[first], steps: tiers[first].steps() };
  const steps = args.flatMap((arg) => {
    const path = arg.replace(/^test\//, '');
    if (path === 'check') return checks;
    return path === 'manual' ? manual : suite(path);
  });
  return { concurrency: 1, steps };
}
