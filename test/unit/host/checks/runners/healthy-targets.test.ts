// Tests unusual responses, URLs and certificates that Go accepts, each with a control that must fail.
import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { once as nextEvent } from 'node:events';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { makeCertificate } from '../../../../../src/base/codec/index.ts';
import type { CheckResult } from '../../../../../src/host/checks/runner.ts';
import { type HttpCheckOptions, httpRunner } from '../../../../../src/host/checks/runners/http.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { once } from './run-once.ts';

const ok = 'HTTP/1.1 200 OK\r\n\r\n';

async function listen(server: Server): Promise<number> {
  await nextEvent(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

function serve(respond: (request: string) => string | Buffer): Promise<number> {
  return listen(
    createServer((socket) =>
      socket.on('error', () => undefined).once('data', (data) => socket.end(respond(String(data)))),
    ),
  );
}

function check(url: string, more: Partial<HttpCheckOptions> = {}): Promise<CheckResult> {
  const request = { url, method: 'GET', header: {}, body: '', userAgent: 'test' };
  const tls = { tls: {}, skipVerify: false, serverName: undefined };
  return once(
    httpRunner({ ...request, ...tls, timeoutMs: 1000, outputBytesMax: 4096, clock: new VirtualClock(), ...more }),
  );
}

test.each([
  ['bare line feeds', '\n\nhello'],
  ['a header value on two lines', "\r\nContent-Security-Policy: default-src 'self';\n  img-src *\r\n\r\nhello"],
  ['a folded header', '\r\nX-Note: a\r\n\tb\r\n\r\nhello'],
  ['a header of 200 kB', `\r\nX-Note: ${'a'.repeat(200_000)}\r\n\r\nhello`],
  ['both a length and chunks', '\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n'],
])('the status code decides for a response with %s', async (_title, rest) => {
  for (const [line, status] of [
    ['200 OK', 'passing'],
    ['503 Down', 'critical'],
  ]) {
    const url = `http://127.0.0.1:${await serve(() => `HTTP/1.1 ${line}${rest}`)}/`;
    expect(await check(url)).toEqual({ status, output: `HTTP GET ${url}: ${line} Output: hello` });
  }
});

test.each([
  ['another protocol', 'SSH-2.0-OpenSSH\r\n'],
  ['no protocol', '200 OK\n\n'],
  ['unfinished headers', 'HTTP/1.1 200 OK\nX-Note: a\n'],
  ['four digits', 'HTTP/1.1 2000 OK\n\n'],
  ['a success after its failure', `HTTP/1.1 500 Error\r\nContent-Length: 0\r\nConnection: close\r\n\r\n${ok}`],
  ['headers of 2 MB', `HTTP/1.1 200 OK\r\nX-Note: ${'a'.repeat(2_000_000)}\r\n\r\n`],
])('a response with %s is critical', async (_title, response) => {
  expect((await check(`http://127.0.0.1:${await serve(() => response)}/`)).status).toBe('critical');
});

test.each(['[127.0.0.1]', '[localhost]', '', 'user:1@[127.0.0.1]', ':1@'])(
  'the host %j works in a URL and in a redirect, except in a check from labels',
  async (host) => {
    let requests = 0;
    const target = await serve(() => {
      requests++;
      return ok;
    });
    const url = `http://${host}:${target}/health`;
    const redirecting = `http://127.0.0.1:${await serve(() => `HTTP/1.1 302 Found\r\nLocation: ${url}\r\n\r\n`)}/`;
    for (const each of [url, redirecting]) {
      expect((await check(each)).status).toBe('passing');
      expect((await check(each, { staysOnTarget: true })).status).toBe('critical');
    }
    expect(requests).toBe(2);
  },
);

test.each(['utf8', 'latin1'] as const)('a redirect may have a path in %s', async (encoding) => {
  const redirect = Buffer.from('HTTP/1.1 302 Found\r\nLocation: /café\r\n\r\n', encoding);
  const port = await serve((request) => (request.startsWith('GET / ') ? redirect : ok + request));
  expect((await check(`http://127.0.0.1:${port}/`)).output).toContain('GET /caf%C3%A9 ');
});

test('a header value is sent in UTF-8 beside an Expect header', async () => {
  const port = await serve((request) => ok + request);
  const header = { Expect: ['100-continue'], 'X-Site': ['café'] };
  expect((await check(`http://127.0.0.1:${port}/`, { header })).output).toContain('X-Site: café\r\n');
});

test('a password is sent without a user name', async () => {
  const port = await serve((request) => ok + request);
  expect((await check(`http://:123@127.0.0.1:${port}/`)).output).toContain(`Authorization: Basic ${btoa(':123')}`);
});

test('a check that asks for an upgrade passes if the server switches protocols', async () => {
  const switching = 'HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n';
  const port = await serve((request) =>
    /^connection: upgrade/im.test(request) ? switching : 'HTTP/1.1 426 No\r\n\r\n',
  );
  const header = { connection: ['Upgrade'], Upgrade: ['websocket'] };
  expect((await check(`http://127.0.0.1:${port}/`, { header })).status).toBe('passing');
  expect((await check(`http://127.0.0.1:${port}/`)).status).toBe('critical');
});

test('an intermediate CA or the certificate itself can be trusted without the root', async () => {
  const dayMs = 86_400_000;
  const issue = async (commonName: string, issuer?: { cert: string; key: string }, validMs = dayMs) => {
    const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const cert = await makeCertificate({
      commonName,
      uri: `spiffe://test/${commonName}`,
      serial: 1n,
      notBeforeMs: Date.now() - 2 * dayMs,
      notAfterMs: Date.now() + validMs,
      publicKey,
      signingKey: issuer === undefined ? privateKey : createPrivateKey(issuer.key),
      ...(issuer && { issuer: issuer.cert }),
      isAuthority: commonName !== 'web.test',
    });
    return { cert, key: privateKey.export({ type: 'sec1', format: 'pem' }) };
  };
  const root = await issue('root');
  const intermediate = await issue('intermediate', root);
  const leaf = await issue('web.test', intermediate);
  const expired = await issue('web.test', intermediate, -dayMs);
  const outputOf = async (server: typeof leaf, trusted: typeof leaf, serverName = 'web.test'): Promise<string> => {
    const port = await listen(createHttpsServer(server, (_request, response) => response.end()));
    return (await check(`https://127.0.0.1:${port}/`, { tls: { roots: () => [trusted.cert] }, serverName })).output;
  };
  expect(await outputOf(leaf, intermediate)).toContain('200 OK');
  expect(await outputOf(leaf, leaf)).toContain('200 OK');
  expect(await outputOf(leaf, leaf, 'other.test')).toContain("x509: Host: other.test. is not cert's CN: web.test");
  expect(await outputOf(leaf, await issue('sibling', root))).toContain('unknown authority');
  expect(await outputOf(expired, expired)).toContain('expired');
});

test('the handshake with a server without secure renegotiation continues only without verification', async () => {
  // Node.js cannot run such a server. This is its ServerHello of TLS 1.2, which has no extensions.
  const serverHello = Buffer.from(`160303002a020000260303${'11'.repeat(32)}00c02f00`, 'hex');
  const url = `https://127.0.0.1:${await serve(() => serverHello)}/`;
  expect((await check(url)).output).toContain('unsafe legacy renegotiation');
  expect((await check(url, { skipVerify: true })).output).toMatch(/: EOF$/);
});
