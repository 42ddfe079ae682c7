/** HTTP targets that differ in what they send. */
import { createServer as createHttp2Server } from 'node:http2';
import type { Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import {
  degraded,
  failed,
  failsInConsul,
  failsInPortolan,
  healthy,
  type Setup,
  shortTimeout,
  type Target,
} from '../support/expectations.ts';
import { httpCheckOf, rawServer } from '../support/servers.ts';

const onRequest =
  (respond: (socket: Socket) => void, options = {}): Setup =>
  async ({ host }) => ({ ...(await httpCheckOf(host, rawServer(respond))), ...options });

const sends = (bytes: string): Setup => onRequest((socket) => socket.end(bytes, 'latin1'));
const status = (line: string): Setup => sends(`HTTP/1.1 ${line}\r\nContent-Length: 0\r\n\r\n`);
const okWith = (headers: string, body = 'ok'): Setup => sends(`HTTP/1.1 200 OK\r\n${headers}\r\n\r\n${body}`);

const chunkedBody = '2\r\nok\r\n0\r\n\r\n';
const malformedHeaders = failsInPortolan('Malformed response headers');

export const httpResponses: readonly Target[] = [
  healthy('status 200', status('200 OK')),
  healthy('status 204', status('204 No Content')),
  healthy('status 299', status('299 Custom')),
  healthy('no reason phrase', status('200')),
  healthy('status 100 before 200', status('100 Continue\r\n\r\nHTTP/1.1 200 OK')),
  healthy('status 103 before 200', status('103 Early Hints\r\nLink: </a.css>\r\n\r\nHTTP/1.1 200 OK')),
  healthy('HTTP/1.0', sends('HTTP/1.0 200 OK\r\n\r\nok')),
  healthy('lines that end with LF', sends('HTTP/1.1 200 OK\n\nhello')),
  healthy('a header value with LF', okWith("Content-Security-Policy: default-src 'self';\n  img-src *")),
  healthy('a folded header', okWith('X-Note: one\r\n two')),
  healthy('a header of 20 kB', okWith(`Set-Cookie: a=${'x'.repeat(20_000)}`)),
  healthy('a header in Latin-1', okWith('Server: café')),
  healthy('a control character in a header', okWith('Set-Cookie: a=\u0001')),
  healthy('a chunked body', okWith('Transfer-Encoding: chunked', chunkedBody)),
  healthy('both a length and chunks', okWith('Content-Length: 2\r\nTransfer-Encoding: chunked', chunkedBody)),
  healthy('an invalid chunk', okWith('Transfer-Encoding: chunked', 'ok\r\n')),
  healthy('a body that is shorter than its length', okWith('Content-Length: 100')),
  healthy('a body that is longer than its length', okWith('Content-Length: 1', 'healthy\r\n')),
  healthy('a body of 200 kB', okWith('Content-Type: text/plain', 'x'.repeat(200_000))),
  healthy('a compressed body', okWith('Content-Encoding: gzip', gzipSync('ok').toString('latin1'))),
  healthy('a body that is wrongly declared as compressed', okWith('Content-Encoding: gzip')),
  healthy(
    'a connection that stays open',
    onRequest((socket) => socket.write('HTTP/1.1 204 No Content\r\n\r\n')),
  ),
  healthy(
    'a slow response',
    onRequest((socket) => setTimeout(() => socket.end('HTTP/1.1 200 OK\r\n\r\n'), 1200)),
  ),
  healthy('a repeated length', okWith('Content-Length: 2\r\nContent-Length: 2'), malformedHeaders),
  healthy('a space inside the name of a header', okWith('Served By: web'), malformedHeaders),
  healthy(
    'the transfer encoding identity',
    okWith('Transfer-Encoding: identity'),
    failsInConsul('An unusual transfer encoding'),
  ),
  healthy('a space after the name of a header', okWith('Server : web'), malformedHeaders),
  healthy(
    'a requested upgrade',
    onRequest(
      (socket) => socket.end('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'),
      { Header: { Connection: ['Upgrade'], Upgrade: ['websocket'] } },
    ),
    failsInConsul('Status 101 for a check that sends `Connection: Upgrade`'),
  ),
  degraded('status 429', status('429 Too Many Requests')),
  failed('status 302 without a location', status('302 Found')),
  failed('status 304', status('304 Not Modified')),
  failed('status 401', status('401 Unauthorized')),
  failed('status 404', status('404 Not Found')),
  failed('status 500', status('500 Internal Server Error')),
  failed('status 503 with the reason OK', status('503 OK')),
  failed('status 503 with lines that end with LF', sends('HTTP/1.1 503 Unavailable\n\ndown')),
  failed('status 100 before 503', status('100 Continue\r\n\r\nHTTP/1.1 503 Unavailable')),
  failed('status 503 before a second response', status('503 Down\r\nContent-Length: 0\r\n\r\nHTTP/1.1 200 OK')),
  failed('headers that are cut off', sends('HTTP/1.1 200 OK\r\nContent-Ty')),
  failed('no status line', sends('ok\n')),
  failed('the greeting of SSH', sends('SSH-2.0-OpenSSH_9.2\r\n')),
  failed('a closed connection', sends('')),
  failed(
    'a reset connection',
    onRequest((socket) => socket.resetAndDestroy()),
  ),
  failed(
    'no response',
    onRequest(() => undefined, shortTimeout),
  ),
  failed('HTTP/2 without TLS', ({ host }) => httpCheckOf(host, createHttp2Server())),
];
