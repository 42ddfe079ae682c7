// Tests checks against targets that misuse TLS, HTTP/2 or gRPC.
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createServer as createTlsServer, type TLSSocket } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Clock } from '../../../../../src/base/interfaces/index.ts';
import type { CheckRunner } from '../../../../../src/host/checks/runner.ts';
import { grpcRunner } from '../../../../../src/host/checks/runners/grpc.ts';
import { h2pingRunner } from '../../../../../src/host/checks/runners/h2ping.ts';
import { httpRunner } from '../../../../../src/host/checks/runners/http.ts';
import { tcpRunner } from '../../../../../src/host/checks/runners/tcp.ts';
import { SystemClock } from '../../../../../src/platform/system-clock.ts';
import { TestAuthority } from '../../../../helpers/certificates.ts';
import { endless, ignoredTlsRecord, listenUntilTestEnds, serveBytes } from '../../../../helpers/mock-targets.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { waitUntil } from '../../../../helpers/wait.ts';
import { once } from './run-once.ts';

type Kind = 'HTTP' | 'TCP' | 'HTTP/2' | 'gRPC';

function runnerOf(kind: Kind, port: number, useTls: boolean, clock: Clock = new SystemClock()): CheckRunner {
  const tls = { tls: {}, skipVerify: true, serverName: undefined };
  const options = { ...tls, target: `127.0.0.1:${port}`, timeoutMs: 20_000, useTls, userAgent: 'test', clock };
  if (kind === 'HTTP/2') return h2pingRunner(options);
  if (kind === 'gRPC') return grpcRunner(options);
  if (kind === 'TCP') return tcpRunner({ ...options, secure: tls });
  const url = `https://${options.target}/`;
  return httpRunner({ ...options, url, method: 'GET', header: {}, body: '', outputBytesMax: 64 });
}

function serveGrpc(respond: (stream: ServerHttp2Stream) => void): Promise<number> {
  const server = createHttp2Server();
  return listenUntilTestEnds(
    server.on('stream', (stream: ServerHttp2Stream) => respond(stream.on('error', () => undefined).resume())),
  );
}

function reportServing(stream: ServerHttp2Stream, metadata: Readonly<Record<string, string>> = {}): void {
  stream.respond({ ':status': 200, ...metadata }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }));
  stream.end(Buffer.from('00000000020801', 'hex'));
}

test.each<Kind>(['HTTP', 'TCP', 'HTTP/2', 'gRPC'])('a check with %s ends an endless TLS handshake', async (kind) => {
  const port = await serveBytes(endless('', ignoredTlsRecord));
  expect(await once(runnerOf(kind, port, true))).toEqual({
    status: 'critical',
    output: expect.stringMatching(/too many records|the server sent more than/),
  });
});

test.each<Kind>(['HTTP/2', 'gRPC'])('a check with %s ends an endless series of frames', async (kind) => {
  const settingsFrame = '\0\0\0\x04\0\0\0\0\0';
  const windowUpdateFrame = '\0\0\x04\x08\0\0\0\0\0\0\0\0\x01';
  const port = await serveBytes(endless(settingsFrame, windowUpdateFrame));
  expect(await once(runnerOf(kind, port, false))).toEqual({
    status: 'critical',
    output: expect.stringContaining('the server sent more than'),
  });
});

test.each([
  [1, '200 OK'],
  [10, 'too many renegotiations'],
])('with %i TLS renegotiations, the output of an HTTP check contains "%s"', async (count, output) => {
  const identity = await (await TestAuthority.create()).issue('web');
  const renegotiate = (socket: TLSSocket, left: number): void => {
    if (left === 0) socket.end('HTTP/1.1 200 OK\r\n\r\n');
    else socket.renegotiate({}, () => setImmediate(() => socket.destroyed || renegotiate(socket, left - 1)));
  };
  const server = createTlsServer({ ...identity, maxVersion: 'TLSv1.2' }, (socket) =>
    socket.on('error', () => undefined).once('data', () => renegotiate(socket, count)),
  );
  expect((await once(runnerOf('HTTP', await listenUntilTestEnds(server), true))).output).toContain(output);
});

test('the data of an HTTPS response does not count as a flood', async () => {
  const clock = new VirtualClock();
  const identity = await (await TestAuthority.create()).issue('web');
  const server = createTlsServer(identity, (socket) =>
    socket.once('data', () =>
      socket.write(`HTTP/1.1 200 OK\r\n\r\n${'a'.repeat(7_500_000)}`, () => {
        clock.advanceSync(100);
        socket.end('end');
      }),
    ),
  );
  expect((await once(runnerOf('HTTP', await listenUntilTestEnds(server), true, clock))).output).toMatch(/aend$/);
  await waitUntil('the end of the polls', () => clock.pendingTimers === 0);
});

test('a gRPC check survives a pushed stream that fails', async () => {
  const port = await serveGrpc((stream) =>
    stream.pushStream({ ':path': '/pushed' }, (_error, pushed) => {
      pushed.on('error', () => undefined).respond();
      stream.session!.ping(() => {
        pushed.destroy(new Error('failed'));
        setImmediate(() => stream.session!.ping(() => reportServing(stream)));
      });
    }),
  );
  const clock = new VirtualClock();
  expect((await once(runnerOf('gRPC', port, false, clock))).status).toBe('passing');
  await waitUntil('the end of the polls', () => clock.pendingTimers === 0);
});

test.each([
  [100, 'success'],
  [300, 'too many interim responses'],
])('with %i interim responses, the output of a gRPC check contains "%s"', async (count, output) => {
  const port = await serveGrpc((stream) => {
    for (let sent = 0; sent < count; sent++) stream.additionalHeaders({ ':status': 103 });
    reportServing(stream);
  });
  expect((await once(runnerOf('gRPC', port, false))).output).toContain(output);
});

test('a gRPC check cuts a long status message', async () => {
  const trailers = { ':status': 200, 'grpc-status': 2, 'grpc-message': 'a'.repeat(30_000) };
  const port = await serveGrpc((stream) => stream.respond(trailers, { endStream: true }));
  expect((await once(runnerOf('gRPC', port, false))).output).toMatch(
    /^rpc error: code = Unknown desc = a{2048}\.\.\.$/,
  );
});

test("a gRPC check does not print a target's invalid metadata", async () => {
  const printed = vi.spyOn(console, 'error');
  onTestFinished(() => printed.mockRestore());
  const port = await serveGrpc((stream) => reportServing(stream, { 'in!valid': 'a' }));
  expect((await once(runnerOf('gRPC', port, false))).status).toBe('passing');
  expect(printed).not.toHaveBeenCalled();
});
