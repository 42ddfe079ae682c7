// Fuzzes the DNS server with mutated packets over UDP and TCP. It must keep responding in time and must not leak
// memory.
import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';
import { fuzzPacket, recordedQueries, registrations } from './support/dns-packets.ts';
import {
  FuzzRandom,
  expectStableHeap,
  expectHealthy,
  fuzzLimitMs,
  fuzzRequests,
  fuzzSeed,
  HeapGauge,
  residentBytes,
} from '../helpers/fuzz/fuzz.ts';

const ports = { http: 21_710, dns: 21_711 } as const;
const packets = fuzzRequests * 10;
/** One burst in every `tcpShare` is sent over a single TCP connection instead of UDP. */
const tcpShare = 20;
/** The number of packets that are sent before each probe query. A default receive buffer holds about this many. */
const burst = 64;
/** The number of workers that send bursts of packets concurrently. */
const parallel = 2;
/** The interval at which the probe query is sent again (ms), because the kernel may drop it like any other packet. */
const retryMs = 500;
/** The timeout for the probe's response (ms), with a margin for a busy machine. */
const responseTimeoutMs = 20_000;
const rounds = 10;
const probeId = 0xbeef;
/** The size of the length prefix and the header of a DNS message over TCP. */
const tcpHeaderBytes = 2 + 12;

const gauge = new HeapGauge();
const agent = new AgentProcess({
  ports,
  env: gauge.env,
  args: ['-registrator=false', '-log-level=err', '-server-port=21712', '-serf-lan-port=21713', '-serf-wan-port=21714'],
});
beforeAll(async () => {
  await agent.start();
  for (const { method = 'PUT', path, body } of registrations) {
    expect((await agent.request(method, path, body)).status).toBe(200);
  }
  await waitUntil(
    'the service of the probe query to resolve',
    async () => (await agent.dns('web.service.consul', 'SRV').catch(() => [])).length > 0,
  );
});
afterAll(async () => {
  await agent.close();
  gauge.close();
});

/** A valid query that is sent after each burst. Its response shows that the agent has read all earlier packets. */
const probe = Buffer.concat([
  Buffer.from([probeId >> 8, probeId & 0xff, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0]),
  ...['web', 'service', 'consul'].map((label) => Buffer.concat([Buffer.of(label.length), Buffer.from(label)])),
  Buffer.from([0, 0, 33, 0, 1]),
]);

/** Returns the number of packets that the kernel dropped because the agent's receive buffer was full. */
function droppedPackets(): number {
  const local = `:${ports.dns.toString(16).toUpperCase().padStart(4, '0')}`;
  const rows = readFileSync('/proc/net/udp', 'utf8').split('\n');
  // Only the agent's socket has this local port. The drop count is the last column.
  const row = rows.find((text) => text.trim().split(/\s+/)[1]?.endsWith(local) === true);
  return Number(row?.trim().split(/\s+/).at(-1));
}

/**
 * Sends `sent` and the probe, and waits for the probe's response.
 * @returns the number of responses.
 */
function overUdp(socket: UdpSocket, sent: readonly Buffer[]): Promise<number> {
  return new Promise((done, fail) => {
    let responses = 0;
    const timer = setTimeout(
      () => end(() => fail(new Error(`no response in ${responseTimeoutMs} ms`))),
      responseTimeoutMs,
    );
    const retry = setInterval(() => socket.send(probe), retryMs);
    const onMessage = (response: Buffer): void => {
      responses++;
      if (response.readUInt16BE(0) === probeId && response.readUInt16BE(6) > 0) end(() => done(responses));
    };
    const end = (settle: () => void): void => {
      clearTimeout(timer);
      clearInterval(retry);
      socket.off('message', onMessage);
      settle();
    };
    socket.on('message', onMessage);
    for (const packet of [...sent, probe]) socket.send(packet);
  });
}

/**
 * Sends the packets over TCP, followed by the probe query. The probe uses a second connection, because the agent closes
 * a connection that carries a malformed packet.
 */
