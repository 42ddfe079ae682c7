/** Checks that each container gets the data that the user expects. */
import { formatList } from '../../views/index.ts';
import { isDataName, isSharedSource } from '../input/data-names.ts';
import { type ContainerMount, type Host, isFailing } from '../input/hosts.ts';
import type { Mount, Service } from '../input/project.ts';
import {
  declaresSeparateVolumes,
  hostNames,
  hostsLine,
  isActive,
  isStateful,
  type Placement,
  settingsOf,
  type Site,
  sitesOf,
  type Situation,
} from '../placement.ts';
import { isError } from '../severity.ts';
import { unknownHostsOf } from './project-checks.ts';
import { describeSecondCopy } from './second-copy.ts';

const separateVolumesLine = 'labels: { SERVICE_SEPARATE_VOLUMES: "true" }';

/** Matches a name that says that the contents can be made again. "Log" does not, because stores keep their data in logs. */
const disposableName = /(?:^|[^a-z])(?:cache|caches|tmp|temp)(?:$|[^a-z])/i;
const disposablePath = /^\/var\/(?:cache|log)(?:\/|$)/;

/** Whether the source is still a path of the workstation. */
const isUnresolved = ({ relativePath, data, existing }: Mount): boolean =>
  relativePath !== undefined && data === undefined && existing === undefined;

/** Refuses what would separate a service from its data, unless the user has confirmed it. */
export function checkVolumes(situation: Situation, placement: Placement, all: readonly Placement[]): void {
  const { name } = placement.service;
  if (situation.request.confirmedVolumes.includes(name)) return;
  const separation = changedHost(situation, placement);
  const split = splitVolume(situation, placement, all);
  const isLenient = !isError(situation, 'declared');
  const refusal =
    changedSource(situation, placement) ??
    (!isLenient || maySplitData(situation, placement) ? separation : undefined) ??
    (isLenient ? undefined : split);
  if (refusal !== undefined)
    situation.refusals.push(`${refusal}\n  To deploy it as it is, add --confirm-volumes=${name}`);
  else situation.warnings.push(...[separation, split].filter((text) => text !== undefined));
}

/**
 * Whether a further instance could take writes that belong to existing data. It cannot if nothing calls the service, if
 * the service already has separate instances, or if its volumes are empty or disposable.
 */
function maySplitData(situation: Situation, placement: Placement): boolean {
  const { service, sites } = placement;
  const isCalled = (site: Site): boolean =>
    settingsOf(site).has('cluster_ports') || site.containers.some((each) => each.isRegistered);
  if (service.definition.ports === undefined && service.definition.network_mode !== 'host' && !sites.some(isCalled))
    return false;
  if (sites.filter(isActive).length > 1) return false;
  const holdsData = (mount: Mount | ContainerMount): boolean => mount.holdsData && !isDisposable(mount, service);
  // The preparation has yet to measure the volumes. A directory is never measured.
  const mayBeFilled = (host: Host, source: string): boolean =>
    host.isMeasured || isDataName(source)
      ? source.startsWith('/') || host.filledVolumes.has(source)
      : situation.phase !== 'preparation';
  const hasData = ({ host, containers }: Site): boolean =>
    containers.length === 0
      ? service.mounts.some((mount) => holdsData(mount) && host.filledVolumes.has(mount.source))
      : containers.some(({ mounts }) => mounts.some((mount) => holdsData(mount) && mayBeFilled(host, mount.source)));
  const hasOnlyDisposableMounts = service.mounts.some((each) => each.holdsData) && !service.mounts.some(holdsData);
  return sites.some(hasData) || (!hasOnlyDisposableMounts && unknownHostsOf(situation, placement).length > 0);
}

function isDisposable({ source, target }: Mount | ContainerMount, { project }: Service): boolean {
  const names = [source.replace(`${project}_`, ''), target].map((path) => path.split('/').at(-1)!);
  return disposablePath.test(target) || names.some((name) => disposableName.test(name));
}

function changedSource({ phase, workstation }: Situation, { service, targets }: Placement): string | undefined {
  for (const { host, containers } of targets) {
    for (const old of containers.flatMap(({ mounts }) => mounts).filter(({ holdsData }) => holdsData)) {
      // A working program may write its first file when it stops, as Redis does.
      const isEmpty = host.isMeasured ? !host.filledVolumes.has(old.source) : phase === 'preparation';
      if (old.isAnonymous && isEmpty && containers.every((each) => isFailing(each, workstation))) continue;
      const imageVolumes = mayBeBorrowed(old, service, host) ? undefined : host.images.get(service.image)?.volumes;
      const next = service.mounts.find(({ target }) => target === old.target);
      // checkRelativePaths reports a relative path, and tmpfs states that the data is not needed.
      const isCopied = next?.isCopied === true;
      if (
        !isCopied &&
        ((next !== undefined && isUnresolved(next)) || keepsData(old, next, service.mounts, imageVolumes))
      )
        continue;
      const source = isCopied ? `a copy of ${next.relativePath}` : next?.source || 'an empty volume';
      const change = next === undefined ? 'would no longer mount it' : `would get ${source} instead`;
      return `${service.name} on ${host.name} keeps ${old.target} in ${old.isAnonymous ? 'the anonymous volume ' : ''}${old.source}, and ${change}. Copy the data first, or keep that source.`;
    }
  }
  return undefined;
}

