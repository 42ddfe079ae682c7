/** Decides which files of a changed mount are compared, and finds them in the report. An unchanged mount needs none. */
import { type Contents, contentsKeyOf } from '../../input/contents.ts';
import { pathWithin } from '../../input/data-names.ts';
import type { Mount } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { type Change, leavesOwnData } from './changes.ts';
import { locationOf } from './places.ts';

export type ComparedChange = Change & { readonly next: Mount };

/** Whether the files decide if a change is a loss. Any other change of a writable mount needs a confirmation. */
export function dependsOnFiles(change: Change): change is ComparedChange {
  const { host, old, next, successor, isSamePath } = change;
  if (next === undefined || !old.location.startsWith('/')) return false;
  if (!leavesOwnData(change)) return isSamePath;
  return (
    next.statedRole === 'copy' ||
    (isSamePath && successor.host === host && next.source === old.source && !next.isCopied)
  );
}

/** Returns the parts of the old directory that its container does not see, or that its successor gets by another mount. */
export function omittedPartsOf({ host, container, old, next, successor }: ComparedChange): readonly string[] {
  const covered = container.mounts.flatMap(({ target }) => pathWithin(old.target, target) ?? []);
  const remounted = successor.service.mounts.flatMap((mount) => {
    if (mount.isCopied) return mount.isFile ? (pathWithin(next.target, mount.target) ?? []) : [];
    return successor.host === host ? (pathWithin(old.location, locationOf(host, mount)) ?? []) : [];
  });
  return [...new Set([...covered, ...remounted])].sort();
}

/** Returns what the container sees now, and what its successor will see. */
export function contentsOf({ workstation }: Situation, change: ComparedChange): [Contents, Contents] | undefined {
  const { host, old, next, successor } = change;
  const omitted = omittedPartsOf(change);
  const before = host.contents.get(contentsKeyOf(old.location, omitted));
  const after = next.isCopied
    ? workstation.contents.get(contentsKeyOf(next.source, next.omitted ?? []))
    : successor.host.contents.get(contentsKeyOf(locationOf(successor.host, next), omitted));
  return before && after && [before, after];
}
