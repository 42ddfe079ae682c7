/** Asks what the workstation and the hosts have in their paths, copies and volumes. */
import { changesOf } from '../../decisions/data/changes.ts';
import { dependsOnFiles, omittedPartsOf } from '../../decisions/data/contents.ts';
import { listingsOf } from '../../decisions/data/listings.ts';
import { isNamedVolume, locationOf, stateOf } from '../../decisions/data/places.ts';
import { copiedSourcesOf, mountedCopiesOf } from '../../decisions/paths/copies.ts';
import { mayBeData, partOf, relativePathsOf } from '../../decisions/paths/relative-paths.ts';
import type { Placement } from '../../decisions/placement/placement.ts';
import type { ServiceOnHost } from '../../decisions/placement/service-on-host.ts';
import { agentImageOf, type Host } from '../../input/hosts.ts';
import type { Mount } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import type { PreparationStep } from '../../script/step.ts';

/** The limits of one file or directory, in MiB and in entries. Each deployment reads all of it, and images suit more. */
const mebibytesMax = 64;
const entriesMax = 10_000;
/** A directory with more files than a copy can have is known to have others. */
const namesMax = entriesMax + 1;

export function pathSurveySteps(situation: Situation): readonly PreparationStep[] {
  const paths = relativePathsOf(situation);
  if (paths.length === 0) return [];
  const separate = paths.filter(mayBeData);
  return [
    ...paths.map((path, index): PreparationStep => {
      const parts = [...path.covered, ...separate.flatMap((inner) => partOf(path, inner) ?? [])];
      return ['inspect_path', '-', index, path.source, ...parts];
    }),
    ...situation.hosts.map((host): PreparationStep => [
      'list_data',
      host.name,
      agentImageOf(host),
      ...paths.map(({ dataName }) => dataName),
    ]),
  ];
}

const hasMount = ({ containers }: ServiceOnHost, { source, target }: Mount): boolean =>
  containers.some(({ mounts }) => mounts.some((each) => each.source === source && each.target === target));

/**
 * Compose creates all volumes of a project on each of its hosts, so only their sizes show where the data is. A volume that
 * gets another path may be empty too, as when the data was in an anonymous volume below its former path.
 */
export function volumeSurveySteps({ hosts }: Situation, placements: readonly Placement[]): readonly PreparationStep[] {
  const added = placements
    .flatMap(({ targets }) => targets)
    .flatMap((serviceOnHost) => serviceOnHost.service.mounts.map((mount) => ({ serviceOnHost, mount })))
    .filter(({ serviceOnHost, mount }) => isNamedVolume(mount) && !mount.hasDriver && !hasMount(serviceOnHost, mount));
  return hosts
    .filter((host) =>
      added.some(({ serviceOnHost, mount }) =>
        serviceOnHost.host === host ? host.volumes.has(mount.source) : stateOf(host, mount) === 'unknown',
      ),
    )
    .map(({ name }) => ['measure_volumes', name]);
}

export function describingSteps(placements: readonly Placement[]): readonly PreparationStep[] {
  return copiedSourcesOf(placements).map(({ source, omitted = [] }, index) => [
    'describe_file',
    '-',
    index,
    source,
    mebibytesMax,
    entriesMax,
    ...omitted,
  ]);
}

/** A failed deployment may have left a copy on any host, and a file may have lost its block since. */
export function listingSteps({ request, project, hosts }: Situation): readonly PreparationStep[] {
  const mayHaveCopies = (host: Host): boolean =>
    project.block !== undefined || request.removal === 'application' || mountedCopiesOf(host, project.name).length > 0;
  return hosts.filter(mayHaveCopies).map((host) => ['list_copies', host.name, agentImageOf(host)]);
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
  const listings = placements
    .flatMap((each) => listingsOf(situation, each))
    .sort((a, b) => Number(a.copy !== undefined) - Number(b.copy !== undefined))
    .flatMap(({ host, path, copy }): PreparationStep[] => {
      const omitted = copy?.omitted ?? [];
      const onHost: PreparationStep = [
        'list_contents',
        host.name,
        agentImageOf(host),
        'names',
        copy ? namesMax : 1,
        path,
        ...omitted,
      ];
      return copy ? [onHost, ['list_local_contents', '-', namesMax, copy.source, ...omitted]] : [onHost];
    });
  // A host reports one listing for each path, so the one with the most details comes last, and wins.
  const keyOf = (step: PreparationStep): string =>
    (step[0] === 'list_contents' ? step.toSpliced(3, 2) : step).join('\0');
  return [...new Map([...listings, ...steps].map((step) => [keyOf(step), step])).values()];
}
