/** Lists the containers of a host that its agent has assessed as failing. */
import { hasForeignCheckFault, isBroken } from '../base/lib/index.ts';
import type { HostReport } from '../base/model/index.ts';
import type { HasSuccessor } from './findings/replacements.ts';

interface FailingContainer {
  readonly name: string;
  /** The names of its services in the catalog. */
  readonly registeredAs: readonly string[];
  /** Whether the agent's label selector excludes it, and its fault is only a failed check. Only `doctor` reports it then. */
  readonly isOutsideSelector?: boolean;
}

export function failingContainers(
  { containers, exits, deployed = [] }: HostReport,
  hasSuccessor: HasSuccessor,
): readonly FailingContainer[] {
  // Only the record in `deployed` takes a release in progress into account.
  const deployedIds = new Set(deployed.map(({ id }) => id));
  const replacedIds = new Set(exits.filter(hasSuccessor).map(({ id }) => id));
  const others = containers
    .filter(({ id, verdict }) => verdict !== undefined && isBroken(verdict) && !deployedIds.has(id))
    .filter(({ id, state }) => state === 'restarting' || !replacedIds.has(id))
    .map((container) => ({
      name: container.name,
      registeredAs: container.services.map((service) => service.name),
      isOutsideSelector: hasForeignCheckFault(container),
    }));
  return [...deployed.filter(isBroken), ...others];
}
