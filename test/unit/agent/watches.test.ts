// Tests that the handlers of configured watches receive each changed result. A fake agent sends predefined responses.
import { createServer, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { TLSSocket } from 'node:tls';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { watchEndpoint, Watches } from '../../../src/agent/watches.ts';
import type { WatchDefinition, WatchHandler } from '../../../src/base/config/index.ts';
import type { ProcessResult, ProcessRunner } from '../../../src/base/interfaces/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { TestAuthority } from '../../helpers/certificates.ts';
import { recordingLogger } from '../../helpers/logger.ts';
import { endless, ignoredTlsRecord, listenUntilTestEnds, serveBytes } from '../../helpers/mock-targets.ts';
import { waitUntil } from '../../helpers/wait.ts';

const base = { datacenter: '', token: '', key: '', prefix: '', service: '', tags: [], passingOnly: false, state: '' };
const keyWatch = (handler: WatchHandler, given: Partial<WatchDefinition> = {}): WatchDefinition => ({
  ...base,
  type: 'key',
  key: 'k',
  name: '',
  filter: '',
  stale: false,
  handler,
  ...given,
});

interface Run {
  readonly argv: readonly string[];
  readonly input: string;
  readonly index: string | undefined;
}

let server: Server;
let address: string;
let requests: { url: string; token: string | undefined }[];
/** The responses to send, in order. Requests after the last one block. */
let responses: { status: number; index: number; body: unknown }[];
let runs: Run[];
let outcome: Partial<ProcessResult>;
let watches: Watches;
let lines: string[];

beforeEach(async () => {
  requests = [];
  runs = [];
  outcome = { exitCode: 0 };
  server = createServer((request, response) => {
    requests.push({ url: request.url!, token: request.headers['x-consul-token'] as string | undefined });
    const scripted = responses.shift();
    if (scripted === undefined) return;
    response.writeHead(scripted.status, { 'X-Consul-Index': String(scripted.index) });
    response.end(JSON.stringify(scripted.body));
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const processRunner: ProcessRunner = {
    run: async (argv, { input, env }) => {
      runs.push({ argv, input: Buffer.from(input ?? []).toString(), index: env?.['CONSUL_INDEX'] });
      const output = Buffer.from('said');
      return { exitCode: 0, signal: null, output, outputBytesTotal: 4, timedOut: false, ...outcome };
    },
  };
  const log = recordingLogger();
  ({ lines } = log);
  watches = new Watches({
    clock: new SystemClock(),
    logger: log.logger,
    processRunner,
    endpoint: () => ({ scheme: 'http', address, unix: false }),
    shell: '/bin/sh',
    systemTrust: () => ({}),
  });
});
afterEach(async () => {
  watches.stop();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

const entry = { Key: 'k', Value: 'eA==', Flags: 0, LockIndex: 0, CreateIndex: 3, ModifyIndex: 3 };
const script: WatchHandler = { kind: 'script', args: ['handle', 'it'] };

test('a key watch sends its script null for a missing key, then the entry, and skips unchanged results', async () => {
  responses = [
    { status: 404, index: 2, body: null },
    { status: 200, index: 3, body: [entry] },
    { status: 200, index: 4, body: [entry] },
  ];
  watches.replace([keyWatch(script, { token: 'secret', datacenter: 'dc2' })]);
  await waitUntil('the watch requests', () => requests.length === 4);
  expect(requests.map(({ url }) => url)).toEqual([
    '/v1/kv/k?dc=dc2',
    '/v1/kv/k?dc=dc2&index=2',
    '/v1/kv/k?dc=dc2&index=3',
    '/v1/kv/k?dc=dc2&index=4',
  ]);
  expect(requests[0]!.token).toBe('secret');
  expect(runs).toEqual([
    { argv: ['handle', 'it'], input: 'null\n', index: '2' },
    {
      argv: ['handle', 'it'],
      input: '{"Key":"k","CreateIndex":3,"ModifyIndex":3,"LockIndex":0,"Flags":0,"Value":"eA==","Session":""}\n',
      index: '3',
    },
  ]);
  expect(lines).toContain('DEBUG watch handler output watch_handler=handle it output=said');
});

test('a failing handler is logged, and the watch continues', async () => {
  outcome = { exitCode: 3 };
  responses = [
    { status: 404, index: 2, body: null },
    { status: 200, index: 3, body: [entry] },
  ];
  watches.replace([keyWatch({ kind: 'shell', command: 'exit 3' })]);
  await waitUntil('the watch requests', () => requests.length === 3);
  expect(runs.map(({ argv }) => argv)).toEqual(Array.from({ length: 2 }, () => ['/bin/sh', '-c', 'exit 3']));
  expect(lines.filter((line) => line.startsWith('ERROR'))).toEqual(
    Array.from({ length: 2 }, () => 'ERROR Failed to run watch handler type=key error=Error: exit status 3'),
  );
});

test('an HTTP handler receives the result as JSON, with the index and its configured headers', async () => {
  const got: unknown[] = [];
  const receiver = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const { method, url, headers } = request;
      got.push([method, url, headers['x-consul-index'], headers['x-a'], Buffer.concat(chunks).toString()]);
      response.writeHead(got.length === 1 ? 200 : 500).end();
    });
  });
  await new Promise<void>((resolve) => void receiver.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/hook?a=b`;
  responses = [
    { status: 404, index: 2, body: null },
    { status: 200, index: 3, body: [entry] },
  ];
  const header = { 'X-A': ['1', '2'] };
  watches.replace([keyWatch({ kind: 'http', url, method: 'POST', timeoutMs: 30_000, header, tlsSkipVerify: false })]);
  await waitUntil('the watch requests', () => requests.length === 3);
  expect(got).toEqual([
    ['POST', '/hook?a=b', '2', '1, 2', 'null'],
    ['POST', '/hook?a=b', '3', '1, 2', expect.stringContaining('"Key":"k"')],
  ]);
  expect(lines).toContain(`ERROR Failed to run watch handler type=key error=Error: POST ${url} returned status 500`);
  receiver.closeAllConnections();
  receiver.close();
});

test("the log does not contain the password or query secrets of an HTTP handler's URL", async () => {
  const receiver = createServer((_request, response) => void response.writeHead(500).end());
  await new Promise<void>((resolve) => void receiver.listen(0, '127.0.0.1', resolve));
  const url = `http://user:hunter2@127.0.0.1:${(receiver.address() as AddressInfo).port}/hook?token=hunter2`;
  responses = [{ status: 404, index: 2, body: null }];
  watches.replace([
    keyWatch({ kind: 'http', url, method: 'POST', timeoutMs: 30_000, header: {}, tlsSkipVerify: false }),
  ]);
  await waitUntil('the watch requests', () => requests.length === 2);
  expect(lines.join()).toContain('/hook?token=xxxxx returned status 500');
  expect(lines.join()).not.toContain('hunter2');
  receiver.closeAllConnections();
  receiver.close();
});

/** Delivers one change to an HTTP handler, and returns the logged errors. */
async function errorsOfHandler(
  url: string,
  more: Partial<Extract<WatchHandler, { kind: 'http' }>> = {},
): Promise<string[]> {
  const requestsBefore = requests.length;
  responses = [{ status: 404, index: 2, body: null }];
  const defaults = { method: 'POST', timeoutMs: 3_600_000, header: {}, tlsSkipVerify: false };
  watches.replace([keyWatch({ kind: 'http', url, ...defaults, ...more })]);
  await waitUntil('the next watch request', () => requests.length === requestsBefore + 2);
  return lines.splice(0).filter((line) => line.startsWith('ERROR'));
}

test.each([
  ['an endless body', 'http', endless('HTTP/1.1 200 OK\r\n\r\n', 'a'), []],
  ['endless chunks', 'http', endless('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n', '1\r\na\r\n'), []],
  ['endless interim responses', 'http', endless('', 'HTTP/1.1 102 Processing\r\n\r\n'), ['too many 1xx']],
  ['endless empty lines', 'http', endless('', '\r\n'), ['the response headers exceed']],
  ['an endless TLS handshake', 'https', endless('', ignoredTlsRecord), ['too many records']],
])('a watch continues before the timeout of a handler with %s', async (_title, scheme, respond, errors) => {
  const logged = await errorsOfHandler(`${scheme}://127.0.0.1:${await serveBytes(respond)}/`);
  expect(logged).toEqual(errors.map((text) => expect.stringContaining(text)));
});

test('the error of an HTTP handler that does not respond names no secret of its URL', async () => {
  const target = `127.0.0.1:${await serveBytes(() => undefined)}/hook`;
  expect(await errorsOfHandler(`http://user:hunter2@${target}?token=hunter2`, { timeoutMs: 20 })).toEqual([
    expect.stringContaining(`Post "http://${target}?token=xxxxx": context deadline exceeded`),
  ]);
});

test('an HTTPS handler is verified unless that is disabled, and its Host header is the server name', async () => {
  const seen: unknown[] = [];
  const receiver = createHttpsServer(await (await TestAuthority.create()).issue('hook'), (request, response) => {
    const servername = request.socket instanceof TLSSocket && request.socket.servername;
    seen.push([servername, request.headers.host, request.headers.authorization]);
    response.end();
  });
  const url = `https://user:secret@127.0.0.1:${await listenUntilTestEnds(receiver)}/`;
  expect(await errorsOfHandler(url)).toEqual([expect.stringContaining('certificate signed by unknown authority')]);
  expect(await errorsOfHandler(url, { tlsSkipVerify: true, header: { host: ['hook.test:443'] } })).toEqual([]);
  expect(seen).toEqual([['hook.test', 'hook.test:443', `Basic ${btoa('user:secret')}`]]);
});

test('an HTTP handler that responds before it has read a large result still receives all of it', async () => {
  const value = 'A'.repeat(400_000);
  let body = '';
  let isClosed = false;
  const receiver = createServer((request, response) => {
    request.on('data', (chunk: Buffer) => (body += chunk.toString()));
    request.socket.on('close', () => (isClosed = true));
    response.end();
  });
  const url = `http://127.0.0.1:${await listenUntilTestEnds(receiver)}/`;
  responses = [{ status: 200, index: 3, body: [{ ...entry, Value: value }] }];
  watches.replace([
    keyWatch({ kind: 'http', url, method: 'POST', timeoutMs: 30_000, header: {}, tlsSkipVerify: false }),
  ]);
  await waitUntil('the end of the connection', () => isClosed);
  expect(body.length).toBeGreaterThan(value.length);
});

test('new watches replace the previous ones', async () => {
  responses = [];
  watches.replace([keyWatch(script)]);
  await waitUntil('the watch requests', () => requests.length === 1);
  watches.replace([keyWatch(script, { key: 'other' })]);
  await waitUntil('the watch requests', () => requests.length === 2);
  responses = [{ status: 404, index: 2, body: null }];
  expect(requests.map(({ url }) => url)).toEqual(['/v1/kv/k', '/v1/kv/other']);
  expect(runs).toEqual([]);
});

test('a watch without its required parameter is logged and skipped', async () => {
  responses = [{ status: 404, index: 2, body: null }];
  watches.replace([keyWatch(script, { key: '' }), keyWatch(script)]);
  await waitUntil('a run', () => runs.length === 1);
  expect(lines[0]).toBe('ERROR Failed to parse watch type=key error=Error: Must specify a single key to watch');
});

test.each([
  [[], undefined],
  [[{ kind: 'tcp', host: '0.0.0.0', port: 8500 }], { scheme: 'http', address: '127.0.0.1:8500', unix: false }],
  [[{ kind: 'tcp', host: '::', port: 8500 }], { scheme: 'http', address: '[::1]:8500', unix: false }],
  [
    [
      { kind: 'tcp', host: '10.0.0.1', port: 8501, tls: true },
      { kind: 'unix', path: '/s', mode: 0 },
    ],
    { scheme: 'http', address: '/s', unix: true },
  ],
  [[{ kind: 'tcp', host: '10.0.0.1', port: 8501, tls: true }], { scheme: 'https', address: '10.0.0.1:8501' }],
] as const)('with the HTTP listeners %j, watches connect to %j', (listeners, expected) => {
  const endpoint = watchEndpoint(listeners, { cert: '', key: '' });
  if (expected === undefined) expect(endpoint).toBeUndefined();
  else expect(endpoint).toMatchObject(expected);
});

test("watches present the agent's certificate to its HTTPS listener", () => {
  const identity = { cert: 'certificate', key: 'key' };
  expect(watchEndpoint([{ kind: 'tcp', host: '10.0.0.1', port: 8501, tls: true }], identity)?.tls).toMatchObject(
    identity,
  );
});
