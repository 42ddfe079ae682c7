/** Lists the ports at which other hosts reach a service, whether the user has written its label or it is derived. */
import { memoize } from '../../../base/lib/index.ts';
import { parseClusterPortEntries } from '../../../host/registrator/index.ts';
import type { Site } from '../placement/sites.ts';
import { settingsOf } from '../placement/variables.ts';
import { publishedPortsOf } from './declared-ports.ts';
import { type ClusterPort, derivedPortsOf, derivesPorts } from './port-labels.ts';

export function clusterPortsOf(site: Site): readonly ClusterPort[] {
  if (derivesPorts(site)) return derivedPortsOf(site).listed;
  return parseClusterPortEntries(settingsOf(site).get('cluster_ports') ?? '').flatMap(({ ports, isPrivate }) =>
    ports.filter(({ protocol }) => protocol === 'tcp').map(({ port }) => ({ port, isPrivate })),
  );
}

/** A derived label omits some published ports, which calls by name reach anyway. */
export const calledPortsOf = memoize((site: Site): readonly number[] => {
  const published = derivesPorts(site) ? publishedPortsOf(site.service) : [];
  return [...new Set([...published, ...clusterPortsOf(site)].map(({ port }) => port))];
});

/**
 * Whether the calls need a private port. If the caller names no port, any of them may do.
 * @param ports The ports that the caller names.
 */
export function needsPrivatePort(site: Site, ports: readonly number[]): boolean {
  const privatePorts = new Set(clusterPortsOf(site).flatMap(({ port, isPrivate }) => (isPrivate ? port : [])));
  const all = [...clusterPortsOf(site), ...publishedPortsOf(site.service)];
  return (
    ports.some((port) => privatePorts.has(port)) || (all.length > 0 && all.every(({ port }) => privatePorts.has(port)))
  );
}
