/** Finds where a service keeps its volume, but the file has changed the path at which it is mounted. */
import { isLentByContainer, isLentByService } from '../../decisions/data/borrowing.ts';
import { isBeneathTmpfs } from '../../decisions/data/changes.ts';
import { inheritedSourcesOf } from '../../decisions/data/inheritance.ts';
import { hasSource, locationOf, relocatedPathOf } from '../../decisions/data/places.ts';
import { isCopy } from '../../decisions/paths/copies.ts';
import type { Placement } from '../../decisions/placement/placement.ts';
import type { ServiceOnHost } from '../../decisions/placement/service-on-host.ts';
import { pathWithin } from '../../input/data-names.ts';
import type { Container, ContainerMount } from '../../input/hosts.ts';
import type { Image } from '../../input/images.ts';
import type { Mount } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { type PlanFinding, type PlanFindings, summaryNote, warning } from '../finding.ts';
import { detachmentAdvice } from './detachment.ts';
import { overriddenVolumesFromOf } from './overridden-volumes-from.ts';
import { existingRisk, newRisk, type Risk } from './risk.ts';
import { separatedPartsOf } from './separated-parts.ts';

/** Only the image shows whether the former path of a mount stays too. */
export function* pathRisksOf(situation: Situation, placement: Placement): Iterable<Risk> {
  if (situation.request.isTask === true) return;
  yield* movedInheritancesOf(placement).map(newRisk);
  for (const serviceOnHost of placement.targets) {
    const { host, service } = serviceOnHost;
    yield* separatedPartsOf(situation, serviceOnHost).map(newRisk);
    if (host.images.has(service.image)) yield* newTargetsOf(situation, serviceOnHost).map(newRisk);
    yield* relocatedInheritancesOf(serviceOnHost).map(existingRisk);
    yield* overriddenVolumesFromOf(situation, serviceOnHost).map(({ text }) => existingRisk(text));
  }
}

/** Compose passes these mounts on, so the service keeps its files. */
export function* warnOfInheritedMounts(situation: Situation, { targets }: Placement): PlanFindings {
  for (const serviceOnHost of targets) {
    const overridden = overriddenVolumesFromOf(situation, serviceOnHost);
    if (overridden.length > 0)
      yield summaryNote(
        `${serviceOnHost.service.name} no longer shares the volume of the service in its volumes_from.`,
      );
    for (const container of serviceOnHost.containers) {
      const inherited = inheritedSourcesOf(serviceOnHost, container);
      for (const old of container.mounts.filter(({ isAnonymous }) => !isAnonymous)) {
        const next = serviceOnHost.service.mounts.find(({ target }) => target === old.target);
        if (overridden.some((each) => each.old === old)) continue;
        if (inherited.includes(old)) yield warnOfInheritance(serviceOnHost, old);
        else if (isBeneathTmpfs(situation, container, next)) yield warnOfTmpfs(serviceOnHost, old);
      }
    }
  }
}

/**
 * A container on another host inherits nothing, so a copy of the volume does not reach the path that the program uses.
 * losses.ts covers the writable mounts.
 */
function movedInheritancesOf({ service, targets, leaving }: Placement): readonly string[] {
  const containers = leaving.flatMap((serviceOnHost) => serviceOnHost.containers);
  return targets
    .filter((serviceOnHost) => serviceOnHost.containers.length === 0)
    .flatMap((serviceOnHost) =>
      containers
        .flatMap((container) => inheritedSourcesOf(serviceOnHost, container))
        .filter(({ holdsData }) => !holdsData)
        .map(
          (old) =>
            `${service.name} starts with an empty ${old.target} on ${serviceOnHost.host.name}, because the file lacks the mount of ${old.location} there.`,
        ),
    );
}

/** Compose passes on the whole path of a directory, even if its files have moved with Docker's directory. */
function relocatedInheritancesOf(serviceOnHost: ServiceOnHost): readonly string[] {
  const { service, host, containers } = serviceOnHost;
  const inherited = containers.flatMap((container) => inheritedSourcesOf(serviceOnHost, container));
  const texts = inherited.flatMap((old) => {
    const relocated = relocatedPathOf(host, old);
    if (relocated === undefined) return [];
    return `${service.name} still gets ${old.location} at ${old.target}. Docker's directory on ${host.name} has moved, so the data may be in ${relocated} instead.`;
  });
  return [...new Set(texts)];
}

