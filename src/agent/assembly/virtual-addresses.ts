/** Creates the virtual addresses, and connects them with the registrator's cluster ports. */
import type { DnsOptions } from '../../dns/index.ts';
import { parseCidr } from '../../base/lib/index.ts';
import { HostPrograms, readProbeRecord, VirtualAddresses } from '../../host/virtual-addresses/index.ts';
import { hasOnlyPortolanServers } from '../cluster/portolan-servers.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';
import type { LocalComponents } from './local.ts';

export function assembleVirtualAddresses(
  context: AgentContext,
  { role, tokens, membership, nodeMeta, cacheGeneration }: ClusterComponents,
  local: LocalComponents,
  dns: () => DnsOptions,
): VirtualAddresses | undefined {
  const { config, probes } = context;
  const { enabled, range, namesMax, retries, usesLastResort } = config.virtualAddresses;
  if (!enabled) return undefined;
  const programs = new HostPrograms(context.processRunner, context.env.PATH);
  const virtualAddresses = new VirtualAddresses({
    ...context,
    ...context.platform,
    dns,
    range: parseCidr(range)!,
    namesMax,
    retries,
    usesLastResort,
    allowedNetworks: config.clusterPorts.allowedNetworks.map((network) => parseCidr(network)!),
    dockerAcceptsMark: config.clusterPorts.dockerAcceptsMark,
    iptablesMatch: config.clusterPorts.iptablesMatch,
    datacenter: config.datacenter,
    nodeAddress: context.addresses.nodeAddress,
    gossipPort: config.ports.serfLan,
    logger: context.logger.named('virtual'),
    programs,
    readFile: probes.readFile,
    caller: role.caller,
    token: () => tokens.dns,
    permissions: role.permissions,
    memberCount: () => membership.memberCount,
    hasOnlyPortolanServers: () => hasOnlyPortolanServers(membership),
    gossipKeys: membership.lanKeys,
    members: () => membership.members({ wan: false }),
    ownInstances: role.ownInstances,
    localServices: () => [...local.state.services.values()].map(({ service }) => service),
    onNodeMeta: (meta) => nodeMeta.setDetected(meta),
    resetGauge: context.telemetry.system.resetGauge,
    onReleased: () => cacheGeneration.allChanged(),
  });
  local.useClusterPortTable(virtualAddresses);
  local.probes.useReader((sourcePort, port) => readProbeRecord(programs, sourcePort, port));
  return virtualAddresses;
}
