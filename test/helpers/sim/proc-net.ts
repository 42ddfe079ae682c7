/** Writes the files of `/proc/net` for a simulated host. */
import { parseCidr } from '../../../src/base/lib/index.ts';

const hex = (value: number): string =>
  Buffer.from(Uint32Array.of(value).buffer).reverse().readUInt32LE().toString(16).padStart(8, '0').toUpperCase();

/** Formats the host's addresses like `/proc/net/fib_trie`. */
export const addressTrie = (addresses: readonly string[]): string =>
  addresses.map((address) => `|-- ${address}\n  /32 host LOCAL\n`).join('');

/** Formats pairs of a device and a network like `/proc/net/route`. A network that ends in /0 has a gateway. */
export function routeTable(routes: readonly (readonly [string, string])[]): string {
  return routes
    .map(([device, text]) => {
      const { network, prefixLength } = parseCidr(text)!;
      const [gateway, mask] = prefixLength === 0 ? [1, 0] : [0, -1 << (32 - prefixLength)];
      return `${device}\t${hex(Number(network.value))}\t${hex(gateway)}\t0001\t0\t0\t0\t${hex(mask)}`;
    })
    .join('\n');
}
