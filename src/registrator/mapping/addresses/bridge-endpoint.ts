/** Finds the interface at which the host's kernel can reach a container without Docker's proxy. */
import type { EndpointSettings } from '../../../interfaces/index.ts';
import type { ContainerFacts } from '../../engine/container-facts.ts';
import type { EngineIdentity } from '../../engine/identity.ts';
import type { Skipped } from '../decisions.ts';
import { ingressNetwork, onlyInternalNetworks } from './network-selection.ts';

export interface BridgeEndpoint {
  /** The container's IPv4 address. */
  readonly address: string;
  readonly hardwareAddress: string;
}

export type BridgeResult = BridgeEndpoint | Pick<Skipped, 'reason' | 'hint'>;

/**
 * Returns the container's interface on the network that provides its default route, if that is a bridge. Replies to
 * other hosts leave through that interface, so requests must arrive on it.
 */
export function bridgeEndpointOf(facts: ContainerFacts, engine: EngineIdentity): BridgeResult {
  if (engine.remoteAddress !== undefined) {
    return { reason: 'the Docker daemon is on another host', hint: 'run an agent on that host, or publish the port' };
  }
  if (engine.isRootless === true) {
    return { reason: 'the host cannot reach the networks of a rootless engine', hint: 'publish the port' };
  }
  const container = facts.owner ?? facts.inspect;
  if (onlyInternalNetworks({ ...facts, inspect: container })) {
    return { reason: 'the container has only internal networks', hint: 'also attach it to a non-internal network' };
  }
  const driverOf = (name: string): string | undefined =>
    name === 'bridge' ? 'bridge' : facts.networks?.get(name)?.Driver;
  const [first] = Object.entries(container.NetworkSettings?.Networks ?? {})
    .flatMap(([name, endpoint]) => (endpoint?.IPAddress ? [{ ...endpoint, name }] : []))
    .filter(({ name }) => name !== ingressNetwork && driverOf(name) !== 'overlay')
    .filter(({ name }) => facts.networks?.get(name)?.Internal !== true)
    .sort(byGatewayOrder);
  if (first !== undefined && driverOf(first.name) === undefined) {
    return {
      reason: `the agent may not inspect the network ${first.name}`,
      hint: 'allow requests for networks in the socket proxy',
    };
  }
  if (first === undefined || driverOf(first.name) !== 'bridge' || !first.MacAddress) {
    return {
      reason: "the container's IPv4 default route is not on a bridge network",
      hint: 'attach it to a bridge network with the highest gateway priority',
    };
  }
  return { address: first.IPAddress!, hardwareAddress: first.MacAddress.toLowerCase() };
}

type NamedEndpoint = EndpointSettings & { readonly name: string };

/** Docker prefers the highest gateway priority, then a network with IPv6, and then the first name. */
function byGatewayOrder(a: NamedEndpoint, b: NamedEndpoint): number {
  const hasIpv6 = ({ GlobalIPv6Address }: NamedEndpoint): number => (GlobalIPv6Address ? 1 : 0);
  return (b.GwPriority ?? 0) - (a.GwPriority ?? 0) || hasIpv6(b) - hasIpv6(a) || (a.name < b.name ? -1 : 1);
}
