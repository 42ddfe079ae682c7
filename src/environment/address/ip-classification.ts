/** Classifies IP addresses that are given as strings. */
import { BlockList, isIP } from 'node:net';
import { isUnspecified } from '../../lib/index.ts';

/** Builds the block list lazily, because a normal startup does not need it. */
function lazyBlockList(networks: readonly string[]): () => BlockList {
  let list: BlockList | undefined;
  return () => (list ??= blockList(networks));
}

function blockList(networks: readonly string[]): BlockList {
  const list = new BlockList();
  for (const network of networks) {
    const [address = '', length = ''] = network.split('/');
    // The IP family is detected without `isIP`. The first `isIP` call with an IPv6 address compiles a regular
    // expression, which would add several milliseconds to startup.
    list.addSubnet(address, Number(length), address.includes(':') ? 'ipv6' : 'ipv4');
  }
  return list;
}

const privateIpv4 = lazyBlockList([
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.168.0.0/16',
]);
const notPublicIpv6 = lazyBlockList(['::1/128', 'fe80::/10', 'fc00::/7', 'fec0::/10', '2001:db8::/32']);
const loopback = lazyBlockList(['127.0.0.0/8', '::1/128']);
const linkLocal = lazyBlockList(['169.254.0.0/16', 'fe80::/10']);

const check = (list: BlockList, address: string): boolean =>
  isIP(address) !== 0 && list.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4');

/** Returns whether the address is private by Consul's definition, which includes loopback and link-local addresses. */
export const isPrivateIpv4 = (address: string): boolean => isIP(address) === 4 && check(privateIpv4(), address);
export const isPublicIpv6 = (address: string): boolean => isIP(address) === 6 && !check(notPublicIpv6(), address);
/** Returns whether the text is a loopback IP address in any notation. Host names such as `localhost` do not count. */
export const isLoopbackLiteral = (address: string): boolean => check(loopback(), address);

/** Returns whether `address` is in a CIDR network such as `172.17.0.0/16`. */
export function inNetwork(address: string, network: string): boolean {
  return check(blockList([network]), address);
}

/**
 * Returns whether the address is a wildcard address, including the bracketed and uncompressed forms of `::` that users
 * may write in settings.
 */
export function isUnspecifiedInAnyForm(address: string): boolean {
  return isUnspecified(address) || address === '[::]' || address === '0:0:0:0:0:0:0:0';
}

/** Returns the reason why other hosts cannot reach `address`, or undefined if it can be advertised. */
export function whyNotAdvertisable(address: string): string | undefined {
  if (isUnspecifiedInAnyForm(address)) return `"${address}" is a wildcard address`;
  if (isIP(address) === 0) return `"${address}" is not an IP address`;
  if (isLoopbackLiteral(address)) return `${address} is loopback`;
  if (check(linkLocal(), address)) return `${address} is link-local`;
  return undefined;
}

/** A connection to an unspecified address reaches the loopback interface. */
const unspecified = lazyBlockList(['0.0.0.0/8', '::/128']);
/** The IPv6 range of the metadata services of AWS. Their IPv4 addresses are link-local. */
const awsMetadataIpv6 = lazyBlockList(['fd00:ec2::/32']);

/**
 * Classifies the addresses that the agent can reach but a container normally cannot. It returns undefined for a host
 * name and for all other addresses.
 */
export function restrictedRangeOf(address: string): 'loopback' | 'link-local' | undefined {
  if (isLoopbackLiteral(address) || check(unspecified(), address)) return 'loopback';
  return check(linkLocal(), address) || check(awsMetadataIpv6(), address) ? 'link-local' : undefined;
}

/** Returns whether `/etc/hosts` or the resolver maps this lowercase name to loopback on every host. */
export function isLoopbackName(name: string): boolean {
  return /^localhost[46]?(?:\.localdomain[46]?)?$|\.localhost$|^ip6-(?:localhost|loopback)$/.test(name);
}
