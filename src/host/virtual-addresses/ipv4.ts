/** Validates the addresses and ports that are written to the table. */
import { type Cidr, cidrContains, formatIp, parseIp, portMax } from '../../base/lib/index.ts';

/** A route with a shorter prefix replaces the default route, as those of a VPN do. It names no real network. */
export const networkPrefixMin = 8;

/** Returns the canonical form of an IPv4 address, or undefined for any other text. */
export function ipv4Of(text: string): string | undefined {
  const ip = parseIp(text);
  return ip?.family === 4 ? formatIp(ip) : undefined;
}

export const isPort = (port: number): boolean => Number.isInteger(port) && port >= 1 && port <= portMax;

export const addressText = (value: bigint): string => formatIp({ family: 4, value });
export const cidrText = ({ network, prefixLength }: Cidr): string => `${formatIp(network)}/${prefixLength}`;

/** Returns the networks that are not part of another one. */
export function outermost(networks: readonly Cidr[]): readonly string[] {
  const isInside = (inner: Cidr): boolean =>
    networks.some((outer) => outer.prefixLength < inner.prefixLength && cidrContains(outer, inner.network));
  return [...new Set(networks.filter((network) => !isInside(network)).map(cidrText))];
}
