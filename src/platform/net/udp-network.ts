/**
 * Implements {@link DatagramNetwork} over UDP. Gossip comes in bursts, so a large receive buffer is requested. Packets
 * that overflow it are lost, which the gossip protocol tolerates.
 */
import { createSocket, type RemoteInfo } from 'node:dgram';
import { isIPv4, isIPv6 } from 'node:net';
import type { DatagramNetwork, DatagramSocket, SocketAddress } from '../../base/interfaces/index.ts';
import { goSocketError, hostPort, portMax, unmappedAddress } from '../../base/lib/index.ts';

/** The requested receive buffer, in bytes. The kernel caps it at `net.core.rmem_max`. */
const receiveBufferBytes = 2 * 1024 * 1024;

const mappedPrefix = '::ffff:';

export class UdpNetwork implements DatagramNetwork {
  bind(at: SocketAddress, onPacket: (packet: Uint8Array, from: SocketAddress) => void): Promise<DatagramSocket> {
    const isV6 = isIPv6(at.address);
    const socket = createSocket({
      type: isV6 ? 'udp6' : 'udp4',
      // This lookup returns the address unchanged, because all addresses are IP literals. The default lookup would call
      // the resolver for every packet.
      lookup: (host, _options, callback) => callback(null, host, isV6 ? 6 : 4),
    });
    return new Promise((resolve, reject) => {
      socket.once('error', (error) => {
        socket.close();
        reject(new Error(`listen udp ${hostPort(at.address, at.port)}: ${goSocketError(error)}`, { cause: error }));
      });
      socket.bind({ address: at.address, port: at.port, exclusive: true }, () => {
        socket.removeAllListeners('error');
        // Later errors are ignored. After binding, only sends can fail, and a failed send is treated as a lost packet.
        socket.on('error', () => {});
        growReceiveBuffer(socket);
        socket.on('message', (packet: Buffer, from: RemoteInfo) =>
          onPacket(packet, { address: unmappedAddress(from.address), port: from.port }),
        );
        socket.unref();
        let isOpen = true;
        const { port } = socket.address();
        resolve({
          local: { address: at.address, port },
          send: (packet, to) => {
            if (!isOpen || to.port < 1 || to.port > portMax) return;
            const address = isV6 && isIPv4(to.address) ? mappedPrefix + to.address : to.address;
            socket.send(packet, to.port, address, () => {});
          },
          close: () => {
            if (!isOpen) return;
            isOpen = false;
            socket.removeAllListeners('message');
            socket.close();
          },
        });
      });
    });
  }
}

function growReceiveBuffer(socket: ReturnType<typeof createSocket>): void {
  for (let bytes = receiveBufferBytes; bytes > socket.getRecvBufferSize(); bytes /= 2) {
    try {
      socket.setRecvBufferSize(bytes);
      return;
    } catch {
      // The kernel rejected this size, so the loop tries half of it.
    }
  }
}
