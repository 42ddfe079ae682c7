// Finds the test files that run longer or with new seeds in a soak run, so that no list of them can become outdated.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const soakSetting = /import \{[^}]*\b(sizeOf|seedsOf|runSeed)\b[^}]*\} from '[^']*\/settings\.ts'/;

/** Returns the test files that import a soak setting, directly or through a helper. The paths are relative to test/. */
export function soakFiles(): string[] {
  const sources = readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => {
      const text = readFileSync(join('test', path), 'utf8');
      const imports = [...text.matchAll(/ from '(\.[^']*)'/g)].map(([, target]) => join(dirname(path), target!));
      return { path, imports, hasSetting: soakSetting.test(text) };
    });
  const found = new Set(sources.filter(({ hasSetting }) => hasSetting).map(({ path }) => path));
  // The iteration of a set also visits the elements that are added to it meanwhile.
  for (const imported of found) {
    for (const { path, imports } of sources) if (imports.includes(imported)) found.add(path);
  }
  return [...found].filter((path) => path.endsWith('.test.ts')).toSorted((a, b) => a.localeCompare(b, 'en'));
}
