/** The address of the interface this process itself is reached by. */
import type { InterfaceAddress } from '../../model/index.ts';
import type { EnvironmentFacts, Finding } from '../environment-facts.ts';
import { isContainerBridge } from './container-bridges.ts';
import { inNetwork, isPrivateIpv4, isPublicIpv6, whyNotAdvertisable } from './ip.ts';

export interface OwnAddress {
  readonly source: string;
  readonly finding: Finding<string>;
  readonly why: string;
  readonly error: string;
}

/** In an overlay the default route leads through the gateway bridge, whose address nobody else can reach. */
export function overlayAddress(facts: EnvironmentFacts): OwnAddress | undefined {
  const networks = facts.docker.state === 'found' ? (facts.docker.value.container?.networks ?? []) : [];
  const overlay = networks.find(({ name, address }) => name !== 'ingress' && address !== '');
  if (overlay === undefined) return undefined;
  const source = `network ${overlay.name}`;
  return { source, finding: { state: 'found', value: overlay.address }, why: 'address in the overlay', error: '' };
}

/** The addresses at which other hosts may reach this one: not loopback, link-local or on a container bridge. */
export function externalAddresses(facts: EnvironmentFacts, family: 4 | 6): readonly InterfaceAddress[] {
  return usableAddresses(facts, family).filter(({ name }) => !isContainerBridge(facts, name));
}

function usableAddresses(facts: EnvironmentFacts, family: 4 | 6): readonly InterfaceAddress[] {
  return facts.interfaces.filter(
    (each) => each.up && !each.loopback && each.family === family && whyNotAdvertisable(each.address) === undefined,
  );
}

/**
 * Chooses among the addresses of the interfaces. Container bridges count only when there is nothing else, so the result
 * does not change when they come and go. Consul refuses to choose among several private IPv4 addresses. Here the default
 * route decides, and Consul's error is returned only when there is none.
 */
export function interfaceAddress(facts: EnvironmentFacts, family: 4 | 6): OwnAddress {
  const external = externalAddresses(facts, family);
  const usable = external.length > 0 ? external : usableAddresses(facts, family);
  const wanted = usable.filter(({ address }) => (family === 4 ? isPrivateIpv4(address) : isPublicIpv6(address)));
  const kind = family === 4 ? 'private IPv4' : 'public IPv6';
  const take = ({ name, address }: InterfaceAddress, why: string) => ({
    source: `interface ${name}`,
    finding: { state: 'found', value: address } as const,
    why,
    error: '',
  });
  if (wanted.length === 1) return take(wanted[0]!, `the only ${kind} address`);
  const routed = [...wanted, ...usable].find(({ name }) => name === facts.defaultInterface);
  if (routed !== undefined) return take(routed, 'it has the default route');
  const outward = wanted.filter(({ address }) => !inNetwork(address, '172.17.0.0/16'));
  if (outward.length === 1) return take(outward[0]!, `the only ${kind} address outside the Docker bridge`);
  if (wanted.length === 0 && usable.length === 1) return take(usable[0]!, `the only IPv${family} address`);
  const error =
    usable.length === 0
      ? `No ${kind} address found. Configure one with 'bind' and/or 'advertise'`
      : `Multiple ${kind} addresses found (${usable.map(({ name, address }) => `${address} on ${name}`).join(', ')}). Please configure one with 'bind' and/or 'advertise'`;
  return { source: 'interface', finding: { state: 'absent', why: error }, why: '', error };
}
