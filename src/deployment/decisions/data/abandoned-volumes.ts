/** Finds the anonymous volumes of the containers that a plan removes. Only its container records what such a volume holds. */
import type { Container, ContainerMount } from '../../input/hosts.ts';
import { containersMounting } from '../../input/lookups.ts';
import type { Situation } from '../../input/situation.ts';
import type { Placement } from '../placement/placement.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';

interface AbandonedVolume {
  readonly serviceOnHost: ServiceOnHost;
  readonly container: Container;
  readonly old: ContainerMount;
}

/** A service that moves to another host is not removed. changes.ts compares its mounts. */
export function abandonedVolumesOf(
  { project, request }: Situation,
  { service, targets, leaving }: Placement,
): readonly AbandonedVolume[] {
  if (request.isTask === true) return [];
  // Compose has yet to name the surplus replicas when the volumes are listed.
  const shrinking =
    service.replicas === 0 ? leaving : targets.filter((each) => each.containers.length > service.replicas);
  // An interrupted replacement leaves two containers of one service with the same volume.
  const isKept = ({ serviceOnHost: { host }, container, old }: AbandonedVolume): boolean =>
    containersMounting(host.containers, old.source).some(
      (each) =>
        each !== container && each.project === project.name && (project.services.get(each.service)?.replicas ?? 0) > 0,
    ) ||
    project.services
      .values()
      .some((each) => each.replicas > 0 && each.mounts.some(({ source }) => source === old.source));
  return shrinking
    .flatMap((serviceOnHost) =>
      serviceOnHost.containers.flatMap((container) =>
        container.mounts.flatMap((old) => (old.isAnonymous && old.holdsData ? { serviceOnHost, container, old } : [])),
      ),
    )
    .filter((volume) => !isKept(volume));
}
