/**
 * Finds a path that loses large packets without telling the sender, as a tunnel with a wrong MTU does. A connection over
 * such a path opens, and hangs at its first large message. Like `tracepath`, the test sends datagrams to an unused UDP
 * port, which the host's kernel refuses, so no program receives them.
 */
import { createSocket } from 'node:dgram';

/** The first port of traceroute, which is reserved for such tests. */
const unusedPort = 33_434;
/** The payload that fills a packet of 1,500 bytes. A sender with a smaller MTU splits it into its largest packets. */
const largeBytes = 1472;
/** The wait for a refusal, in ms. It is longer than a round trip between continents. */
const waitMs = 600;
/** The first large datagram may only teach the sender the path's MTU, and another may be lost by chance. */
const attempts = 3;

/**
 * A large datagram counts as lost only if a small one that follows it is refused. Otherwise, a firewall or the kernel's
 * rate limit for refusals may be the cause, and nothing is known about the path.
 */
export async function losesLargePackets(host: string): Promise<boolean> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    const [large, small] = await Promise.all([isRefused(host, largeBytes), isRefused(host, 1)]);
    if (large || !small) return false;
  }
  return true;
}

function isRefused(host: string, bytes: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    const finish = (result: boolean): void => {
      clearTimeout(timer);
      socket.close();
      resolve(result);
    };
    const timer = setTimeout(finish, waitMs, false);
    socket.on('error', ({ code }: NodeJS.ErrnoException) => finish(code === 'ECONNREFUSED'));
    // Only a connected socket learns of the refusal.
    socket.on('connect', () => socket.send(Buffer.alloc(bytes)));
    socket.connect(unusedPort, host);
  });
}
