/** Finds the container that has published a TCP port of the engine's host. */
import { isIPv6 } from 'node:net';
import type { ContainerInspect, PortBinding } from '../../../base/interfaces/index.ts';
import { isLoopback, isUnspecified } from '../../../base/lib/index.ts';
import { isRunning } from '../container/container-facts.ts';

/** @param host An IP address of the engine's host, or a name of it. */
export function publishesPort(inspect: ContainerInspect, host: string, port: number): boolean {
  if (!isRunning(inspect)) return false;
  const leadsToBinding = ({ HostIp: address = '', HostPort }: PortBinding): boolean => {
    if (Number(HostPort) !== port) return false;
    // Podman reports the wildcard as an empty string.
    if (address === '' || address === host) return true;
    if (isUnspecified(address)) return isIPv6(address) === isIPv6(host);
    return host === 'localhost' && isLoopback(address);
  };
  return Object.entries(inspect.NetworkSettings?.Ports ?? {}).some(
    ([key, bindings]) => key.endsWith('/tcp') && bindings?.some(leadsToBinding),
  );
}
