// Tests gRPC and HTTP/2 checks against a plain HTTP/2 server, which can send what a gRPC server would not.
import { once as nextEvent } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { createServer as createTcpServer, type LookupFunction, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import { decodeHealthStatus, grpcRunner } from '../../../../../src/host/checks/runners/grpc.ts';
import { h2pingRunner } from '../../../../../src/host/checks/runners/h2ping.ts';
import { listenUntilTestEnds } from '../../../../helpers/mock-targets.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { once } from './run-once.ts';

type Options = Partial<Parameters<typeof grpcRunner>[0]>;
type Respond = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

const settings = { timeoutMs: 1000, useTls: false, skipVerify: false, serverName: undefined, tls: {} };
const runnerOf = (target: string, more: Options = {}) =>
  grpcRunner({ ...settings, target, userAgent: 'probe', clock: new VirtualClock(), ...more });

function serve(respond: Respond): Promise<number> {
  const server = createServer();
  server.on('stream', (stream: ServerHttp2Stream, headers) =>
    respond(stream.on('error', () => undefined).resume(), headers),
  );
  return listenUntilTestEnds(server);
}

async function outputOf(respond: Respond): Promise<string> {
  return (await once(runnerOf(`127.0.0.1:${await serve(respond)}`))).output;
}

/** Responds with a message of the given size, which by default says SERVING. */
function sendHealth(stream: ServerHttp2Stream, messageBytes = 2, field = '0801'): void {
  const frame = Buffer.alloc(5 + messageBytes).fill(field, 5, 'hex');
  frame.writeUInt32BE(messageBytes, 1);
  stream.respond({ ':status': 200 }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 })).end(frame);
}

test('a service that reports NOT_SERVING is critical', async () => {
  const port = await serve((stream) => sendHealth(stream, 2, '0802'));
  expect(await once(runnerOf(`127.0.0.1:${port}`))).toEqual({
    status: 'critical',
    output: "gRPC application didn't report service healthy",
  });
});

test('a check of a name tries all its addresses, and sends the name and its user agent', async () => {
  const seen: IncomingHttpHeaders[] = [];
  const port = await serve((stream, headers) => seen.push(headers) && sendHealth(stream));
  const lookup: LookupFunction = (_name, { all }, done) =>
    all === true ? done(null, [{ address: '127.0.0.1', family: 4 }]) : done(null, '127.0.0.1', 4);
  expect((await once(runnerOf(`web.test:${port}`, { lookup }))).status).toBe('passing');
  expect(seen).toMatchObject([{ ':authority': `web.test:${port}`, 'user-agent': expect.stringMatching(/^probe /) }]);
});

test.each([
  ['web.test', 'web.test is unknown'],
  [':1', 'localhost is unknown'],
  ['unix:missing.sock', 'address unix:missing.sock: expected host:port'],
])('with a resolver that knows no name, the target %s fails with "%s"', async (target, reason) => {
  const lookup: LookupFunction = (name, _options, done) => done(new Error(`${name} is unknown`), []);
  expect(await once(runnerOf(target, { lookup }))).toEqual({
    status: 'critical',
    output: `rpc error: code = Unavailable desc = ${reason}`,
  });
});

test('without a resolver of its own, a check leaves other forms of a target to the library', async () => {
  expect((await once(runnerOf('unix:missing.sock'))).output).toContain('ENOENT');
});

test('a check that is removed while its name is resolved has no result', async () => {
  const removal = new AbortController();
  const runner = runnerOf('web.test:1', { lookup: () => removal.abort(new Error('removed')) });
  await expect(once(runner, removal.signal)).rejects.toThrow('removed');
});

test.each([
  [1, 'Canceled'],
  [12, 'Unimplemented'],
  [16, 'Unauthenticated'],
])('the status code %i is named %s', async (code, name) => {
  const trailers = { ':status': 200, 'grpc-status': code, 'grpc-message': 'no' };
  expect(await outputOf((stream) => stream.respond(trailers, { endStream: true }))).toBe(
    `rpc error: code = ${name} desc = no`,
  );
});

test.each([
  [64 * 1024, 'success'],
  [64 * 1024 + 2, 'ResourceExhausted'],
])('a response of %i bytes gives "%s"', async (bytes, expected) => {
  expect(await outputOf((stream) => sendHealth(stream, bytes))).toContain(expected);
});

test.each([
  [256, 0, 'success'],
  [257, 0, 'too many interim responses or pushed streams'],
  [256, 1, 'too many interim responses or pushed streams'],
])('%i interim responses and %i pushed streams give "%s"', async (interim, pushes, expected) => {
  const output = await outputOf((stream) => {
    for (let sent = 0; sent < interim; sent++) stream.additionalHeaders({ ':status': 103 });
    if (pushes > 0) stream.pushStream({ ':path': '/' }, (_error, pushed) => pushed.on('error', () => undefined));
    stream.session!.ping(() => stream.destroyed || sendHealth(stream));
  });
  expect(output).toContain(expected);
});

test('the connection to a server that never speaks is destroyed at the timeout', async () => {
  const clock = new VirtualClock();
  const server = createTcpServer({ allowHalfOpen: true }, (socket) =>
    socket.once('data', () => clock.advanceSync(1000)),
  );
  const connection = nextEvent(server, 'connection') as Promise<[Socket]>;
  const result = once(runnerOf(`127.0.0.1:${await listenUntilTestEnds(server)}`, { clock }));
  const ended = nextEvent((await connection)[0], 'end').catch(() => undefined);
  expect((await result).output).toBe('rpc error: code = DeadlineExceeded desc = context deadline exceeded');
  await ended;
});

test.each([
  ['08818101', 1 + 2 ** 7 + 2 ** 14],
  ['', 0],
  ['0880', 'health response: truncated message'],
  ['08', 'health response: truncated message'],
  ['0b', 'health response: unknown wire type 3'],
])('the response "%s" decodes to: %s', async (hex, expected) => {
  const decoding = Promise.resolve(Buffer.from(hex, 'hex')).then(decodeHealthStatus);
  expect(await decoding.catch((error: Error) => error.message)).toBe(expected);
});

test('an HTTP/2 check forbids pushed streams, and closes its connection', async () => {
  const server = createServer();
  const session = new Promise<boolean | undefined>((resolve) => {
    server.once('session', (it) =>
      it.once('remoteSettings', ({ enablePush }) => it.once('close', () => resolve(enablePush))),
    );
  });
  const target = `127.0.0.1:${await listenUntilTestEnds(server)}`;
  expect((await once(h2pingRunner({ ...settings, target, clock: new VirtualClock() }))).status).toBe('passing');
  expect(await session).toBe(false);
});

test('an HTTP/2 check fails without a timeout if the server closes the connection', async () => {
  const target = `127.0.0.1:${await listenUntilTestEnds(createTcpServer((socket) => socket.resume().end()))}`;
  expect((await once(h2pingRunner({ ...settings, target, clock: new VirtualClock() }))).status).toBe('critical');
});
