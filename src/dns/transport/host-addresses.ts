/** Discovers the host's addresses that DNS clients can send queries to. */
import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { isLoopback } from '../../base/lib/index.ts';

/**
 * Link-local addresses, which exist on every interface, get no socket of their own. The wildcard socket already
 * responds from the correct link-local address.
 */
const linkLocalPrefix = 'fe80:';

export function isLinkLocal(address: string): boolean {
  return address.startsWith(linkLocalPrefix);
}

/** Returns the addresses of all interfaces that are up, except link-local ones, or null if they are unavailable. */
export function interfaceAddresses(family: 4 | 6): ReadonlySet<string> | null {
  try {
    const addresses = Object.values(networkInterfaces()).flatMap((found = []) => found);
    const usable = addresses.filter(({ family: of, address }) => of === `IPv${family}` && !isLinkLocal(address));
    return new Set(usable.map(({ address }) => address));
  } catch {
    return null;
  }
}

/**
 * Finds the local UDP sockets that are connected to `port` on a loopback address. The result maps the source port of
 * each socket to that destination address. Unconnected sockets are not included. The result is empty if /proc/net/udp
 * cannot be read.
 */
export async function connectedLoopback(port: number): Promise<ReadonlyMap<number, string>> {
  let table: string;
  try {
    table = await readFile('/proc/net/udp', 'utf8');
  } catch {
    return new Map();
  }
  return parseConnectedLoopback(table, port);
}

/** Parses /proc/net/udp. Its columns are `sl local_address rem_address …`, with hex addresses in host byte order. */
export function parseConnectedLoopback(table: string, port: number): ReadonlyMap<number, string> {
  const found = new Map<number, string>();
  for (const [, from, word, to] of table.matchAll(/^ *\d+: [\dA-F]{8}:([\dA-F]{4}) ([\dA-F]{8}):([\dA-F]{4}) /gm)) {
    if (Number.parseInt(to!, 16) !== port) continue;
    const address = new Uint8Array(Uint32Array.of(Number.parseInt(word!, 16)).buffer).join('.');
    if (isLoopback(address)) found.set(Number.parseInt(from!, 16), address);
  }
  return found;
}
