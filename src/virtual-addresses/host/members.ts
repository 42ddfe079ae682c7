/** Determines the addresses from which the members of a datacenter send. Only they may use unpublished cluster ports. */
import { inRange, isLoopback } from '../../lib/index.ts';
import { type InterfaceAddress, memberMetaKeys, type Node } from '../../model/index.ts';
import { ipv4Of } from '../ipv4.ts';

/** The number of further addresses that a host announces. They fit into the 512 characters of a metadata value. */
const otherAddressesMax = 32;

/**
 * A failed node stays a member, because its containers may be running without their agent. A node without an ID has no
 * agent: it was registered through the catalog API.
 */
export function memberAddressesOf(nodes: readonly Node[]): readonly string[] {
  const addresses = nodes
    .filter(({ ID, Meta }) => ID !== '' && Meta?.[memberMetaKeys.revoked] !== 'true')
    .flatMap(({ Address, TaggedAddresses, Meta }) => [
      Address,
      TaggedAddresses?.['lan_ipv4'] ?? '',
      ...(Meta?.[memberMetaKeys.addresses]?.split(',', otherAddressesMax) ?? []),
    ]);
  return [...new Set(addresses.flatMap((address) => ipv4Of(address) ?? []))]
    .filter((address) => !isLoopback(address))
    .sort();
}

/** Returns the node metadata with this host's other addresses. The kernel chooses the source address by the route. */
export function memberMetaOf(
  interfaces: readonly InterfaceAddress[],
  bridges: readonly string[],
  nodeAddress: string,
): Readonly<Record<string, string>> {
  const others = interfaces
    .filter(({ name, family, address }) => family === 4 && address !== nodeAddress && !bridges.includes(name))
    .map(({ address }) => address)
    .filter((address) => !inRange(address, 'loopback', 'link-local'));
  if (others.length === 0) return {};
  return { [memberMetaKeys.addresses]: [...new Set(others)].slice(0, otherAddressesMax).sort().join(',') };
}
