/** Creates the component that assigns cluster ports. */
import { ClusterPorts } from '../../host/cluster-ports/index.ts';
import type { Config } from '../../base/config/index.ts';
import { type ClusterPortAccess, readServiceMeta } from '../../base/model/index.ts';
import type { LocalState } from '../local/local-state.ts';
import type { AgentContext } from './context.ts';

/** @param reconcile Makes all registrators map their containers again. */
export function assembleClusterPorts(context: AgentContext, state: LocalState, reconcile: () => void): ClusterPorts {
  const { config, logger, files, platform, host } = context;
  return new ClusterPorts({
    range: config.clusterPorts.range,
    files,
    network: platform.streams,
    registrations: host.registrations,
    logger: logger.named('cluster-ports'),
    registeredPorts: () =>
      [...state.services.values()].flatMap(({ service }) => readServiceMeta(service.Meta).clusterPort ?? []),
    onPortLost: reconcile,
  });
}

/** Returns undefined if the agent has no table, and therefore no cluster ports. */
export function clusterPortAccessOf({ virtualAddresses, clusterPorts }: Config): ClusterPortAccess | undefined {
  if (!virtualAddresses.enabled) return undefined;
  return clusterPorts.allowedNetworks.length > 0 ? 'networks' : 'members';
}
