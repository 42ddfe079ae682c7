/** Decides for each instance where the kernel would connect to, or why it must not. */
import type { InstanceEndpoint, VirtualName } from '../../../dns/index.ts';
import type { SocketAddress } from '../../../base/interfaces/index.ts';
import { type Cidr, cidrContains, formatIp, type IpNumber, parseCidr, parseIp } from '../../../base/lib/index.ts';
import { type CheckServiceNode, type PortRule, portRulesOf, readServiceMeta } from '../../../base/model/index.ts';
import type { MemberAddresses } from '../host/member-addresses.ts';
import type { LocalPath } from '../host/host-rules.ts';
import { isPort } from '../ipv4.ts';
import { endpointText } from '../table/routes.ts';

export interface HostFacts {
  readonly nodeName: string;
  readonly datacenter: string;
  readonly range: Cidr;
  /** The subnets of this host's container networks. */
  readonly containerSubnets: readonly Cidr[];
  readonly pathTo: (serviceId: string) => LocalPath;
  /** Returns the hardware address of the local container at a target. */
  readonly ownerOf: (target: SocketAddress) => string | undefined;
  /** Returns whether an address has stopped responding to probes. */
  readonly isDead: (address: string) => boolean;
  readonly members: Pick<MemberAddresses, 'historyOf' | 'isTakenFrom'>;
  /** `virtual_addresses.last_resort`. */
  readonly usesLastResort: boolean;
}

export interface Candidate extends PortRule {
  /** It is undefined for a target that an earlier process has left in the table. */
  readonly endpoint: InstanceEndpoint | undefined;
  /** The kernel's destination, or the reason for skipping the instance. */
  readonly target: SocketAddress | { readonly reason: string };
  readonly weight: number;
  /** The networks whose containers may connect, if it is a private port. */
  readonly privateTo: readonly string[] | undefined;
  /** Instances with the same value share a host, and may fail together. */
  readonly host: string;
  readonly use: 'always' | 'last-resort' | 'never';
}

const reservedNetworks = Object.entries({
  '0.0.0.0/8': 'unspecified',
  '127.0.0.0/8': 'loopback',
  '169.254.0.0/16': 'link-local',
  '224.0.0.0/3': 'multicast or reserved',
}).map(([text, kind]) => ({ network: parseCidr(text)!, kind }));

export const isOwn = ({ Node }: CheckServiceNode, name: VirtualName, host: HostFacts): boolean =>
  name.datacenter === host.datacenter && Node.Node.toLowerCase() === host.nodeName.toLowerCase();

/** @param inherited the targets in the table of an earlier process, as text. */
export function candidatesOf(
  name: VirtualName,
  endpoints: readonly InstanceEndpoint[],
  host: HostFacts,
  inherited: ReadonlySet<string>,
): readonly Candidate[] {
  const rules = portRulesOf(
    name,
    endpoints.map(({ instance }) => instance),
  );
  return endpoints.map((endpoint, index) => ({
    endpoint,
    target: targetOf(name, endpoint, host, inherited),
    weight: endpoint.weight,
    privateTo: readServiceMeta(endpoint.instance.Service.Meta).privateTo,
    host: endpoint.instance.Node.Node,
    ...rules[index]!,
    use: endpoint.health === 'healthy' ? 'always' : 'never',
  }));
}

function targetOf(
  name: VirtualName,
  { instance, address, port }: InstanceEndpoint,
  host: HostFacts,
  inherited: ReadonlySet<string>,
): Candidate['target'] {
  const { Node, Service } = instance;
  const { container, protocol, clusterPort, access, privateTo } = readServiceMeta(Service.Meta);
  if (protocol === 'udp') return { reason: 'It is a UDP port.' };
  const isLocal = isOwn(instance, name, host);
  const path = isLocal && container !== undefined ? host.pathTo(Service.ID) : undefined;
  if (path?.kind === 'direct') return { address: path.port.address, port: path.port.port };
  if (path?.kind === 'none') return { reason: path.reason };

  const ip = parseIp(address);
  if (ip === undefined) return { reason: 'Its address is a host name.' };
  const reason = reasonAgainst(ip, isLocal, host) ?? (isPort(port) ? undefined : 'It has no port.');
  if (reason !== undefined) return { reason };
  const registered = { address: formatIp(ip), port };
  if (path?.kind === 'unconfirmed' && !inherited.has(endpointText(registered))) {
    return { reason: 'The agent has not yet compared it with its container.' };
  }
  if (path?.kind === 'other' && clusterPort !== undefined) return { reason: 'Its container is not running.' };
  if (name.datacenter !== host.datacenter && privateTo !== undefined) {
    return { reason: 'Its port is private, so only its own datacenter can call it.' };
  }
  // A port that is also published is registered with that number.
  if (name.datacenter !== host.datacenter && clusterPort !== undefined && Service.Port !== clusterPort)
    return registered;
  if (name.datacenter !== host.datacenter && access === 'members') {
    return {
      reason: 'Its port is unpublished, and its host sets no cluster_ports.allowed_networks for other datacenters.',
    };
  }
  // Between sites, only the registered port may be forwarded from a WAN address.
  const isTranslated = address !== (Service.Address || Node.Address) || port !== Service.Port;
  return isLocal || isTranslated || clusterPort === undefined ? registered : { ...registered, port: clusterPort };
}

function reasonAgainst(ip: IpNumber, isLocal: boolean, host: HostFacts): string | undefined {
  if (ip.family === 6) return 'Its address is IPv6.';
  const reserved = reservedNetworks.find(({ network }) => cidrContains(network, ip));
  if (reserved !== undefined) return `${formatIp(ip)} is a ${reserved.kind} address.`;
  if (cidrContains(host.range, ip)) return 'Its address is in the range of the virtual addresses.';
  if (isLocal || !host.containerSubnets.some((subnet) => cidrContains(subnet, ip))) return undefined;
  return "It runs on another host, but its address is in one of this host's container networks.";
}
