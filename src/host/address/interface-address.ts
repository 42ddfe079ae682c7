/** The address of the interface on which this process is reachable. */
import { isIP } from 'node:net';
import { inNetwork, ipFamily } from '../../base/lib/index.ts';
import type { InterfaceAddress } from '../../base/model/index.ts';
import { absent, type EnvironmentFacts, found, type ProbeResult } from '../environment/index.ts';
import { isContainerBridge } from './container-bridges.ts';
import { isPrivate, isPrivateIpv4, isPublicIpv6, whyNotAdvertisable } from './address-rules.ts';

/** The result of choosing among the interfaces. */
export interface InterfaceChoice {
  readonly address: ProbeResult<string>;
  /** The interface that has the address, or that has lost it. */
  readonly name?: string;
  /** Why this address was chosen. */
  readonly detail?: string;
}

/** An interface of the host, and the address that was chosen on it. */
export type HostInterface = Pick<InterfaceAddress, 'name' | 'family' | 'address' | 'prefixLength'>;

export function choiceOf({ name, address }: HostInterface, detail: string): InterfaceChoice {
  return { address: found(address), name, detail };
}

export const familyOf = (address: string): 4 | 6 => (isIP(address) === 6 ? 6 : 4);

/** Returns the IP family of the bind address, or IPv6 if other hosts can reach this host only over IPv6. */
export function addressFamily(facts: EnvironmentFacts, bindAddr: string): 4 | 6 {
  if (familyOf(bindAddr) === 6) return 6;
  return externalAddresses(facts, 4).length === 0 && externalAddresses(facts, 6).length > 0 ? 6 : 4;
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
 * Omits each temporary or deprecated IPv6 address that can be replaced by a longer-lived one of its interface. A private
 * address and a public one do not replace each other.
 */
function withoutExpiring(addresses: readonly InterfaceAddress[]): readonly InterfaceAddress[] {
  const expiryOf = ({ state }: InterfaceAddress): number =>
    state === 'deprecated' ? 2 : Number(state === 'temporary');
  const replaces = (other: InterfaceAddress, own: InterfaceAddress): boolean =>
    other.name === own.name && expiryOf(other) < expiryOf(own) && isPrivate(other.address) === isPrivate(own.address);
  return addresses.filter((own) => !addresses.some((other) => replaces(other, own)));
}

/**
 * Finds the host's current address on a network that it has used. The address may have changed, and so may the name of
 * the interface. A private address is never replaced by a public one, even on the same interface.
 * @param family is tried first, because an interface often gets its IPv6 address before its IPv4 address.
 */
export function addressOnNetwork(facts: EnvironmentFacts, family: 4 | 6, used: HostInterface): InterfaceChoice {
  const match = matchOnNetwork(facts, family, used) ?? matchOnNetwork(facts, used.family, used);
  if (match !== undefined) return choiceOf(match, 'it was already in use');
  return { address: absent(`${used.name} has lost the address ${used.address}`), name: used.name };
}

function matchOnNetwork(facts: EnvironmentFacts, family: 4 | 6, used: HostInterface): InterfaceAddress | undefined {
  const usable = withoutExpiring(externalAddresses(facts, family)).filter(
    ({ address }) => isPrivate(address) || !isPrivate(used.address),
  );
  const inSubnet = usable.filter(({ address }) => inNetwork(address, `${used.address}/${used.prefixLength}`));
  const onInterface = usable.filter(({ name }) => name === used.name);
  // An interface often has a public and a private IPv6 prefix, and the provider may replace the public one.
  const isSuccessor = ({ address }: InterfaceAddress): boolean => family === 6 && !isPrivate(address);
  return (
    usable.find(({ address }) => address === used.address) ??
    inSubnet.find(({ name }) => name === used.name) ??
    inSubnet[0] ??
    onInterface.find(isSuccessor) ??
    onInterface[0]
  );
}

/**
 * Returns the interface's first address on the network of `address`, or undefined if the host lacks that address. A
 * later one may be a floating address, which the next failover takes to another host. An IPv6 address is replaced only if
 * it expires, because Linux lists the newest one first.
 */
export function primaryAddress(facts: EnvironmentFacts, address: string): HostInterface | undefined {
  const all = externalAddresses(facts, ipFamily(address) === 6 ? 6 : 4);
  const given = all.find((each) => each.address === address);
  if (given === undefined) return undefined;
  if (given.family === 6) return matchOnNetwork(facts, given.family, given);
  // A floating address often has the prefix length 32, which says nothing about its subnet.
  const isOnNetwork = (first: InterfaceAddress): boolean =>
    given.prefixLength === 32
      ? isPrivate(first.address) === isPrivate(address)
      : first.prefixLength <= given.prefixLength && inNetwork(address, `${first.address}/${first.prefixLength}`);
  return all.find((each) => deviceOf(each) === deviceOf(given) && isOnNetwork(each));
}

/** An address with a label is listed under that label, such as `eth0:1`. */
export const deviceOf = ({ name }: InterfaceAddress): string => name.replace(/:.*/, '');

/** Chooses an interface address for an agent that has neither a previous network nor a route to a join address. */
export function interfaceAddress(facts: EnvironmentFacts, family: 4 | 6): InterfaceChoice {
  const chosen = family === 4 ? addressBesidePublicRoute(facts) : undefined;
  return chosen === undefined ? routedAddress(facts, family) : choiceOf(chosen, 'the default route is public');
}

/**
 * Chooses among several private IPv4 addresses if the default route is public, and therefore does not lead to the
 * cluster. Among equal candidates, the first is chosen, because the system lists network cards before later tunnels.
 */
function addressBesidePublicRoute(facts: EnvironmentFacts): InterfaceAddress | undefined {
  const all = externalAddresses(facts, 4);
  const candidates = all.filter(({ address }) => isPrivate(address));
  const isOnDefault = (each: InterfaceAddress): boolean => deviceOf(each) === facts.defaultInterface;
  const onDefault = all.filter(isOnDefault);
  const source = onDefault.find(({ address }) => address === facts.outboundAddress) ?? onDefault[0];
  if (source === undefined || isPrivate(source.address) || candidates.length < 2) return undefined;
  // The shared address space usually belongs to an administrator's VPN, such as Tailscale. A private address on the
  // public interface may be a provider's anchor address, which other hosts cannot reach.
  const unshared = candidates.filter(({ address }) => !inNetwork(address, '100.64.0.0/10'));
  return unshared.find((each) => !isOnDefault(each)) ?? unshared[0] ?? candidates[0];
}

/**
 * Chooses the only suitable address, or that of the default route. Container bridges are considered only if there is no
 * other address in either IP family, so the result does not change when bridges are created or removed. Consul refuses
 * to choose among several private IPv4 addresses. Its error is returned only if there is no default route.
 */
export function routedAddress(facts: EnvironmentFacts, family: 4 | 6): InterfaceChoice {
  const hasExternal = externalAddresses(facts, 4).length > 0 || externalAddresses(facts, 6).length > 0;
  const all = withoutExpiring(hasExternal ? externalAddresses(facts, family) : usableAddresses(facts, family));
  const current = all.filter(({ state }) => state !== 'deprecated');
  const usable = current.length > 0 ? current : all;
  const preferred = usable.filter(({ address }) => (family === 4 ? isPrivateIpv4(address) : isPublicIpv6(address)));
  const kind = family === 4 ? 'private IPv4' : 'public IPv6';
  if (preferred.length === 1) return choiceOf(preferred[0]!, `the only ${kind} address`);
  const routed = [...preferred, ...usable].find(({ name }) => name === facts.defaultInterface);
  if (routed !== undefined) return choiceOf(routed, 'it has the default route');
  const outsideBridge = preferred.filter(({ address }) => !inNetwork(address, '172.17.0.0/16'));
  if (outsideBridge.length === 1)
    return choiceOf(outsideBridge[0]!, `the only ${kind} address outside the Docker bridge`);
  if (preferred.length === 0 && usable.length === 1) return choiceOf(usable[0]!, `the only IPv${family} address`);
  const outbound = [...preferred, ...usable].find(({ name }) => name === facts.outboundInterface);
  if (outbound !== undefined) return choiceOf(outbound, 'it has the default route');
  const error =
    usable.length === 0
      ? `No ${kind} address found. Configure one with 'bind' and/or 'advertise'`
      : `Multiple ${kind} addresses found (${usable.map(({ name, address }) => `${address} on ${name}`).join(', ')}). Please configure one with 'bind' and/or 'advertise'`;
  return { address: absent(error) };
}

/**
 * Chooses an interface address for the host's published ports. If `family` has no external address, the other IP family
 * is tried. The address of a container bridge is used only if neither family has an external address.
 */
export function hostInterfaceAddress(facts: EnvironmentFacts, family: 4 | 6): InterfaceChoice {
  const external = ([family, family === 4 ? 6 : 4] as const).find((each) => externalAddresses(facts, each).length > 0);
  if (external !== undefined) return interfaceAddress(facts, external);
  const bridge = facts.interfaces.find((each) => each.up && each.family === 4 && isContainerBridge(facts, each.name));
  return bridge === undefined ? interfaceAddress(facts, family) : choiceOf(bridge, 'a container bridge');
}
