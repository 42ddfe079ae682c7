/** Checks what the preparation has found on the hosts: their images, and what Compose would do beside replacing containers. */
import { formatList, groupBy } from '../../views/index.ts';
import type { Host } from '../input/hosts.ts';
import { hostNames, type Placement, type Site, type Situation } from '../placement.ts';

/** Compose would stop the containers of one service and then fail, because the other services still use the network. */
export function checkChangedNetworks({ workstation, project, hosts, refusals }: Situation): void {
  const affected = hosts.filter(({ dryRun }) => dryRun.changedNetworks.size > 0);
  if (affected.length === 0) return;
  const commandOf = ({ name, dryRun }: Host): string => {
    const docker = `docker -H ssh://${name}`;
    return `\n  ${docker} compose -p ${project.name} stop && ${docker} network rm ${[...dryRun.changedNetworks].join(' ')}`;
  };
  const networks = formatList([...new Set(affected.flatMap(({ dryRun }) => [...dryRun.changedNetworks]))]);
  refusals.push(
    `The settings of the network ${networks} have changed, and Docker cannot change a network that containers use. Restore the settings, or stop the application and remove the network. No volume is deleted. Then run "${workstation.appCommand} deploy", or roll out each service:${affected.map(commandOf).join('')}`,
  );
}

export function warnOfChangedVolumes({ hosts, warnings }: Situation): void {
  for (const { name, dryRun } of hosts) {
    for (const volume of dryRun.changedVolumes) {
      warnings.push(
        `The volume ${volume} on ${name} keeps its previous settings, because Compose could apply the new ones only by deleting its data. To apply them, give the volume another name and copy the data.`,
      );
    }
  }
}

/** One tag can stand for different images on two hosts. That is refused if a failed pull has caused it. */
export function checkImages({ project, refusals, warnings }: Situation, { service, targets }: Placement): void {
  const imageOf = ({ host }: Site) => host.images.get(service.image);
  // One service pulls an image for all that share it.
  const hasFailed = ({ host }: Site): boolean =>
    [...host.failedPulls].some((name) => project.services.get(name)?.image === service.image);
  for (const sites of groupBy(targets, (site) => imageOf(site)?.platform ?? '').values()) {
    const isSuperseded = (site: Site, other: Site): boolean =>
      imageOf(site)?.content !== imageOf(other)?.content &&
      (!hasFailed(other) || other.containers.some(({ imageId }) => imageId === imageOf(site)?.id));
    const behind = sites.filter((site) => hasFailed(site) && sites.some((other) => isSuperseded(site, other)));
    if (behind.length > 0) {
      refusals.push(
        `${service.image} could not be pulled on ${hostNames(behind)}, so ${service.name} would run another version there than on ${hostNames(sites.filter((site) => !behind.includes(site)))}. Correct the cause of the failed pull, or load the same image on all of them.`,
      );
    } else if (
      service.definition.build === undefined &&
      new Set(sites.map((site) => imageOf(site)?.content)).size > 1
    ) {
      warnings.push(`${hostNames(sites)} do not all have the same image under the name ${service.image}.`);
    }
  }
}
