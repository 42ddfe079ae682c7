/** Finds outdated registrations in the engine's container list, which is available even if an inspection hangs. */
import type { ContainerSummary } from '../../interfaces/index.ts';
import type { RegisteredService } from '../backend-interface.ts';
import { hasReusableHostPort } from '../mapping/ports/host-port-reuse.ts';
import { ownershipOf } from './ownership-metadata.ts';

/** Returns the IDs of the services whose host port is now published only by other containers. */
export function servicesOnReassignedPorts(
  services: Iterable<RegisteredService>,
  running: readonly ContainerSummary[],
  engineIds: ReadonlySet<string>,
): string[] {
  const portsOf = new Map(running.map(({ Id, Ports }) => [Id, (Ports ?? []).map(({ PublicPort }) => PublicPort)]));
  const published = new Set([...portsOf.values()].flat());
  return [...services].flatMap((service) => {
    const owner = ownershipOf(service);
    if (owner === undefined || !engineIds.has(owner.engine) || !hasReusableHostPort(service)) return [];
    const isOwnPort = portsOf.get(owner.networkOwner ?? owner.container)?.includes(service.port) === true;
    return published.has(service.port) && !isOwnPort ? service.id : [];
  });
}
