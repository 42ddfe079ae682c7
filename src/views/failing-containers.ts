/** Lists the containers of a host that its agent has assessed as failing. */
import { isBroken } from '../base/lib/index.ts';
import type { HostReport } from '../base/model/index.ts';

interface FailingContainer {
  readonly name: string;
  /** The names of its services in the catalog. */
  readonly registeredAs: readonly string[];
}

export function failingContainers({ deployed = [] }: HostReport): readonly FailingContainer[] {
  return deployed.filter(isBroken);
}
