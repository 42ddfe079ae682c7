/** The keys of virtual addresses, cluster ports and container DNS. */
import { cidrContains, formatIp, parseCidr, portMax } from '../../lib/index.ts';
import { isInterfaceName } from '../../model/index.ts';
import { ConfigError } from '../schema/types-and-merging.ts';
import { bool, choice, int, type Key, list, text } from './key-types.ts';

/** The prefix lengths that a range may have. The smallest range has 16 addresses. */
const prefixLengths = { min: 8, max: 28 } as const;
/** The kernel does not route these networks like ordinary ones. */
const specialNetworks = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/4'];

function requireRange(value: string, key: string): string {
  const range = parseCidr(value);
  const { min, max } = prefixLengths;
  const isSpecial = (network: string): boolean =>
    cidrContains(parseCidr(network)!, range!.network) || cidrContains(range!, parseCidr(network)!.network);
  const hasValidSize = range?.network.family === 4 && range.prefixLength >= min && range.prefixLength <= max;
  if (hasValidSize && !specialNetworks.some(isSpecial)) return value;
  const expected = `an unused IPv4 network with a prefix length from ${min} to ${max}, such as 198.18.0.0/15`;
  throw new ConfigError(`${key} cannot be ${JSON.stringify(value)}. Use ${expected}`, key);
}

function requireInterfaceNames(names: readonly string[], key: string): readonly string[] {
  const invalid = names.find((name) => !isInterfaceName(name));
  if (invalid === undefined) return names;
  throw new ConfigError(`${key} cannot contain ${JSON.stringify(invalid)}. Use the name of an interface`, key);
}

/** The lowest cluster port. Lower ports are reserved for well-known services. */
const clusterPortMin = 1024;

function toPortRange(value: string, key: string): { readonly min: number; readonly max: number } {
  const [min = 0, max = 0] = /^\s*(\d{1,5})\s*-\s*(\d{1,5})\s*$/.exec(value)?.slice(1).map(Number) ?? [];
  if (min >= clusterPortMin && min <= max && max <= portMax) return { min, max };
  const expected = `a range of ports from ${clusterPortMin} to ${portMax}, such as 56000-60999`;
  throw new ConfigError(`${key} cannot be ${JSON.stringify(value)}. Use ${expected}`, key);
}

/** Returns each network by its first address. */
function toIpv4Networks(values: readonly string[], key: string): readonly string[] {
  return values.map((value) => {
    const cidr = parseCidr(value);
    if (cidr?.network.family === 4) return `${formatIp(cidr.network)}/${cidr.prefixLength}`;
    const expected = 'an IPv4 network such as 10.1.0.0/16, or 10.1.0.7/32 for one address';
    throw new ConfigError(`${key} cannot contain ${JSON.stringify(value)}. Use ${expected}`, key);
  });
}

const clusterPortRange: Key<string, ReturnType<typeof toPortRange>, 'clusterPorts.range'> = {
  spec: 'string',
  field: 'clusterPorts.range',
  default: '56000-60999',
  empty: 'unset',
  convert: toPortRange,
  help: 'The host ports for cluster ports. Firewalls between the hosts must allow them.',
};

export const connectByNameKeys = {
  'virtual_addresses.enabled': bool('virtualAddresses.enabled', {
    help: 'Resolves `NAME.virtual.consul` to a stable address, from which the kernel [forwards TCP connections](../optional/calls-by-name.md) to healthy instances.',
  }),
  'virtual_addresses.range': text('virtualAddresses.range', {
    default: '198.18.0.0/15',
    empty: 'unset',
    convert: requireRange,
    help: 'The network of the virtual addresses. The host must not use it otherwise.',
  }),
  'virtual_addresses.max_names': int('virtualAddresses.namesMax', {
    default: 4096,
    zero: 'error',
    negative: 'error',
    max: 65_536,
    help: 'The maximum number of names on this host. Beyond it, a new name replaces the longest unused one without instances.',
  }),
  'virtual_addresses.retries': bool('virtualAddresses.retries', {
    default: true,
    help: 'Tries another instance if the first refuses a connection or does not answer.',
  }),
  'virtual_addresses.last_resort': bool('virtualAddresses.usesLastResort', {
    default: true,
    help: 'If a name has no healthy instance, uses those whose only failing check is that of their agent.',
  }),
  'cluster_ports.range': clusterPortRange,
  'cluster_ports.allowed_networks': list('clusterPorts.allowedNetworks', {
    convert: toIpv4Networks,
    help: "The IPv4 networks that may connect to them, besides the datacenter's members.",
  }),
  'cluster_ports.docker_accepts_mark': bool('clusterPorts.dockerAcceptsMark', {
    help: "Declares that Docker accepts packets with the mark `0x1000000`. Set it with Docker's nftables backend and `bridge-accept-fwmark`. With iptables, it applies only if the agent cannot add its rule to `DOCKER-USER`.",
  }),
  'cluster_ports.iptables_match': choice('clusterPorts.iptablesMatch', ['auto', 'label', 'mark'], {
    default: 'auto',
    help: "What the iptables rule matches: the conntrack `label`, or the packet `mark` if the host's `iptables` lacks connlabel. `auto` selects the label, except on Alpine Linux. A kernel without xt_connlabel always gets the mark.",
  }),
  container_dns: bool('containerDns', {
    help: "Serves DNS to the host and its containers on port 53 of the default bridge's gateway. An agent on a bridge must publish that port. Other names go to `recursors`, or else to the host's resolvers.",
  }),
  container_interfaces: list('containerInterfaces', {
    convert: requireInterfaceNames,
    help: 'Bridges that the engine does not list, whose containers may use virtual addresses and container DNS.',
  }),
};
