/**
 * Compares and parses member addresses. On the wire, an address is 4 or 16 bytes and is compared bytewise. The text
 * form is used only for sockets and display. It shows IPv4-mapped addresses as IPv4, which every host can dial.
 */
import { type Cidr, cidrContains, parseCidr, parseIp } from '../../../../base/lib/index.ts';
import { portMax } from '../../../../base/lib/index.ts';

/** Whether the bytes have the length of an IP address. */
export function isAddress(bytes: Uint8Array): boolean {
  return bytes.length === 4 || bytes.length === 16;
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

/**
 * Returns a predicate that accepts the addresses inside `networks`. An empty list accepts all addresses.
 * @throws Error if a network is not in CIDR notation.
 */
export function networkFilter(networks: readonly string[]): (address: string) => boolean {
  if (networks.length === 0) return () => true;
  const ranges = networks.map((text): Cidr => {
    const cidr = parseCidr(text);
    if (cidr === undefined)
      throw new Error(`allowed network ${JSON.stringify(text)} is not in CIDR notation, such as 10.0.0.0/8`);
    return cidr;
  });
  return (address) => {
    const ip = parseIp(address);
    return ip !== undefined && ranges.some((range) => cidrContains(range, ip));
  };
}

/** A parsed `join` argument. `name` is the expected node name, or empty if none was given. */
export interface JoinAddress {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/**
 * Parses `host`, `host:port`, `v6` or `[v6]:port`, each with an optional `name/` prefix.
 * @throws Error if the host or port is invalid.
 */
export function parseJoinAddress(text: string, defaultPort: number): JoinAddress {
  const slash = text.indexOf('/');
  const name = slash < 0 ? '' : text.slice(0, slash);
  const rest = slash < 0 ? text : text.slice(slash + 1);
  if (parseIp(rest) !== undefined) return { name, host: rest, port: defaultPort };
  const [, bracketed, plain, portText] = /^(?:\[([^\]]*)\]|([^:[\]]*))(?::(\d{1,5}))?$/.exec(rest) ?? [];
  const host = bracketed ?? plain ?? '';
  const port = portText === undefined ? defaultPort : Number(portText);
  if (host === '' || port < 1 || port > portMax) {
    throw new Error(`cannot join ${JSON.stringify(text)}: use host, host:port, [v6]:port or name/host:port`);
  }
  return { name, host, port };
}
