/** Servers on loopback that send arbitrary bytes, for tests of checks and watch handlers. They end with the test. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { freePort } from './free-ports.mjs';

/** The size of each write of an endless response, in bytes. */
const writeBytes = 64 * 1024;

/** Returns the port. */
export async function listenUntilTestEnds(server: Server): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => sockets.add(socket.on('error', () => undefined)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** Returns a port without a listener. The kernel could assign an ephemeral port to another socket at any time. */
export const closedPort = freePort;

/** Starts a server that calls `respond` when a connection's first bytes arrive. */
export function serveBytes(respond: (socket: Socket, request: string) => void): Promise<number> {
  return listenUntilTestEnds(createServer((socket) => socket.once('data', (data) => respond(socket, String(data)))));
}

/** Returns a response that repeats `unit` after `start` until the client closes the connection. Both are in Latin-1. */
export function endless(start: string, unit: string, bytesPerWrite = writeBytes): (socket: Socket) => void {
  const piece = Buffer.from(unit.repeat(Math.ceil(bytesPerWrite / unit.length)), 'latin1');
  return (socket) => {
    const writeNext = (error?: Error | null): void => {
      if (!error) setImmediate(() => socket.write(piece, writeNext));
    };
    socket.setNoDelay().write(start, 'latin1', writeNext);
  };
}

/** A TLS record that clients ignore during a handshake (HelloRequest). */
export const ignoredTlsRecord = '\x16\x03\x03\0\x04\0\0\0\0';
