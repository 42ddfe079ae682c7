/** Guesses whether a new service is a former one under another name, and whether it would lose that one's data. */
import { memoize } from '../../../base/lib/index.ts';
import type { Container, ContainerMount, Host } from '../../input/hosts.ts';
import { repositoryOf } from '../../input/images.ts';
import { unplannedContainersOn } from '../../input/lookups.ts';
import type { Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { onEachHost, type ServiceOnHost } from '../placement/service-on-host.ts';
import { isStoreImage } from '../stores/known-stores.ts';
import { runningStoreOf } from '../stores/recognition.ts';
import { hasSource, mayHaveFiles } from './places.ts';

/** A writable mount of a service that has left the file, or that has no replicas. */
interface FormerMount {
  readonly host: Host;
  readonly container: Container;
  readonly old: ContainerMount;
}

const allFormerMountsOf = memoize(({ project, hosts }: Situation): readonly FormerMount[] =>
  hosts.flatMap((host) =>
    unplannedContainersOn(project, host)
      .filter((container) => container.project === project.name && !container.isOneOff)
      .flatMap((container) => container.mounts.flatMap((old) => (old.holdsData ? { host, container, old } : []))),
  ),
);

const writesAt = ({ mounts }: Service, { target }: ContainerMount): boolean =>
  mounts.some((each) => each.holdsData && each.target === target);

/** Compose names a built image after its service, and a store may change to another distribution of its program. */
export function resembles(service: Service, container: Container): boolean {
  const repository = repositoryOf(container.image);
  if (repository === repositoryOf(service.image)) return true;
  const areBuilt = service.definition.image === undefined && repository === `${container.project}-${container.service}`;
  const areStores = isStoreImage(service.image) && isStoreImage(container.image);
  // Unrelated stores keep their files in /data.
  return container.mounts.some(
    (old) => old.holdsData && writesAt(service, old) && (areBuilt || (areStores && old.target !== '/data')),
  );
}

const isNewService = (situation: Situation, service: Service): boolean =>
  service.replicas > 0 && onEachHost(situation, service).every(({ containers }) => containers.length === 0);

/** Returns the mounts of the services that this one may succeed. */
export function formerMountsOf(situation: Situation, service: Service): readonly FormerMount[] {
  if (situation.request.isTask === true || !isNewService(situation, service)) return [];
  return allFormerMountsOf(situation).filter(({ container }) => resembles(service, container));
}

/** Whether a service that does not get a former mount probably needs its files. */
export function needsFormerMount(situation: Situation, successor: ServiceOnHost, former: FormerMount): boolean {
  const { project } = situation;
  const { service } = successor;
  const { host, container, old } = former;
  if (!formerMountsOf(situation, service).some((each) => each.old === old)) return false;
  const hasCounterpart =
    writesAt(service, old) || (successor.host.images.get(service.image)?.volumes.includes(old.target) ?? false);
  const isActualSuccessor = (other: Service): boolean =>
    other !== service &&
    other.mounts.some((each) => each.target === old.target && hasSource(host, each, old)) &&
    resembles(other, container) &&
    (isNewService(situation, other) || (other.replicas > 0 && !hasCounterpart));
  if (project.services.values().some(isActualSuccessor)) return false;
  // A store may write its first file when it stops, as Redis does.
  if (runningStoreOf(project, successor) !== undefined) return true;
  // Applications often share their image with workers and jobs, and a store with its tools.
  const takesItsPlace = project.services.has(container.service) && !service.isJob && !isStoreImage(container.image);
  return (hasCounterpart || takesItsPlace) && mayHaveFiles(host, old.hostPath);
}
