/** Says where the files of a mount are, and what is known about them. */
import { contentsKeyOf } from '../../input/contents.ts';
import { isDataName, overlap, pathWithin } from '../../input/data-names.ts';
import { type ContainerMount, type Host, linkedPathOf } from '../../input/hosts.ts';
import { containersMounting } from '../../input/lookups.ts';
import type { Mount } from '../../input/project.ts';
import type { Placement } from '../placement/placement.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';
import { declaresSeparateVolumes } from '../placement/variables.ts';

/** Matches the names for which the user probably expects a file, whereas Docker creates a directory. */
const fileName =
  /\.(?:cfg|cnf|conf|crt|db|env|h?json|ini|key|php|pem|sh|sql|sqlite3?|toml|txt|xml|ya?ml)$|\/Caddyfile$/;

export interface Place {
  readonly host: Host;
  /** The name of a volume, or a whole path. */
  readonly location: string;
}

/** Returns what Docker mounts on a host. It does not apply to a copy, whose path depends on its digest. */
export function locationOf({ dataRoot }: Host, { source, data, writtenSource }: Mount): string {
  return data === undefined ? (writtenSource ?? source) : `${dataRoot}/${source}`;
}

/** Whether a mount of the file gives a container the same volume or directory that it has now, at any path. */
export function hasSource(host: Host, mount: Mount, old: ContainerMount): boolean {
  const trimmed = (path: string): string => path.replace(/\/$/, '');
  if (mount.isCopied) return false;
  // An absolute path is the user's own choice between two directories of Docker.
  return mount.data === undefined
    ? trimmed(mount.source) === trimmed(old.source)
    : locationOf(host, mount) === trimmed(old.location);
}

export const isNamedVolume = ({ type, source }: Mount): boolean => type === 'volume' && source !== '';

/** Whether the source is still a path of the workstation. */
export const isUnresolved = ({ relativePath, data, existing }: Mount): boolean =>
  relativePath !== undefined && data === undefined && existing === undefined;

/** Only its name shows what a path is that the workstation does not have. */
export const isAbsentFile = ({ isAbsent, source }: Mount): boolean => isAbsent === true && fileName.test(source);

export const isMountedBy = ({ containers }: Pick<ServiceOnHost, 'containers'>, source: string): boolean =>
  containersMounting(containers, source).length > 0;

/** A path that could not be listed may have files. listings.ts decides which paths are listed. */
export const mayHaveFiles = ({ contents }: Host, path: string): boolean =>
  contents.get(contentsKeyOf(path, []))?.names.length !== 0;

/** A volume that a container mounts is not measured, and counts as filled. */
export function stateOf(host: Host, mount: Mount): 'filled' | 'empty' | 'unknown' {
  const { source, data, existing, hasDriver } = mount;
  if (existing !== undefined || host.dataLinks.has(source)) return 'filled';
  const isMeasured = data !== undefined || (isNamedVolume(mount) && host.isMeasured && !hasDriver);
  if (isMeasured) return host.filledVolumes.has(source) ? 'filled' : 'empty';
  if (isMountedBy(host, source)) return 'filled';
  return isNamedVolume(mount) && !hasDriver && !host.volumes.has(source) ? 'empty' : 'unknown';
}

/** Returns where another host has the data of a mount. A host that the service leaves comes first. */
export function otherPlaceOf(
  { onHosts, targets, leaving }: Placement,
  target: ServiceOnHost,
  mount: Mount,
): Place | undefined {
  if (mount.hasDriver || !(isNamedVolume(mount) || mount.data || mount.existing)) return undefined;
  const isOwnInstance = (serviceOnHost: ServiceOnHost): boolean =>
    targets.includes(serviceOnHost) && declaresSeparateVolumes(serviceOnHost);
  for (const { host } of [...leaving, ...onHosts].filter((each) => each !== target && !isOwnInstance(each))) {
    if (isNamedVolume(mount) && stateOf(host, mount) === 'filled') return { host, location: mount.source };
    const location = mount.dataName === undefined ? undefined : dataLocationOf(host, mount.dataName);
    // After a move of Docker's directory, a container still has the former path.
    const mounted = host.containers.flatMap(({ mounts }) => mounts).find(({ source }) => source === mount.dataName);
    if (location !== undefined) return { host, location: mounted?.location ?? location };
  }
  return undefined;
}

/** Whether the data of a relative path may have files that its own state does not show: in an inner path, or behind a link. */
export function mayHaveNestedFiles(host: Host, dataName: string): boolean {
  const unmeasured = host.allData.filter((name) => !host.volumes.has(name));
  const hasInner = [...host.filledVolumes, ...unmeasured].some((name) => pathWithin(dataName, name) !== undefined);
  return (
    hasInner || unmeasured.includes(dataName) || [...host.dataLinks.keys()].some((name) => overlap(name, dataName))
  );
}

/** Returns where the data of a mount is within Docker's directory, if the container still mounts a former one. */
export function relocatedPathOf(host: Host, { source, location }: ContainerMount): string | undefined {
  const path = `${host.dataRoot}/${source}`;
  if (!isDataName(source) || path === location) return undefined;
  return [...host.filledVolumes, ...host.allData].some((name) => overlap(name, source)) ? path : undefined;
}

/** Returns where a host has files for a relative path. */
export function dataLocationOf(host: Host, dataName: string): string | undefined {
  return host.filledVolumes.has(dataName) ? `${host.dataRoot}/${dataName}` : linkedPathOf(host, dataName);
}
