import { readFileSync } from 'node:fs';

/** Returns the number of files that this process may open, or Infinity if the system does not tell. */
export function openFilesMax(): number {
  try {
    return Number(/^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity);
  } catch {
    return Infinity;
  }
}
