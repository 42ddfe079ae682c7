/** Describes a service on each host. */
import { formatList } from '../../../views/index.ts';
import { namesIn } from '../../input/block.ts';
import type { Container, Host } from '../../input/hosts.ts';
import type { Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { isSameHost } from '../../input/unknown-hosts.ts';

/** One service on one host. */
export interface Site {
  readonly service: Service;
  readonly host: Host;
  /** The service's containers without those of `docker compose run`, the oldest first. */
  readonly containers: readonly Container[];
}

export function sitesOf({ project, hosts }: Situation, service: Service): readonly Site[] {
  return hosts.map((host) => ({
    service,
    host,
    containers: host.containers.filter(
      (each) => each.project === project.name && each.service === service.name && !each.isOneOff,
    ),
  }));
}

/** Whether the service runs there, or an interrupted deployment was about to start it. */
export function isActive({ containers }: Site): boolean {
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
export const hostsLine = (sites: readonly Site[]): string =>
  `x-hosts: ${sites.map(({ host }) => host.name).join(', ')}`;

export const isNamedHost = (host: Host, name: string): boolean =>
  [host.name, ...host.aliases].some((each) => isSameHost(each, name));

/** Returns the position of a site's host in the service's `x-hosts`. Other hosts come last. */
export function rankOf({ service, host }: Site): number {
  const names = namesIn(service.hosts);
  const index = names.findIndex((name) => isNamedHost(host, name));
  return index === -1 ? names.length : index;
}

export const isListed = (site: Site): boolean => rankOf(site) < namesIn(site.service.hosts).length;

export const hostNames = (sites: readonly Site[]): string => formatList(sites.map(({ host }) => host.name));
