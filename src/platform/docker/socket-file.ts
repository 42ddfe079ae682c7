/** Inspects the path of a Docker socket, so that a connection error can name its cause. */
import { readFileSync, readlinkSync, type Stats, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

/** The number of symbolic links that Linux follows in one path. */
const linksMax = 40;

/** Follows symbolic links. An inaccessible path may exist. */
export function statSocket(path: string): Stats | 'missing' | 'inaccessible' {
  try {
    return statSync(path, { throwIfNoEntry: false }) ?? 'missing';
  } catch {
    return 'inaccessible';
  }
}

/** Returns the path at the end of a chain of symbolic links, or undefined if `path` is not a link. */
export function linkTargetOf(path: string): string | undefined {
  let target: string | undefined;
  for (let count = 0; count < linksMax; count++) {
    const link = target ?? path;
    try {
      target = resolve(dirname(link), readlinkSync(link));
    } catch {
      break;
    }
  }
  return target;
}

/** Returns the name of a local group, or else its ID. */
export function groupNameOf(gid: number): string {
  try {
    return new RegExp(`^([\\w.-]+):[^:]*:${gid}:`, 'm').exec(readFileSync('/etc/group', 'utf8'))?.[1] ?? String(gid);
  } catch {
    return String(gid);
  }
}
