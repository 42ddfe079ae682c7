// Tests the client's requests and error messages against a fake agent on loopback.
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, describe, expect, test } from 'vitest';
import {
  AgentClient,
  AgentConnectionError,
  type ClientFlags,
  resolveClientOptions,
  UnexpectedResponseError,
} from '../../../src/api-client/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { closedPort } from '../../helpers/mock-targets.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

async function listen(server: Server, where?: string): Promise<string> {
  await new Promise<void>((resolve) => {
    if (where === undefined) server.listen(0, '127.0.0.1', resolve);
    else server.listen(where, resolve);
  });
  closers.push(() => server.closeAllConnections());
  closers.push(() => server.close());
  return where === undefined ? `127.0.0.1:${(server.address() as AddressInfo).port}` : `unix://${where}`;
}

function clientOf(httpAddr: string, flags: ClientFlags = {}, env: NodeJS.ProcessEnv = {}): AgentClient {
  const client = new AgentClient(resolveClientOptions(env, { httpAddr, ...flags }), new SystemClock());
  closers.push(() => client.close());
  return client;
}

/** Starts a fake agent that records requests and passes them to `listener`. */
async function fakeAgent(listener: RequestListener): Promise<{ address: string; seen: IncomingMessage[] }> {
  const seen: IncomingMessage[] = [];
  const address = await listen(
    createServer((request, response) => {
      seen.push(request);
      listener(request, response);
    }),
  );
  return { address, seen };
}

describe('a request', () => {
  test('a request fails if the server switches protocols', async () => {
    const { address } = await fakeAgent((_, response) =>
      response.writeHead(101, { Connection: 'Upgrade', Upgrade: 'websocket' }).end(),
    );
    await expect(clientOf(address).request('GET', '/v1/agent/self')).rejects.toThrow('101 Switching Protocols');
  });

  test('a request carries the token, basic authentication, datacenter and namespace, and accepts gzip', async () => {
    const { address, seen } = await fakeAgent((_, response) => response.end('{}'));
    const client = clientOf(
      address,
      { token: 't-1', datacenter: 'dc2', namespace: 'team' },
      { CONSUL_HTTP_AUTH: 'me:secret' },
    );
    await client.request('GET', '/v1/agent/self');
    expect(seen[0]!.url).toBe('/v1/agent/self?dc=dc2&ns=team');
    expect(seen[0]!.headers).toMatchObject({
      'x-consul-token': 't-1',
      authorization: `Basic ${Buffer.from('me:secret').toString('base64')}`,
      'accept-encoding': 'gzip',
    });
  });

  test('the client encodes a URL like Go: it escapes the path and query, sorts the parameters and sends flags without a value', async () => {
    const { address, seen } = await fakeAgent((_, response) => response.end());
    await clientOf(address).request('PUT', "/v1/kv/a b/ü%(c):d,e;f=g@h$i&j+k'*?", {
      query: { recurse: true, near: undefined, stale: false, a: "x y'&z", 'node-meta': ['k:1', 'l:2'], cas: 5n },
    });
    expect(seen[0]!.url).toBe(
      '/v1/kv/a%20b/%C3%BC%25%28c%29:d,e;f=g@h$i&j+k%27%2A%3F?a=x+y%27%26z&cas=5&node-meta=k%3A1&node-meta=l%3A2&recurse=',
    );
  });

  test('a request sends Content-Length, which is 0 for a PUT without a body', async () => {
    const bodies: string[] = [];
    const { address, seen } = await fakeAgent((request, response) => {
      request.setEncoding('utf8').on('data', (text: string) => bodies.push(text));
      request.on('end', () => response.end());
    });
    const client = clientOf(address);
    await client.request('PUT', '/v1/kv/k', { body: 'grüß' });
    await client.request('PUT', '/v1/agent/leave');
    expect(bodies).toEqual(['grüß']);
    expect(seen.map(({ headers }) => headers['content-length'])).toEqual(['6', '0']);
  });

  test('a request can be sent over a Unix socket', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'portolan-client-'));
    closers.push(() => rmSync(dir, { recursive: true }));
    const address = await listen(
      createServer((request, response) => response.end(JSON.stringify(request.url))),
      join(dir, 's'),
    );
    expect(await clientOf(address).json('GET', '/v1/status/leader')).toBe('/v1/status/leader');
  });
});

