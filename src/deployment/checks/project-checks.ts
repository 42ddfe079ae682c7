/** Checks that the deployment finds all existing containers of the application, and can wait for the new ones. */
import { formatList } from '../../views/index.ts';
import type { UnknownHost } from '../input/hosts.ts';
import { restartPolicyOf } from '../input/project.ts';
import { type Placement, settingsOf, type Situation } from '../placement.ts';

/** Without a name, the project is named after the directory, so another checkout would start a second copy. */
export function checkProjectName(
  { request, project, hosts, refusals }: Situation,
  placements: readonly Placement[],
): void {
  if (project.isNamed) return;
  const repositoryOf = (image: string): string => image.replace(/@.*|:[^/]*$/, '');
  const containers = hosts.flatMap((host) => host.containers);
  const copy = containers.find((container) =>
    placements.some(
      ({ service, sites }) =>
        sites.every((site) => site.containers.length === 0) &&
        container.project !== project.name &&
        container.service === service.name &&
        [repositoryOf(service.image), `${container.project}-${service.name}`].includes(repositoryOf(container.image)),
    ),
  );
  if (request.service !== undefined && copy === undefined) return;
  const cause =
    copy === undefined
      ? 'A checkout in another directory would start a second copy.'
      : `It would start a second ${copy.service} beside ${copy.name}. If that is intended, choose another name.`;
  refusals.push(
    `The project has no name, so Compose names it after its directory. ${cause} Add this line at the top of the file:\n  name: ${copy?.project ?? project.name}`,
  );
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

/** A command without a list of hosts reports success for all hosts, so it must be able to examine them. */
export function checkUnknownHosts(situation: Situation, placements: readonly Placement[]): void {
  for (const host of situation.unknownHosts) {
    const affected = placements.filter((each) => unknownHostsOf(situation, each).includes(host));
    if (affected.length === 0) continue;
    const risk = `may run a previous version of ${formatList(affected.map(({ service }) => service.name))}`;
    const [cause, remedy] = {
      unreachable: ['does not respond', 'Repair it, or delete its line from the file "hosts" if it is lost.'],
      unlisted: ['is a member that the file "hosts" does not list', 'Add it to that file, or pass --ignore-unlisted.'],
      failed: ['has failed', ''],
    }[host.cause];
    const text = `${host.name} ${cause}, and ${risk}.`;
    if (host.cause === 'failed' || situation.request.hosts.length > 0) situation.warnings.push(text);
    else situation.refusals.push(`${text} ${remedy}`);
  }
}

/**
 * The containers of a host with two names would count as a second copy, and be removed. At least the agent's container
 * reveals it. A cloned machine has the same IDs, but has started its containers at another time.
 */
export function checkDuplicateHosts({ hosts, refusals }: Situation): void {
  const hostOfRun = new Map<string, string>();
  for (const { name, containers } of hosts) {
    const runs = containers
      .filter(({ status }) => status === 'running')
      .map(({ id, startedMs }) => `${id} ${startedMs}`);
    const other = runs.map((run) => hostOfRun.get(run)).find((each) => each !== undefined);
    if (other !== undefined)
      refusals.push(`${other} and ${name} are the same host. Delete one of their lines from the file "hosts".`);
    for (const run of runs) hostOfRun.set(run, name);
  }
}

export function checkAgents({ hosts, refusals }: Situation, placements: readonly Placement[]): void {
  const used = new Set(placements.flatMap(({ targets, leaving }) => [...targets, ...leaving].map(({ host }) => host)));
  for (const { name } of hosts.filter((host) => used.has(host) && !host.hasAgent)) {
    refusals.push(
      `The agent on ${name} does not list its services. Find the cause with:\n  cluster.sh cli -host=${name} doctor`,
    );
  }
}

export function checkJob({ refusals }: Situation, { service, targets }: Placement): void {
  if (!service.isJob || targets.length === 0 || !['always', 'unless-stopped'].includes(restartPolicyOf(service)))
    return;
  refusals.push(
    `Other services wait for ${service.name} to complete, but Docker would start it again and again. Give it this line:\n  restart: "no"`,
  );
}
