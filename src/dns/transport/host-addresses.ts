/** Which addresses this host has, as far as DNS clients ask them. */
import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';

/** Addresses of one link: a socket for all of them answers from the right one, and there is one for each interface. */
const linkLocalPrefix = 'fe80:';
/** All of 127.0.0.0/8 is this host, but interfaces show its first address alone. */
const loopbackPrefix = '127.';

export function isLinkLocal(address: string): boolean {
  return address.startsWith(linkLocalPrefix);
}

export function isLoopback(address: string): boolean {
  return address.startsWith(loopbackPrefix);
}

/** Addresses of all interfaces that are up, without those of a link; null when the system does not tell them. */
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
 * Loopback addresses that programs of this host have asked at `port` and wait for, by the port they ask from; none
 * where the kernel has no such table, and none of programs that do not connect their socket.
 */
export async function askedLoopback(port: number): Promise<ReadonlyMap<number, string>> {
  let table: string;
  try {
    table = await readFile('/proc/net/udp', 'utf8');
  } catch {
    return new Map();
  }
  return readAskedLoopback(table, port);
}

/** The same from the table's text: `sl local_address rem_address …`, addresses as hexadecimal words of the machine. */
export function readAskedLoopback(table: string, port: number): ReadonlyMap<number, string> {
  const found = new Map<number, string>();
  for (const [, from, word, to] of table.matchAll(/^ *\d+: [\dA-F]{8}:([\dA-F]{4}) ([\dA-F]{8}):([\dA-F]{4}) /gm)) {
    if (Number.parseInt(to!, 16) !== port) continue;
    const address = new Uint8Array(Uint32Array.of(Number.parseInt(word!, 16)).buffer).join('.');
    if (isLoopback(address)) found.set(Number.parseInt(from!, 16), address);
  }
  return found;
}
