// Tests HTTP, TCP, UDP, HTTP/2 and gRPC checks against in-process servers on loopback.
import { generateKeyPairSync } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer, type IncomingMessage, type RequestListener } from 'node:http';
import { createSecureServer, createServer as createHttp2Server } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import {
  type AddressInfo,
  createServer as createTcpServer,
  type LookupFunction,
  type Server,
  type Socket,
} from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createServer as createTlsServer, TLSSocket } from 'node:tls';
import { gzipSync } from 'node:zlib';
import * as grpc from '@grpc/grpc-js';
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { CheckRunner } from '../../../../src/host/checks/runner.ts';
import { dialErrorText } from '../../../../src/host/checks/runners/dial-error.ts';
import { decodeHealthStatus, encodeHealthRequest, grpcRunner } from '../../../../src/host/checks/runners/grpc.ts';
import { h2pingRunner } from '../../../../src/host/checks/runners/h2ping.ts';
import { type HttpCheckOptions, httpRunner, userAgentDefault } from '../../../../src/host/checks/runners/http.ts';
import { failingOnClose, tcpRunner } from '../../../../src/host/checks/runners/tcp.ts';
import { udpRunner } from '../../../../src/host/checks/runners/udp.ts';
import { makeCertificate } from '../../../../src/base/codec/index.ts';
import { systemRoots } from '../../../../src/platform/net/system-roots.ts';
import { SystemClock } from '../../../../src/platform/system-clock.ts';
import { freePort } from '../../../helpers/free-ports.mjs';
import { closedPort } from '../../../helpers/mock-targets.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { once } from './runners/run-once.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const clock = new SystemClock();
const cleanups: (() => void)[] = [];

afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

function http(url: string, more: Partial<HttpCheckOptions> = {}): CheckRunner {
  return httpRunner({
    url,
    method: 'GET',
    header: {},
    body: '',
    timeoutMs: 10_000,
    outputBytesMax: 4096,
    skipVerify: false,
    serverName: undefined,
    userAgent: userAgentDefault,
    tls: {},
    clock,
    ...more,
  });
}

type Seen = IncomingMessage & { body: string; from: number | undefined };

/** Starts a server that records its requests. */
async function serve(listener: RequestListener): Promise<{ port: number; seen: Seen[] }> {
  const seen: Seen[] = [];
  const server = createHttpServer((request, response) => {
    const chunks: Buffer[] = [];
    const from = request.socket.remotePort;
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      seen.push(Object.assign(request, { body: Buffer.concat(chunks).toString(), from }));
      listener(request, response);
    });
  });
  const port = await listen(server);
  cleanups.push(() => server.closeAllConnections());
  return { port, seen };
}

