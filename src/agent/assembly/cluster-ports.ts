/** Creates the components that assign cluster ports and tell the table about this host's containers. */
import { ClusterPorts, ContainerPortList, OwnAddresses } from '../../cluster-ports/index.ts';
import type { Config } from '../../config/index.ts';
import { readServiceMeta } from '../../lib/index.ts';
import type { ClusterPortAccess } from '../../model/index.ts';
import type { HostPorts } from '../../registrator/index.ts';
import type { LocalState } from '../local/local-state.ts';
import { routedInterfaces } from './container-networks.ts';
import type { AgentContext } from './context.ts';

/** @param reconcile Makes all registrators map their containers again. */
export function assembleHostPorts(context: AgentContext, state: LocalState, reconcile: () => void): HostPorts {
  const { config, clock, logger, files, engines, probes, platform } = context;
  const list = new ContainerPortList(
    config.registrator.enabled === false ? [] : engines.map(({ endpoint }) => endpoint),
  );
  const clusterPorts = new ClusterPorts({
    range: config.clusterPorts.range,
    files,
    network: platform.streams,
    list,
    logger: logger.named('cluster-ports'),
    registeredPorts: () =>
      [...state.services.values()].flatMap(({ service }) => readServiceMeta(service.Meta).clusterPort ?? []),
    onPortLost: reconcile,
  });
  const ownAddresses = new OwnAddresses(clock, () => [...probes.interfaces(), ...routedInterfaces(platform)]);
  return { list, clusterPorts, ownAddresses };
}

/** Returns undefined if the agent has no table, and therefore no cluster ports. */
export function clusterPortAccessOf({ virtualAddresses, clusterPorts }: Config): ClusterPortAccess | undefined {
  if (!virtualAddresses.enabled) return undefined;
  return clusterPorts.allowedNetworks.length > 0 ? 'networks' : 'members';
}
