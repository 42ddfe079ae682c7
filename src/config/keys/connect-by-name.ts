/** The keys of virtual addresses and container DNS. */
import { isInterfaceName } from '../../model/index.ts';
import { cidrContains, parseCidr } from '../ip-arithmetic.ts';
import { ConfigError } from '../schema/types-and-merging.ts';
import { bool, int, list, text } from './key-types.ts';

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

export const connectByNameKeys = {
  'virtual_addresses.enabled': bool('virtualAddresses.enabled', {
    help: 'Resolves `NAME.virtual.consul` to a stable address, from which the kernel [forwards TCP connections](../guides/connect-by-name.md) to healthy instances.',
  }),
  'virtual_addresses.range': text('virtualAddresses.range', {
    default: '198.18.0.0/15',
    empty: 'unset',
    convert: requireRange,
    help: 'The network from which virtual addresses are taken. The host must not use it otherwise.',
  }),
  'virtual_addresses.max_names': int('virtualAddresses.namesMax', {
    default: 4096,
    zero: 'error',
    negative: 'error',
    max: 65_536,
    help: 'The maximum number of names that have a virtual address on this host.',
  }),
  container_dns: bool('containerDns', {
    help: "Serves DNS to the host and its containers on port 53 of the default bridge's gateway. Other names go to `recursors`, or else to the host's resolvers.",
  }),
  container_interfaces: list('containerInterfaces', {
    convert: requireInterfaceNames,
    help: 'Bridges with custom names, whose containers may use virtual addresses and container DNS.',
  }),
};
