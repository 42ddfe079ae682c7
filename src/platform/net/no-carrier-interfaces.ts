/**
 * Finds the addresses of interfaces that are up but have no carrier, such as `docker0` before the first container
 * starts. Node.js does not list them, so they are derived from the kernel's routes and local addresses.
 */
import { readFileSync } from 'node:fs';
import { addressesOnRoutes, parseRoutes } from '../../host/environment/index.ts';
import type { InterfaceAddress } from '../../base/model/index.ts';

/** Returns the content of `/proc/net/route`, or "" on a system other than Linux. */
export const readRouteTable = (): string => readNetFile('route');

/** Returns the addresses of the interfaces that have a direct route, except those in `listed`. */
export function interfacesOnRoutes(listed: readonly InterfaceAddress[] = []): readonly InterfaceAddress[] {
  return idleInterfaces(readRouteTable(), readNetFile('fib_trie'), listed);
}

/** Returns the content of a file in `/proc/net`, or "" on a system other than Linux. */
export function readNetFile(name: 'route' | 'fib_trie' | 'igmp' | 'if_inet6'): string {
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
  return addressesOnRoutes(parseRoutes(routes), trie).filter(
    ({ name, address }) => !known.has(name) && !known.has(address),
  );
}
