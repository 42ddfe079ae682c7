/** ECS and Swarm replace a crashed container and keep the old one for hours. This file recognizes such a container. */
import { areDifferentWorkloads, isSameComposeService } from '../../base/lib/index.ts';
import type { ContainerExit, HostReport, ReportedContainer } from '../../base/model/index.ts';
import { groupBy } from '../group-by.ts';

/**
 * Returns whether each service of an exited container has got a new container since, perhaps on another host. A
 * container of another workload does not count.
 */
export type HasSuccessor = (exit: ContainerExit) => boolean;

export function successorsIn(reports: readonly Pick<HostReport, 'containers'>[]): HasSuccessor {
  const all = reports.flatMap(({ containers }) => containers);
  const byId = new Map(all.map((container) => [container.id, container]));
  const providers = groupBy(
    all.flatMap((container) => container.services.map(({ name }) => ({ name, container }))),
    ({ name }) => name,
  );
  return (exit) => {
    const { id, services, at, hasRestarted } = exit;
    const listed = byId.get(id);
    // Compose starts a crashed container again, so another replica does not replace it, even if it has started later.
    const isSuccessor = (other: ReportedContainer): boolean =>
      Date.parse(other.startedAt) > at &&
      !areDifferentWorkloads(exit, other) &&
      !(listed !== undefined && isSameComposeService(listed, other));
    return (
      !hasRestarted &&
      services.length > 0 &&
      services.every((name) => providers.get(name)?.some(({ container }) => isSuccessor(container)) === true)
    );
  };
}