function newTargetsOf(situation: Situation, serviceOnHost: ServiceOnHost): readonly string[] {
  return serviceOnHost.containers.flatMap((container) => {
    const inherited = inheritedSourcesOf(serviceOnHost, container);
    return container.mounts
      .filter((old) => old.holdsData && !old.isAnonymous && !inherited.includes(old))
      .filter((old) => !isLentByService(situation, serviceOnHost, old) && !isLentByContainer(serviceOnHost, old))
      .flatMap((old) => describeNewTarget(serviceOnHost, container, old) ?? []);
  });
}

/** Compose passes nothing on to a one-off container, so a backup of those files would be empty. */
export function* warnOfTaskMounts({ targets }: Placement): PlanFindings {
  for (const serviceOnHost of targets) {
    for (const old of serviceOnHost.containers.flatMap((container) => inheritedSourcesOf(serviceOnHost, container))) {
      yield warning(
        `The command does not get ${old.location} at ${old.target}, where ${serviceOnHost.service.name} has it, because the file lacks that mount.`,
      );
    }
  }
}

/** The warning is repeated by each plan, because the file still lacks the mount. */
function warnOfInheritance(serviceOnHost: ServiceOnHost, old: ContainerMount): PlanFinding {
  const { service, host } = serviceOnHost;
  const moved = service.mounts.find((mount) => hasSource(host, mount, old));
  const change = moved === undefined ? 'no longer mounts it' : `mounts it at ${moved.target}`;
  const loss = old.holdsData
    ? ` After a removal, a rename or a move, and in a new replica, ${old.target} starts empty.`
    : '';
  return warning(
    `${service.name} on ${host.name} keeps ${old.location} at ${old.target}, although the file ${change}. Compose passes on whatever a container has at the path of an anonymous volume or of its image's VOLUME.${loss} Mount ${old.location} at ${old.target} again, or mount another volume there. ${detachmentAdvice(serviceOnHost, old)}`,
  );
}

function warnOfTmpfs(serviceOnHost: ServiceOnHost, old: ContainerMount): PlanFinding {
  return warning(
    `${serviceOnHost.service.name} on ${serviceOnHost.host.name} still has ${old.location} attached at ${old.target}, although the file has a tmpfs there. ${detachmentAdvice(serviceOnHost, old)}`,
  );
}

function describeNewTarget(
  { service, host }: ServiceOnHost,
  container: Container,
  old: ContainerMount,
): string | undefined {
  if (service.mounts.some(({ target }) => target === old.target)) return undefined;
  // A mount that was passed on ends with the image that has declared its path.
  const declaresPath = (image: Image | undefined): boolean => image?.volumes.includes(old.target) ?? false;
  const wasInherited =
    declaresPath(host.initialImages.get(container.imageId)) && !declaresPath(host.images.get(service.image));
  // The further mount of data within a copy ends with that copy.
  const contains = ({ target }: Pick<ContainerMount, 'target'>): boolean =>
    pathWithin(target, old.target) !== undefined;
  const wasInCopy = container.mounts.filter(isCopy).some(contains) && !service.mounts.some(contains);
  const isMounted = (location: string, target: string): boolean =>
    container.mounts.some((each) => each.target === target && each.location === location);
  const isNewTarget = (target: string): boolean => wasInherited || wasInCopy || !isMounted(old.location, target);
  // After a move of Docker's directory, the same data has another location. A backup beside it also has the data's name.
  const isSameData = (mount: Mount): boolean =>
    hasSource(host, mount, old) ||
    (mount.data !== undefined && mount.source === old.source && !isMounted(locationOf(host, mount), mount.target));
  const moved = service.mounts.find((mount) => isSameData(mount) && isNewTarget(mount.target));
  if (moved === undefined) return undefined;
  const location = moved.data === undefined ? old.location : locationOf(host, moved);
  return `${service.name} on ${host.name} gets ${location} at ${moved.target} instead of ${old.target}. It finds its files only if it looks for them at the new path. Whatever it writes to a path without a mount is deleted with its container, and so is what ${container.name} has written to such a path.`;
}
