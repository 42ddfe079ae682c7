// Lists the one-line faults that given tests do not detect: `node test/mutation/run.mjs SOURCE... TEST...`. Each argument
// is a path prefix below src/ or test/. The faults exist only in memory. See "Mutation testing" in .github/testing.md.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { startVitest } from 'vitest/node';
import { instrument } from './instrument.mjs';

const [sources, tests] = ['src/', 'test/'].map((folder) =>
  process.argv.slice(2).filter((arg) => arg.startsWith(folder)),
);
if (sources.length === 0 || tests.length === 0) {
  console.error('usage: node test/mutation/run.mjs src/PATH... test/PATH...');
  process.exit(2);
}

/** Maps each mutant to its outcome. */
const outcomes = new Map();
const plugin = {
  name: 'mutants',
  enforce: 'pre',
  transform(source, file) {
    const path = relative('.', file);
    // Vitest accepts this hook only during a test's own run, and not while the test is repeated.
    if (path.startsWith('test/') && path.endsWith('.ts') && source.includes('onTestFinished(')) {
      const code = source.replaceAll('onTestFinished(', '(globalThis.onRepetitionFinished ?? onTestFinished)(');
      return { code, map: null };
    }
    if (!sources.some((prefix) => path.startsWith(prefix))) return undefined;
    const { ids, code } = instrument(path, source);
    for (const id of ids) outcomes.set(id, 'not reached');
    return { code, map: null };
  },
};

const folder = mkdtempSync(join(tmpdir(), 'portolan-mutation-'));
const results = join(folder, 'results');
const options = {
  watch: false,
  // A cached module would lack the mutants of this run, or have those of an earlier one.
  fsModuleCache: false,
  reporters: ['dot'],
  fileParallelism: false,
  // A mutant may reject a promise that no test awaits.
  onUnhandledError: () => false,
  // The mutants are tried before the test file's own `afterAll` hooks remove its fixtures.
  sequence: { hooks: 'list' },
  env: { PORTOLAN_MUTATION_RESULTS: results },
};
await startVitest('test', tests, options, {
  plugins: [plugin],
  test: { setupFiles: ['test/mutation/try-mutants.mjs'] },
});

for (const line of readFileSync(results, 'utf8').split('\n').filter(Boolean)) outcomes.set(...JSON.parse(line));
rmSync(folder, { recursive: true });
const undetected = [...outcomes].filter(([, outcome]) => outcome !== 'killed');
for (const [id, outcome] of undetected) console.log(`${outcome}: ${id}`);
console.log(`${outcomes.size - undetected.length} of ${outcomes.size} mutants were detected`);