async function overTcp(sent: readonly Buffer[]): Promise<void> {
  const framed = (packet: Buffer): Buffer =>
    Buffer.concat([Buffer.of(packet.length >> 8, packet.length & 0xff), packet]);
  /** Returns the received bytes once the connection closes. The client closes it after `bytesWanted` bytes. */
  const exchange = (send: (socket: Socket) => unknown, bytesWanted = Infinity): Promise<Buffer> =>
    new Promise((done, fail) => {
      let received = Buffer.alloc(0);
      const socket = connect(ports.dns, '127.0.0.1');
      const timer = setTimeout(
        () => socket.destroy(new Error(`no response in ${responseTimeoutMs} ms`)),
        responseTimeoutMs,
      );
      socket.on('data', (chunk: Buffer) => {
        received = Buffer.concat([received, chunk]);
        if (received.length >= bytesWanted) socket.destroy();
      });
      socket.on('error', (error: NodeJS.ErrnoException) => {
        if (error.code === 'ECONNRESET' || error.code === 'EPIPE') return;
        clearTimeout(timer);
        fail(error);
      });
      socket.on('close', () => {
        clearTimeout(timer);
        done(received);
      });
      send(socket);
    });
  await exchange((socket) => socket.end(Buffer.concat(sent.map(framed))));
  // The probe is retried, because on a busy machine the agent's idle timeout can close the connection first.
  const response = await waitUntil(
    'a response to the TCP probe',
    async () => {
      const received = await exchange((socket) => socket.write(framed(probe)), tcpHeaderBytes);
      return received.length >= tcpHeaderBytes && received;
    },
    responseTimeoutMs,
  );
  expect(response.readUInt16BE(2), 'the ID of the response').toBe(probeId);
  expect(response.readUInt16BE(8), 'the number of answers').toBeGreaterThan(0);
}

test(
  `the DNS server survives ${packets} packets derived from ${recordedQueries.length} queries`,
  async () => {
    const workers = await Promise.all(
      Array.from({ length: parallel }, async (_, at) => {
        const socket = createSocket('udp4');
        await new Promise<void>((done) => socket.connect(ports.dns, '127.0.0.1', done));
        return { socket, random: new FuzzRandom(fuzzSeed + at) };
      }),
    );
    const heaps: number[] = [];
    let sent = 0;
    let responses = 0;
    const work = async ({ socket, random }: (typeof workers)[number], until: number): Promise<void> => {
      while (sent < until) {
        const next = Array.from({ length: Math.min(burst, until - sent) }, () => fuzzPacket(random));
        sent += next.length;
        try {
          if (random.integer(tcpShare) === 0) await overTcp(next);
          else {
            const responseCount = await overUdp(socket, next);
            responses += responseCount;
          }
        } catch (error) {
          expectHealthy(agent);
          const shown = next.map((packet) => packet.toString('hex')).join('\n');
          throw new Error(`seed ${fuzzSeed}, up to packet ${sent}:\n${shown}`, { cause: error });
        }
      }
    };
    const started = performance.now();
    try {
      for (let round = 1; round <= rounds; round++) {
        await Promise.all(workers.map((worker) => work(worker, Math.floor((packets * round) / rounds))));
        expectHealthy(agent);
        heaps.push(await gauge.heapBytes(agent));
      }
    } finally {
      for (const { socket } of workers) socket.close();
      const seconds = (performance.now() - started) / 1000;
      console.log(
        `fuzz-dns: seed ${fuzzSeed}, ${sent} packets in ${seconds.toFixed(0)} s, ${responses} responses over UDP, ` +
          `${droppedPackets()} dropped by the kernel; ` +
          `heap after collection (MB): ${heaps.map((bytes) => (bytes / 2 ** 20).toFixed(1)).join(' ')}; ` +
          `resident ${(residentBytes(agent) / 2 ** 20).toFixed(0)} MB`,
      );
    }
    expect(responses).toBeGreaterThan(packets / 4);
    expectStableHeap(heaps);
    expect((await agent.dns('web.service.consul', 'SRV')).length).toBeGreaterThan(0);
  },
  fuzzLimitMs,
);
