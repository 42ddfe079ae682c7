/** Translates names, container ports and hosts into elements of the table's sets. */
import type { ContainerPort, SocketAddress } from '../../../base/interfaces/index.ts';
import { invariant } from '../../../base/lib/index.ts';
import { hostNetwork, isInterfaceName } from '../../../base/model/index.ts';
import type { Routes, Target } from './routes.ts';
import type { SetName } from './ruleset.ts';
import { slotsOf } from './slots.ts';

export interface Element {
  readonly set: SetName;
  readonly key: string;
  /** The value in a map. */
  readonly value?: string;
}

/** Returns the number of the target whose address and port have this key in the map `numbers`. */
export type NumberOf = (key: string) => number;

export const keyOf = ({ address, port }: SocketAddress): string => `${address} . ${port}`;

function targetElements(target: SocketAddress, numberOf: NumberOf): readonly Element[] {
  const key = keyOf(target);
  const number = String(numberOf(key));
  return [
    { set: 'targets', key: number, value: key },
    { set: 'numbers', key, value: number },
  ];
}

export function nameElements(address: string, routes: Routes, numberOf: NumberOf): readonly Element[] {
  const { byPort, anyPort, rings, owners } = routes;
  const number = (target: Target): string => String(numberOf(keyOf(target)));
  const slotElements = (set: SetName, prefix: string, targets: readonly Target[]): readonly Element[] =>
    slotsOf(targets.map(({ weight }) => weight))
      .flatMap((count, at) => Array<string>(count).fill(number(targets[at]!)))
      .map((value, slot) => ({ set, key: `${prefix} . ${slot}`, value }));
  const ringElements = (ring: readonly Target[]): readonly Element[] =>
    ring.flatMap((target, at) => {
      const key = `${address} . ${number(target)}`;
      return [
        { set: 'successors', key, value: number(ring[(at + 1) % ring.length]!) },
        { set: 'replicated', key },
      ];
    });
  return [
    { set: 'names', key: address },
    ...[anyPort, ...byPort.values()].flat().flatMap((target) => targetElements(target, numberOf)),
    ...slotElements('any_port', address, anyPort),
    ...[...byPort].flatMap(([port, targets]): readonly Element[] => [
      { set: 'ports', key: `${address} . ${port}` },
      ...slotElements('by_port', `${address} . ${port}`, targets),
    ]),
    ...rings.filter((ring) => ring.length > 1).flatMap(ringElements),
    ...owners.map((owner): Element => ({ set: 'name_owners', key: `${address} . ${owner}` })),
    ...privateRouteElements(address, routes),
  ];
}

/** A caller without a tag may still use a route that has an ordinary target. */
function privateRouteElements(address: string, { byPort, anyPort }: Routes): readonly Element[] {
  const isPrivate = ({ privateTo }: Target): boolean => privateTo !== undefined;
  const routeElements = (set: SetName, key: string, targets: readonly Target[]): readonly Element[] => [
    ...(targets.length > 0 && targets.every(isPrivate) ? [{ set, key }] : []),
    ...targets.filter(isPrivate).map((target): Element => ({ set: 'tagged_targets', key: keyOf(target) })),
  ];
  return [
    ...routeElements('private_names', address, anyPort),
    ...[...byPort].flatMap(([port, targets]) => routeElements('private_ports', `${address} . ${port}`, targets)),
  ];
}

/**
 * Makes a port's cluster port, if it has one, lead to its container.
 * @param isDirect whether connections pass Docker's filter on their way to the container. Other hosts can reach a
 * published port in any case. Any other port is refused otherwise, so that no call hangs.
 * @param tagsOf returns the tags that prove a caller's membership of a network.
 */
export function portElements(
  port: ContainerPort,
  isDirect: boolean,
  numberOf: NumberOf,
  tagsOf: (network: string) => readonly number[],
): readonly Element[] {
  const { clusterPort, publishedOn, hardwareAddress, privateTo } = port;
  if (!isDirect && (clusterPort === undefined || publishedOn === undefined)) return [];
  const number = String(numberOf(keyOf(port)));
  const elements = [...targetElements(port, numberOf)];
  if (isDirect) elements.push({ set: 'local_targets', key: number });
  if (privateTo !== undefined) elements.push(...guardElements(port, [hostNetwork, ...privateTo].flatMap(tagsOf)));
  if (clusterPort === undefined) return elements;
  return [
    ...elements,
    {
      set: privateTo === undefined ? 'cluster_ports' : 'private_cluster_ports',
      key: String(clusterPort),
      value: number,
    },
    { set: 'port_owners', key: `${number} . ${hardwareAddress}` },
  ];
}

/** They have the same owner as the translation to the port, so that the kernel never has that without them. */
function guardElements(port: ContainerPort, tags: readonly number[]): readonly Element[] {
  return [
    { set: 'private_targets', key: keyOf(port) },
    ...(port.isOnInternalNetwork === true ? [{ set: 'internal_targets', key: port.address } as const] : []),
    ...tags.map(String).flatMap((tag): readonly Element[] => [
      { set: 'tags', key: tag, value: tag },
      { set: 'admitted', key: `${keyOf(port)} . ${tag}` },
    ]),
  ];
}

/** Gives the mark to the connections to local containers, and to their ICMP errors. */
export const markElements: readonly Element[] = ['tcp', 'icmp'].map((key) => ({ set: 'marked', key }));

export function interfaceElement(name: string): Element {
  invariant(isInterfaceName(name), 'an interface name was not validated');
  return { set: 'containers', key: `"${name}"` };
}

export function memberElements(addresses: readonly string[]): readonly Element[] {
  return addresses.map((key) => ({ set: 'members', key }));
}
