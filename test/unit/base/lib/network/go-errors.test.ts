import { createSocket } from 'node:dgram';
import { type EventEmitter, once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { goConnectionError, goSocketError, notTlsText } from '../../../../../src/base/lib/index.ts';
import { closedPort } from '../../../../helpers/mock-targets.ts';

const host = '127.0.0.1';
const errorOf = async (source: EventEmitter): Promise<unknown> => (await once(source, 'error'))[0];

async function listen(onSocket: (socket: Socket) => void): Promise<{ port: number }> {
  const server = createServer((socket) => onSocket(socket.on('error', () => undefined))).listen(0, host);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return { port: (server.address() as AddressInfo).port };
}

describe('an error of a real socket has the text of Go', () => {
  test('a refused connection', async () => {
    const port = await closedPort();
    const error = await errorOf(connect({ host, port }));
    expect(goConnectionError(error)).toBe(`dial tcp ${host}:${port}: connect: connection refused`);
  });

  test('a missing Unix socket', async () => {
    const error = await errorOf(connect({ path: '/nonexistent/agent.sock' }));
    expect(goConnectionError(error)).toBe('dial unix /nonexistent/agent.sock: connect: no such file or directory');
  });

  test('a source address that the host does not have', async () => {
    const { port } = await listen(() => undefined);
    const error = await errorOf(connect({ host, port, localAddress: '192.0.2.1' }));
    expect(goConnectionError(error, 'web:80')).toBe('dial tcp web:80: bind: cannot assign requested address');
  });

  test('a port that is in use', async () => {
    const { port } = await listen(() => undefined);
    expect(goSocketError(await errorOf(createServer().listen(port, host)))).toBe('bind: address already in use');
    const [holder, second] = [createSocket('udp4'), createSocket('udp4')];
    onTestFinished(() => [holder, second].forEach((socket) => socket.close()));
    await once(holder.bind(0, host), 'listening');
    expect(goSocketError(await errorOf(second.bind(holder.address().port, host)))).toBe('bind: address already in use');
  });

  test.each<[string, (socket: Socket) => void]>([
    ['read: connection reset by peer', (socket) => socket.resetAndDestroy()],
    ['EOF', (socket) => socket.end()],
    [notTlsText, (socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')],
    ['remote error: tls: handshake failure', (socket) => socket.end(Buffer.from('15030300020228', 'hex'))],
  ])('a TLS handshake that ends with "%s"', async (text, respond) => {
    const { port } = await listen((socket) => socket.once('data', () => respond(socket)));
    expect(goConnectionError(await errorOf(connectTls({ host, port })))).toBe(text);
  });
});

test.each([
  ['connect', 'EHOSTUNREACH', 'dial tcp web:80: connect: no route to host'],
  ['connect', 'ENETUNREACH', 'dial tcp web:80: connect: network is unreachable'],
  ['connect', 'ETIMEDOUT', 'dial tcp web:80: connect: connection timed out'],
  ['connect', 'EADDRNOTAVAIL', 'dial tcp web:80: connect: cannot assign requested address'],
  ['connect', 'EACCES', 'dial tcp web:80: connect: permission denied'],
  ['connect', 'EMFILE', 'dial tcp web:80: socket: too many open files'],
  ['connect', 'EUNKNOWN', 'dial tcp web:80: failed'],
  ['read', 'ETIMEDOUT', 'read: connection timed out'],
  ['write', 'ECONNRESET', 'write: connection reset by peer'],
  ['write', 'EPIPE', 'write: broken pipe'],
  ['getaddrinfo', 'ENOTFOUND', 'dial tcp: lookup web:80: no such host'],
  ['getaddrinfo', 'EMFILE', 'dial tcp: lookup web:80: too many open files'],
  ['open', 'ENOENT', 'failed'],
])('a call of %s that fails with %s reads "%s"', (syscall, code, text) => {
  expect(goConnectionError({ syscall, code, message: 'failed' }, 'web:80')).toBe(text);
});
