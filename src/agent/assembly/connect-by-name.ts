/** Creates the components with which containers connect to services by name: virtual addresses and container DNS. */
import { effectiveConfig } from '../../config/index.ts';
import { ContainerDns, type DnsOptions, type DnsServerDependencies } from '../../dns/index.ts';
import { ContainerNetworks, ContainerProjects, defaultBridges } from '../../environment/index.ts';
import { parseCidr } from '../../lib/index.ts';
import { interfacesOnRoutes, readInterfaceIndexes, readRouteTable } from '../../platform/net/no-carrier-interfaces.ts';
import { VirtualAddresses } from '../../virtual-addresses/index.ts';
import { dnsOptions } from '../component-options.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';

export interface ConnectByName {
  readonly virtualAddresses: VirtualAddresses | undefined;
  readonly containerDns: ContainerDns | undefined;
}

/** @param dns the dependencies of the agent's ordinary DNS server. */
export function assembleConnectByName(
  context: AgentContext,
  { role, tokens }: ClusterComponents,
  dns: Omit<DnsServerDependencies, 'options'>,
): ConnectByName {
  const { config, settings, clock, engines, env, probes, problems } = context;
  // Settings that need a restart, such as the domain, keep their values from the start.
  let current = { source: config, options: dnsOptions(config) };
  const options = (): DnsOptions => {
    const source = settings.config;
    if (source !== current.source) current = { source, options: dnsOptions(effectiveConfig(config, source)) };
    return current.options;
  };
  const networks = new ContainerNetworks({
    clock,
    engines,
    readRoutes: readRouteTable,
    interfaces: probes.interfaces,
    extraInterfaces: config.containerInterfaces,
  });

  const virtualAddresses = config.virtualAddresses.enabled
    ? new VirtualAddresses({
        ...context,
        logger: context.logger.named('virtual'),
        range: parseCidr(config.virtualAddresses.range)!,
        namesMax: config.virtualAddresses.namesMax,
        path: `${env.PATH ?? ''}:/usr/sbin:/sbin`,
        caller: role.caller,
        token: () => tokens.dns,
        dns: options,
        networks,
        // Without its userland proxy, Docker lets the bridge route loopback addresses. It has no API for the setting.
        hasUserlandProxy: async () =>
          (await probes.readFile('/proc/sys/net/ipv4/conf/docker0/route_localnet'))?.trim() !== '1',
      })
    : undefined;
  const projects = new ContainerProjects({ ...context, interfaces: probes.interfaces, readInterfaceIndexes });
  const containerDns = config.containerDns
    ? new ContainerDns({
        ...dns,
        virtual: virtualAddresses,
        options,
        problems,
        readFile: probes.readFile,
        projectOf: (address) => projects.projectOf(address),
        gateway: () => {
          const interfaces = interfacesOnRoutes();
          const names = [...defaultBridges, ...config.containerInterfaces];
          return names.flatMap((name) => interfaces.filter((each) => each.name === name))[0]?.address;
        },
        isLocalClient: (address) => networks.isLocal(address),
      })
    : undefined;
  return { virtualAddresses, containerDns };
}
