/** Shows what each volume and relative path holds when its service starts. */
import { isInherited } from '../decisions/data/inheritance.ts';
import { isNamedVolume, isUnresolved, locationOf, otherPlaceOf, stateOf } from '../decisions/data/places.ts';
import type { Placement } from '../decisions/placement/placement.ts';
import type { ServiceOnHost } from '../decisions/placement/service-on-host.ts';
import type { Mount } from '../input/project.ts';

/** The data of a relative path is also listed for a service that keeps running, because a backup needs its place. */
export function mountRows(
  placements: readonly Placement[],
  isStarted: (serviceOnHost: ServiceOnHost) => boolean,
): readonly (readonly string[])[] {
  const rows = placements.flatMap((placement) =>
    placement.targets.flatMap((serviceOnHost) => {
      const listed = serviceOnHost.service.mounts.filter((mount) =>
        isStarted(serviceOnHost)
          ? mount.relativePath !== undefined || isNamedVolume(mount)
          : (mount.data ?? mount.existing ?? mount.wasWritable),
      );
      return [
        ...listed.map((mount) => [nameOf(mount), serviceOnHost.host.name, describe(placement, serviceOnHost, mount)]),
        ...(isStarted(serviceOnHost) ? anonymousVolumeRows(serviceOnHost) : []),
      ];
    }),
  );
  return [...Map.groupBy(rows, (row) => row.join('\0'))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, same]) => same[0]!);
}

const nameOf = (mount: Mount): string => (isNamedVolume(mount) ? mount.source : (mount.relativePath ?? mount.source));

function describe(placement: Placement, serviceOnHost: ServiceOnHost, mount: Mount): string {
  const { host } = serviceOnHost;
  const { data, statedRole } = mount;
  if (mount.isCopied) return `a read-only copy${mount.wasWritable && !statedRole ? ', because Git tracks it' : ''}`;
  const place = isNamedVolume(mount) ? '' : ` in ${locationOf(host, mount)}`;
  if (mount.existing) return `existing data${place}, which "docker compose up" has mounted`;
  if (isUnresolved(mount) && !isNamedVolume(mount)) return `whatever the host has${place}; your files are not copied`;
  const state = stateOf(host, mount);
  if (state === 'filled') return `existing data${place}`;
  if (state === 'unknown')
    return mount.hasDriver ? 'whatever its driver provides' : 'an existing volume, which may be empty';
  if (data?.isSeeded) return `starts with the files that Git tracks${place && `,${place}`}`;
  const other = otherPlaceOf(placement, serviceOnHost, mount);
  if (other !== undefined) return `starts empty${place}; ${other.host.name} has its data`;
  return `starts empty${place}${mount.localContent === undefined ? '' : '; your files are not copied'}`;
}

function anonymousVolumeRows(serviceOnHost: ServiceOnHost): readonly string[][] {
  const { service, host, containers } = serviceOnHost;
  const declared = service.mounts.filter(({ type, source }) => type === 'volume' && source === '');
  const inImage = (host.images.get(service.image)?.volumes ?? [])
    .map((path) => path.replace(/\/$/, ''))
    .filter((path) => !service.mounts.some(({ target }) => target === path) && !service.definition.volumes_from);
  const inherited = containers.flatMap(({ mounts }) => mounts).filter((mount) => isInherited(serviceOnHost, mount));
  return [...declared.map(({ target }) => target), ...inImage].map((path) => {
    const kept = inherited.find(({ target }) => target === path);
    const place = kept === undefined || kept.isAnonymous ? 'an anonymous volume' : kept.location;
    return [
      `${service.name}:${path}`,
      host.name,
      `${kept === undefined ? 'starts empty' : 'existing data'} in ${place}`,
    ];
  });
}
