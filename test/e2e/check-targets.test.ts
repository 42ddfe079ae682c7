import { once } from 'node:events';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';

interface Check {
  readonly Status: string;
  readonly Output: string;
}

let agent: TestAgent;
const servers: Server[] = [];
let nextId = 0;

beforeAll(async () => {
  agent = await TestAgent.start({ config: { enable_script_checks: true, log_level: 'debug' } });
});
afterAll(async () => {
  await agent?.close();
  for (const server of servers) server.close();
});

/** Starts a server and tracks the connections that the agent has not closed yet. */
async function listen(server: Server): Promise<{ address: string; open: Set<Socket> }> {
  const open = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    open.add(socket);
    socket.on('error', () => undefined).on('close', () => open.delete(socket));
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, open };
}

function onRequest(respond: (socket: Socket) => void): Server {
  return createServer((socket) => socket.once('data', () => respond(socket)));
}

function onStream(respond: (stream: ServerHttp2Stream) => void): Server {
  return createHttp2Server().on('stream', (stream: ServerHttp2Stream) =>
    respond(stream.on('error', () => undefined).resume()),
  );
}

function writeEndlessly(stream: NodeJS.WritableStream): void {
  stream.write(Buffer.alloc(64 * 1024, 'x'), (error) => {
    if (!error) setImmediate(writeEndlessly, stream);
  });
}

/** Registers a check, waits for its first result and leaves it registered. */
async function firstResult(definition: object): Promise<Check & { id: string }> {
  const id = `check-${nextId++}`;
  const registration = { Name: id, Interval: '1s', Timeout: '20s', ...definition };
  expect((await agent.put('/v1/agent/check/register', registration)).status).toBe(200);
  const check = await waitUntil(`a result of ${id}`, async () => {
    const found = ((await agent.get('/v1/agent/checks')).json as Record<string, Check>)[id]!;
    return found.Output !== '' && found;
  });
  return { ...check, id };
}

describe.concurrent('misbehaving targets', () => {
  const silent = (): Server => onRequest(() => undefined);
  const resetting = (): Server => onRequest((socket) => socket.resetAndDestroy());
  const sending = (text: string) => (): Server => onRequest((socket) => socket.write(text));
  const endlessBody = (): Server =>
    onRequest((socket) => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      writeEndlessly(socket);
    });
  const endlessMessage = (): Server =>
    onStream((stream) => {
      stream.respond({ ':status': 200 });
      writeEndlessly(stream);
    });
  const upgrade = 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n';
  const short = { Timeout: '300ms' };
  // Either timeout message is accepted. The first gRPC check has to load the gRPC library, so on a busy machine the
  // agent's general check timeout can expire before the gRPC deadline.
  const grpcTimeout = /^critical .*(?:DeadlineExceeded|Timed out \(300ms\))/;

  test.for<[string, string, () => Server, object, RegExp]>([
    ['HTTP', 'upgrades', sending(upgrade), {}, /^critical .* 101 Switching Protocols/],
    ['HTTP', 'accepts CONNECT', sending('HTTP/1.1 200 OK\r\n\r\n'), { Method: 'CONNECT' }, /^passing /],
    ['HTTP', 'only sends status 100', sending('HTTP/1.1 100 Continue\r\n\r\n'), short, /^critical .*deadline/],
    ['HTTP', 'never responds', silent, short, /^critical .*deadline/],
    ['HTTP', 'responds endlessly', endlessBody, { Timeout: '1h' }, /^passing .*xxx$/],
    ['HTTP', 'resets', resetting, {}, /^critical /],
    ['TCP', 'never finishes the TLS handshake', silent, { ...short, TCPUseTLS: true }, /^critical .*timeout/],
    ['H2PING', 'never finishes the TLS handshake', silent, short, /^critical /],
    ['H2PING', 'resets', resetting, { H2PingUseTLS: false }, /^critical /],
    ['GRPC', 'never responds', silent, short, grpcTimeout],
    ['GRPC', 'never finishes the TLS handshake', silent, { ...short, GRPCUseTLS: true }, grpcTimeout],
    ['GRPC', 'speaks HTTP/1.1', sending(upgrade), {}, /^critical .*Unavailable/],
    ['GRPC', 'responds endlessly', endlessMessage, {}, /^critical .*ResourceExhausted/],
    ['GRPC', 'resets the stream', () => onStream((stream) => stream.close(8)), {}, /^critical .*Canceled/],
    ['GRPC', 'resets', resetting, {}, /^critical .*Unavailable/],
  ])(
    'a check reports a result and closes its connection when the %s target %s',
    async ([kind, , createTarget, options, expected], context) => {
      const { address, open } = await listen(createTarget());
      const target = kind === 'HTTP' ? `http://${address}/` : address;
      const { id, Status, Output } = await firstResult({ [kind]: target, ...options });
      context.expect(`${Status} ${Output}`).toMatch(expected);
      await waitUntil('the connections to close', () => open.size === 0);
      await agent.put(`/v1/agent/check/deregister/${id}`);
    },
  );
});

