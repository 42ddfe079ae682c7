/** Combines the decisions from which the checks and the steps start. */
import { memoize } from '../../base/lib/index.ts';
import { indexBy } from '../input/lookups.ts';
import type { Service } from '../input/project.ts';
import type { Situation } from '../input/situation.ts';
import type { Call } from './calls/calls.ts';
import { networkNamesOf } from './calls/networks.ts';
import { onFinalHosts, instancesOf, type Placement } from './placement/placement.ts';

/** Where the services run after a deployment, and which calls then pass between hosts. */
export interface Layout {
  readonly situation: Situation;
  readonly placements: readonly Placement[];
  readonly calls: readonly Call[];
}

const hostCountsOf = memoize(({ situation, placements }: Layout) => {
  const onHosts = instancesOf(situation, placements).flat();
  const hostsByNetwork = indexBy(Map.groupBy(onHosts, ({ host }) => host.name).values(), (ofHost) =>
    ofHost.flatMap(({ service }) => networkNamesOf(service, situation.project.services)),
  );
  return (network: string): number => hostsByNetwork(network).length;
});

/** Whether one of a service's networks has a container on a host that lacks the service. */
export function mayBeCalledRemotely(layout: Layout, service: Service): boolean {
  const { situation, placements } = layout;
  const ownCount = onFinalHosts(situation, placements, service).length;
  return networkNamesOf(service, situation.project.services).some((name) => hostCountsOf(layout)(name) > ownCount);
}
