// Opens idle connections, connections that send slowly, and connections that never read their responses. The agent must
// still serve other clients and must not leak memory.
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';
import { expectHealthy, HeapGauge, residentBytes } from '../helpers/fuzz/fuzz.ts';

const ports = { http: 21_720, dns: 21_721 } as const;
const slowHeadersPorts = { http: 21_725, dns: 21_726 } as const;
const idleConnections = 5_000;
/** The agent's limit of connections per address. It differs from the default, so that it also applies to loopback. */
const perAddressMax = 250;
/** The number of connections that the test opens from one address. */
const perAddress = 150;
/** The memory limit for each idle connection, including its socket and parser (bytes). */
const idleBytesMax = 40 * 1024;
/** The tolerated variation in heap size after garbage collection (bytes). */
const heapNoiseBytes = 4 * 2 ** 20;
/**
 * The timeout of the test whose clients never finish their headers (ms). It covers the server's header timeout, the
 * interval at which the server checks that timeout, and a margin for a busy machine.
 */
const slowHeadersTimeoutMs = 120_000;

const gauge = new HeapGauge();
const agent = new AgentProcess({
  ports,
  env: gauge.env,
  args: [
    '-registrator=false',
    '-log-level=err',
    '-server-port=21722',
    '-serf-lan-port=21723',
    '-serf-wan-port=21724',
    `-hcl=limits { http_max_conns_per_client = ${perAddressMax} }`,
  ],
});
const open = new Set<Socket>();

async function startWithData(target: AgentProcess): Promise<void> {
  await target.start();
  await target.request('PUT', '/v1/agent/service/register', { Name: 'kept', Port: 80 });
  await target.request('PUT', '/v1/kv/kept', 'value');
  await waitUntil(
    'the service to resolve',
    async () => (await target.dns('kept.service.consul', 'SRV').catch(() => [])).length === 1,
  );
}

beforeAll(() => startWithData(agent));
afterAll(async () => {
  for (const socket of open) socket.destroy();
  await agent.close();
  gauge.close();
});

function connected(port: number, localAddress = '127.0.0.1'): Promise<Socket> {
  return new Promise((done, fail) => {
    const socket = connect({ port, host: '127.0.0.1', localAddress });
    open.add(socket);
    socket.on('close', () => open.delete(socket));
    socket.once('error', fail);
    socket.once('connect', () => {
      socket.off('error', fail);
      socket.on('error', () => undefined);
      done(socket);
    });
  });
}

/** Returns everything received until the connection closes. */
function received(socket: Socket): Promise<string> {
  return new Promise((done) => {
    let text = '';
    socket.on('data', (chunk: Buffer) => (text += chunk.toString('latin1')));
    socket.on('close', () => done(text));
  });
}

async function expectStillServing(target = agent): Promise<void> {
  expectHealthy(target);
  expect((await target.get('/v1/kv/kept?raw')).text).toBe('"value"');
  expect((await target.dns('kept.service.consul', 'SRV')).length).toBe(1);
}

/** Destroys the sockets and waits for their close events. */
async function closeAll(sockets: readonly Socket[]): Promise<void> {
  for (const socket of sockets) socket.destroy();
  await waitUntil('the sockets to close', () => sockets.every((socket) => !open.has(socket)));
}

test.each([
  ['HTTP', ports.http],
  ['DNS', ports.dns],
])(`${idleConnections} idle connections to %s use bounded memory`, async (_, port) => {
  const [heapBefore, residentBefore] = [await gauge.heapBytes(agent), residentBytes(agent)];
  const sockets: Socket[] = [];
  for (let at = 0; at < idleConnections; at += 100) {
    const localAddress = `127.0.1.${1 + Math.floor(at / perAddress)}`;
    sockets.push(...(await Promise.all(Array.from({ length: 100 }, () => connected(port, localAddress)))));
  }
  await expectStillServing();
  expect((residentBytes(agent) - residentBefore) / idleConnections).toBeLessThan(idleBytesMax);
  await closeAll(sockets);
  await expectStillServing();
  await waitUntil(
    'the heap to return to its initial size',
    async () => (await gauge.heapBytes(agent)) < heapBefore + heapNoiseBytes,
  );
});