describe('a response', () => {
  test('a response is decompressed, and 64-bit integers keep full precision', async () => {
    const { address } = await fakeAgent((_, response) => {
      response.setHeader('Content-Encoding', 'gzip');
      response.end(gzipSync('[{"Flags":18446744073709551615}]'));
    });
    expect(await clientOf(address).json('GET', '/v1/kv/k')).toMatchObject([{ Flags: 18446744073709551615n }]);
  });

  test('a response with an empty body decodes to null', async () => {
    const { address } = await fakeAgent((_, response) => response.end());
    expect(await clientOf(address).json('PUT', '/v1/agent/reload')).toBeNull();
  });

  test('a non-2xx status makes the client throw an error with the status and the untrimmed body', async () => {
    const { address } = await fakeAgent((_, response) => response.writeHead(500).end('1 error occurred:\n\n'));
    const failure = clientOf(address).json('GET', '/v1/catalog/nodes');
    await expect(failure).rejects.toThrow(new UnexpectedResponseError(500, '1 error occurred:\n\n'));
    await expect(failure).rejects.toThrow('Unexpected response code: 500 (1 error occurred:\n\n)');
  });

  test('a streaming request does not ask for compression and receives the body in chunks', async () => {
    const { address, seen } = await fakeAgent((_, response) => {
      response.write('one\n');
      response.end('two\n');
    });
    const { body } = await clientOf(address).stream('GET', '/v1/agent/monitor');
    let text = '';
    for await (const chunk of body) text += String(chunk);
    expect(text).toBe('one\ntwo\n');
    expect(seen[0]!.headers['accept-encoding']).toBeUndefined();
  });

  test('an error status makes a streaming request throw the same error as a normal request', async () => {
    const { address } = await fakeAgent((_, response) =>
      response.writeHead(400).end('Bad request: Unknown log level: x'),
    );
    await expect(clientOf(address).stream('GET', '/v1/agent/monitor')).rejects.toThrow(
      'Unexpected response code: 400 (Bad request: Unknown log level: x)',
    );
  });
});

describe('a connection failure', () => {
  test("the client reports a refused connection with Go's message", async () => {
    const port = await closedPort();
    const failure = clientOf(`127.0.0.1:${port}`).request('GET', '/v1/kv/a', { query: { dc: 'x' } });
    await expect(failure).rejects.toThrow(
      new AgentConnectionError(
        `Get "http://127.0.0.1:${port}/v1/kv/a?dc=x": dial tcp 127.0.0.1:${port}: connect: connection refused`,
      ),
    );
  });

  test('the client reports a missing Unix socket', async () => {
    await expect(clientOf('unix://./nosock').request('PUT', '/v1/agent/leave')).rejects.toThrow(
      'Put "http://.%2Fnosock/v1/agent/leave": dial unix ./nosock: connect: no such file or directory',
    );
  });

  test('the client reports an HTTP response to an HTTPS request', async () => {
    const { address } = await fakeAgent((_, response) => response.end());
    await expect(clientOf(`https://${address}`).request('GET', '/v1/agent/self')).rejects.toThrow(
      `Get "https://${address}/v1/agent/self": http: server gave HTTP response to HTTPS client`,
    );
  });

  test('the client reports a closed connection as an error, both before and during the body', async () => {
    const { address } = await fakeAgent((request, response) => {
      if (request.url === '/half') response.writeHead(200, { 'Content-Length': 10 }).write('abc');
      setImmediate(() => request.socket.destroy());
    });
    await expect(clientOf(address).request('GET', '/none')).rejects.toThrow(`Get "http://${address}/none": EOF`);
    await expect(clientOf(address).request('GET', '/half')).rejects.toThrow(AgentConnectionError);
  });

  test('the client reports a truncated gzip response instead of hanging', async () => {
    const { address } = await fakeAgent((request, response) => {
      response.writeHead(200, { 'Content-Encoding': 'gzip' }).write(gzipSync('x'.repeat(1000)).subarray(0, 15));
      setImmediate(() => request.socket.destroy());
    });
    await expect(clientOf(address).request('GET', '/')).rejects.toThrow(AgentConnectionError);
  });

  test('a request fails at its timeout, but a blocking query has no timeout', async () => {
    const clock = new VirtualClock();
    let onRequest = (): void => undefined;
    const { address } = await fakeAgent(() => onRequest());
    const client = new AgentClient(resolveClientOptions({}, { httpAddr: address }), clock);
    closers.push(() => client.close());
    const arrived = new Promise<void>((resolve) => (onRequest = resolve));
    const failure = expect(client.request('GET', '/v1/kv/a', { timeoutMs: 500 })).rejects.toThrow(
      'context deadline exceeded (Client.Timeout exceeded while awaiting headers)',
    );
    await arrived;
    await clock.advance(500);
    await failure;

    const abort = new AbortController();
    const arrivedAgain = new Promise<void>((resolve) => (onRequest = resolve));
    const blocked = expect(
      client.request('GET', '/v1/kv/a', { query: { index: 7 }, signal: abort.signal }),
    ).rejects.toThrow('context canceled');
    await arrivedAgain;
    await clock.advance(3_600_000);
    abort.abort();
    await blocked;
  });
});
