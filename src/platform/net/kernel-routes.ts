/** Asks the kernel about addresses with a UDP socket that sends nothing. Unlike `/proc/net/route`, it knows policy routing. */
import { createSocket, type Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';

/** The kernel needs a port to choose a route, but the choice rarely depends on it. */
const gossipPort = 8301;

/** Returns the local address from which packets to an IP address are sent, or undefined if there is no route. */
export function sourceAddressTo(destination: string): Promise<string | undefined> {
  return localAddressAfter(destination, 'connect', (socket) => socket.connect(gossipPort, destination));
}

/** Returns whether a socket can be bound to an IP address, which is also the case on an interface without a carrier. */
export async function isBindable(address: string): Promise<boolean> {
  return (await localAddressAfter(address, 'listening', (socket) => socket.bind(0, address))) !== undefined;
}

function localAddressAfter(
  address: string,
  event: 'connect' | 'listening',
  start: (socket: Socket) => void,
): Promise<string | undefined> {
  const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
  return new Promise<string | undefined>((resolve) => {
    socket.once(event, () => resolve(socket.address().address)).on('error', () => resolve(undefined));
    start(socket);
  }).finally(() => socket.close());
}
