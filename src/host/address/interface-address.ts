/** The address of the interface on which this process is reachable. */
import { inNetwork, ipFamily } from '../../base/lib/index.ts';
import type { InterfaceAddress } from '../../base/model/index.ts';
import type { EnvironmentFacts, Finding } from '../environment/index.ts';
import { isContainerBridge } from './container-bridges.ts';
import { isPrivate, isPrivateIpv4, isPublicIpv6, whyNotAdvertisable } from './address-rules.ts';

export interface LocalAddress {
  readonly source: string;
  readonly finding: Finding<string>;
  readonly why: string;
  readonly error: string;
}

/** An interface of the host, and the address that was chosen on it. */
export type HostInterface = Pick<InterfaceAddress, 'name' | 'family' | 'address' | 'prefixLength'>;

/**
 * Returns the container's overlay address. The default route is not used, because it leads through the gateway bridge,
 * which other hosts cannot reach.
 */
export function overlayAddress(facts: EnvironmentFacts): LocalAddress | undefined {
  const networks = facts.docker.state === 'found' ? (facts.docker.value.container?.networks ?? []) : [];
  const overlay = networks.find(({ name, address }) => name !== 'ingress' && address !== '');
  if (overlay === undefined) return undefined;
  const source = `network ${overlay.name}`;
  return {
    source,
    finding: { state: 'found', value: overlay.address },
    why: 'address on the overlay network',
    error: '',
  };
}

/**
 * Returns the addresses that other hosts may be able to reach. Loopback, link-local and container bridge addresses are
 * excluded.
 */
export function externalAddresses(facts: EnvironmentFacts, family: 4 | 6): readonly InterfaceAddress[] {
  return usableAddresses(facts, family).filter(({ name }) => !isContainerBridge(facts, name));
}

function usableAddresses(facts: EnvironmentFacts, family: 4 | 6): readonly InterfaceAddress[] {
  return facts.interfaces.filter(
    (each) => each.up && !each.loopback && each.family === family && whyNotAdvertisable(each.address) === undefined,
  );
}

/**
 * Finds the host's current address on a network that it has used. The address may have changed, and so may the name of
 * the interface. A private address is never replaced by a public one, even on the same interface.
 * @param family is tried first, because an interface often gets its IPv6 address before its IPv4 address.
 */
export function addressOnNetwork(facts: EnvironmentFacts, family: 4 | 6, used: HostInterface): LocalAddress {
  for (const each of [family, used.family]) {
    const usable = externalAddresses(facts, each).filter(
      ({ address }) => isPrivate(address) || !isPrivate(used.address),
    );
    const inSubnet = usable.filter(({ address }) => inNetwork(address, `${used.address}/${used.prefixLength}`));
    const match =
      usable.find(({ address }) => address === used.address) ??
      inSubnet.find(({ name }) => name === used.name) ??
      inSubnet[0] ??
      usable.find(({ name }) => name === used.name);
    if (match === undefined) continue;
    const finding = { state: 'found', value: match.address } as const;
    return { source: `interface ${match.name}`, finding, why: 'it was already in use', error: '' };
  }
  const error = `${used.name} has lost the address ${used.address}`;
  return { source: `interface ${used.name}`, finding: { state: 'absent', why: error }, why: '', error };
}

/**
 * Returns the interface's first address on the network of `address`, or undefined if the host lacks that address. A
 * later one may be a floating address, which the next failover takes to another host. IPv6 addresses are returned
 * unchanged, because Linux lists the newest one first.
 */
export function primaryAddress(facts: EnvironmentFacts, address: string): HostInterface | undefined {
  const all = externalAddresses(facts, ipFamily(address) === 6 ? 6 : 4);
  const given = all.find((each) => each.address === address);
  if (given?.family !== 4) return given;
  // A floating address often has the prefix length 32, which says nothing about its subnet.
  const isOnNetwork = (first: InterfaceAddress): boolean =>
    given.prefixLength === 32
      ? isPrivate(first.address) === isPrivate(address)
      : first.prefixLength <= given.prefixLength && inNetwork(address, `${first.address}/${first.prefixLength}`);
  return all.find((each) => deviceOf(each) === deviceOf(given) && isOnNetwork(each));
}

/** An address with a label is listed under that label, such as `eth0:1`. */
const deviceOf = ({ name }: InterfaceAddress): string => name.replace(/:.*/, '');

/**
 * Chooses an interface address. Container bridges are considered only if there is no other address in either IP family,
 * so the result does not change when bridges are created or removed. Consul refuses to choose among several private
 * IPv4 addresses. Portolan uses the default route to choose, and returns Consul's error only if there is none.
 */
export function interfaceAddress(facts: EnvironmentFacts, family: 4 | 6): LocalAddress {
  const hasExternal = externalAddresses(facts, 4).length > 0 || externalAddresses(facts, 6).length > 0;
  const usable = hasExternal ? externalAddresses(facts, family) : usableAddresses(facts, family);
  const preferred = usable.filter(({ address }) => (family === 4 ? isPrivateIpv4(address) : isPublicIpv6(address)));
  const kind = family === 4 ? 'private IPv4' : 'public IPv6';
  const choose = ({ name, address }: InterfaceAddress, why: string) => ({
    source: `interface ${name}`,
    finding: { state: 'found', value: address } as const,
    why,
    error: '',
  });
  if (preferred.length === 1) return choose(preferred[0]!, `the only ${kind} address`);
  const routed = [...preferred, ...usable].find(({ name }) => name === facts.defaultInterface);
  if (routed !== undefined) return choose(routed, 'it has the default route');
  const outsideBridge = preferred.filter(({ address }) => !inNetwork(address, '172.17.0.0/16'));
  if (outsideBridge.length === 1)
    return choose(outsideBridge[0]!, `the only ${kind} address outside the Docker bridge`);
  if (preferred.length === 0 && usable.length === 1) return choose(usable[0]!, `the only IPv${family} address`);
  const outbound = [...preferred, ...usable].find(({ name }) => name === facts.outboundInterface);
  if (outbound !== undefined) return choose(outbound, 'it has the default route');
  const error =
    usable.length === 0
      ? `No ${kind} address found. Configure one with 'bind' and/or 'advertise'`
      : `Multiple ${kind} addresses found (${usable.map(({ name, address }) => `${address} on ${name}`).join(', ')}). Please configure one with 'bind' and/or 'advertise'`;
  return { source: 'interface', finding: { state: 'absent', why: error }, why: '', error };
}
