/** Finds out whether an address is within a number of hops, as `traceroute` does. It needs no privileges. */
import { createSocket } from 'node:dgram';
import { isIPv6 } from 'node:net';

/** The port of the discard protocol. Nothing listens on it, and neither Docker nor the kernel assigns it. */
const closedPort = 9;

/**
 * Sends an empty datagram, and returns whether the destination refuses it in time. A router that drops it for its hop
 * limit causes no error on the socket. It never rejects.
 */
export function respondsWithinHops(address: string, hops: number, timeoutMs: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
  const timer = setTimeout(() => resolve(false), timeoutMs);
  socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code === 'ECONNREFUSED'));
  socket.on('connect', () => {
    socket.setTTL(hops);
    socket.send('');
  });
  socket.connect(closedPort, address);
  return promise.finally(() => {
    clearTimeout(timer);
    socket.close();
  });
}
