/** Decides on which hosts each service runs after the deployment. */
import { memoize } from '../../../base/lib/index.ts';
import { isFailedExit } from '../../../base/model/index.ts';
import { causeOfExit } from '../../../host/containers/index.ts';
import { namesIn } from '../../input/block.ts';
import { isSharedSource } from '../../input/data-names.ts';
import type { Host } from '../../input/hosts.ts';
import { dependentsOf, hostNamed, indexBy } from '../../input/lookups.ts';
import type { Project, Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { isSameHost, type UnknownHost } from '../../input/unknown-hosts.ts';
import {
  onActiveHosts,
  isStartedOrCreated,
  isListed,
  isStateful,
  rankOf,
  type ServiceOnHost,
  onEachHost,
} from './service-on-host.ts';
import { settingsOf } from './variables.ts';

export interface Placement {
  readonly service: Service;
  /** The service on each reachable host. */
  readonly onHosts: readonly ServiceOnHost[];
  readonly targets: readonly ServiceOnHost[];
  /** Where its containers are removed. */
  readonly leaving: readonly ServiceOnHost[];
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

export const targetsOn = (placements: readonly Placement[], host: Host): readonly ServiceOnHost[] =>
  indexesOf(placements).targetsByHost(host);

export const leavingFrom = (placements: readonly Placement[], host: Host): readonly ServiceOnHost[] =>
  indexesOf(placements).leavingByHost(host);

/** Returns where a service runs after the deployment. A service that it does not include stays where it runs. */
export const onFinalHosts = (
  situation: Situation,
  placements: readonly Placement[],
  service: Service,
): readonly ServiceOnHost[] => placementOf(placements, service)?.targets ?? onActiveHosts(situation, service);

/** Returns where each service runs after the deployment. */
export function instancesOf(
  situation: Situation,
  placements: readonly Placement[],
): readonly (readonly ServiceOnHost[])[] {
  return [...situation.project.services.values()].map((service) => onFinalHosts(situation, placements, service));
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
  const onHosts = onEachHost(situation, service);
  const occupied = onHosts.filter(({ containers }) => containers.length > 0);
  if (service.replicas === 0) return { service, onHosts, targets: [], leaving: occupied };
  const unplaced = { service, onHosts, targets: [], leaving: [] };
  if (service.definition.provider !== undefined) return unplaced;
  const names = namesIn(service.hosts);
  const targets = select(situation, onHosts, names);
  // A service whose hosts are all skipped keeps the containers that it has elsewhere.
  if (!areUsableHosts(situation, names) || targets.length === 0) return { ...unplaced, targets };
  return { service, onHosts, targets, leaving: occupied.filter((serviceOnHost) => !targets.includes(serviceOnHost)) };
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
  const unused = job.targets.filter(
    (serviceOnHost) => !targets.includes(serviceOnHost) && serviceOnHost.containers.length > 0,
  );
  return { ...job, targets, leaving: [...job.leaving, ...unused] };
}

function placeRollout(situation: Situation, service: Service): Placement {
  const { request } = situation;
  const onHosts = onEachHost(situation, service);
  if (request.hosts.length > 0) {
    return { service, onHosts, targets: select(situation, onHosts, request.hosts), leaving: [] };
  }
  const occupied = onHosts.filter(({ containers }) => containers.length > 0);
  const hasFailed = (serviceOnHost: ServiceOnHost): boolean =>
    serviceOnHost.containers.length > service.replicas ||
    serviceOnHost.containers.some(({ exitCode }) => isFailedExit(causeOfExit({ exitCode })));
  const current = occupied.filter(
    (serviceOnHost) => isStartedOrCreated(serviceOnHost) || (!isStateful(serviceOnHost) && hasFailed(serviceOnHost)),
  );
  const targets = current.length > 0 ? current : occupied;
  return { service, onHosts, targets, leaving: [] };
}

/** A task runs where the service's data is, which is not yet the host in the file if the service is about to move. */
function placeTask(situation: Situation, service: Service): Placement {
  const { request } = situation;
  const onHosts = onEachHost(situation, service);
  const ranked = onHosts.toSorted((a, b) => rankOf(a) - rankOf(b));
  const candidates =
    request.hosts.length > 0
      ? select(situation, onHosts, request.hosts)
      : [...ranked.filter(({ containers }) => containers.length > 0), ...ranked.filter(isListed)];
  return { service, onHosts, targets: candidates.slice(0, 1), leaving: [] };
}

function select({ hosts }: Situation, onHosts: readonly ServiceOnHost[], names: readonly string[]): ServiceOnHost[] {
  const named = new Set(names.flatMap((name) => hostNamed(hosts, name) ?? []));
  return [...named].map((host) => onHosts[hosts.indexOf(host)]!);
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
  { service, onHosts }: Placement,
): readonly UnknownHost[] {
  if (unknownHosts.length === 0) return [];
  // The cluster knows only the containers that have ports.
  const isVisible =
    service.definition.ports !== undefined ||
    onHosts.some((serviceOnHost) => settingsOf(serviceOnHost).has('cluster_ports'));
  const isOwn = (name: string): boolean =>
    name === service.definition.container_name || name.replace(/-\d+$/, '') === `${project.name}-${service.name}`;
  return unknownHosts.filter(
    ({ containerNames }) => containerNames === undefined || !isVisible || containerNames.some(isOwn),
  );
}
