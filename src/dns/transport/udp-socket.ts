/** One UDP socket, with a buffer for bursts and answers that go out without a detour. */
import { createSocket, type RemoteInfo } from 'node:dgram';
import { isIPv6 } from 'node:net';
import type { Logger } from '../../interfaces/index.ts';

/** Kernel buffer: bursts arrive while the event loop does something else. Linux cuts it to `net.core.rmem_max`. */
const receiveBufferBytes = 2 * 1024 * 1024;

/** Takes an answer back to who asked. */
export interface ReplySender {
  send(reply: Buffer, to: RemoteInfo): void;
}

export interface UdpSocket extends ReplySender {
  readonly port: number;
  close(): Promise<void>;
}

export type OnPacket = (packet: Buffer, from: RemoteInfo, via: ReplySender) => void;

/**
 * How sockets for single addresses stand beside the one for all. Sharing by port is for one user's sockets only, so
 * that no other user can put one before ours; Node.js can do it from 22.12 on, and on Linux.
 */
const sharing: { readonly reusePort?: boolean; readonly reuseAddr?: boolean } = canSharePort()
  ? { reusePort: true }
  : { reuseAddr: true };

function canSharePort(): boolean {
  const [major, minor] = process.versions.node.split('.').map(Number) as [number, number];
  return process.platform === 'linux' && (major > 23 || (major === 23 && minor >= 1) || (major === 22 && minor >= 12));
}

/**
 * Rejects when the address cannot be bound.
 * @param shared whether other sockets of ours may have the port at other addresses.
 */
export function openUdpSocket(
  host: string,
  port: number,
  { shared, logger, onPacket }: { readonly shared: boolean; readonly logger: Logger; readonly onPacket: OnPacket },
): Promise<UdpSocket> {
  const family = isIPv6(host) ? 6 : 4;
  const socket = createSocket({
    type: family === 6 ? 'udp6' : 'udp4',
    ipv6Only: family === 6,
    // Peers come as addresses; asking the resolver to confirm that costs a tick for every reply.
    lookup: (address, _options, callback) => callback(null, address, family),
    ...(shared ? sharing : {}),
  });
  let open = true;
  const opened: UdpSocket = {
    port,
    send(reply, to) {
      // Port 0 cannot be answered.
      if (open && to.port !== 0) socket.send(reply, to.port, to.address);
    },
    close: () =>
      new Promise((closed) => {
        open = false;
        socket.close(() => closed());
      }),
  };
  socket.on('message', (packet, from) => onPacket(packet, from, opened));
  return new Promise((resolve, reject) => {
    socket.once('error', (error) => {
      socket.close();
      reject(error);
    });
    socket.bind({ address: host, port }, () => {
      socket.removeAllListeners('error');
      // A reply that cannot be sent (no route, too long) is the client's loss only.
      socket.on('error', (error) => logger.warn('failed to respond', { error: error.message }));
      try {
        socket.setRecvBufferSize(receiveBufferBytes);
      } catch (error) {
        logger.debug('UDP receive buffer stays at its default', { error: String(error) });
      }
      resolve(Object.assign(opened, { port: socket.address().port }));
    });
  });
}
