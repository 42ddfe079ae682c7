import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

/**
 * Opens connections that stay open until the agent closes them or the test ends.
 * @param greeting The bytes that each connection sends first.
 */
export async function openConnections(port: number, count: number, greeting?: Uint8Array): Promise<readonly Socket[]> {
  const sockets: Socket[] = [];
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  while (sockets.length < count) {
    const socket = connect({ port, host: '127.0.0.1' }).on('error', () => undefined);
    sockets.push(socket.resume());
    await once(socket, 'connect');
    if (greeting !== undefined) socket.write(greeting);
  }
  return sockets;
}
