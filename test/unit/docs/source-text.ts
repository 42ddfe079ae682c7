// Reads the program's source text, for tests that find the names which the code uses.
import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';

const root = resolve(import.meta.dirname, '../../..');

export const textOf = (paths: readonly string[]): string =>
  paths.map((path) => readFileSync(resolve(root, path), 'utf8')).join('\n');

export const sourceText = textOf(
  readdirSync(resolve(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => `src/${name}`),
);

/** Returns the first capture group of every match. */
export const captures = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, group = '']) => group);
