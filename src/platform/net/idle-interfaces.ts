/**
 * Addresses of interfaces that are up with nobody on them, which Node does not list: `docker0` before the first
 * container starts. The kernel's own tables have them: a route to each interface's network, and the host's addresses.
 */
import type { InterfaceAddress } from '../../model/index.ts';

const isUp = 1;
/** An address of the host in `/proc/net/fib_trie`, with the line below it. */
const local = /\|-- (\d+\.\d+\.\d+\.\d+)\n\s*\/32 host LOCAL/g;

/**
 * @param routes text of `/proc/net/route`
 * @param trie text of `/proc/net/fib_trie`
 * @param listed what Node lists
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
      const bits = kernelNumber(mask);
      return addresses
        .filter((address) => !known.has(address) && (numberOf(address) & bits) >>> 0 === kernelNumber(network))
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

/** The kernel writes addresses as the processor holds them, lowest byte first. */
const kernelNumber = (hex: string): number => Buffer.from(hex, 'hex').readUInt32LE();
const numberOf = (address: string): number => Buffer.from(address.split('.').map(Number)).readUInt32BE();