describe('an HTTP check', () => {
  test.each([
    [200, 'passing', '200 OK'],
    [204, 'passing', '204 No Content'],
    [429, 'warning', '429 Too Many Requests'],
    [404, 'critical', '404 Not Found'],
    [500, 'critical', '500 Internal Server Error'],
    [304, 'critical', '304 Not Modified'],
  ])('an HTTP check reports the status code %i as %s', async (code, status, line) => {
    const { port } = await serve((_request, response) =>
      response.writeHead(code).end(code === 200 ? 'all fine\n' : ''),
    );
    const url = `http://127.0.0.1:${port}/path?x=1`;
    expect(await once(http(url))).toEqual({
      status,
      output: `HTTP GET ${url}: ${line} Output: ${code === 200 ? 'all fine\n' : ''}`,
    });
  });

  test('an HTTP check sends the same headers as Consul, on a new connection for each run', async () => {
    const { port, seen } = await serve((_request, response) => response.end());
    await once(http(`http://127.0.0.1:${port}/`));
    await once(http(`http://127.0.0.1:${port}/`));
    expect(seen[0]!.headers).toEqual({
      host: `127.0.0.1:${port}`,
      'user-agent': 'Consul Health Check',
      accept: 'text/plain, text/*, */*',
      'accept-encoding': 'gzip',
      connection: 'close',
    });
    expect(seen[0]!.from).not.toBe(seen[1]!.from);
  });

  test('a redirect does not change the first request of the next run', async () => {
    const { port, seen } = await serve((request, response) =>
      response.writeHead(request.url === '/first' ? 303 : 200, { Location: '/second' }).end(),
    );
    const runner = http(`http://user:secret@127.0.0.1:${port}/first`, { method: 'POST', body: 'ping' });
    for (let run = 0; run < 2; run++) await once(runner);
    const requests = seen.map(({ method, url, body, rawHeaders }) => ({ method, url, body, rawHeaders }));
    expect(requests.slice(0, 2)).toMatchObject([
      { method: 'POST', url: '/first', body: 'ping' },
      { method: 'GET', url: '/second', body: '' },
    ]);
    expect(requests.slice(2)).toEqual(requests.slice(0, 2));
  });

  test('an HTTP check sends configured headers, including repeated ones, and a body with any method', async () => {
    const { port, seen } = await serve((_request, response) => response.end());
    const header = { Host: ['virtual.example'], 'X-Many': ['a', 'b'], accept: ['application/json'] };
    await once(http(`http://user:secret@127.0.0.1:${port}/`, { method: 'PUT', header, body: '{"a":1}' }));
    const [request] = seen;
    expect(request).toMatchObject({ method: 'PUT', body: '{"a":1}' });
    expect(request!.headers).toMatchObject({
      host: 'virtual.example',
      accept: 'application/json',
      'content-length': '7',
      authorization: `Basic ${Buffer.from('user:secret').toString('base64')}`,
    });
    const raw = request!.rawHeaders;
    expect(raw.filter((_text, at) => at % 2 === 1 && raw[at - 1] === 'X-Many')).toEqual(['a', 'b']);
  });

  test('an HTTP check keeps the end of the decompressed body', async () => {
    const { port } = await serve((_request, response) => {
      response.writeHead(200, { 'Content-Encoding': 'gzip' }).end(gzipSync(`${'x'.repeat(10_000)}the end`));
    });
    expect((await once(http(`http://127.0.0.1:${port}/`, { outputBytesMax: 7 }))).output).toMatch(/Output: the end$/);
  });

  test('an HTTP check with status 200 passes even if the body is truncated', async () => {
    const { port } = await serve((_request, response) => {
      response.writeHead(200, { 'Content-Length': '100' }).write('half');
      setTimeout(() => response.destroy(), 20);
    });
    expect(await once(http(`http://127.0.0.1:${port}/`))).toMatchObject({
      status: 'passing',
      output: expect.stringMatching(/Output: half$/),
    });
  });

  test('an HTTP check follows redirects, up to ten', async () => {
    const { port, seen } = await serve((request, response) => {
      const left = Number(request.url!.slice(1));
      if (left === 0) response.end('arrived');
      else response.writeHead(left % 2 === 0 ? 302 : 307, { Location: `/${left - 1}` }).end();
    });
    const base = `http://127.0.0.1:${port}`;
    expect((await once(http(`${base}/10`, { method: 'POST', body: 'x' }))).output).toBe(
      `HTTP POST ${base}/10: 200 OK Output: arrived`,
    );
    expect(seen.map(({ method, body }) => `${method} ${body}`).slice(0, 2)).toEqual(['POST x', 'GET ']);
    expect(await once(http(`${base}/11`))).toEqual({
      status: 'critical',
      output: `Get "${base}/11": stopped after 10 redirects (after a redirect to ${base}/0)`,
    });
  });

  test.each([
    [301, 'POST', 'GET '],
    [302, 'PUT', 'GET '],
    [303, 'POST', 'GET '],
    [307, 'POST', 'POST x'],
    [308, 'PUT', 'PUT x'],
    [302, 'HEAD', 'HEAD '],
    [300, 'POST', undefined],
    [304, 'POST', undefined],
  ])('after status %i, an HTTP check with the method %s sends %j', async (code, method, next) => {
    const { port, seen } = await serve(({ url }, response) =>
      response.writeHead(url === '/new?a=b' ? 200 : code, { Location: '/new?a=b' }).end(),
    );
    const { status } = await once(http(`http://127.0.0.1:${port}/`, { method, body: 'x' }));
    expect(seen.map((each) => `${each.method} ${each.body}`)[1]).toBe(next);
    expect(status).toBe(next === undefined ? 'critical' : 'passing');
  });

  test('an HTTP check sends its credentials and Host header only to the first host', async () => {
    const other = await serve((_request, response) => response.end());
    const { port, seen } = await serve(({ url }, response) =>
      response.writeHead(302, { Location: url === '/' ? '/next' : `http://127.0.0.1:${other.port}/` }).end(),
    );
    const header = { Authorization: ['a'], Cookie: ['b'], 'WWW-Authenticate': ['c'], Host: ['shop.test'] };
    await once(http(`http://127.0.0.1:${port}/`, { header }));
    const sent = [seen[1]!, other.seen[0]!].map(({ headers }) =>
      Object.keys(header).map((name) => headers[name.toLowerCase()]),
    );
    expect(sent).toEqual([
      ['a', 'b', 'c', 'shop.test'],
      [undefined, undefined, undefined, `127.0.0.1:${other.port}`],
    ]);
  });

  test('a failure after a redirect names its target, without the query', async () => {
    let location = '';
    const { port } = await serve(({ url }, response) => {
      response.writeHead(url === '/' ? 302 : 401, { location }).end();
    });
    for (const [target, error] of [
      [`https://127.0.0.1:${port}/health`, 'tls: first record does not look like a TLS handshake'],
      [`http://127.0.0.1:${port}/login`, '401 Unauthorized'],
      [`http://127.0.0.1:${await closedPort()}/`, 'connection refused'],
    ]) {
      location = `${target}?key=secret`;
      expect(await once(http(`http://127.0.0.1:${port}/`))).toEqual({
        status: 'critical',
        output: expect.stringContaining(`${error} (after a redirect to ${target})`),
      });
    }
  });

  test('an HTTP check does not send the Authorization header after a redirect to another host', async () => {
    const other = await serve((_request, response) => response.end());
    const { port } = await serve((_request, response) => {
      response.writeHead(302, { Location: `http://127.0.0.1:${other.port}/` }).end();
    });
    await once(http(`http://127.0.0.1:${port}/`, { header: { Authorization: ['Bearer x'], 'X-Plain': ['y'] } }));
    expect(other.seen[0]!.headers).not.toHaveProperty('authorization');
    expect(other.seen[0]!.headers).toHaveProperty('x-plain', 'y');
  });

  test('an HTTP check reports failures with the error messages of Go', async () => {
    const closed = await closedPort();
    const { port } = await serve((request) => request.socket.destroy());
    const cases: [string, string][] = [
      [
        `http://127.0.0.1:${closed}/`,
        `Get "http://127.0.0.1:${closed}/": dial tcp 127.0.0.1:${closed}: connect: connection refused`,
      ],
      [
        `http://u:secret@127.0.0.1:${closed}/`,
        `Get "http://u:xxxxx@127.0.0.1:${closed}/": dial tcp 127.0.0.1:${closed}: connect: connection refused`,
      ],
      [`http://127.0.0.1:${port}/`, `Get "http://127.0.0.1:${port}/": EOF`],
      ['ftp://127.0.0.1/', 'Get "ftp://127.0.0.1/": unsupported protocol scheme "ftp"'],
    ];
    for (const [url, output] of cases) expect(await once(http(url))).toEqual({ status: 'critical', output });
  });

  test('an HTTP check treats a redirect as the final response if redirects are disabled', async () => {
    const { port } = await serve(({ url }, response) => {
      if (url === '/here') response.writeHead(302, { Location: '/there' }).end('elsewhere');
      else response.end('found');
    });
    const url = `http://127.0.0.1:${port}/here`;
    expect((await once(http(url))).output).toContain('200 OK Output: found');
    expect(await once(http(url, { disableRedirects: true }))).toEqual({
      status: 'critical',
      output: `HTTP GET ${url}: 302 Found Output: elsewhere`,
    });
  });

  test('an HTTP check is critical after a timeout, but an aborted run throws an error', async () => {
    const { port } = await serve(() => undefined);
    const url = `http://127.0.0.1:${port}/`;
    expect(await once(http(url, { timeoutMs: 50 }))).toEqual({
      status: 'critical',
      output: `Get "${url}": context deadline exceeded (Client.Timeout exceeded while awaiting headers)`,
    });
    const abort = new AbortController();
    const running = once(http(url), abort.signal);
    setTimeout(() => abort.abort(new Error('removed')), 20);
    await expect(running).rejects.toThrow('removed');
  });

  test('an HTTP check verifies the CA and name of a certificate, unless verification is disabled', async () => {
    const { cert, key, path } = await selfSigned('DNS:named.example');
    const port = await listen(createHttpsServer({ cert, key }, (_request, response) => response.end('safe')));
    const url = `https://127.0.0.1:${port}/`;
    const output = async (more: Partial<HttpCheckOptions>): Promise<string> => (await once(http(url, more))).output;
    expect(await output({})).toBe(`Get "${url}": x509: certificate signed by unknown authority`);
    expect(await output({ skipVerify: true })).toBe(`HTTP GET ${url}: 200 OK Output: safe`);
    expect(await output({ tls: { ca: cert }, serverName: 'named.example' })).toBe(
      `HTTP GET ${url}: 200 OK Output: safe`,
    );
    expect(await output({ tls: { ca: cert } })).toContain("x509: IP: 127.0.0.1 is not in the cert's list");
    // SSL_CERT_FILE adds the CA to the system's trusted roots, as is common for a corporate CA.
    const roots = (): readonly string[] | undefined => systemRoots({ SSL_CERT_FILE: path });
    expect(await output({ tls: { roots }, serverName: 'named.example' })).toBe(`HTTP GET ${url}: 200 OK Output: safe`);
    expect(systemRoots({ SSL_CERT_DIR: `/nonexistent:${dirname(path)}` })).toContain(cert.toString());
  });

  test('an HTTP check verifies a TLS server name that is an IP address, but does not send it', async () => {
    const { cert, key } = await selfSigned('IP:192.0.2.7');
    const port = await listen(
      createHttpsServer({ cert, key }, (request, response) =>
        response.end(`${request.socket instanceof TLSSocket && request.socket.servername}`),
      ),
    );
    const output = async (serverName: string): Promise<string> =>
      (await once(http(`https://127.0.0.1:${port}/`, { tls: { ca: cert }, serverName }))).output;
    expect(await output('192.0.2.7')).toMatch(/200 OK Output: false$/);
    expect(await output('192.0.2.8')).toContain("x509: IP: 192.0.2.8 is not in the cert's list");
  });

  test('an HTTP check verifies a server that offers only DHE', async () => {
    const { cert, key } = await selfSigned('IP:127.0.0.1', 'rsa');
    const options = {
      cert,
      key,
      maxVersion: 'TLSv1.2',
      ciphers: 'DHE-RSA-AES256-GCM-SHA384',
      dhparam: 'auto',
    } as const;
    const port = await listen(createHttpsServer(options, (_request, response) => response.end()));
    expect((await once(http(`https://127.0.0.1:${port}/`, { tls: { ca: cert } }))).status).toBe('passing');
  });

  test('an HTTP check connects to a TLS 1.1 server if verification is disabled', async () => {
    const old = { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT:@SECLEVEL=0' } as const;
    const { cert, key } = await selfSigned('DNS:named.example');
    const port = await listen(createHttpsServer({ cert, key, ...old }, (_request, response) => response.end('old')));
    expect((await once(http(`https://127.0.0.1:${port}/`, { skipVerify: true }))).status).toBe('passing');
  });
});

describe('a TCP check', () => {
  const tcp = (target: string, timeoutMs = 10_000): CheckRunner => tcpRunner({ target, timeoutMs, clock });

  test('a TCP check passes when it can connect', async () => {
    const port = await listen(createTcpServer());
    expect(await once(tcp(`127.0.0.1:${port}`))).toEqual({
      status: 'passing',
      output: `TCP connect 127.0.0.1:${port}: Success`,
    });
    expect((await once(tcp(`localhost:${port}`))).status).toBe('passing');
  });

  test('a TCP check is critical when it cannot connect', async () => {
    const port = await closedPort();
    expect(await once(tcp(`127.0.0.1:${port}`))).toEqual({
      status: 'critical',
      output: `dial tcp 127.0.0.1:${port}: connect: connection refused`,
    });
    expect((await once(tcp('no-port'))).output).toBe('dial tcp: address no-port: missing port in address');
    expect((await once(tcp('tcp://localhost:1'))).output).toBe(
      'dial tcp: address tcp://localhost:1: the form must be host:port, without a scheme or a path',
    );
  });

  test('a running TCP check rejects when it is aborted', async () => {
    const abort = new AbortController();
    const running = once(tcp('127.0.0.1:1'), abort.signal);
    abort.abort(new Error('removed'));
    await expect(running).rejects.toThrow('removed');
  });

  test('a TCP check with TLS requires a trusted certificate', async () => {
    const { cert, key } = await selfSigned('DNS:named.example');
    const target = `127.0.0.1:${await listen(createTlsServer({ cert, key }))}`;
    const status = async (
      port: string,
      secure: Parameters<typeof tcpRunner>[0]['secure'],
      timeoutMs = 10_000,
    ): Promise<string> => (await once(tcpRunner({ target: port, timeoutMs, clock, ...(secure && { secure }) }))).output;
    const trusting = { tls: { ca: cert }, skipVerify: false, serverName: 'named.example' };
    expect(await status(target, trusting)).toBe(`TCP+TLS connect ${target}: Success`);
    expect(await status(target, { ...trusting, tls: {} })).toBe('x509: certificate signed by unknown authority');
    const plain = `127.0.0.1:${await listen(createTcpServer())}`;
    expect(await status(plain, trusting, 500)).toBe(`dial tcp ${plain}: i/o timeout`);
  });
});

describe('a UDP check', () => {
  const udp = (target: string, timeoutMs = 10_000): CheckRunner => udpRunner({ target, timeoutMs, clock });
  /** @param echoes whether the socket echoes each datagram. */
  async function bind(echoes: boolean): Promise<{ readonly port: number; readonly seen: number[] }> {
    const socket = createSocket('udp4');
    const seen: number[] = [];
    socket.on('message', (message, from) => {
      seen.push(message.length);
      if (echoes) socket.send(message, from.port, from.address);
    });
    await new Promise<void>((resolve) => void socket.bind(0, '127.0.0.1', resolve));
    cleanups.push(() => socket.close());
    return { port: socket.address().port, seen };
  }

  test('a UDP check passes if the empty datagram gets a response or causes no error', async () => {
    const echo = await bind(true);
    for (const host of ['127.0.0.1', 'localhost', '']) {
      const target = `${host}:${echo.port}`;
      expect(await once(udp(target))).toEqual({ status: 'passing', output: `UDP connect ${target}: Success` });
    }
    expect(echo.seen).toEqual([0, 0, 0]);
    const silent = await bind(false);
    expect((await once(udp(`127.0.0.1:${silent.port}`, 50))).status).toBe('passing');
    await waitUntil('the datagram', () => silent.seen.length > 0);
    expect(silent.seen).toEqual([0]);
  });

  test('a UDP check of localhost finds a silent IPv4 listener after IPv6 has failed', async () => {
    const clock = new VirtualClock();
    const server = createSocket('udp4', () => void clock.advance(1000));
    // The port must stay closed after the server has ended.
    const port = await freePort();
    await new Promise<void>((resolve) => void server.bind(port, '127.0.0.1', resolve));
    const lookup: LookupFunction = (_name, _options, callback) =>
      callback(null, [
        { address: '::1', family: 6 },
        { address: '127.0.0.1', family: 4 },
      ]);
    const runner = udpRunner({ target: `localhost:${port}`, timeoutMs: 1000, clock, lookup });
    expect((await once(runner).finally(() => server.close())).status).toBe('passing');
    expect((await once(runner)).status).toBe('critical');
  });

  test('a UDP check is critical if the port is closed or missing', async () => {
    const port = await closedPort();
    expect(await once(udp(`127.0.0.1:${port}`))).toEqual({
      status: 'critical',
      output: `read udp 127.0.0.1:${port}: read: connection refused`,
    });
    expect((await once(udp('no-port'))).output).toBe('dial udp: address no-port: missing port in address');
  });

  test('a running UDP check rejects when it is aborted', async () => {
    const { port } = await bind(false);
    const abort = new AbortController();
    const running = once(udp(`127.0.0.1:${port}`), abort.signal);
    abort.abort(new Error('removed'));
    await expect(running).rejects.toThrow('removed');
  });
});

describe('an HTTP/2 ping', () => {
  const ping = (target: string, more: Partial<Parameters<typeof h2pingRunner>[0]> = {}): CheckRunner =>
    h2pingRunner({
      target,
      timeoutMs: 10_000,
      useTls: false,
      skipVerify: false,
      serverName: undefined,
      tls: {},
      clock,
      ...more,
    });

  test('an HTTP/2 ping passes if the ping is acknowledged, with and without TLS', async () => {
    const port = await listen(createHttp2Server());
    const passing = { status: 'passing', output: 'HTTP2 ping was successful' };
    expect(await once(ping(`127.0.0.1:${port}`))).toEqual(passing);
    expect(await once(ping(`:${port}`))).toEqual(passing);
    const { cert, key } = await selfSigned('DNS:named.example');
    const secure = `127.0.0.1:${await listen(createSecureServer({ cert, key }))}`;
    expect(await once(ping(secure, { useTls: true, tls: { ca: cert }, serverName: 'named.example' }))).toEqual(passing);
    expect(await once(ping(secure, { useTls: true, skipVerify: true }))).toEqual(passing);
    expect((await once(ping(secure, { useTls: true }))).output).toBe('x509: certificate signed by unknown authority');
  });

  test('an HTTP/2 ping is critical if the port is closed, the server lacks HTTP/2 or the ping times out', async () => {
    const closed = `127.0.0.1:${await closedPort()}`;
    expect((await once(ping(closed))).output).toBe(`dial tcp ${closed}: connect: connection refused`);
    const { port } = await serve((_request, response) => response.end());
    expect((await once(ping(`127.0.0.1:${port}`))).status).toBe('critical');
    const silent = `127.0.0.1:${await listen(createTcpServer())}`;
    expect(await once(ping(silent, { timeoutMs: 50 }))).toEqual({
      status: 'critical',
      output: `Failed to send ping to ${silent}: timed out`,
    });
    expect((await once(ping('no-port'))).status).toBe('critical');
  });
});

/** Creates a self-signed certificate for `DNS:name` or `IP:address`, as PEM and as a file. */
async function selfSigned(subjectAltName: string, type: 'ec' | 'rsa' = 'ec') {
  const dir = mkdtempSync(join(tmpdir(), 'portolan-tls-'));
  cleanups.push(() => rmSync(dir, { recursive: true }));
  const [kind, name = ''] = subjectAltName.split(':');
  const { privateKey, publicKey } =
    type === 'rsa'
      ? generateKeyPairSync('rsa', { modulusLength: 2048 })
      : generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const hourMs = 3_600_000;
  const cert = await makeCertificate({
    commonName: 'named.example',
    ...(kind === 'IP' ? { ipAddresses: [name] } : { dnsNames: [name] }),
    serial: 1n,
    notBeforeMs: Date.now() - hourMs,
    notAfterMs: Date.now() + hourMs,
    publicKey,
    signingKey: privateKey,
    isAuthority: true,
  });
  const path = join(dir, 'cert.pem');
  writeFileSync(path, cert);
  return { cert: Buffer.from(cert), key: Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' })), path };
}

describe('a gRPC check', () => {
  const runner = (
    target: string,
    timeoutMs = 10_000,
    more: Partial<Parameters<typeof grpcRunner>[0]> = {},
  ): CheckRunner =>
    grpcRunner({
      target,
      timeoutMs,
      useTls: false,
      skipVerify: false,
      serverName: undefined,
      userAgent: userAgentDefault,
      tls: {},
      clock,
      ...more,
    });

  /** Starts a health service with a status for each name. The service `slow` never responds. */
  async function serveHealth(
    services: Readonly<Record<string, number>>,
    credentials = grpc.ServerCredentials.createInsecure(),
  ): Promise<number> {
    const server = new grpc.Server();
    const definition = {
      Check: {
        path: '/grpc.health.v1.Health/Check',
        requestStream: false,
        responseStream: false,
        requestSerialize: (value: Buffer) => value,
        requestDeserialize: (value: Buffer) => value,
        responseSerialize: (value: Buffer) => value,
        responseDeserialize: (value: Buffer) => value,
      },
    };
    server.addService(definition, {
      Check: ((call, callback) => {
        const name = call.request.subarray(2).toString();
        if (name === 'slow') return;
        const status = services[name];
        if (status === undefined) callback({ code: grpc.status.NOT_FOUND, details: 'unknown service' });
        else callback(null, Buffer.from([0x08, status]));
      }) as grpc.handleUnaryCall<Buffer, Buffer>,
    });
    const port = await new Promise<number>((resolve, reject) => {
      server.bindAsync('127.0.0.1:0', credentials, (error, bound) => {
        if (error === null) resolve(bound);
        else reject(error);
      });
    });
    cleanups.push(() => server.forceShutdown());
    return port;
  }

  test('a gRPC check that is aborted before its address is resolved leaves no channel that reconnects', async () => {
    let connections = 0;
    const port = await listen(createTcpServer((socket) => void (connections++, socket.destroy())));
    const controller = new AbortController();
    // The run sets its timeout directly after it has started the call.
    const abortingClock = Object.assign(new SystemClock(), {
      after: (delayMs: number, callback: () => void) => {
        queueMicrotask(() => controller.abort());
        return clock.after(delayMs, callback);
      },
    });
    const run = runner(`127.0.0.1:${port}`, 5000, { clock: abortingClock }).run(() => undefined, controller.signal);
    await expect(run).rejects.toThrow('aborted');
    // The library reconnects after about 1 s.
    await new Promise((resolve) => setTimeout(resolve, 1500));
    expect(connections).toBeLessThan(2);
  });

  test('a gRPC check passes for SERVING and is critical for any other status', async () => {
    const port = await serveHealth({ '': 1, web: 1, sick: 2 });
    const at = `127.0.0.1:${port}`;
    expect(await once(runner(at))).toEqual({ status: 'passing', output: `gRPC check ${at}: success` });
    expect(await once(runner(`${at}/web`))).toEqual({ status: 'passing', output: `gRPC check ${at}/web: success` });
    expect((await once(runner(`${at}/sick`))).output).toBe("gRPC application didn't report service healthy");
    expect((await once(runner(`${at}/nope`))).output).toBe('rpc error: code = NotFound desc = unknown service');
    expect((await once(runner(`${at}/slow`, 50))).output).toBe(
      'rpc error: code = DeadlineExceeded desc = context deadline exceeded',
    );
  });

  test('a gRPC check requires a certificate for the target IP address, unless verification is disabled', async () => {
    const warn = vi.spyOn(process, 'emitWarning');
    for (const [names, status] of [
      ['IP:127.0.0.1', 'passing'],
      ['DNS:localhost', 'critical'],
    ] as const) {
      const { cert, key } = await selfSigned(names);
      const credentials = grpc.ServerCredentials.createSsl(null, [{ cert_chain: cert, private_key: key }]);
      const at = `127.0.0.1:${await serveHealth({ '': 1 }, credentials)}`;
      expect((await once(runner(at, 10_000, { useTls: true, tls: { ca: cert } }))).status).toBe(status);
      expect((await once(runner(at, 10_000, { useTls: true, skipVerify: true }))).status).toBe('passing');
      const unnamed = runner(at, 10_000, { useTls: true, tls: { ca: cert }, serverName: '' });
      expect((await once(unnamed)).status).toBe(status);
    }
    // Node.js emits a warning if an IP address is sent as the SNI name, and newer versions throw, so the check must not
    // send one.
    expect(warn).not.toHaveBeenCalled();
    warn.mockRestore();
  });

  test('a gRPC check of a name tries both IP families, and requires a certificate for that name', async () => {
    const { cert, key } = await selfSigned('DNS:web.test');
    const port = await serveHealth(
      { '': 1 },
      grpc.ServerCredentials.createSsl(null, [{ cert_chain: cert, private_key: key }]),
    );
    const lookup: LookupFunction = (_name, _options, callback) =>
      callback(null, [
        { address: '127.0.0.2', family: 4 },
        { address: '::ffff:127.0.0.1', family: 6 },
      ]);
    const options = { useTls: true, tls: { ca: cert }, lookup };
    expect((await once(runner(`web.test:${port}`, 10_000, options))).status).toBe('passing');
    expect((await once(runner(`other.test:${port}`, 10_000, options))).output).toContain('altnames');
  });

  test('a gRPC check ignores proxy environment variables', async () => {
    const at = `127.0.0.1:${await serveHealth({ '': 1 })}`;
    vi.stubEnv('http_proxy', `http://127.0.0.1:${await closedPort()}`);
    vi.stubEnv('no_proxy', '');
    cleanups.push(() => void vi.unstubAllEnvs());
    expect((await once(runner(at))).status).toBe('passing');
  });

  test('a gRPC check reports Unavailable for a closed port', async () => {
    const result = await once(runner(`127.0.0.1:${await closedPort()}`));
    expect(result).toMatchObject({
      status: 'critical',
      output: expect.stringMatching(/^rpc error: code = Unavailable desc = /),
    });
  });

  test('a gRPC check encodes the request and decodes the response', () => {
    expect(encodeHealthRequest('')).toEqual(Buffer.alloc(0));
    expect(encodeHealthRequest('web')).toEqual(Buffer.from([0x0a, 3, 0x77, 0x65, 0x62]));
    expect(encodeHealthRequest('x'.repeat(200)).subarray(0, 3)).toEqual(Buffer.from([0x0a, 0xc8, 0x01]));
    expect(decodeHealthStatus(Buffer.alloc(0))).toBe(0);
    expect(decodeHealthStatus(Buffer.from([0x08, 0x01]))).toBe(1);
    expect(decodeHealthStatus(Buffer.from([0x12, 0x02, 0x61, 0x62, 0x08, 0x02]))).toBe(2);
    expect(() => decodeHealthStatus(Buffer.from([0x08, 0x80]))).toThrow('truncated message');
  });
});

test('when connecting fails for several addresses of a host, the error names the first address', () => {
  const one = Object.assign(new Error('x'), { code: 'ECONNREFUSED', syscall: 'connect', address: '::1', port: 80 });
  const error = Object.assign(new AggregateError([one]), { code: 'ECONNREFUSED' });
  expect(dialErrorText(error, 'localhost:80')).toBe('dial tcp [::1]:80: connect: connection refused');
});

describe('a TCP check that fails on an immediate close', () => {
  async function start(onConnection: (socket: Socket) => void, timeoutMs = 10_000, failOnClose = true) {
    const port = await listen(createTcpServer((socket) => onConnection(socket.on('error', () => undefined))));
    const clock = new VirtualClock();
    const options = { target: `127.0.0.1:${port}`, timeoutMs, clock };
    return { clock, result: once(tcpRunner(failOnClose ? failingOnClose(options) : options)) };
  }

  test.each([
    ['passes if the server sends a greeting before it closes', 'hello\n', true, 'passing'],
    ['is critical if the server closes without data', '', true, 'critical'],
    ['differs from an ordinary check, which then passes', '', false, 'passing'],
  ])('%s', async (_title, greeting, failOnClose, status) => {
    const { clock, result } = await start((socket) => socket.end(greeting), 10_000, failOnClose);
    expect((await result).status).toBe(status);
    expect(clock.pendingTimers).toBe(0);
  });

  test('reports a reset as such', async () => {
    const { result } = await start((socket) => void setTimeout(() => socket.resetAndDestroy(), 20));
    expect(await result).toEqual({ status: 'critical', output: expect.stringContaining('connection reset by peer') });
  });

  test.each([
    [10_000, 1000],
    [600, 300],
  ])('with a timeout of %i ms, passes after %i ms of silence', async (timeoutMs, waitMs) => {
    const { clock, result } = await start(() => undefined, timeoutMs);
    await vi.waitFor(() => expect(clock.pendingTimers).toBe(2), { interval: 1, timeout: 30_000 });
    expect(clock.nextDueMs).toBe(waitMs);
    await clock.advance(waitMs);
    expect((await result).status).toBe('passing');
  });
});

describe('unusual responses to an HTTP check', () => {
  test.each([
    ['299 Fine\r\nContent-Length: 0\r\n\r\n', 'passing'],
    ['300 Choices\r\nLocation: /\r\nContent-Length: 0\r\n\r\n', 'critical'],
    ['302 Found\r\nContent-Length: 0\r\n\r\n', 'critical'],
    ['101 Switching\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n', 'critical'],
    ['200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 99\r\n\r\n', 'passing'],
  ])('the response %j is %s without a timeout', async (response, status) => {
    const port = await listen(
      createTcpServer((socket) => socket.once('data', () => socket.end(`HTTP/1.1 ${response}`))),
    );
    const result = await once(http(`http://127.0.0.1:${port}/`, { clock: new VirtualClock() }));
    expect(result).toEqual({ status, output: expect.stringContaining(`: ${response.split('\r')[0]} Output`) });
  });

  test('a long body is read to its end, and an endless one up to 8 MiB', async () => {
    const { port } = await serve(({ url }, response) =>
      url === '/long' ? response.end(`${'x'.repeat(200_000)}end`) : response.write(Buffer.alloc(8 * 1024 * 1024)),
    );
    expect((await once(http(`http://127.0.0.1:${port}/long`))).output).toMatch(/xend$/);
    expect((await once(http(`http://127.0.0.1:${port}/`, { clock: new VirtualClock() }))).status).toBe('passing');
  });

  test("a container's check follows a redirect only on its own host and port", async () => {
    const other = await serve((_request, response) => response.end());
    let location = '/failing';
    const { port } = await serve(({ url }, response) =>
      response.writeHead(url === '/' ? 302 : url === '/failing' ? 500 : 404, { location }).end(),
    );
    const runner = http(`http://127.0.0.1:${port}/`, { staysOnTarget: true });
    expect((await once(runner)).status).toBe('critical');
    for (const origin of [`http://127.0.0.1:${other.port}`, `http://localhost:${port}`]) {
      location = `${origin}/login?key=a`;
      expect(await once(runner)).toEqual({
        status: 'passing',
        output: expect.stringContaining(`(the redirect to ${origin} was not followed)`),
      });
    }
    expect(other.seen).toEqual([]);
  });
});

const plainOptions = {
  timeoutMs: 1000,
  useTls: false,
  skipVerify: false,
  serverName: undefined,
  userAgent: '',
  tls: {},
};
type RunnerOf = (
  options: typeof plainOptions & { target: string; clock: VirtualClock; lookup?: LookupFunction },
) => CheckRunner;
const httpTo: RunnerOf = (options) => http(`http://${options.target}/`, options);

test('HTTP, TCP, UDP and HTTP/2 checks need no abort signal for each run', () => {
  const options = { target: '', timeoutMs: 1, clock, useTls: false, skipVerify: false, serverName: undefined, tls: {} };
  const runners = [http(''), tcpRunner(options), udpRunner(options), h2pingRunner(options)];
  expect(runners.map(({ endsByTimeout }) => endsByTimeout)).toEqual([true, true, true, true]);
});

test.each<[string, RunnerOf]>([
  ['HTTP', httpTo],
  ['TCP', tcpRunner],
  ['HTTP/2', h2pingRunner],
  ['gRPC', grpcRunner],
])('a check with %s leaves no connection to a silent server', async (_type, runnerOf) => {
  const server = createTcpServer((socket) => socket.on('error', () => undefined).resume());
  const connected = new Promise<Socket>((resolve) => server.once('connection', resolve));
  const clock = new VirtualClock();
  const result = once(runnerOf({ ...plainOptions, target: `127.0.0.1:${await listen(server)}`, clock }));
  const socket = await connected;
  await clock.advance(plainOptions.timeoutMs);
  await result;
  await vi.waitFor(() => expect(socket.closed).toBe(true), { interval: 1, timeout: 30_000 });
});

describe.each<[string, RunnerOf]>([
  ['HTTP', httpTo],
  ['TCP', tcpRunner],
  ['UDP', udpRunner],
  ['gRPC', grpcRunner],
])('the resolver of a check with %s', (_type, runnerOf) => {
  test('can refuse the name', async () => {
    const lookup: LookupFunction = (_name, _options, callback) =>
      void setImmediate(() => callback(new Error('not allowed'), []));
    const runner = runnerOf({
      ...plainOptions,
      target: `localhost:${await closedPort()}`,
      clock: new VirtualClock(),
      lookup,
    });
    expect(await once(runner)).toEqual({ status: 'critical', output: expect.stringContaining('not allowed') });
  });

  test('makes the check critical if it does not respond', async () => {
    const clock = new VirtualClock();
    const lookup = (): void => void setImmediate(() => clock.advanceSync(plainOptions.timeoutMs));
    const runner = runnerOf({ ...plainOptions, target: `localhost:${await closedPort()}`, clock, lookup });
    expect(await once(runner)).toEqual({ status: 'critical', output: expect.stringMatching(/timeout/i) });
  });
});

test.each(['1002', '12020802', '1508020802', '110802080208020802'])(
  'the unknown field %s of a gRPC response is skipped',
  (field) => {
    expect(decodeHealthStatus(Buffer.from(`0801${field}`, 'hex'))).toBe(1);
    expect(decodeHealthStatus(Buffer.from(`${field}0801`, 'hex'))).toBe(1);
  },
);

test('the length of a gRPC service name with 128 characters takes two bytes', () => {
  expect(encodeHealthRequest('x'.repeat(128)).toString('hex', 0, 3)).toBe('0a8001');
});

test.each([
  [{ code: 'ENOTFOUND', hostname: 'web' }, 'dial tcp: lookup web: no such host'],
  [{ code: 'EAI_AGAIN', hostname: 'web' }, 'dial tcp: lookup web: Temporary failure in name resolution'],
  [{ code: 'ECONNRESET', syscall: 'read' }, 'read: connection reset by peer'],
  [{ code: 'EMFILE', address: '::1', message: 'too many files' }, 'too many files'],
])('the connection error %j reads "%s"', (error, text) => {
  expect(dialErrorText(error, 'web:80')).toBe(text);
});
