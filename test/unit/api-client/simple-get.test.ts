// A lone GET gives what Node's HTTP client would give, for plain answers without loading it, for all others by it.
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { AgentClient, resolveClientOptions } from '../../../src/api-client/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';

const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

/** A server that writes `answer` once a request is there and hangs up. */
async function server(answer: string | null, where: string | number = 0): Promise<{ server: Server; asked: string[] }> {
  const asked: string[] = [];
  const made = createServer((socket) => {
    closers.push(() => socket.destroy());
    let text = '';
    socket.on('error', () => undefined);
    socket.on('data', (chunk) => {
      text += chunk.toString('latin1');
      if (!text.endsWith('\r\n\r\n')) return;
      asked.push(text);
      if (answer !== null) socket.end(answer, 'latin1');
    });
  });
  closers.push(() => made.close());
  await new Promise<void>((resolve) => {
    if (typeof where === 'number') made.listen(where, '127.0.0.1', resolve);
    else made.listen(where, resolve);
  });
  return { server: made, asked };
}

function clientOf(httpAddr: string, token = ''): AgentClient {
  const client = new AgentClient(resolveClientOptions({}, { httpAddr, token }), new SystemClock());
  closers.push(() => client.close());
  return client;
}

const addressOf = ({ server }: { server: Server }): string => {
  const address = server.address();
  return typeof address === 'string' ? `unix://${address}` : `127.0.0.1:${address!.port}`;
};

test('asks once, in a single piece, with the token and what belongs to the query', async () => {
  const agent = await server('HTTP/1.1 404 Not Found\r\nX-Consul-Index: 7\r\nContent-Length: 2\r\n\r\n[]');
  const answer = await clientOf(addressOf(agent), 't-1').request('GET', '/v1/kv/a b', {
    query: { recurse: true },
    isLone: true,
  });
  expect(answer).toMatchObject({ status: 404, headers: { 'x-consul-index': '7' }, body: Buffer.from('[]') });
  expect(agent.asked).toEqual([
    `GET /v1/kv/a%20b?recurse= HTTP/1.0\r\nConnection: close\r\nHost: ${addressOf(agent)}\r\nUser-Agent: portolan\r\nX-Consul-Token: t-1\r\n\r\n`,
  ]);
});

test('reaches an agent by its socket in the file system', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lone-get-'));
  closers.push(() => rmSync(folder, { recursive: true }));
  const agent = await server('HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\n1', join(folder, 'socket'));
  expect(await clientOf(addressOf(agent)).json('GET', '/', { isLone: true })).toBe(1);
  expect(agent.asked).toHaveLength(1);
});

test('takes an answer that ends with its connection', async () => {
  const agent = await server('HTTP/1.0 200 OK\r\n\r\n[1]');
  expect(await clientOf(addressOf(agent)).json('GET', '/', { isLone: true })).toEqual([1]);
  expect(agent.asked).toHaveLength(1);
});

test.each([
  { bytes: 300_000, asked: 1, how: 'in many pieces' },
  { bytes: 2_000_000, asked: 2, how: 'by the HTTP client, as it is too long' },
])('reads $bytes bytes $how', async ({ bytes, asked }) => {
  const body = Array.from({ length: bytes / 10 }, (_, at) => String(at).padStart(10)).join('');
  const agent = await server(`HTTP/1.0 200 OK\r\n\r\n${body}`);
  const answer = await clientOf(addressOf(agent)).request('GET', '/', { isLone: true });
  expect(answer.body.toString()).toBe(body);
  expect(agent.asked).toHaveLength(asked);
});

test('words a refused connection as ever', async () => {
  const agent = await server(null);
  const address = addressOf(agent);
  await new Promise((resolve) => agent.server.close(resolve));
  await expect(clientOf(address).request('GET', '/', { isLone: true })).rejects.toThrow('connection refused');
});

test('leaves an answer in chunks to the HTTP client', async () => {
  const agent = await server('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n[1]\r\n0\r\n\r\n');
  expect(await clientOf(addressOf(agent)).json('GET', '/', { isLone: true })).toEqual([1]);
  expect(agent.asked.map((text) => text.split('\r\n', 1)[0])).toEqual(['GET / HTTP/1.0', 'GET / HTTP/1.1']);
});

test.each([
  ['is cut short', 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n[1]', /: EOF$/],
  ['is no HTTP', 'SSH-2.0-OpenSSH_9.2\r\n', /malformed HTTP response$/],
])('words the fault as ever when the answer %s', async (_, answer, text) => {
  const agent = await server(answer);
  await expect(clientOf(addressOf(agent)).request('GET', '/', { isLone: true })).rejects.toThrow(text);
});

test('waits no longer than it may for a silent agent', async () => {
  const agent = await server(null);
  await expect(clientOf(addressOf(agent)).request('GET', '/', { isLone: true, timeoutMs: 50 })).rejects.toThrow(
    'context deadline exceeded',
  );
});

test('sends no header that a token has made', async () => {
  const agent = await server('HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n');
  const client = clientOf(addressOf(agent), 'a\r\nX-Other: b');
  await expect(client.request('GET', '/', { isLone: true })).rejects.toThrow();
  expect(agent.asked).toEqual([]);
});
