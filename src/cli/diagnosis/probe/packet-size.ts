/**
 * Finds a path that loses large packets without telling the sender, as a tunnel with a wrong MTU does. A connection over
 * such a path opens, and hangs at its first large message. Like `tracepath`, the test sends datagrams to an unused UDP
 * port, which the host's kernel refuses, so no program receives them.
 */
import type { ProbeSystem } from './system.ts';

/** The first port of traceroute, which is reserved for such tests. */
const unusedPort = 33_434;
/** The payload that fills a packet of 1,500 bytes. A sender with a smaller MTU splits it into its largest packets. */
const largeBytes = 1472;
/** The first large datagram may only teach the sender the path's MTU, and another may be lost by chance. */
const attempts = 3;

/**
 * A large datagram counts as lost only if a small one that follows it is refused. Otherwise, a firewall or the kernel's
 * rate limit for refusals may be the cause, and nothing is known about the path.
 */
export async function losesLargePackets(system: ProbeSystem, host: string): Promise<boolean> {
  const isRefused = (bytes: number): Promise<boolean> => system.isDatagramRefused({ host, port: unusedPort }, bytes);
  for (let attempt = 0; attempt < attempts; attempt++) {
    const [large, small] = await Promise.all([isRefused(largeBytes), isRefused(1)]);
    if (large || !small) return false;
  }
  return true;
}
