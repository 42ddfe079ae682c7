/** An unreliable packet socket, such as UDP. Packets may be lost, duplicated or reordered. */
import type { SocketAddress } from './stream.ts';

export interface DatagramSocket {
  /** The bound address. The port is never 0. */
  readonly local: SocketAddress;
  /** Sends one packet. It never blocks or throws; a packet that cannot be sent is dropped. */
  send(packet: Uint8Array, to: SocketAddress): void;
  close(): void;
}

export interface DatagramNetwork {
  /**
   * Binds a socket. Port 0 picks a free port.
   * @param onPacket receives every packet and may keep its bytes.
   * @throws Error if the address is in use or is not local.
   */
  bind(at: SocketAddress, onPacket: (packet: Uint8Array, from: SocketAddress) => void): Promise<DatagramSocket>;
}

/** Finds out what the host's packet filter does with outgoing datagrams. */
export interface LoopbackProbe {
  /** Sends a datagram of each size from a loopback address to itself. It never rejects. */
  send(address: string, sizes: readonly number[]): Promise<readonly ('sent' | 'dropped' | 'failed')[]>;
}
