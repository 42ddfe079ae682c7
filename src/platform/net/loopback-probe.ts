/** Implements {@link LoopbackProbe} over UDP. Linux reports a datagram that its output hook drops with EPERM. */
import { createSocket, type Socket } from 'node:dgram';
import type { LoopbackProbe } from '../../base/interfaces/index.ts';

export class UdpLoopbackProbe implements LoopbackProbe {
  /** The socket stays open, so that all probes of an address share one entry of the connection tracking. */
  #bound: { readonly address: string; readonly socket: Socket } | undefined;

  async send(address: string, sizes: readonly number[]): ReturnType<LoopbackProbe['send']> {
    if (this.#bound?.address !== address) {
      this.#bound?.socket.close();
      this.#bound = undefined;
      const socket = await bind(address);
      if (socket === undefined) return sizes.map(() => 'failed');
      this.#bound = { address, socket };
    }
    const { socket } = this.#bound;
    const { port } = socket.address();
    const sendOne = (size: number): Promise<'sent' | 'dropped' | 'failed'> =>
      new Promise((resolve) => {
        socket.send(new Uint8Array(size), port, address, (error: NodeJS.ErrnoException | null) => {
          resolve(error === null ? 'sent' : error.code === 'EPERM' ? 'dropped' : 'failed');
        });
      });
    return await Promise.all(sizes.map(sendOne));
  }
}

function bind(address: string): Promise<Socket | undefined> {
  const socket = createSocket('udp4').unref();
  return new Promise((resolve) => {
    const onFailure = (): void => {
      socket.close();
      resolve(undefined);
    };
    socket.once('error', onFailure).bind({ address, port: 0, exclusive: true }, () => {
      resolve(socket.off('error', onFailure).on('error', () => undefined));
    });
  });
}
