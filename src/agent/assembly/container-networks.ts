/** Finds the container networks of this host, for the running agent and for one that waits for its network. */
import type { Config } from '../../config/index.ts';
import { ContainerNetworks, defaultBridges, type ProbeDeps } from '../../environment/index.ts';
import type { Clock, DockerEngine } from '../../interfaces/index.ts';
import type { InterfaceAddress } from '../../model/index.ts';
import type { HostPlatform } from '../../platform/host-platform.ts';
import { idleInterfaces } from '../../platform/net/no-carrier-interfaces.ts';

export interface ContainerNetworkSources {
  readonly config: Config;
  readonly clock: Clock;
  readonly engines: readonly DockerEngine[];
  readonly probes: ProbeDeps;
  readonly platform: HostPlatform;
}

export function createContainerNetworks({
  config,
  clock,
  engines,
  probes,
  platform,
}: ContainerNetworkSources): ContainerNetworks {
  return new ContainerNetworks({
    clock,
    engines,
    readRoutes: () => platform.readNetFile('route'),
    interfaces: probes.interfaces,
    extraInterfaces: config.containerInterfaces,
  });
}

export function routedInterfaces({ readNetFile }: HostPlatform): readonly InterfaceAddress[] {
  return idleInterfaces(readNetFile('route'), readNetFile('fib_trie'), []);
}

/** Returns the host's address on the default bridge, or undefined if there is no such bridge. */
export function containerGateway({ config, platform }: ContainerNetworkSources): string | undefined {
  const interfaces = routedInterfaces(platform);
  const names = [...defaultBridges, ...config.containerInterfaces];
  return names.flatMap((name) => interfaces.filter((each) => each.name === name))[0]?.address;
}
