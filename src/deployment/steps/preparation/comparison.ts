/** Plans the steps that inspect each host's images, and that ask Compose what has changed. They change no container. */
import type { Call } from '../../decisions/calls/calls.ts';
import { hostsWithPrivateCalls } from '../../decisions/calls/private-calls.ts';
import { needsDefaultResolver } from '../../decisions/calls/resolver.ts';
import type { Placement } from '../../decisions/placement/placement.ts';
import type { ServiceOnHost } from '../../decisions/placement/service-on-host.ts';
import { agentImageOf } from '../../input/hosts.ts';
import type { Project, Service } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { isFailing } from '../../input/verdicts.ts';
import type { PreparationStep } from '../../script/step.ts';
import { listingSteps } from './files.ts';

/**
 * The verification compares no copied files, because a program may rewrite its configuration or delete its secret when it
 * starts. It gets the list of copies from the first report.
 */
const omittedFromVerification: ReadonlySet<string> = new Set<PreparationStep[0]>([
  'compare_content',
  'compare_variable',
  'list_copies',
]);

export const servesVerification = ([kind]: PreparationStep): boolean => !omittedFromVerification.has(kind);

export function preparationSteps(
  situation: Situation,
  placements: readonly Placement[],
  calls: readonly Call[],
): readonly PreparationStep[] {
  const { project, phase } = situation;
  const targets = placements.flatMap((each) => each.targets);
  // The additions need the images and the resolvers, so a dry run must wait for them. The verification reuses them.
  const awaitsAdditions = project.block !== undefined && phase === 'preparation';
  const measured = [...new Set(placements.flatMap((each) => hostsToMeasure(situation, each)))];
  const callers =
    project.block === undefined
      ? calls.map(({ from }) => from).filter(({ service }) => needsDefaultResolver(service))
      : [];
  const withoutResolver = new Set((awaitsAdditions ? targets : callers).map(({ host }) => host));
  const withExternalNetwork = targets.filter(
    ({ service }) => awaitsAdditions && service.networks.some(({ external }) => external),
  );
  // Only the hosts that take part receive the token with which their agents are asked.
  const involved = new Set(
    placements.flatMap(({ targets, leaving }) => [...targets, ...leaving].map(({ host }) => host.name)),
  );
  return [
    ...measured.map((host) => ['measure_volumes', host] as const),
    ...[...Map.groupBy(targets, ({ host }) => host.name)].flatMap(([host, onHosts]) => [
      ['inspect_images', host, ...new Set(onHosts.map(({ service }) => service.image))] as const,
      ...(awaitsAdditions ? [] : comparisonSteps(project, host, onHosts)),
    ]),
    ...listingSteps(situation),
    ...[...new Set(withExternalNetwork.map(({ host }) => host.name))].map((host) => ['list_networks', host] as const),
    ...[...withoutResolver].map((host) => ['read_resolver', host.name, agentImageOf(host)] as const),
    ...[...involved].map((host) => ['list_services', host] as const),
  ];
}

/** An image can have a private port, so these steps follow the pulls. */
export function capabilitySteps(situation: Situation, placements: readonly Placement[]): readonly PreparationStep[] {
  return hostsWithPrivateCalls(situation, placements).map(({ name }) => ['read_capabilities', name]);
}

/**
 * A volume outlives its container, so a service that gets a new host may have left its data on another one. A rollout
 * also accepts a new host if the volumes in use are empty.
 */
function hostsToMeasure({ request, workstation }: Situation, { service, onHosts, targets }: Placement): string[] {
  const isRollout = request.service !== undefined;
  const added = targets.filter(({ containers }) => containers.length === 0);
  // A failed version may have brought an anonymous volume, which does not stand in the way of a return if it is empty.
  const failed = targets.filter(({ containers }) =>
    containers.some((each) => isFailing(each, workstation) && each.mounts.some(({ isAnonymous }) => isAnonymous)),
  );
  return onHosts
    .filter(
      (serviceOnHost) =>
        (isRollout || serviceOnHost.containers.length === 0) && added.some((other) => other !== serviceOnHost),
    )
    .filter(({ host }) =>
      service.mounts.some(({ type, source, holdsData }) => type === 'volume' && holdsData && host.volumes.has(source)),
    )
    .concat(failed)
    .filter(({ host }) => !host.isMeasured)
    .map(({ host }) => host.name);
}

/** Returns the steps that compare a host's containers with the file that is deployed to it. */
export function comparisonSteps(
  project: Project,
  host: string,
  onHosts: readonly ServiceOnHost[],
): readonly PreparationStep[] {
  const existing = onHosts.filter(({ containers }) => containers.length > 0);
  const added = onHosts.filter(({ containers }) => containers.length === 0).map(({ service }) => service.name);
  // A new service can also make Compose recreate a network that the host's other services use.
  const hasProject = onHosts[0]!.host.containers.some((each) => each.project === project.name);
  return [
    ...(added.length > 0 && (project.hasExternalResources || hasProject)
      ? [['check_external', host, ...added] as const]
      : []),
    ...independentGroups(existing.map(({ service }) => service)).map((names) => ['dry_run', host, ...names] as const),
    ...existing.flatMap(fileComparisons),
  ];
}

/**
 * Before version 2.29.3, the hash of a service includes those of its dependencies that the same command selects. `up`
 * selects one service, so a dry run must not select a service together with one of its dependencies.
 */
function independentGroups(services: readonly Service[]): readonly ReadonlySet<string>[] {
  const groups: Set<string>[] = [];
  // Each service comes after its dependencies.
  for (const { name, dependencies } of services) {
    const group = groups.find((names) => !dependencies.some((each) => names.has(each.name)));
    if (group === undefined) groups.push(new Set([name]));
    else group.add(name);
  }
  return groups;
}

/** Compose does not notice a change in the content of an inline config, or of a secret from the environment. */
function fileComparisons({ service, host, containers }: ServiceOnHost): PreparationStep[] {
  const container = containers.findLast(({ status }) => status !== 'created');
  if (container === undefined) return [];
  return service.copiedFiles.map((file) =>
    'content' in file
      ? ['compare_content', host.name, container.name, file.target, file.content]
      : ['compare_variable', host.name, container.name, file.target, file.variable],
  );
}
