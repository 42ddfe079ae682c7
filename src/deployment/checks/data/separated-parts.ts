/** Finds the inner paths that a service stops seeing, because their data is not within the directory of the outer path. */
import { posix } from 'node:path';
import { isInherited } from '../../decisions/data/inheritance.ts';
import { locationOf } from '../../decisions/data/places.ts';
import { isCopy } from '../../decisions/paths/copies.ts';
import type { ServiceOnHost } from '../../decisions/placement/service-on-host.ts';
import { pathWithin } from '../../input/data-names.ts';
import type { Situation } from '../../input/situation.ts';

/** A copy gets a further mount for the data within it. That mount ends when the copy becomes data itself. */
export function separatedPartsOf({ project }: Situation, serviceOnHost: ServiceOnHost): readonly string[] {
  const { service, host, containers } = serviceOnHost;
  const ended = containers
    .flatMap(({ mounts }) => mounts)
    .filter((old) => !isCopy(old) && !service.mounts.some(({ target }) => target === old.target))
    .filter((old) => !isInherited(serviceOnHost, old));
  const texts = ended.flatMap((old) =>
    service.mounts.flatMap((outer) => {
      const part = pathWithin(outer.target, old.target);
      if (part === undefined || (outer.data ?? outer.existing) === undefined) return [];
      const directory = locationOf(host, outer);
      const inner = [...project.services.values()]
        .flatMap(({ mounts }) => mounts)
        .find((each) => each.dataName === posix.join(outer.dataName!, part) && locationOf(host, each) === old.location);
      if (inner === undefined || posix.join(directory, part) === old.location) return [];
      return `${service.name} on ${host.name} no longer sees the data of ${inner.relativePath}, which is in ${old.location} and not within ${directory}. To keep it, mount that path too:\n  - ${inner.relativePath}:${old.target}${old.isReadOnly ? ':ro' : ''}`;
    }),
  );
  return [...new Set(texts)];
}
