/** Builds lookup.c with the resolvers of glibc and musl. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

export const libraries = ['glibc', 'musl'] as const;

/** Creates the programs `glibc` and `musl` in a directory. The first one needs the host's libraries. */
export function buildLookupPrograms(directory: string): void {
  const source = join(import.meta.dirname, 'lookup.c');
  execFileSync('gcc', ['-o', join(directory, 'glibc'), source]);
  execFileSync('musl-gcc', ['-static', '-o', join(directory, 'musl'), source]);
}
