import { createServer, type Socket } from 'node:net';
import { failed, healthy, type Setup, type Target } from '../support/expectations.ts';
import { addresses } from './addresses.ts';

const onConnection =
  (handle: (socket: Socket) => void): Setup =>
  async ({ host }) => ({ TCP: `127.0.0.1:${await host.listen(createServer(handle))}` });

export const tcpTargets: readonly Target[] = [
  ...addresses('TCP'),
  healthy(
    'a server that sends a greeting',
    onConnection((socket) => socket.write('220 ready\r\n')),
  ),
  healthy(
    'a server that closes the connection',
    onConnection((socket) => socket.end()),
  ),
  failed('an address without a port', () => ({ TCP: '127.0.0.1' })),
];
