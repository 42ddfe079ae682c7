/** Lists the pages of the manual, so that every test of them covers the same files. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** The paths are relative to the repository. */
export const manualPages: readonly string[] = [
  'README.md',
  'CHANGELOG.md',
  'deploy/README.md',
  'ecs/README.md',
  '.github/architecture.md',
  '.github/testing.md',
  'test/bench/results/README.md',
  ...readdirSync(join(import.meta.dirname, '../../docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];
