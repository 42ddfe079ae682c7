/** Parses the kernel's main routing tables, `/proc/net/route` and `/proc/net/ipv6_route`. */
import { type Cidr, cidrContains, parseIp } from '../../base/lib/index.ts';
import type { InterfaceAddress } from '../../base/model/index.ts';

export interface Route {
  readonly device: string;
  readonly destination: Cidr;
  /** Whether the route has no gateway. */
  readonly isDirect: boolean;
  readonly metric: number;
}

const upFlag = 1;

/** Returns the routes of `/proc/net/route` that are up. The file prints addresses as little-endian hex. */
export function parseRoutes(text: string): readonly Route[] {
  const numberOf = (hex: string): number => Buffer.from(hex, 'hex').readUInt32LE();
  return rowsOf(text)
    .filter(([, , , flags = '', , , , mask = '']) => /^[0-9A-F]{8}$/.test(mask) && Number.parseInt(flags, 16) & upFlag)
    .map(([device = '', network = '', gateway = '', , , , metric = '', mask = '']) => ({
      device,
      destination: {
        network: { family: 4, value: BigInt(numberOf(network)) },
        prefixLength: Math.clz32(~numberOf(mask)),
      },
      isDirect: Number.parseInt(gateway, 16) === 0,
      metric: Number(metric),
    }));
}

/** Returns the host's addresses on its direct routes. @param trie the content of `/proc/net/fib_trie`. */
export function addressesOnRoutes(routes: readonly Route[], trie: string): readonly InterfaceAddress[] {
  const texts = new Set([...trie.matchAll(/\|-- ([\d.]+)\n\s*\/32 host LOCAL/g)].map(([, address]) => address!));
  const addresses = [...texts].map((address) => ({ address, ip: parseIp(address)! }));
  return routes.flatMap(({ device: name, destination, isDirect }) =>
    addresses
      .filter(({ ip }) => isDirect && cidrContains(destination, ip))
      .map(({ address }) => ({
        name,
        address,
        prefixLength: destination.prefixLength,
        family: 4,
        up: true,
        loopback: false,
      })),
  );
}

/** Returns the interface of the default route with the lowest metric in `/proc/net/route`, or null if there is none. */
export function defaultRouteInterface(text: string): string | null {
  return preferredDevice(parseRoutes(text).filter(({ destination }) => destination.prefixLength === 0));
}

/** Returns the interface of the default route with the lowest metric in `/proc/net/ipv6_route`, or null. */
export function defaultIpv6RouteInterface(text: string): string | null {
  return preferredDevice(
    rowsOf(text)
      // A default route has the prefix length 0. The kernel lists unreachable routes on the loopback interface.
      .filter((fields) => fields[1] === '00' && fields[9] !== 'lo')
      .map((fields) => ({ device: fields[9] ?? '', metric: Number.parseInt(fields[5] ?? '', 16) })),
  );
}

function preferredDevice(routes: readonly Pick<Route, 'device' | 'metric'>[]): string | null {
  return routes.toSorted((a, b) => a.metric - b.metric)[0]?.device ?? null;
}

const rowsOf = (text: string): readonly (readonly string[])[] =>
  text.split('\n').map((line) => line.trim().split(/\s+/));