test('passwords in URLs appear in no response and no log line', async () => {
  const page = 'see http://other:hunter2@example.com/';
  const final = await listen(onRequest((socket) => socket.end(`HTTP/1.1 500 Oops\r\n\r\n${page}`)));
  const location = `http://next:hunter2@${final.address}/`;
  const first = await listen(onRequest((socket) => socket.end(`HTTP/1.1 302 Found\r\nLocation: ${location}\r\n\r\n`)));
  const HTTP = `http://user:a@hunter2@${first.address}/`;
  const [redirected] = await Promise.all([
    firstResult({ HTTP }),
    firstResult({ HTTP: `http://user:a/hunter2@${first.address}/` }),
    firstResult({ Args: ['echo', HTTP] }),
  ]);
  expect(redirected.Output).toContain(`HTTP GET http://user:xxxxx@${first.address}/: 500`);
  const external = { Node: 'external', Address: '127.0.0.9', Check: { Name: 'http', Definition: { HTTP } } };
  expect((await agent.put('/v1/catalog/register', external)).status).toBe(200);
  for (const path of ['/v1/agent/checks', '/v1/health/state/any', '/v1/internal/ui/nodes', '/v1/agent/timeline']) {
    const { status, text } = await agent.get(path);
    expect(status).toBe(200);
    expect(text).not.toContain('hunter2');
  }
  expect(agent.log).not.toContain('hunter2');
});

test('an HTTP check sends secret query parameters to its target and redacts them in its output', async () => {
  const requests: string[] = [];
  const responding = createServer((socket) =>
    socket.once('data', (request) => {
      requests.push(String(request));
      socket.end('HTTP/1.1 200 OK\r\n\r\n');
    }),
  );
  const path = '/health?password=hunter2&full=1&token=hunter2';
  for (const server of [responding, onRequest((socket) => socket.destroy())]) {
    const { address } = await listen(server);
    const { Output } = await firstResult({ HTTP: `http://${address}${path}` });
    expect(Output).toContain(`http://${address}/health?password=xxxxx&full=1&token=xxxxx`);
  }
  expect(requests[0]).toContain(`GET ${path} `);
  expect(agent.log).not.toContain('hunter2');
});

test('a check of port 0 is critical for every protocol', async () => {
  const kinds = ['UDP', 'TCP', 'GRPC', 'H2PING'];
  const results = await Promise.all(kinds.map((kind) => firstResult({ [kind]: '127.0.0.1:0' })));
  expect(results.map(({ Status }) => Status)).toEqual(kinds.map(() => 'critical'));
});

test('a gRPC check whose target has only a port connects to the local host', async () => {
  const serving = Buffer.from([0, 0, 0, 0, 2, 8, 1]);
  const { address } = await listen(
    onStream((stream) => {
      stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
      stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).end(serving);
    }),
  );
  expect(await firstResult({ GRPC: address.replace('127.0.0.1', '') })).toMatchObject({ Status: 'passing' });
});
