/** Refuses, before any change, the calls between hosts that the Compose file shows to be impossible. */
import { groupBy } from '../../views/index.ts';
import type { Call } from '../calls/calls.ts';
import { aliasesOf, obstaclesOf } from '../calls/obstacles.ts';
import { hostNames, isActive, objectionsOf, type Situation } from '../placement.ts';

export function checkDependencies(situation: Situation, calls: readonly Call[]): void {
  for (const pair of groupBy(calls, ({ from, to }) => `${from.service.name} ${to[0]!.service.name}`).values()) {
    const findings = pair.flatMap((call) => obstaclesOf(situation, call).map((obstacle) => ({ call, obstacle })));
    for (const [obstacle, found] of groupBy(findings, (each) => each.obstacle)) {
      const { from, to } = found[0]!.call;
      const callers = hostNames(found.map(({ call }) => call.from));
      const isCertain = found.some(({ call }) => isCertainlyNeeded(situation, call));
      const texts = isCertain ? objectionsOf(situation) : situation.warnings;
      // One added line often repairs several dependencies, and is then reported once.
      if (texts.some((each) => each.endsWith(obstacle))) continue;
      texts.push(
        `${from.service.name} on ${callers} cannot reach ${to[0]!.service.name} on ${hostNames(to)}, because ${obstacle}`,
      );
    }
  }
}

/** A name in a variable may lead to something else than the service. A real connection decides in that case. */
function isCertainlyNeeded({ project }: Situation, { from, to, need }: Call): boolean {
  if (need !== 'named') return need === 'declared';
  const { dns_search: search, extra_hosts: hosts, links, external_links: externalLinks } = from.service.definition;
  const hasOtherNames =
    (search ?? hosts ?? links ?? externalLinks) !== undefined ||
    from.service.networks.some(({ external }) => external) ||
    [...project.services.values()].some(
      (each) => each !== to[0]!.service && aliasesOf(each).includes(to[0]!.service.name),
    );
  // Nothing gets worse if both services stay as they are.
  const isEstablished = [from, ...to].every(
    (site) => isActive(site) && !site.containers.some((each) => each.isOutdated),
  );
  return !hasOtherNames && !isEstablished;
}