test('an address at the connection limit is refused another connection until one closes', async () => {
  const sockets = await Promise.all(Array.from({ length: perAddressMax }, () => connected(ports.http, '127.0.2.1')));
  const refused = await connected(ports.http, '127.0.2.1');
  refused.write('GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n');
  expect(await received(refused)).toMatch(/^HTTP\/1\.1 429 [^]*Too many connections from 127\.0\.2\.1/);
  await expectStillServing();
  await closeAll(sockets.slice(0, 1));
  await waitUntil('a connection to be accepted', async () => {
    const socket = await connected(ports.http, '127.0.2.1');
    const text = received(socket);
    socket.end('GET /v1/status/leader HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
    return (await text).startsWith('HTTP/1.1 200 ');
  });
  await closeAll(sockets);
});

test(
  'requests with endless headers time out and do not block other clients',
  async () => {
    const target = new AgentProcess({
      ports: slowHeadersPorts,
      args: ['-registrator=false', '-log-level=err'],
    });
    onTestFinished(() => target.close());
    await startWithData(target);
    const sockets = await Promise.all(Array.from({ length: 100 }, () => connected(slowHeadersPorts.http)));
    const responses = sockets.map(received);
    for (const socket of sockets) socket.write('GET /v1/status/leader HTTP/1.1\r\nX-Slow: ');
    const drip = setInterval(() => {
      for (const socket of sockets) if (open.has(socket)) socket.write('x');
    }, 1_000);
    try {
      await expectStillServing(target);
      for (const response of await Promise.all(responses)) expect(response).toMatch(/^HTTP\/1\.1 408 /);
    } finally {
      clearInterval(drip);
    }
    await expectStillServing(target);
  },
  slowHeadersTimeoutMs,
);

test('a client that half-closes after its request gets the response', async () => {
  const socket = await connected(ports.http);
  const response = received(socket);
  socket.end('GET /v1/kv/kept?raw HTTP/1.1\r\nHost: x\r\n\r\n');
  expect(await response).toMatch(/^HTTP\/1\.1 200 [^]*"value"$/);
});

test('blocking queries are released when their clients disconnect or half-close', async () => {
  const index = 'GET /v1/kv/watched?index=1000000&wait=10m HTTP/1.1\r\nHost: x\r\n\r\n';
  const before = await gauge.heapBytes(agent);
  for (let round = 0; round < 10; round++) {
    const sockets = await Promise.all(Array.from({ length: 150 }, () => connected(ports.http)));
    for (const [at, socket] of sockets.entries()) {
      socket.resume();
      if (at % 2 === 0) socket.write(index);
      else socket.end(index);
    }
    await expectStillServing();
    await closeAll(sockets);
    // These requests let the agent process the disconnects first, so that the next round stays below the limit.
    await expectStillServing();
  }
  await agent.request('PUT', '/v1/kv/watched', 'now');
  await expectStillServing();
  await waitUntil(
    'the heap to return to its initial size',
    async () => (await gauge.heapBytes(agent)) < before + heapNoiseBytes,
  );
});

test('pipelined requests are handled in order', async () => {
  // The test sends this many PUT and GET pairs. The 100 requests stay below the server's limit of 128 queued requests.
  const count = 50;
  const socket = await connected(ports.http);
  const response = received(socket);
  const requests = Array.from(
    { length: count },
    (_, at) =>
      `PUT /v1/kv/pipe?flags=${at} HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nv` +
      `GET /v1/kv/pipe HTTP/1.1\r\nHost: x\r\n\r\n`,
  );
  socket.write(`${requests.join('')}GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`);
  const flags = [...(await response).matchAll(/"Flags": (\d+)/g)].map(([, number]) => Number(number));
  expect(flags).toEqual(Array.from({ length: count }, (_, at) => at));
  await expectStillServing();
});

test('a client that pipelines requests and never reads uses bounded memory', async () => {
  const before = residentBytes(agent);
  const value = 'x'.repeat(500_000);
  await agent.request('PUT', '/v1/kv/large', value);
  const sockets = await Promise.all(Array.from({ length: 10 }, () => connected(ports.http)));
  for (const socket of sockets) {
    socket.pause();
    // The responses total 5 GB, so buffering them would exceed the memory limit below.
    socket.write('GET /v1/kv/large HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(1_000));
  }
  for (let round = 0; round < 20; round++) await expectStillServing();
  expect(residentBytes(agent) - before).toBeLessThan(300 * 2 ** 20);
  await closeAll(sockets);
  await expectStillServing();
});
