/** Lists the test files. All paths are relative to `test/`. */
import { readdirSync, statSync } from 'node:fs';

export const suiteOf = (file: string): string => file.split('/')[0]!;

/** These suites need only Node.js, and start no agent. All others are system tests. */
export const isInProcess = (file: string): boolean => ['unit', 'simulation'].includes(suiteOf(file));

/** Returns the test files whose paths start with one of the prefixes, with the largest first. All machines get the same order. */
export function testFiles(...prefixes: readonly string[]): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => path.endsWith('.test.ts') && prefixes.some((prefix) => path.startsWith(prefix)))
    .map((path) => ({ path, bytes: statSync(`test/${path}`).size }))
    .toSorted((a, b) => b.bytes - a.bytes || (a.path < b.path ? -1 : 1))
    .map(({ path }) => path);
}

/**
 * Replaces the files of each completely selected folder with that folder. vitest compares every argument with every test
 * file, which takes seconds for hundreds of arguments.
 */
export function shortenToFolders(files: readonly string[]): string[] {
  const selected = new Set(files);
  const unselected = testFiles('').filter((file) => !selected.has(file));
  const paths = new Set<string>();
  for (const file of files) {
    const folders = [...file.matchAll(/\//g)].map(({ index }) => file.slice(0, index + 1));
    paths.add(folders.find((folder) => !unselected.some((other) => other.startsWith(folder))) ?? file);
  }
  return [...paths];
}
