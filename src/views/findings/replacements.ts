/** ECS and Swarm replace a crashed container and keep the old one for hours. This file recognizes such a container. */
import type { ContainerExit, HostReport } from '../../base/model/index.ts';

/** Returns whether each service of an exited container has got a new container since, perhaps on another host. */
export type HasSuccessor = (exit: ContainerExit) => boolean;

export function successorsIn(reports: readonly Pick<HostReport, 'containers'>[]): HasSuccessor {
  const starts = new Map<string, number>();
  for (const { startedAt, services } of reports.flatMap(({ containers }) => containers)) {
    for (const { name } of services) starts.set(name, Math.max(starts.get(name) ?? 0, Date.parse(startedAt) || 0));
  }
  return ({ services, at, hasRestarted }) =>
    !hasRestarted && services.length > 0 && services.every((name) => (starts.get(name) ?? 0) > at);
}
