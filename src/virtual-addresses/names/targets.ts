/** Decides for each instance where the kernel would connect to, or why it must not. */
import type { InstanceEndpoint, VirtualName } from '../../dns/index.ts';
import type { SocketAddress } from '../../interfaces/index.ts';
import { type Cidr, cidrContains, formatIp, type IpNumber, parseCidr, parseIp } from '../../lib/index.ts';
import { callMetaKeys, type CheckServiceNode } from '../../model/index.ts';
import { ownershipOf } from '../../registrator/index.ts';
import type { LocalPath } from '../host/local-containers.ts';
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
  /** `virtual_addresses.last_resort`. */
  readonly usesLastResort: boolean;
}

export interface Candidate {
  /** It is undefined for a target that an earlier process has left in the table. */
  readonly endpoint: InstanceEndpoint | undefined;
  /** The kernel's destination, or the reason for skipping the instance. */
  readonly target: SocketAddress | { readonly reason: string };
  readonly weight: number;
  /** Instances with the same value share a host, and may fail together. */
  readonly host: string;
  /** The TCP port in the container, or 0 if it is unknown. */
  readonly containerPort: number;
  /** Whether only a call to that port may reach it, because its container has others. */
  readonly needsItsPort: boolean;
  readonly use: 'always' | 'last-resort' | 'never';
}

const reservedNetworks = Object.entries({
  '0.0.0.0/8': 'unspecified',
  '127.0.0.0/8': 'loopback',
  '169.254.0.0/16': 'link-local',
  '224.0.0.0/3': 'multicast or reserved',
}).map(([text, kind]) => ({ network: parseCidr(text)!, kind }));
/** Docker chooses host ports from this one upward. */
const dynamicPortMin = 32_768;

/** Returns whether an instance belongs to the name. Its service is the name's own, or that with a port suffix. */
export function belongsTo({ service, tag, project }: VirtualName, { Service }: CheckServiceNode): boolean {
  const meta = Service.Meta ?? {};
  const registered = Service.Service.toLowerCase();
  const isSuffixed =
    meta[callMetaKeys.baseName]?.toLowerCase() === service && registered === `${service}-${containerPortOf(meta)}`;
  if (registered !== service && !isSuffixed) return false;
  if (tag !== '' && Service.Tags?.some((each) => each.toLowerCase() === tag) !== true) return false;
  return (
    project === undefined || (meta[callMetaKeys.project]?.toLowerCase() === project && callMetaKeys.shortName in meta)
  );
}

export const isOwn = ({ Node }: CheckServiceNode, name: VirtualName, host: HostFacts): boolean =>
  name.datacenter === host.datacenter && Node.Node.toLowerCase() === host.nodeName.toLowerCase();

/** @param inherited the targets in the table of an earlier process, as text. */
export function candidatesOf(
  name: VirtualName,
  endpoints: readonly InstanceEndpoint[],
  host: HostFacts,
  inherited: ReadonlySet<string>,
): readonly Candidate[] {
  const containerOf = ({ Node, Service }: CheckServiceNode): string =>
    `${Node.Node} ${ownershipOf({ meta: Service.Meta ?? {} })?.container}`;
  const portsByContainer = new Map<string, Set<number>>();
  for (const { instance } of endpoints) {
    const port = containerPortOf(instance.Service.Meta ?? {});
    const ports = portsByContainer.get(containerOf(instance)) ?? new Set();
    if (port > 0) portsByContainer.set(containerOf(instance), ports.add(port));
  }
  return endpoints.map((endpoint) => {
    const { Node, Service } = endpoint.instance;
    const containerPort = containerPortOf(Service.Meta ?? {});
    const hasOtherPorts =
      Service.Service.toLowerCase() !== name.service ||
      (portsByContainer.get(containerOf(endpoint.instance))?.size ?? 0) > 1;
    const target = targetOf(name, endpoint, host, inherited);
    const isLastResort =
      endpoint.health === 'agent-failed' && 'address' in target && mayBeLastResort(name, endpoint, target, host);
    return {
      endpoint,
      target,
      weight: endpoint.weight,
      host: Node.Node,
      containerPort,
      needsItsPort: containerPort > 0 && hasOtherPorts,
      use: endpoint.health === 'healthy' ? 'always' : isLastResort ? 'last-resort' : 'never',
    };
  });
}

