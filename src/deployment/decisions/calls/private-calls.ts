/** Finds the hosts whose agents must support private ports. */
import type { Host } from '../../input/hosts.ts';
import type { Situation } from '../../input/situation.ts';
import { instancesOf, type Placement, placementOf } from '../placement/placement.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';
import { clusterPortsOf } from '../ports/cluster-ports.ts';
import { derivesPorts } from '../ports/port-labels.ts';
import { sharesNetwork } from './networks.ts';

/** A rollout does not inspect the images of the other services, which may expose a port. */
export function hasPrivatePort(serviceOnHost: ServiceOnHost): boolean {
  const { service, host } = serviceOnHost;
  if (derivesPorts(serviceOnHost) && !host.images.has(service.image)) return service.block!.hasPrivatePorts;
  return clusterPortsOf(serviceOnHost).some(({ isPrivate }) => isPrivate);
}

/** Returns the hosts that have a private port, or a service that may call one. */
export function hostsWithPrivateCalls(situation: Situation, placements: readonly Placement[]): readonly Host[] {
  const { services } = situation.project;
  const onHosts = instancesOf(situation, placements).flat();
  const isDeployed = ({ service }: ServiceOnHost): boolean => placementOf(placements, service) !== undefined;
  const mayCall = ({ service: caller }: ServiceOnHost, { service: callee }: ServiceOnHost): boolean =>
    sharesNetwork(caller, callee, services) || caller.dependencies.some(({ name }) => name === callee.name);
  const involved = new Set<Host>();
  // The first callee usually involves all hosts, which leaves no hosts to examine for the others.
  let uninvolved = onHosts;
  for (const [, callees] of Map.groupBy(onHosts.filter(hasPrivatePort), ({ service }) => service.name)) {
    const callee = callees[0]!;
    const own = isDeployed(callee) ? callees : [];
    const callers = uninvolved.filter(
      (caller) => (isDeployed(caller) || isDeployed(callee)) && mayCall(caller, callee),
    );
    for (const { host } of [...own.slice(0, 1), ...callers, ...own]) involved.add(host);
    uninvolved = uninvolved.filter(({ host }) => !involved.has(host));
  }
  return [...involved];
}
