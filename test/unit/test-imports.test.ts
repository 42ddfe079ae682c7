// Enforces that code which several suites share is in test/helpers, so that a change to one suite cannot break another.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { expect, test } from 'vitest';

const root = resolve(import.meta.dirname, '..');
const suiteOf = (path: string): string => (path === 'run.mjs' ? 'runner' : path.split('/')[0]!);

const imports = readdirSync(root, { recursive: true, encoding: 'utf8' })
  .filter((file) => /\.(ts|mjs)$/.test(file))
  .flatMap((file) =>
    [...readFileSync(join(root, file), 'utf8').matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(([, target]) => ({
      file,
      to: relative(root, resolve(root, dirname(file), target!)),
    })),
  );

function isAllowed({ file, to }: (typeof imports)[number]): boolean {
  if (['..', 'helpers', 'fixtures', suiteOf(file)].includes(suiteOf(to))) return true;
  // Benchmarks measure the deployments of the engine suite.
  if (suiteOf(file) === 'bench') return suiteOf(to) === 'engine';
  // A folder such as unit/runner tests the tools of the suite with that name.
  return file.startsWith(`unit/${suiteOf(to)}/`);
}

test('a suite imports no other suite', () => {
  expect(imports.length).toBeGreaterThan(1000);
  expect(imports.filter((edge) => !isAllowed(edge)).map(({ file, to }) => `${file} → ${to}`)).toEqual([]);
});
