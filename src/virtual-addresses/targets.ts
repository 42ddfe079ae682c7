/** Selects the service instances to which the kernel may send connections. Only parsed numbers leave this file. */
import type { InstanceEndpoint } from '../dns/index.ts';
import { type Cidr, cidrContains, crc32, formatIp, type IpNumber, parseCidr, parseIp, portMax } from '../lib/index.ts';
import type { VirtualInstance } from '../model/index.ts';
import { ownershipOf } from '../registrator/index.ts';

export interface Target {
  readonly ip: IpNumber;
  readonly port: number;
  readonly weight: number;
}

export interface HostFacts {
  readonly nodeName: string;
  readonly datacenter: string;
  readonly range: Cidr;
  /** The subnets of this host's container networks. */
  readonly containerSubnets: readonly Cidr[];
  readonly hasUserlandProxy: boolean;
}

export interface Selection {
  readonly targets: readonly Target[];
  /** Every healthy instance, with the reason if it is not a target. */
  readonly instances: readonly VirtualInstance[];
}

/** The number of targets of one name. The kernel tests them in order for each new connection. */
const targetsMax = 256;
/** The highest weight, which is also that of an SRV record. It keeps the sum of the weights within 32 bits. */
const weightMax = 65_535;

const reservedNetworks = Object.entries({
  '0.0.0.0/8': 'unspecified',
  '127.0.0.0/8': 'loopback',
  '169.254.0.0/16': 'link-local',
  '224.0.0.0/3': 'multicast or reserved',
}).map(([text, kind]) => ({ network: parseCidr(text)!, kind }));

export function selectTargets(endpoints: readonly InstanceEndpoint[], host: HostFacts): Selection {
  const candidates = endpoints.map((endpoint) => ({ endpoint, excluded: exclusionReason(endpoint, host) }));
  const usable = candidates.filter(({ excluded }) => excluded === '');
  // As with SRV records, a weight of 0 means that the instance is used only if there is no other.
  const hasWeights = usable.some(({ endpoint }) => endpoint.weight > 0);
  // Each host orders the instances differently, so that those beyond the limit of one host are used by others.
  const ranked = usable
    .map((candidate) => {
      const key = `${candidate.endpoint.address}:${candidate.endpoint.port}`;
      return { candidate, key, rank: crc32(Buffer.from(`${key} ${host.nodeName} ${key}`)) };
    })
    .sort((a, b) => a.rank - b.rank);
  const targets = new Map<string, Target>();
  for (const { candidate, key } of ranked) {
    const { address, port, weight } = candidate.endpoint;
    if (hasWeights && !(weight > 0)) candidate.excluded = 'Its weight is 0.';
    else if (targets.size >= targetsMax) candidate.excluded = `Each host uses at most ${targetsMax} instances.`;
    else
      targets.set(key, {
        ip: parseIp(address)!,
        port,
        weight: hasWeights ? Math.min(Math.ceil(weight), weightMax) : 1,
      });
  }
  return {
    targets: [...targets.values()],
    instances: candidates.map(({ endpoint: { instance, ...endpoint }, excluded }) => ({
      node: instance.Node.Node,
      id: instance.Service.ID,
      ...endpoint,
      excluded,
    })),
  };
}

/** Returns why the instance cannot be a target, or "". */
function exclusionReason({ instance: { Node, Service }, address, port }: InstanceEndpoint, host: HostFacts): string {
  const ip = parseIp(address);
  if (ip === undefined) return 'Its address is a host name.';
  if (ip.family === 6) return 'Its address is IPv6.';
  if (!Number.isInteger(port) || port < 1 || port > portMax) return 'It has no port.';
  const reserved = reservedNetworks.find(({ network }) => cidrContains(network, ip));
  if (reserved !== undefined) return `${formatIp(ip)} is a ${reserved.kind} address.`;
  if (cidrContains(host.range, ip)) return 'Its address is in the range of the virtual addresses.';
  const container = ownershipOf({ meta: Service.Meta ?? {} });
  if (container?.port.endsWith('/udp') === true) return 'It is a UDP port.';
  const isLocal = Node.Node === host.nodeName && (Node.Datacenter || host.datacenter) === host.datacenter;
  if (host.containerSubnets.some((subnet) => cidrContains(subnet, ip))) {
    return isLocal ? '' : "It runs on another host, but its address is in one of this host's container networks.";
  }
  // The kernel translates a connection only once, so only Docker's proxy can pass it on from a local published port.
  const needsProxy = isLocal && container !== undefined;
  return needsProxy && !host.hasUserlandProxy
    ? "It is a container of this host, and Docker's userland proxy is off."
    : '';
}
