/** Determines the addresses from which the members of a datacenter send. Only they may use cluster ports. */
import { inRange } from '../../../base/lib/index.ts';
import { type InterfaceAddress, type ListEntry, memberMetaKeys, otherAddressesMax } from '../../../base/model/index.ts';
import { ipv4Of } from '../ipv4.ts';

/** The addresses are validated again, because they come from a server and become part of a command of nft. */
export function memberAddressesOf(members: Iterable<ListEntry>): readonly string[] {
  return [...new Set([...members].flatMap(({ Addresses }) => Addresses))]
    .filter((address) => ipv4Of(address) === address)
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