/** Returns whether `volumes_from` may provide a mount. It is then checked with the service that owns it. */
function mayBeBorrowed({ source }: ContainerMount, { project, definition }: Service, { containers }: Host): boolean {
  return (definition.volumes_from ?? []).some((entry) => {
    const [owner] = entry.split(':');
    // The mounts of a container outside Compose are unknown.
    if (owner === 'container') return true;
    const owners = containers.filter((each) => each.project === project && each.service === owner);
    return owners.length === 0 || owners.some(({ mounts }) => mounts.some((mount) => mount.source === source));
  });
}

/**
 * Compose passes an anonymous volume on only if the service or its new image declares one at the same path.
 * @param next The new mount at that path.
 * @param imageVolumes It is undefined if they are unknown, as before the pull. The check is repeated after it.
 */
function keepsData(
  old: ContainerMount,
  next: Mount | undefined,
  all: readonly Mount[],
  imageVolumes: readonly string[] | undefined,
): boolean {
  const isInImage = imageVolumes?.some((path) => path.replace(/\/$/, '') === old.target) ?? true;
  if (old.isAnonymous && (next === undefined ? isInImage : next.source === '')) return true;
  return (next === undefined ? all : [next]).some(
    ({ source }) => source.replace(/\/$/, '') === old.source.replace(/\/$/, ''),
  );
}

function changedHost(situation: Situation, placement: Placement): string | undefined {
  const { service, sites, targets, leaving } = placement;
  // A job has no instances that callers could confuse, and zero replicas state that the service is to be removed.
  if (service.isJob || targets.length === 0) return undefined;
  const abandoned = leaving.filter((site) => isStateful(site) && isActive(site));
  const existing = targets.find(({ containers }) => containers.length > 0);
  if (abandoned.length > 0 && existing !== undefined && !declaresSeparateVolumes(existing))
    return describeSecondCopy(situation, existing, abandoned[0]!);
  if (abandoned.length > 0 && existing !== undefined)
    return `${service.name} has a writable volume on ${hostNames(abandoned)}, whose data would not move to ${hostNames(targets)}. Copy what you need of it first.`;
  if (abandoned.length > 0) {
    return `${service.name} has a writable volume on ${hostNames(abandoned)}, which would not move to ${hostNames(targets)}. Copy the data first, or keep the service there:\n  ${hostsLine(abandoned)}`;
  }
  const named = service.mounts.filter(
    ({ type, source, holdsData }) => (type === 'volume' || isDataName(source)) && holdsData,
  );
  const hasVolume = ({ host }: Site): boolean => named.some(({ source }) => host.filledVolumes.has(source));
  for (const target of targets.filter((site) => isStateful(site) && !isActive(site))) {
    const isNew = target.containers.length === 0;
    const holders = sites.filter(
      (site) => site !== target && (site.containers.length > 0 || (isNew && hasVolume(site))),
    );
    const others = holders.length > 0 ? holders : targets.filter((site) => site !== target);
    if (declaresSeparateVolumes(target) && !others.some((site) => leaving.includes(site))) continue;
    if (others.length > 0 && targets.length === 1 && !others.some(isActive)) {
      return `${service.name} has a writable volume, so its data on ${target.host.name} would be separate from that on ${hostNames(others)}. If it needs that data, copy it first, or deploy the service there.`;
    }
    if (others.length > 0) {
      return `${service.name} has a writable volume, so its data on ${target.host.name} would be separate from that on ${hostNames(others)}. Deploy it to one host. If each instance is meant to have its own data, declare that:\n  ${separateVolumesLine}`;
    }
    const unknown = isNew ? unknownHostsOf(situation, placement) : [];
    if (unknown.length > 0) {
      return `${service.name} has a writable volume, and its data may be on ${formatList(unknown.map(({ name }) => name))}, which cannot be examined.`;
    }
  }
  return undefined;
}

/** A volume or a directory has the same name on each host, but not the same contents. */
function splitVolume(
  situation: Situation,
  { service, targets }: Placement,
  all: readonly Placement[],
): string | undefined {
  const volumes = service.mounts.filter((mount) => mount.source !== '' && !isUnresolved(mount));
  // A job's container has exited, so it is not active.
  const added = targets.filter((site) => site.containers.length === 0 && !declaresSeparateVolumes(site));
  for (const other of situation.project.services.values()) {
    const shared = volumes.find((own) =>
      other.mounts.some(({ source, holdsData }) => isSharedSource(source, own.source) && (holdsData || own.holdsData)),
    );
    if (other === service || shared === undefined) continue;
    const otherSites =
      all.find((each) => each.service === other)?.targets ?? sitesOf(situation, other).filter(isActive);
    const apart = added.filter(({ host }) => !otherSites.some((site) => site.host === host));
    if (apart.length === 0 || otherSites.length === 0) continue;
    // If both are new, only the later one is told to move, because the two remedies would undo each other.
    const isOtherRefused = otherSites.some(
      (site) =>
        site.containers.length === 0 &&
        !declaresSeparateVolumes(site) &&
        !targets.some(({ host }) => host === site.host),
    );
    if (shared.data !== undefined && isOtherRefused && !isFirstUser(all, other, shared)) continue;
    return `${service.name} on ${hostNames(apart)} would not see the files that ${other.name} has on ${hostNames(otherSites)} in ${shared.type === 'volume' ? 'the volume ' : ''}${shared.data === undefined ? shared.source : shared.relativePath}. Give both the same hosts:\n  ${hostsLine(otherSites)}`;
  }
  return undefined;
}

const isFirstUser = (all: readonly Placement[], user: Service, { source }: Mount): boolean =>
  all.find(
    ({ service, targets }) => targets.length > 0 && service.mounts.some((each) => isSharedSource(each.source, source)),
  )?.service === user;
