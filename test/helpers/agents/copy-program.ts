import { copyFileSync, cpSync, existsSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Copies the built program with the parts that it loads, so that it runs as it is while somebody builds another. */
export function copyProgram(from: string, to: string): void {
  copyFileSync(from, to);
  const parts = join(dirname(from), 'parts');
  // Programs of former versions have none.
  if (!existsSync(parts)) return;
  cpSync(parts, join(dirname(to), 'parts'), { recursive: true, filter: (path) => !path.endsWith('.map') });
}
