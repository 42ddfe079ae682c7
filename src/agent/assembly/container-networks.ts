/** Finds the container networks of this host, for the running agent and for one that waits for its network. */
import type { Config } from '../../config/index.ts';
import { ContainerNetworks, defaultBridges, type ProbeDeps } from '../../environment/index.ts';
import type { Clock, DockerEngine } from '../../interfaces/index.ts';
import { interfacesOnRoutes, readRouteTable } from '../../platform/net/no-carrier-interfaces.ts';

export interface ContainerNetworkSources {
  readonly config: Config;
  readonly clock: Clock;
  readonly engines: readonly DockerEngine[];
  readonly probes: ProbeDeps;
}

export function createContainerNetworks({
  config,
  clock,
  engines,
  probes,
}: ContainerNetworkSources): ContainerNetworks {
  return new ContainerNetworks({
    clock,
    engines,
    readRoutes: readRouteTable,
    interfaces: probes.interfaces,
    extraInterfaces: config.containerInterfaces,
  });
}

/** Returns the host's address on the default bridge, or undefined if there is no such bridge. */
export function containerGateway({ containerInterfaces }: Config): string | undefined {
  const interfaces = interfacesOnRoutes();
  const names = [...defaultBridges, ...containerInterfaces];
  return names.flatMap((name) => interfaces.filter((each) => each.name === name))[0]?.address;
}
