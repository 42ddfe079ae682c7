/**
 * Finds the addresses of interfaces that are up but have no carrier, such as `docker0` before the first container
 * starts. Node.js does not list them, so they are derived from the kernel's routes and local addresses.
 */
import { readFileSync } from 'node:fs';
import { parseRoutes } from '../../environment/index.ts';
import { cidrContains, parseIp } from '../../lib/index.ts';
import type { InterfaceAddress } from '../../model/index.ts';

/**
 * Matches a local address of the host in `/proc/net/fib_trie`. Such an address is followed by a `/32 host LOCAL` line.
 */
const local = /\|-- (\d+\.\d+\.\d+\.\d+)\n\s*\/32 host LOCAL/g;

/** Returns the content of `/proc/net/route`, or "" on a system other than Linux. */
export const readRouteTable = (): string => readNetFile('route');

/** Returns the addresses of the interfaces that have a direct route, except those in `listed`. */
export function interfacesOnRoutes(listed: readonly InterfaceAddress[] = []): readonly InterfaceAddress[] {
  return idleInterfaces(readRouteTable(), readNetFile('fib_trie'), listed);
}

/** Returns the indexes of the interfaces that are up. Unlike `/sys`, this file follows the network namespace. */
export function interfaceIndexesOf(igmp: string): readonly number[] {
  return [...igmp.matchAll(/^\d+/gm)].map(([index]) => Number(index));
}

/** Returns the content of a file in `/proc/net`, or "" on a system other than Linux. */
export function readNetFile(name: 'route' | 'fib_trie' | 'igmp'): string {
  try {
    return readFileSync(`/proc/net/${name}`, 'utf8');
  } catch {
    return '';
  }
}

/**
 * @param routes the content of `/proc/net/route`.
 * @param trie the content of `/proc/net/fib_trie`.
 * @param listed the interfaces that Node.js lists.
 */
export function idleInterfaces(
  routes: string,
  trie: string,
  listed: readonly InterfaceAddress[],
): readonly InterfaceAddress[] {
  const known = new Set(listed.flatMap(({ name, address }) => [name, address]));
  const addresses = [...new Set([...trie.matchAll(local)].map(([, address]) => address!))];
  return parseRoutes(routes)
    .filter(({ device, isDirect }) => isDirect && !known.has(device))
    .flatMap(({ device: name, destination }) =>
      addresses
        .filter((address) => !known.has(address) && cidrContains(destination, parseIp(address)!))
        .map((address) => ({
          name,
          address,
          prefixLength: destination.prefixLength,
          family: 4,
          up: true,
          loopback: false,
        })),
    );
}
