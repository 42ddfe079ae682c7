/** Finds services, hosts and containers through indexes. A search for each service on each host would take quadratic time. */
import { memoize } from '../../base/lib/index.ts';
import type { Container, Host } from './hosts.ts';
import type { Project, Service } from './project.ts';
import { hostKeyOf } from './unknown-hosts.ts';

/** Groups items that can have several keys. Each group keeps the order of the items. */
export function indexBy<T, K>(items: Iterable<T>, keysOf: (item: T) => readonly K[]): (key: K) => readonly T[] {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    for (const key of new Set(keysOf(item))) groups.getOrInsert(key, []).push(item);
  }
  return (key) => groups.get(key) ?? [];
}

const serviceIndexesOf = memoize(({ services }: Project) => ({
  byDependency: indexBy(services.values(), ({ dependencies }) => dependencies.map(({ name }) => name)),
  byImage: indexBy(services.values(), ({ image }) => [image]),
  positions: new Map([...services.keys()].map((name, index) => [name, index])),
}));

/** Returns the services whose `depends_on` has this one. */
export const dependentsOf = (project: Project, { name }: Service): readonly Service[] =>
  serviceIndexesOf(project).byDependency(name);

export const usersOfImage = (project: Project, image: string): readonly Service[] =>
  serviceIndexesOf(project).byImage(image);

/** Returns the place of a service in the order of `depends_on`. */
export const positionOf = (project: Project, { name }: Service): number =>
  serviceIndexesOf(project).positions.get(name)!;

export const inProjectOrder = (project: Project, services: readonly Service[]): readonly Service[] =>
  [...new Set(services)].sort((a, b) => positionOf(project, a) - positionOf(project, b));

const hostsByName = memoize((hosts: readonly Host[]) =>
  indexBy(hosts, ({ name, aliases }) => [name, ...aliases].map(hostKeyOf)),
);

export const hostNamed = (hosts: readonly Host[], name: string): Host | undefined =>
  hostsByName(hosts)(hostKeyOf(name))[0];

const containerIndexesOf = memoize((containers: readonly Container[]) => ({
  byName: indexBy(containers, ({ name }) => [name]),
  byService: indexBy(containers, ({ service }) => [service]),
  bySource: indexBy(containers, ({ mounts }) => mounts.map(({ source }) => source)),
}));

export const containersNamed = ({ containers }: Host, name: string): readonly Container[] =>
  containerIndexesOf(containers).byName(name);

/** The result includes the containers of `docker compose run`. */
export const containersOfService = ({ containers }: Host, { project, name }: Service): readonly Container[] =>
  containerIndexesOf(containers)
    .byService(name)
    .filter((each) => each.project === project);

export const containersMounting = (containers: readonly Container[], source: string): readonly Container[] =>
  containerIndexesOf(containers).bySource(source);

const unplannedByHost = memoize(({ name, services }: Project) =>
  memoize(({ containers }: Host) =>
    containers.filter((each) => each.project !== name || (services.get(each.service)?.replicas ?? 0) === 0),
  ),
);

/** Returns the containers of other projects, and of the services that the file lacks or gives no replicas. */
export const unplannedContainersOn = (project: Project, host: Host): readonly Container[] =>
  unplannedByHost(project)(host);
