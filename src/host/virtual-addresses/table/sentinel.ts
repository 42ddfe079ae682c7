/**
 * Tests the table without starting a program. Two of its rules drop datagrams of a certain size from one loopback address,
 * and the kernel tells the sender so. The address changes with each write, so a restored copy of the table drops nothing.
 */
import type { LoopbackProbe } from '../../../base/interfaces/index.ts';

/** The size of each datagram's payload, in bytes. No rule drops the first, which tells the table from another firewall. */
export const sentinelBytes = { control: 0, intact: 1, quiet: 2 } as const;

/** With `quiet`, the table is intact and has seen no call lately. With `unknown`, only nft can tell. */
export type TableState = 'quiet' | 'intact' | 'unknown';

/** Returns an address from 127.128.0.0 to 127.191.255.255, where programs rarely bind a socket. */
export const sentinelAddressOf = (marker: number): string =>
  `127.${128 + ((marker >>> 16) % 64)}.${(marker >>> 8) % 256}.${marker % 256}`;

export async function readSentinel(probe: LoopbackProbe, marker: number): Promise<TableState> {
  const { control, intact, quiet } = sentinelBytes;
  const [ofControl, ofIntact, ofQuiet] = await probe.send(sentinelAddressOf(marker), [control, intact, quiet]);
  if (ofControl !== 'sent' || ofIntact !== 'dropped') return 'unknown';
  return ofQuiet === 'dropped' ? 'quiet' : 'intact';
}
