/** Decides on which hosts each service runs after the deployment. */
import { isTrue, variablesOf } from '../host/registrator/index.ts';
import { formatFullList, formatList, groupBy } from '../views/index.ts';
import { blockKey, namesIn } from './input/block.ts';
import { isSharedSource } from './input/data-names.ts';
import type { Container, Host } from './input/hosts.ts';
import type { Project, Service } from './input/project.ts';
import { isSameHost, type UnknownHost } from './input/unknown-hosts.ts';
import type { Workstation } from './input/workstation.ts';

/** The exit codes of a container that was stopped on purpose: a clean exit, SIGKILL and SIGTERM. */
const stoppedExitCodes = [0, 137, 143];

export interface Request {
  /** The one service of a rollout. Without it, the whole project is deployed to the hosts in `x-hosts`. */
  readonly service: string | undefined;
  /** Whether that service only runs one command, in a container of its own. */
  readonly isTask?: boolean;
  /** The hosts that a rollout or a task names. */
  readonly hosts: readonly string[];
  /** The services that may get other volumes than they have. */
  readonly confirmedVolumes: readonly string[];
  readonly forcesRecreation: boolean;
  /** The value of `--pull`, which replaces each `pull_policy`. */
  readonly pull?: 'always' | 'missing' | 'never' | undefined;
  /** It is true for `--build`, and false for `--no-build`. */
  readonly builds?: boolean | undefined;
  /** severity.ts decides what it changes. */
  readonly isStrict: boolean;
  /** `orphans` are the services that have left the file. The `application` also includes its networks. */
  readonly removal?: 'orphans' | 'application' | undefined;
}

export interface Situation {
  readonly request: Request;
  /** The report grows with each phase. For `verification`, it was made again after the steps. */
  readonly phase: 'preparation' | 'deployment' | 'verification';
  readonly workstation: Workstation;
  readonly project: Project;
  readonly hosts: readonly Host[];
  readonly unknownHosts: readonly UnknownHost[];
  /** The reasons against the deployment. Each names the cause and the remedy. */
  readonly refusals: string[];
  readonly warnings: string[];
}

/** One service on one host. */
export interface Site {
  readonly service: Service;
  readonly host: Host;
  /** The service's containers without those of `docker compose run`, the oldest first. */
  readonly containers: readonly Container[];
}

export interface Placement {
  readonly service: Service;
  /** The service on each reachable host. */
  readonly sites: readonly Site[];
  readonly targets: readonly Site[];
  /** The sites whose containers are removed. */
  readonly leaving: readonly Site[];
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

/** Returns the sites of each service after the deployment. A service that it does not include stays where it runs. */
export function instancesOf(situation: Situation, placements: readonly Placement[]): readonly (readonly Site[])[] {
  const placed = new Map(placements.map(({ service, targets }) => [service, targets]));
  return [...situation.project.services.values()].map(
    (service) => placed.get(service) ?? sitesOf(situation, service).filter(isActive),
  );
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

/** Returns the `SERVICE_` variables that the user has given the new version, as the registrator reads them. */
export function allVariablesAt({ service: { definition, image }, host }: Site): ReturnType<typeof variablesOf> {
  const entries = (values: object = {}): [string, string][] =>
    Object.entries(values).flatMap(([key, value]) => (value === null ? [] : [[key, String(value)]]));
  const labels = { ...host.images.get(image)?.labels, ...Object.fromEntries(entries(definition.labels)) };
  const environment = entries(definition.environment).map((entry) => entry.join('='));
  return variablesOf(labels, [...(host.images.get(image)?.environment ?? []), ...environment]);
}

export const variablesAt = (site: Site): ReturnType<typeof variablesOf> =>
  allVariablesAt(site).filter(({ value }) => value !== '');

/** Returns the checks and the variables for all ports, by keys such as `cluster_ports`. */
export function settingsOf(site: Site): ReadonlyMap<string, string> {
  return new Map(
    variablesAt(site)
      .filter(({ key, scope }) => scope.kind === 'all' || key.startsWith('check_'))
      .map(({ key, value }) => [key, value]),
  );
}

export function declaresSeparateVolumes(site: Site): boolean {
  return isTrue(settingsOf(site).get('separate_volumes') ?? '');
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
