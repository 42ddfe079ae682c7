/** Decides from a container's settings whether a check's target is one of its published ports. */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { isLoopback, type Listener } from '../../../base/lib/index.ts';

export interface CheckTarget {
  readonly protocol: 'tcp' | 'udp';
  readonly host: string;
  readonly port: number;
}

/**
 * Returns the port inside the container, or undefined if the check connects to the container directly.
 * @param owner The container whose network namespace the checked container uses, which is usually its own.
 */
export function findPublishedPort({ protocol, host, port }: CheckTarget, owner: ContainerInspect): number | undefined {
  const { Networks: networks, Ports: ports } = owner.NetworkSettings ?? {};
  if (Object.values(networks ?? {}).some((each) => each?.IPAddress === host || each?.GlobalIPv6Address === host))
    return undefined;
  const candidates = Object.entries(ports ?? {})
    .filter(([key]) => key.endsWith(`/${protocol}`))
    .flatMap(([key, bindings]) => (bindings ?? []).map((binding) => ({ key, ...binding })))
    .filter(({ HostPort }) => Number(HostPort) === port);
  // One number can lead to different ports on different addresses.
  const atHost = candidates.filter(({ HostIp }) => HostIp === host);
  const [name, ...others] = new Set((atHost.length > 0 ? atHost : candidates).map(({ key }) => key));
  return name === undefined || others.length > 0 ? undefined : Number.parseInt(name, 10);
}

/** A proxy connects to the container's own address, also with rootless Podman, so a listener on loopback does not count. */
export function canAccept(containerPort: number, listeners: readonly Listener[]): boolean {
  return listeners.some(
    ({ protocol, port, address }) => protocol === 'tcp' && port === containerPort && !isLoopback(address),
  );
}
