/** Chooses the networks whose packets must fail, instead of taking another route, when their own route is missing. */
import type { HostSnapshot } from '../../host-model/index.ts';
import { type Cidr, cidrContains, type IpNumber } from '../../../base/lib/index.ts';
import { cidrText, networkPrefixMin } from '../ipv4.ts';

export type Route = Pick<HostSnapshot['routes'][number], 'device' | 'destination'>;

export interface ProtectedNetwork {
  readonly network: Cidr;
  /** The network's packets do not use a route whose prefix is this long or shorter. */
  readonly suppressedLength: number;
}

export interface RoutingFacts {
  readonly range: Cidr;
  /** The main routing table. */
  readonly routes: HostSnapshot['routes'];
  readonly bridges: readonly string[];
  /** The routes that the kernel chooses for the peers, from any table. A peer without a route adds none. */
  readonly chosen: readonly Route[];
}

/** This length suppresses the default route and those with which a VPN replaces it. */
export const defaultSuppressedLength = networkPrefixMin - 1;

const covers = (outer: Cidr, inner: Cidr): boolean =>
  outer.prefixLength <= inner.prefixLength && cidrContains(outer, inner.network);

/**
 * Returns the networks of the peers that have an interface of their own. The interface of the default route is left
 * out, because a host that moves to another LAN may reach the previous one through its new gateway.
 */
export function dedicatedNetworks({ range, routes, bridges, chosen }: RoutingFacts): readonly ProtectedNetwork[] {
  const [defaultRoute] = routes
    .filter(({ destination }) => destination.prefixLength === 0)
    .toSorted((a, b) => a.metric - b.metric);
  if (defaultRoute === undefined) return [];
  const dedicated = chosen
    .filter(({ device }) => device !== defaultRoute.device && !bridges.includes(device))
    .filter(({ destination }) => destination.prefixLength >= networkPrefixMin && !covers(range, destination));
  const networks = dedicated.map(({ device, destination: network }): ProtectedNetwork => {
    // Only the routes of other interfaces are suppressed, so that the interface itself may get a wider one.
    const widerLengths = routes
      .filter((other) => other.device !== device && covers(other.destination, network))
      .map(({ destination }) => destination.prefixLength)
      .filter((length) => length < network.prefixLength);
    return { network, suppressedLength: Math.max(defaultSuppressedLength, ...widerLengths) };
  });
  return [...new Map(networks.map((each) => [cidrText(each.network), each])).values()];
}

/** Returns whether one of the routes serves the whole network, which then needs no rules from an earlier time. */
export function isRouted({ network, suppressedLength }: ProtectedNetwork, chosen: readonly Route[]): boolean {
  return chosen.some(({ destination }) => destination.prefixLength > suppressedLength && covers(destination, network));
}

/** Returns whether the rules of the network keep packets from reaching one of the peers. */
export function blocksPeer(
  { network, suppressedLength }: ProtectedNetwork,
  peers: readonly IpNumber[],
  chosen: readonly Route[],
): boolean {
  const usable = chosen.filter(({ destination }) => destination.prefixLength > suppressedLength);
  return peers.some(
    (peer) => cidrContains(network, peer) && !usable.some(({ destination }) => cidrContains(destination, peer)),
  );
}

/** Returns the addresses that stand for the callers of `allowed_networks`: the first one of each known part. */
export function allowedCallers(allowed: readonly Cidr[], known: readonly Cidr[]): readonly IpNumber[] {
  const parts = known.filter((part) => allowed.some((network) => covers(network, part)));
  return [...allowed, ...parts].map(({ network }) => network);
}
