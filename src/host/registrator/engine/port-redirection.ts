/** Finds out whether a port may work without a listener, because firewall rules in its network namespace redirect it. */
import type { ContainerInspect, DockerEngine } from '../../../base/interfaces/index.ts';
import { findNetworkMembers } from './network-members.ts';

/** ECS redirects a task's ports to these proxies with rules that none of its containers has set. */
const ecsProxies = /ecs-service-connect|appmesh-envoy/;

/**
 * Whether the container, the owner of its network namespace or another member of it may redirect ports with firewall
 * rules. It is true if that is unknown. The rules of a member stay after it has exited. The promise never rejects.
 */
export async function mayRedirectPorts(
  engine: DockerEngine,
  inspect: ContainerInspect,
  signal: AbortSignal,
): Promise<boolean> {
  if (mayHaveFirewallRules(inspect)) return true;
  return await findNetworkMembers(engine, inspect, signal).then(
    (members) => members.some(mayHaveFirewallRules),
    () => true,
  );
}

export function mayHaveFirewallRules({ Name: name, Config: config, HostConfig: host }: ContainerInspect): boolean {
  return (
    host?.Privileged === true ||
    (host?.CapAdd ?? []).some((capability) => /^(?:CAP_)?(?:NET_ADMIN|ALL)$/i.test(capability)) ||
    ecsProxies.test(`${name} ${config?.Image}`)
  );
}
