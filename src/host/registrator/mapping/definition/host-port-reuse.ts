/**
 * Decides whether a host port may be given to another service once its container has stopped. An outdated registration
 * with such a port could reach that service, so the port gets a cluster port and is not trusted without its agent.
 */
import { readServiceMeta } from '../../../../base/model/index.ts';
import type { RegisteredService } from '../../backend-interface.ts';
import { type ContainerFacts, ecsLabels, labelsOf } from '../../container/container-facts.ts';
import type { ContainerContext } from './definition-inputs.ts';
import { type ContainerPort, parsePorts } from '../../container/container-port.ts';

/** Docker and the ECS agent choose host ports from Linux's ephemeral range, which starts here by default. */
const dynamicPortMin = 32_768;

/** Returns whether the host port on which a container's port is published may be reused by another service. */
export function isReusableHostPort(
  { facts, clusterLabel }: Pick<ContainerContext, 'facts' | 'clusterLabel'>,
  port: ContainerPort,
  hostPort: number,
): boolean {
  if (!isRequestedHostPort(facts, port.text, hostPort)) return true;
  // The ECS agent chooses a dynamic port itself, and requests it from Docker as if it were fixed.
  if (ecsLabels.task in labelsOf(facts.inspect) && hostPort >= dynamicPortMin) return true;
  // Other schedulers do the same, but only the user can tell. No scheduler chooses the container's own port number.
  const isListed = clusterLabel?.ports.some(({ text }) => text === port.text) === true && !clusterLabel.isPrivate(port);
  return hostPort !== port.port && isListed;
}

/**
 * Returns whether a registered service's host port may belong to another container while its agent cannot tell.
 * A scheduler such as Nomad chooses a port itself, and Docker then reports it as fixed, so its number counts too.
 * @param port The registered port, or the cluster port if the calls go there.
 */
export function hasReusableHostPort({ meta, port }: Pick<RegisteredService, 'meta' | 'port'>): boolean {
  const { container, containerPort, clusterPort, hostPort = 'fixed' } = readServiceMeta(meta);
  if (container === undefined) return false;
  if (clusterPort !== undefined) return port !== clusterPort;
  return hostPort !== 'fixed' || looksReusable(port, containerPort);
}

/** Returns the value of `callMetaKeys.hostPort` for a published port without a cluster port, if it needs one. */
export function hostPortMeta(context: ContainerContext, port: ContainerPort, hostPort: number): string | undefined {
  const isReusable = isReusableHostPort(context, port, hostPort);
  if (isReusable === looksReusable(hostPort, port.port)) return undefined;
  return isReusable ? 'dynamic' : 'fixed';
}

/** Returns whether the port's number suggests that a program has chosen it. */
function looksReusable(hostPort: number, containerPort: number): boolean {
  return hostPort >= dynamicPortMin && hostPort !== containerPort;
}

/** Returns whether the container was created with this number. Docker chooses it for `-P`, `-p 80` and `-p 21000-21009:80`. */
function isRequestedHostPort({ inspect, owner }: ContainerFacts, portText: string, hostPort: number): boolean {
  const requested = (owner ?? inspect).HostConfig?.PortBindings ?? {};
  const bindings = requested[portText] ?? requested[portText.replace('/tcp', '')] ?? [];
  return bindings.some(({ HostPort = '' }) => {
    const [first, second] = HostPort.includes('-') ? parsePorts(HostPort) : [{ port: Number(HostPort) }];
    return first?.port === hostPort && second === undefined;
  });
}
