/** Decides on which hosts each service runs after the deployment. */
import { memoize } from '../../../base/lib/index.ts';
import { namesIn } from '../../input/block.ts';
import { isSharedSource } from '../../input/data-names.ts';
import type { Host } from '../../input/hosts.ts';
import { dependentsOf, hostNamed, indexBy } from '../../input/lookups.ts';
import type { Project, Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { isSameHost, type UnknownHost } from '../../input/unknown-hosts.ts';
import { activeSitesOf, isStartedOrCreated, isListed, isStateful, rankOf, type Site, sitesOf } from './sites.ts';
import { settingsOf } from './variables.ts';

/** The exit codes of a container that was stopped on purpose: a clean exit, SIGKILL and SIGTERM. */
const stoppedExitCodes = [0, 137, 143];

export interface Placement {
  readonly service: Service;
  /** The service on each reachable host. */
  readonly sites: readonly Site[];
  readonly targets: readonly Site[];
  /** The sites whose containers are removed. */
  readonly leaving: readonly Site[];
}

const indexesOf = memoize((placements: readonly Placement[]) => ({
  byService: new Map(placements.map((placement) => [placement.service, placement])),
  targetsByHost: indexBy(
    placements.flatMap(({ targets }) => targets),
    ({ host }) => [host],
  ),
  leavingByHost: indexBy(
    placements.flatMap(({ leaving }) => leaving),
    ({ host }) => [host],
  ),
}));

export const placementOf = (placements: readonly Placement[], service: Service): Placement | undefined =>
  indexesOf(placements).byService.get(service);

export const targetsOn = (placements: readonly Placement[], host: Host): readonly Site[] =>
  indexesOf(placements).targetsByHost(host);

export const leavingFrom = (placements: readonly Placement[], host: Host): readonly Site[] =>
  indexesOf(placements).leavingByHost(host);

/** Returns the sites of a service after the deployment. A service that it does not include stays where it runs. */
export const finalSitesOf = (
  situation: Situation,
  placements: readonly Placement[],
  service: Service,
): readonly Site[] => placementOf(placements, service)?.targets ?? activeSitesOf(situation, service);

/** Returns the final sites of each service. */
export function instancesOf(situation: Situation, placements: readonly Placement[]): readonly (readonly Site[])[] {
  return [...situation.project.services.values()].map((service) => finalSitesOf(situation, placements, service));
}

/** Returns the placements in the order of `depends_on`. */
export function place(situation: Situation): readonly Placement[] {
  const { request, project } = situation;
  if (request.service === undefined) {
    const placements = [...project.services.values()].map((service) => placeByFile(situation, service));
    return placements.map((each) => (each.service.isJob ? withSingleRun(project, each, placements) : each));
  }
  const service = project.services.get(request.service);
  if (service !== undefined && request.isTask === true) return [placeTask(situation, service)];
  if (service !== undefined && service.replicas > 0) return [placeRollout(situation, service)];
  return [];
}

function placeByFile(situation: Situation, service: Service): Placement {
  const sites = sitesOf(situation, service);
  const occupied = sites.filter(({ containers }) => containers.length > 0);
  if (service.replicas === 0) return { service, sites, targets: [], leaving: occupied };
  const unplaced = { service, sites, targets: [], leaving: [] };
  if (service.definition.provider !== undefined) return unplaced;
  const names = namesIn(service.hosts);
  const targets = select(situation, sites, names);
  // A service whose hosts are all skipped keeps the containers that it has elsewhere.
  if (!areUsableHosts(situation, names) || targets.length === 0) return { ...unplaced, targets };
  return { service, sites, targets, leaving: occupied.filter((site) => !targets.includes(site)) };
}

/** A job runs on its first host. It runs on another one only if it fills a volume that a service there waits for. */
function withSingleRun(project: Project, job: Placement, all: readonly Placement[]): Placement {
  const volumes = job.service.mounts.filter(({ holdsData, source }) => holdsData && source !== '');
  const readers = dependentsOf(project, job.service)
    .map((service) => placementOf(all, service)!)
    .filter(({ service }) =>
      service.mounts.some((mount) => volumes.some(({ source }) => isSharedSource(source, mount.source))),
    )
    .flatMap(({ targets }) => targets);
  const needed = job.targets.filter(({ host }) => readers.some((reader) => reader.host === host));
  const targets = needed.length > 0 ? needed : job.targets.slice(0, 1);
  const unused = job.targets.filter((site) => !targets.includes(site) && site.containers.length > 0);
  return { ...job, targets, leaving: [...job.leaving, ...unused] };
}

function placeRollout(situation: Situation, service: Service): Placement {
  const { request } = situation;
  const sites = sitesOf(situation, service);
  if (request.hosts.length > 0) {
    return { service, sites, targets: select(situation, sites, request.hosts), leaving: [] };
  }
  const occupied = sites.filter(({ containers }) => containers.length > 0);
  const hasFailed = (site: Site): boolean =>
    site.containers.length > service.replicas ||
    site.containers.some(({ exitCode }) => !stoppedExitCodes.includes(exitCode));
  const current = occupied.filter((site) => isStartedOrCreated(site) || (!isStateful(site) && hasFailed(site)));
  const targets = current.length > 0 ? current : occupied;
  return { service, sites, targets, leaving: [] };
}

/** A task runs where the service's data is, which is not yet the host in the file if the service is about to move. */
function placeTask(situation: Situation, service: Service): Placement {
  const { request } = situation;
  const sites = sitesOf(situation, service);
  const ranked = sites.toSorted((a, b) => rankOf(a) - rankOf(b));
  const candidates =
    request.hosts.length > 0
      ? select(situation, sites, request.hosts)
      : [...ranked.filter(({ containers }) => containers.length > 0), ...ranked.filter(isListed)];
  return { service, sites, targets: candidates.slice(0, 1), leaving: [] };
}

function select({ hosts }: Situation, sites: readonly Site[], names: readonly string[]): Site[] {
  const named = new Set(names.flatMap((name) => hostNamed(hosts, name) ?? []));
  return [...named].map((host) => sites[hosts.indexOf(host)]!);
}

/** Returns the names that belong to no reachable host. */
export function absentHostsOf(
  { hosts, unknownHosts }: Situation,
  names: readonly string[],
): readonly { readonly name: string; readonly cause: UnknownHost['cause'] | undefined }[] {
  return names
    .filter((name) => hostNamed(hosts, name) === undefined)
    .map((name) => ({ name, cause: unknownHosts.find((host) => isSameHost(host.name, name))?.cause }));
}

/** Whether each of these hosts responds, or is skipped on request. */
export const areUsableHosts = (situation: Situation, names: readonly string[]): boolean =>
  absentHostsOf(situation, names).every(({ cause }) => cause === 'skipped');

/** Returns the hosts that could not be examined and may have a container of the service. */
export function unknownHostsOf(
  { project, unknownHosts }: Situation,
  { service, sites }: Placement,
): readonly UnknownHost[] {
  if (unknownHosts.length === 0) return [];
  // The cluster knows only the containers that have ports.
  const isVisible =
    service.definition.ports !== undefined || sites.some((site) => settingsOf(site).has('cluster_ports'));
  const isOwn = (name: string): boolean =>
    name === service.definition.container_name || name.replace(/-\d+$/, '') === `${project.name}-${service.name}`;
  return unknownHosts.filter(
    ({ containerNames }) => containerNames === undefined || !isVisible || containerNames.some(isOwn),
  );
}
