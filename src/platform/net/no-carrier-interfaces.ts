/**
 * Finds the addresses of interfaces that are up but have no carrier, such as `docker0` before the first container
 * starts. Node.js does not list them, so they are derived from the kernel's routes and local addresses.
 */
import { readFileSync } from 'node:fs';
import type { InterfaceAddress } from '../../model/index.ts';

const isUp = 1;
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
export function readInterfaceIndexes(): readonly number[] {
  return [...readNetFile('igmp').matchAll(/^\d+/gm)].map(([index]) => Number(index));
}

function readNetFile(name: string): string {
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
  return routes
    .split('\n')
    .slice(1)
    .map((line) => line.trim().split(/\s+/))
    .filter(([name = '', , gateway, flags = '0']) => {
      return !known.has(name) && gateway === '00000000' && (Number.parseInt(flags, 16) & isUp) !== 0;
    })
    .flatMap(([name = '', network = '', , , , , , mask = '']) => {
      const bits = parseRouteAddress(mask);
      return addresses
        .filter((address) => !known.has(address) && (ipv4ToNumber(address) & bits) >>> 0 === parseRouteAddress(network))
        .map((address) => ({
          name,
          address,
          prefixLength: bits.toString(2).replaceAll('0', '').length,
          family: 4 as const,
          up: true,
          loopback: false,
        }));
    });
}

/** Parses a hex address from `/proc/net/route`. The kernel prints it in host byte order, which is little-endian. */
const parseRouteAddress = (hex: string): number => Buffer.from(hex, 'hex').readUInt32LE();
const ipv4ToNumber = (address: string): number => Buffer.from(address.split('.').map(Number)).readUInt32BE();
