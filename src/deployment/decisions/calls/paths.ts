/** Lists the pairs of hosts between which calls are possible, whatever the Compose file mentions. */
import type { Host } from '../../input/hosts.ts';
import type { Situation } from '../../input/situation.ts';
import { instancesOf, type Placement } from '../placement/placement.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';
import { networkNamesOf } from './networks.ts';

export interface Path {
  readonly from: Host;
  /** The services on that host. */
  readonly callers: readonly ServiceOnHost[];
  /** The services of one other host that share a network with a service on the first one. */
  readonly to: readonly ServiceOnHost[];
}

export function pathsTo(
  situation: Situation,
  placements: readonly Placement[],
  isCallee: (serviceOnHost: ServiceOnHost) => boolean,
): readonly Path[] {
  const { services } = situation.project;
  const onHosts = instancesOf(situation, placements).flat();
  const callees = onHosts.filter(isCallee);
  const networksOf = ({ service }: ServiceOnHost): readonly string[] => networkNamesOf(service, services);
  // Hosts with the same networks reach the same services, so they share the search and its result.
  const reachableByNetworks = new Map<string, readonly (readonly ServiceOnHost[])[]>();
  return groupByHost(onHosts).flatMap((callers) => {
    const from = callers[0]!.host;
    const networks = new Set(callers.flatMap(networksOf));
    const key = JSON.stringify([...networks].sort());
    const reachable =
      reachableByNetworks.get(key) ??
      groupByHost(callees.filter((serviceOnHost) => networksOf(serviceOnHost).some((name) => networks.has(name))));
    reachableByNetworks.set(key, reachable);
    return reachable.filter((to) => to[0]!.host !== from).map((to) => ({ from, callers, to }));
  });
}

function groupByHost(onHosts: readonly ServiceOnHost[]): readonly (readonly ServiceOnHost[])[] {
  return [...Map.groupBy(onHosts, ({ host }) => host.name).values()];
}
