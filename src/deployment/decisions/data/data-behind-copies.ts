/** Finds the data that a host has for a relative path of which a service would get a copy. */
import { contentsKeyOf } from '../../input/contents.ts';
import { linkedPathOf } from '../../input/hosts.ts';
import type { Mount } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { isCopy } from '../paths/copies.ts';
import { endsLike } from '../paths/relative-paths.ts';
import type { Placement } from '../placement/placement.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';
import { dataLocationOf, mayHaveNestedFiles, type Place } from './places.ts';

export function dataBehindCopyOf(placement: Placement, serviceOnHost: ServiceOnHost, mount: Mount): Place | undefined {
  const { isCopied, dataName } = mount;
  if (!isCopied || dataName === undefined) return undefined;
  return (
    unrecordedPlaceOf(serviceOnHost, mount, dataName) ?? remainingPlaceOf(placement, serviceOnHost, mount, dataName)
  );
}

/** Whether the service already runs with a copy at that path, on any host. */
export const hasCopy = ({ onHosts }: Placement, { target }: Mount): boolean =>
  onHosts.some(({ containers }) =>
    containers.some(({ mounts }) => mounts.some((each) => each.target === target && isCopy(each))),
  );

/** Whether the place may have a file that the copy lacks. */
export function mayHaveFurtherFiles(
  { workstation }: Situation,
  { host, location }: Place,
  { source, omitted = [] }: Mount,
): boolean {
  const onHost = host.contents.get(contentsKeyOf(location, omitted));
  const delivered = new Set(workstation.contents.get(contentsKeyOf(source, omitted))?.names);
  return onHost?.names.some((name) => !delivered.has(name)) ?? true;
}

/**
 * No link can record a directory from `docker compose up` if the host has data under its name or within it. The comparison
 * of the mounts then takes it for an absolute path that has left the file.
 */
function unrecordedPlaceOf({ host, containers }: ServiceOnHost, mount: Mount, dataName: string): Place | undefined {
  const hasData = host.volumes.has(dataName) || mayHaveNestedFiles(host, dataName);
  if (!hasData || linkedPathOf(host, dataName) !== undefined) return undefined;
  const old = containers
    .flatMap(({ isDeployed, mounts }) => (isDeployed ? mounts : []))
    .find(
      ({ target, source, isReadOnly }) =>
        target === mount.target && isReadOnly && endsLike(source, mount.relativePath!),
    );
  return old && { host, location: old.location };
}

/** The data outlives its containers, as after `remove`. A service that starts on a new host may have left it on another one. */
function remainingPlaceOf(
  { onHosts }: Placement,
  serviceOnHost: ServiceOnHost,
  mount: Mount,
  dataName: string,
): Place | undefined {
  for (const { host, containers } of serviceOnHost.containers.length === 0
    ? [serviceOnHost, ...onHosts]
    : [serviceOnHost]) {
    const location = dataLocationOf(host, dataName);
    const isKnown = containers.some(({ mounts }) =>
      mounts.some((each) => each.location === location || (each.target === mount.target && isCopy(each))),
    );
    if (location !== undefined && !isKnown) return { host, location };
  }
  return undefined;
}
