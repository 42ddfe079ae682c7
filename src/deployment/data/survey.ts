/** Asks for the facts that a changed mount needs, and finds them in the report. An unchanged mount needs none. */
import { entriesMax } from '../derivation/copies.ts';
import { type Contents, contentsKeyOf } from '../input/contents.ts';
import { pathWithin } from '../input/data-names.ts';
import { agentImageOf } from '../input/hosts.ts';
import type { Mount } from '../input/project.ts';
import type { Placement, Situation } from '../placement.ts';
import type { PreparationStep } from '../steps/step.ts';
import { type Change, changesOf, leavesOwnData } from './changes.ts';
import { isMountedBy, isNamedVolume, locationOf, stateOf } from './places.ts';

/** A directory with more files than a copy can have is known to have others. */
const namesMax = entriesMax + 1;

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
function omittedPartsOf({ host, container, old, next, successor }: ComparedChange): readonly string[] {
  const covered = container.mounts.flatMap(({ target }) => pathWithin(old.target, target) ?? []);
  const remounted = successor.service.mounts.flatMap((mount) => {
    if (mount.isCopied) return mount.isFile ? (pathWithin(next.target, mount.target) ?? []) : [];
    return successor.host === host ? (pathWithin(old.location, locationOf(host, mount)) ?? []) : [];
  });
  return [...new Set([...covered, ...remounted])].sort();
}

export function contentsSteps(situation: Situation, placements: readonly Placement[]): readonly PreparationStep[] {
  const changes = placements.flatMap((each) => changesOf(situation, each)).filter(dependsOnFiles);
  const steps = changes.flatMap((change): PreparationStep[] => {
    const { host, old, next } = change;
    const to = change.successor.host;
    const omitted = omittedPartsOf(change);
    const needsFingerprint = changes.some((each) => each.old.location === old.location && !each.next.isCopied);
    const detail = needsFingerprint ? 'fingerprint' : 'names';
    return [
      ['list_contents', host.name, agentImageOf(host), detail, namesMax, old.location, ...omitted],
      next.isCopied
        ? ['list_local_contents', '-', namesMax, next.source, ...(next.omitted ?? [])]
        : ['list_contents', to.name, agentImageOf(to), detail, namesMax, locationOf(to, next), ...omitted],
    ];
  });
  return [...new Map(steps.map((step) => [step.join('\0'), step])).values()];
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

/** Compose creates all volumes of a project on each of its hosts, so only their sizes show where the data is. */
export function volumeSurveySteps({ hosts }: Situation, placements: readonly Placement[]): readonly PreparationStep[] {
  const added = placements
    .flatMap(({ targets }) => targets)
    .flatMap((site) => site.service.mounts.map((mount) => ({ site, mount })))
    .filter(({ site, mount }) => isNamedVolume(mount) && !mount.hasDriver && !isMountedBy(site, mount.source));
  return hosts
    .filter((host) =>
      added.some(({ site, mount }) =>
        site.host === host ? host.volumes.has(mount.source) : stateOf(host, mount) === 'unknown',
      ),
    )
    .map(({ name }) => ['measure_volumes', name]);
}
