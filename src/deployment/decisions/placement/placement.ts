/** Decides on which hosts each service runs after the deployment. */
import { formatFullList, groupBy } from '../../../views/index.ts';
import { blockKey, namesIn } from '../../input/block.ts';
import { isSharedSource } from '../../input/data-names.ts';
import type { Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { isSameHost, type UnknownHost } from '../../input/unknown-hosts.ts';
import {
  hostNames,
  hostsLine,
  isActive,
  isListed,
  isNamedHost,
  isStateful,
  rankOf,
  type Site,
  sitesOf,
} from './sites.ts';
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

/** Returns the sites of each service after the deployment. A service that it does not include stays where it runs. */
export function instancesOf(situation: Situation, placements: readonly Placement[]): readonly (readonly Site[])[] {
  const placed = new Map(placements.map(({ service, targets }) => [service, targets]));
  return [...situation.project.services.values()].map(
    (service) => placed.get(service) ?? sitesOf(situation, service).filter(isActive),
  );
}

/** Returns the placements in the order of `depends_on`. */
export function place(situation: Situation): readonly Placement[] {
  const { request, project, refusals } = situation;
  if (request.service === undefined) {
    const placements = [...project.services.values()].map((service) => placeByFile(situation, service));
    refuseMissingHosts(situation, placements);
    return placements.map((each) => (each.service.isJob ? withSingleRun(each, placements) : each));
  }
  const service = project.services.get(request.service);
  if (service !== undefined && request.isTask === true) return [placeTask(situation, service)];
  if (service !== undefined && service.replicas > 0) return [placeRollout(situation, service)];
  refusals.push(`${request.service} has no replicas in the Compose file.`);
  return [];
}

/** Suggests the hosts on which a service already runs. Services with the same suggestion share one refusal. */
function refuseMissingHosts({ refusals }: Situation, placements: readonly Placement[]): void {
  const suggestionFor = ({ sites }: Placement): readonly Site[] => {
    const occupied = sites.filter(({ containers }) => containers.length > 0);
    return occupied.length > 0 ? occupied : sites.slice(0, 1);
  };
  const unplaced = placements.filter(
    ({ service: { replicas, definition, hosts } }) =>
      replicas > 0 && definition.provider === undefined && namesIn(hosts).length === 0,
  );
  for (const [line, group] of groupBy(unplaced, (each) => hostsLine(suggestionFor(each)))) {
    const names = formatFullList(group.map(({ service }) => service.name));
    const [verb, target] = group.length === 1 ? ['has', 'the service'] : ['have', 'each of them'];
    const hosts = suggestionFor(group[0]!).map(({ host }) => host.name);
    const defaults = `${blockKey}: { hosts: ${JSON.stringify(hosts.join(', '))} }`;
    refusals.push(
      `${names} ${verb} no list of hosts. Add this line to ${target}:\n  ${line}\nOr give all services a default at the top of the file:\n  ${defaults}`,
    );
  }
}

function placeByFile(situation: Situation, service: Service): Placement {
  const sites = sitesOf(situation, service);
  const occupied = sites.filter(({ containers }) => containers.length > 0);
  if (service.replicas === 0) return { service, sites, targets: [], leaving: occupied };
  const unplaced = { service, sites, targets: [], leaving: [] };
  if (service.definition.provider !== undefined) {
    situation.refusals.push(
      `${service.name} has a provider, so it is not a container that a host could run. Give it a profile that is not active.`,
    );
    return unplaced;
  }
  const names = namesIn(service.hosts);
  if (names.length === 0) return unplaced;
  const refusalCount = situation.refusals.length;
  const origin = service.definition['x-hosts'] ? `the x-hosts of the service ${service.name}` : blockKey;
  const targets = select(situation, sites, names, origin);
  // A service whose hosts are all skipped keeps the containers that it has elsewhere.
  if (situation.refusals.length > refusalCount || targets.length === 0) return { ...unplaced, targets };
  return { service, sites, targets, leaving: occupied.filter((site) => !targets.includes(site)) };
}

/** A job runs on its first host. It runs on another one only if it fills a volume that a service there waits for. */
function withSingleRun(job: Placement, all: readonly Placement[]): Placement {
  const volumes = job.service.mounts.filter(({ holdsData, source }) => holdsData && source !== '');
  const readers = all
    .filter(({ service }) => service.dependencies.some(({ name }) => name === job.service.name))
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
  const { request, refusals, warnings } = situation;
  const sites = sitesOf(situation, service);
  if (request.hosts.length > 0) {
    return { service, sites, targets: select(situation, sites, request.hosts, 'the arguments'), leaving: [] };
  }
  const occupied = sites.filter(({ containers }) => containers.length > 0);
  const hasFailed = (site: Site): boolean =>
    site.containers.length > service.replicas ||
    site.containers.some(({ exitCode }) => !stoppedExitCodes.includes(exitCode));
  const current = occupied.filter((site) => isActive(site) || (!isStateful(site) && hasFailed(site)));
  const targets = current.length > 0 ? current : occupied;
  const stopped = occupied.filter((site) => !targets.includes(site));
  if (stopped.length > 0)
    warnings.push(`${service.name} is stopped on ${hostNames(stopped)}, and is not updated there.`);
  if (targets.length === 0) {
    refusals.push(
      `${service.name} runs on no host yet. Name its hosts:\n  ${situation.workstation.appCommand} rollout FILE ${service.name} HOST...`,
    );
  }
  return { service, sites, targets, leaving: [] };
}

/** A task runs where the service's data is, which is not yet the host in the file if the service is about to move. */
function placeTask(situation: Situation, service: Service): Placement {
  const { request, refusals } = situation;
  const sites = sitesOf(situation, service);
  const ranked = sites.toSorted((a, b) => rankOf(a) - rankOf(b));
  const candidates =
    request.hosts.length > 0
      ? select(situation, sites, request.hosts, 'the arguments')
      : [...ranked.filter(({ containers }) => containers.length > 0), ...ranked.filter(isListed)];
  if (candidates.length === 0 && refusals.length === 0)
    refusals.push(`${service.name} has no host that responds. Name one with --host.`);
  return { service, sites, targets: candidates.slice(0, 1), leaving: [] };
}

function select(situation: Situation, sites: readonly Site[], names: readonly string[], origin: string): Site[] {
  const { unknownHosts, refusals, warnings } = situation;
  const selected = names.flatMap((name) => {
    const site = sites.find(({ host }) => isNamedHost(host, name));
    if (site !== undefined) return site;
    const cause = unknownHosts.find((host) => isSameHost(host.name, name))?.cause;
    const subject = `The host ${name} in ${origin}`;
    if (cause === 'skipped') warnings.push(`${subject} is skipped. Deploy again when it is back.`);
    else if (cause === 'unreachable')
      refusals.push(`${subject} does not respond. To leave it out, add --skip-host=${name}`);
    else {
      refusals.push(
        `${subject} is not in the cluster's file "hosts". Write one of ${hostNames(sites)}, or add the host first with "${situation.workstation.hostCommand} add". For another cluster, set PORTOLAN_CLUSTER_DIR in your shell.`,
      );
    }
    return [];
  });
  return [...new Set(selected)];
}

/** Returns the hosts that could not be examined and may have a container of the service. */
export function unknownHostsOf(
  { project, unknownHosts }: Situation,
  { service, sites }: Placement,
): readonly UnknownHost[] {
  // The cluster knows only the containers that have ports.
  const isVisible =
    service.definition.ports !== undefined || sites.some((site) => settingsOf(site).has('cluster_ports'));
  const isOwn = (name: string): boolean =>
    name === service.definition.container_name || name.replace(/-\d+$/, '') === `${project.name}-${service.name}`;
  return unknownHosts.filter(
    ({ containerNames }) => containerNames === undefined || !isVisible || containerNames.some(isOwn),
  );
}
