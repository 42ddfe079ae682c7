/** Finds the containers that would get separate data on several hosts, although the user expects them to share it. */
import { formatList } from '../../../views/index.ts';
import { isUnresolved } from '../../decisions/data/places.ts';
import { onFinalHosts, type Placement, unknownHostsOf } from '../../decisions/placement/placement.ts';
import {
  apartFrom,
  hostNames,
  hostsLine,
  isStartedOrCreated,
  isStateful,
  type ServiceOnHost,
} from '../../decisions/placement/service-on-host.ts';
import { declaresSeparateVolumes, settingsOf } from '../../decisions/placement/variables.ts';
import { isError } from '../../decisions/severity.ts';
import { isDataName, isSharedSource } from '../../input/data-names.ts';
import { type ContainerMount, type Host, linkedPathOf } from '../../input/hosts.ts';
import type { Mount, Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { describeSecondCopy } from './second-copy.ts';

const separateVolumesLine = 'labels: { SERVICE_SEPARATE_VOLUMES: "true" }';

/** Matches a name that says that the contents can be made again. "Log" does not, because stores keep their data in logs. */
const disposableName = /(?:^|[^a-z])(?:cache|caches|tmp|temp)(?:$|[^a-z])/i;
const disposablePath = /^\/var\/(?:cache|log)(?:\/|$)/;

interface Split {
  readonly text: string;
  readonly isRefused: boolean;
  /** Whether it separates two services, and not the instances of one. */
  readonly isShared?: boolean;
}

export function splitsOf(situation: Situation, placement: Placement, all: readonly Placement[]): readonly Split[] {
  const separation = separateInstance(situation, placement);
  const split = splitVolume(situation, placement, all, isNew);
  return [
    ...(separation === undefined
      ? []
      : [{ text: separation, isRefused: isError(situation, 'declared') || maySplitData(situation, placement) }]),
    ...(split === undefined ? [] : [{ text: split.text, isRefused: true, isShared: true }]),
  ];
}

/**
 * Whether a further instance could take writes that belong to existing data. It cannot if nothing calls the service, if
 * the service already has separate instances, or if its volumes are empty or disposable.
 */
function maySplitData(situation: Situation, placement: Placement): boolean {
  const { service, onHosts } = placement;
  const isCalled = (serviceOnHost: ServiceOnHost): boolean =>
    settingsOf(serviceOnHost).has('cluster_ports') || serviceOnHost.containers.some((each) => each.isRegistered);
  if (service.definition.ports === undefined && service.definition.network_mode !== 'host' && !onHosts.some(isCalled))
    return false;
  if (onHosts.filter(isStartedOrCreated).length > 1) return false;
  const holdsData = (mount: Mount | ContainerMount): boolean => mount.holdsData && !isDisposable(mount, service);
  // The preparation has yet to measure the volumes. A directory is never measured.
  const mayBeFilled = (host: Host, source: string): boolean =>
    host.isMeasured || isDataName(source)
      ? source.startsWith('/') || host.filledVolumes.has(source)
      : situation.phase !== 'preparation';
  const hasData = ({ host, containers }: ServiceOnHost): boolean =>
    containers.length === 0
      ? service.mounts.some((mount) => holdsData(mount) && host.filledVolumes.has(mount.source))
      : containers.some(({ mounts }) => mounts.some((mount) => holdsData(mount) && mayBeFilled(host, mount.source)));
  const hasOnlyDisposableMounts = service.mounts.some((each) => each.holdsData) && !service.mounts.some(holdsData);
  return onHosts.some(hasData) || (!hasOnlyDisposableMounts && unknownHostsOf(situation, placement).length > 0);
}

function isDisposable({ source, target }: Mount | ContainerMount, { project }: Service): boolean {
  const names = [source.replace(`${project}_`, ''), target].map((path) => path.split('/').at(-1)!);
  return disposablePath.test(target) || names.some((name) => disposableName.test(name));
}

/** Explains an instance that is removed while the service has another one, which has its own data. */
export function surplusInstance(situation: Situation, { service, targets, leaving }: Placement): string | undefined {
  const abandoned = leaving.filter((serviceOnHost) => isStateful(serviceOnHost) && isStartedOrCreated(serviceOnHost));
  const existing = targets.find(({ containers }) => containers.length > 0);
  if (service.isJob || abandoned[0] === undefined || existing === undefined) return undefined;
  return declaresSeparateVolumes(existing)
    ? `${service.name} has a writable volume on ${hostNames(abandoned)}, whose data would not move to ${hostNames(targets)}. Copy what you need of it first.`
    : describeSecondCopy(situation, existing, abandoned[0]);
}

function separateInstance(situation: Situation, placement: Placement): string | undefined {
  const { service, onHosts, targets, leaving } = placement;
  // A job has no instances that callers could confuse, and zero replicas state that the service is to be removed.
  if (service.isJob || targets.length === 0) return undefined;
  const named = service.mounts.filter(
    ({ type, source, holdsData }) => (type === 'volume' || isDataName(source)) && holdsData,
  );
  const hasVolume = ({ host }: ServiceOnHost): boolean =>
    named.some(
      ({ source, statedRole }) => host.filledVolumes.has(source) || (statedRole && linkedPathOf(host, source)),
    );
  for (const target of targets.filter(
    (serviceOnHost) => isStateful(serviceOnHost) && !isStartedOrCreated(serviceOnHost),
  )) {
    const isNew = target.containers.length === 0;
    const holders = onHosts.filter(
      (serviceOnHost) =>
        serviceOnHost !== target && (serviceOnHost.containers.length > 0 || (isNew && hasVolume(serviceOnHost))),
    );
    const others = holders.length > 0 ? holders : targets.filter((serviceOnHost) => serviceOnHost !== target);
    if (declaresSeparateVolumes(target) && !others.some((serviceOnHost) => leaving.includes(serviceOnHost))) continue;
    if (others.length > 0 && targets.length === 1 && !others.some(isStartedOrCreated)) {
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

/** Whether a service is about to get a source on a host. A job's container has exited, so it need not be active to have it already. */
type Arrival = (serviceOnHost: ServiceOnHost, source: string) => boolean;

const isNew: Arrival = ({ containers }) => containers.length === 0;
const lacksSource: Arrival = ({ containers }, source) =>
  !containers.some(({ mounts }) => mounts.some((each) => isSharedSource(each.source, source)));

interface SplitVolume {
  readonly mount: Mount;
  readonly text: string;
}

/** Returns a volume that a running service gains, while another service has its files on another host. */
export function gainedVolumeOf(
  situation: Situation,
  placement: Placement,
  all: readonly Placement[],
): SplitVolume | undefined {
  return splitVolume(
    situation,
    placement,
    all,
    (serviceOnHost, source) => !isNew(serviceOnHost, source) && lacksSource(serviceOnHost, source),
  );
}

/** A volume or a directory has the same name on each host, but not the same contents. */
function splitVolume(
  situation: Situation,
  { service, targets }: Placement,
  all: readonly Placement[],
  arrives: Arrival,
): SplitVolume | undefined {
  const arrivalsOf = (onHosts: readonly ServiceOnHost[], { source }: Mount): readonly ServiceOnHost[] =>
    onHosts.filter((serviceOnHost) => arrives(serviceOnHost, source) && !declaresSeparateVolumes(serviceOnHost));
  const volumes = service.mounts.filter(
    (mount) => mount.source !== '' && !isUnresolved(mount) && arrivalsOf(targets, mount).length > 0,
  );
  if (volumes.length === 0) return undefined;
  for (const other of situation.project.services.values()) {
    const mount = volumes.find((own) =>
      other.mounts.some(({ source, holdsData }) => isSharedSource(source, own.source) && (holdsData || own.holdsData)),
    );
    if (other === service || mount === undefined) continue;
    const otherOnHosts = onFinalHosts(situation, all, other);
    const apart = apartFrom(arrivalsOf(targets, mount), otherOnHosts);
    if (apart.length === 0 || otherOnHosts.length === 0) continue;
    // If both get the volume, only the later one is told to move, because the two remedies would undo each other.
    const isOtherReported = apartFrom(arrivalsOf(otherOnHosts, mount), targets).length > 0;
    if (isOtherReported && !isFirstUser(all, other, mount)) continue;
    const name = `${mount.type === 'volume' ? 'the volume ' : ''}${mount.data === undefined ? mount.source : mount.relativePath}`;
    const files = `the files that ${other.name} has on ${hostNames(otherOnHosts)} in ${name}`;
    return {
      mount,
      text: `${service.name} on ${hostNames(apart)} would not see ${files}. Give both the same hosts:\n  ${hostsLine(otherOnHosts)}`,
    };
  }
  return undefined;
}

const isFirstUser = (all: readonly Placement[], user: Service, { source }: Mount): boolean =>
  all.find(
    ({ service, targets }) => targets.length > 0 && service.mounts.some((each) => isSharedSource(each.source, source)),
  )?.service === user;
