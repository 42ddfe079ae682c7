/** Finds the hosts whose agents must support private ports. */
import type { Host } from '../../input/hosts.ts';
import type { Situation } from '../../input/situation.ts';
import { instancesOf, type Placement } from '../placement/placement.ts';
import type { Site } from '../placement/sites.ts';
import { clusterPortsOf } from '../ports/cluster-ports.ts';
import { derivesPorts } from '../ports/port-labels.ts';
import { sharesNetwork } from './networks.ts';

/** A rollout does not inspect the images of the other services, which may expose a port. */
export function hasPrivatePort(site: Site): boolean {
  const { service, host } = site;
  if (derivesPorts(site) && !host.images.has(service.image)) return service.block!.hasPrivatePorts;
  return clusterPortsOf(site).some(({ isPrivate }) => isPrivate);
}

/** Returns the hosts that have a private port, or a service that may call one. */
export function hostsWithPrivateCalls(situation: Situation, placements: readonly Placement[]): readonly Host[] {
  const { services } = situation.project;
  const sites = instancesOf(situation, placements).flat();
  const isDeployed = (site: Site): boolean => placements.some(({ targets }) => targets.includes(site));
  const mayCall = ({ service: caller }: Site, { service: callee }: Site): boolean =>
    sharesNetwork(caller, callee, services) || caller.dependencies.some(({ name }) => name === callee.name);
  const involved = sites
    .filter(hasPrivatePort)
    .flatMap((callee) => [
      ...(isDeployed(callee) ? [callee] : []),
      ...sites.filter((caller) => (isDeployed(caller) || isDeployed(callee)) && mayCall(caller, callee)),
    ]);
  return [...new Set(involved.map(({ host }) => host))];
}
