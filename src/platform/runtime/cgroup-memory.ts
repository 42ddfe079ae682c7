/**
 * Reads the memory limit of the process's control group. `process.constrainedMemory()` is not used, because it ignores
 * the limits of parent groups, and takes a cgroup v1 reservation for a limit.
 */
import { readFileSync } from 'node:fs';

/** Returns the content of a file, or "" if it cannot be read. */
type ReadFile = (path: string) => string;

/** Returns the lowest limit of the process's group and its ancestors in bytes, or Infinity. */
export function cgroupLimitBytes(read: ReadFile = readOrEmpty): number {
  const groups = read('/proc/self/cgroup');
  const v1Path = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(groups)?.[1];
  const path = v1Path ?? /^0::(.*)$/m.exec(groups)?.[1];
  if (path === undefined) return Infinity;
  const mountType = v1Path === undefined ? / - cgroup2 / : / - cgroup \S+ \S*\bmemory\b/;
  // A later mount hides an earlier one at the same place.
  const mount = read('/proc/self/mountinfo')
    .split('\n')
    .findLast((line) => mountType.test(line));
  if (mount === undefined) return Infinity;
  const limits = visibleAncestors(path, mount).flatMap((directory) =>
    v1Path === undefined
      ? // Above `memory.high`, the kernel stalls a process whose memory it cannot reclaim.
        [read(`${directory}/memory.max`), read(`${directory}/memory.high`)]
      : [
          read(`${directory}/memory.limit_in_bytes`),
          // This value includes the ancestors that a container cannot see.
          /^hierarchical_memory_limit (\d+)/m.exec(read(`${directory}/memory.stat`))?.[1],
        ],
  );
  // cgroup v2 writes "max" for no limit, and cgroup v1 a number near 2^63.
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0 && Number.isSafeInteger(bytes)));
}

/**
 * Returns the directories of a group and of its ancestors within a mount.
 * @param mount a line of `/proc/self/mountinfo`.
 */
function visibleAncestors(path: string, mount: string): readonly string[] {
  const [, , , root = '', mountPoint = ''] = mount.split(' ');
  const directories = [mountPoint];
  const names = path.startsWith(root) ? path.slice(root.length).split('/') : [];
  for (const name of names) if (name !== '') directories.push(`${directories.at(-1)}/${name}`);
  return directories;
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