function containerPortOf(meta: Readonly<Record<string, string>>): number {
  const port = Number(/^(\d+)\/tcp/.exec(ownershipOf({ meta })?.port ?? '')?.[1]);
  return isPort(port) ? port : 0;
}

function targetOf(
  name: VirtualName,
  { instance, address, port }: InstanceEndpoint,
  host: HostFacts,
  inherited: ReadonlySet<string>,
): Candidate['target'] {
  const { Node, Service } = instance;
  const meta = Service.Meta ?? {};
  const container = ownershipOf({ meta });
  if (container?.port.includes('/udp') === true) return { reason: 'It is a UDP port.' };
  const isLocal = isOwn(instance, name, host);
  const path = isLocal && container !== undefined ? host.pathTo(Service.ID) : undefined;
  if (path?.kind === 'direct') return { address: path.port.address, port: path.port.port };
  if (path?.kind === 'none') return { reason: path.reason };

  const ip = parseIp(address);
  if (ip === undefined) return { reason: 'Its address is a host name.' };
  const reason = reasonAgainst(ip, isLocal, host) ?? (isPort(port) ? undefined : 'It has no port.');
  if (reason !== undefined) return { reason };
  const registered = { address: formatIp(ip), port };
  const clusterPort = Number(meta[callMetaKeys.clusterPort]);
  if (path?.kind === 'unconfirmed' && !inherited.has(endpointText(registered))) {
    return { reason: 'The agent has not yet compared it with its container.' };
  }
  if (path?.kind === 'other' && isPort(clusterPort)) return { reason: 'Its container is not running.' };
  if (name.datacenter !== host.datacenter && meta[callMetaKeys.access] === 'members') {
    return {
      reason: 'Its port is unpublished, and its host sets no cluster_ports.allowed_networks for other datacenters.',
    };
  }
  // Between sites, only the registered port may be forwarded from a WAN address.
  const isTranslated = address !== (Service.Address || Node.Address) || port !== Service.Port;
  return isLocal || isTranslated || !isPort(clusterPort) ? registered : { ...registered, port: clusterPort };
}

function reasonAgainst(ip: IpNumber, isLocal: boolean, host: HostFacts): string | undefined {
  if (ip.family === 6) return 'Its address is IPv6.';
  const reserved = reservedNetworks.find(({ network }) => cidrContains(network, ip));
  if (reserved !== undefined) return `${formatIp(ip)} is a ${reserved.kind} address.`;
  if (cidrContains(host.range, ip)) return 'Its address is in the range of the virtual addresses.';
  if (isLocal || !host.containerSubnets.some((subnet) => cidrContains(subnet, ip))) return undefined;
  return "It runs on another host, but its address is in one of this host's container networks.";
}

/**
 * Without its agent, a change of the instance is not reported. A tag such as `primary` may have moved, and Docker may
 * have given a port or a container's address to another service.
 */
function mayBeLastResort(
  name: VirtualName,
  { instance }: InstanceEndpoint,
  target: SocketAddress,
  host: HostFacts,
): boolean {
  if (!host.usesLastResort || name.tag !== '' || host.isDead(target.address)) return false;
  const meta = instance.Service.Meta ?? {};
  if (ownershipOf({ meta }) === undefined) return true;
  if (callMetaKeys.clusterPort in meta) return target.port === Number(meta[callMetaKeys.clusterPort]);
  const isFixedPort = target.port < dynamicPortMin || target.port === containerPortOf(meta);
  return isFixedPort && target.address === instance.Node.Address;
}
