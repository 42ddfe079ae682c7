/** Describes a service on each host. */
import { memoize } from '../../../base/lib/index.ts';
import { formatList } from '../../../views/index.ts';
import { namesIn } from '../../input/block.ts';
import type { Container, Host } from '../../input/hosts.ts';
import { containersOfService } from '../../input/lookups.ts';
import type { Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { hostKeyOf, isSameHost } from '../../input/unknown-hosts.ts';

/** One service on one host. */
export interface Site {
  readonly service: Service;
  readonly host: Host;
  /** The service's containers without those of `docker compose run`, the oldest first. */
  readonly containers: readonly Container[];
}

export function siteOf(service: Service, host: Host): Site {
  return { service, host, containers: containersOfService(host, service).filter(({ isOneOff }) => !isOneOff) };
}

const sitesByService = memoize((hosts: readonly Host[]) =>
  memoize((service: Service) => {
    const all = hosts.map((host) => siteOf(service, host));
    return { all, active: all.filter(isStartedOrCreated) };
  }),
);

/** Returns the service on each reachable host. */
export const sitesOf = ({ hosts }: Situation, service: Service): readonly Site[] => sitesByService(hosts)(service).all;

export const activeSitesOf = ({ hosts }: Situation, service: Service): readonly Site[] =>
  sitesByService(hosts)(service).active;

const hostsOf = memoize((sites: readonly Site[]) => new Set(sites.map(({ host }) => host)));

/** Returns the sites on whose hosts none of the others is. */
export const apartFrom = (sites: readonly Site[], others: readonly Site[]): readonly Site[] =>
  sites.filter(({ host }) => !hostsOf(others).has(host));

/** Whether the service runs there, or an interrupted deployment has created its container and was about to start it. */
export function isStartedOrCreated({ containers }: Site): boolean {
  return containers.some(({ status }) => status !== 'exited' && status !== 'dead');
}

/** Whether the service has a writable volume there, now or in its new version. A volume that tmpfs replaces does not count. */
export function isStateful({ service, host, containers }: Site): boolean {
  const isDeclared = (target: string): boolean => service.mounts.some((each) => each.target === target);
  const imageVolumes = host.images.get(service.image)?.volumes ?? [];
  return (
    service.mounts.some(({ holdsData }) => holdsData) ||
    imageVolumes.some((target) => !isDeclared(target)) ||
    containers.some(({ mounts }) => mounts.some(({ holdsData, target }) => holdsData && !isDeclared(target)))
  );
}

/** Returns the line that runs a service on the hosts of these sites. An override file replaces a string, but not a list. */
export const hostsLine = memoize(
  (sites: readonly Site[]): string => `x-hosts: ${sites.map(({ host }) => host.name).join(', ')}`,
);

export const isNamedHost = (host: Host, name: string): boolean =>
  [host.name, ...host.aliases].some((each) => isSameHost(each, name));

const hostKeysOf = memoize(({ hosts }: Service) => namesIn(hosts).map(hostKeyOf));

/** Returns the position of a site's host in the service's `x-hosts`. Other hosts come last. */
export function rankOf({ service, host }: Site): number {
  const keys = hostKeysOf(service);
  const positions = [host.name, ...host.aliases].map((name) => keys.indexOf(hostKeyOf(name)));
  return Math.min(keys.length, ...positions.filter((position) => position !== -1));
}

export const isListed = (site: Site): boolean => rankOf(site) < hostKeysOf(site.service).length;

export const hostNames = (sites: readonly Site[]): string => formatList(sites.map(({ host }) => host.name));
