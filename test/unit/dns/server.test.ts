// Tests the DNS server's sockets: pipelined queries, idle timeouts, floods and misbehaving upstream resolvers.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { createDnsServer, defaultDnsOptions, type DnsOptions, type DnsServer } from '../../../src/dns/index.ts';
import { resolveRecursors } from '../../../src/dns/recursion/recursor-client.ts';
import { writeMessage } from '../../../src/dns/wire/message-writer.ts';
import { recordType } from '../../../src/dns/wire/message.ts';
import { parseName } from '../../../src/dns/wire/name.ts';
import type { Clock } from '../../../src/base/interfaces/index.ts';
import { freePort } from '../../helpers/free-ports.mjs';
import { recordingLogger } from '../../helpers/logger.ts';
import { hasLoopbackRange } from '../../helpers/loopback.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { queryTcp, queryUdp, framed, hasIpv6, decodeReply, startRecursor, unframed } from '../../helpers/dns-client.ts';
import { FakeCatalog } from './fake-catalog.ts';
import { silentMetrics } from '../../helpers/metrics.ts';

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

const host = '127.0.0.1';
/** The timeout for events that are expected to happen, in ms. */
const timeoutMs = 30_000;

async function serve(changes: Partial<DnsOptions> = {}, clock: Clock = new VirtualClock()) {
  const catalog = new FakeCatalog();
  catalog.register({ Node: 'n1', Address: '10.0.0.1' });
  const { logger, lines } = recordingLogger();
  const options = { ...defaultDnsOptions, nodeName: 'n', datacenter: 'dc1', ...changes };
  const random = new SeededRandom(1);
  const server = createDnsServer({ caller: catalog, options, clock, random, logger, metrics: silentMetrics });
  closing.push(() => server.stop());
  const [address] = await server.start([{ host, port: await freePort() }]);
  return { server, options, catalog, lines, port: address!.port };
}

function query(name: string, id = 1, type: number = recordType.A): Buffer {
  const sections = { answer: [], authority: [], additional: [] };
  return writeMessage(id, 0x0100, { name: parseName(name), type, class: 1 }, sections, {
    compress: true,
  });
}

async function open(port: number, address = host): Promise<Socket> {
  const socket = connect(port, address);
  socket.on('error', () => {});
  closing.push(() => socket.destroy());
  await once(socket, 'connect');
  return socket;
}

/** Returns an array that collects the DNS messages that arrive on `socket` from now on. */
function collect(socket: Socket): Buffer[] {
  const messages: Buffer[] = [];
  let received = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    const { messages: whole, rest } = unframed(Buffer.concat([received, chunk]));
    messages.push(...whole);
    received = Buffer.from(rest);
  });
  return messages;
}

/** Resolves when the connection closes, including by a reset. */
function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.on('close', () => resolve()));
}

const codeAt = (reply: Buffer | null): number => decodeReply(reply!).code;

describe('a TCP connection', () => {
  test('a TCP connection gets its responses in order, even if the queries arrive byte by byte', async () => {
    const { port } = await serve();
    const socket = await open(port);
    const messages = collect(socket);
    const bytes = Buffer.concat([1, 2, 3].map((id) => framed(query('n1.node.consul', id))));
    for (const byte of bytes) {
      socket.write(Buffer.of(byte));
      await new Promise(setImmediate);
    }
    await waitUntil('three responses', () => messages.length === 3, timeoutMs);
    expect(messages.map((message) => decodeReply(message).id)).toEqual([1, 2, 3]);
  });

  test('a TCP connection that the client has half-closed gets its responses and is then closed', async () => {
    const { port } = await serve();
    const socket = connect({ port, host, allowHalfOpen: true });
    closing.push(() => socket.destroy());
    const messages = collect(socket);
    const end = once(socket, 'end');
    socket.end(Buffer.concat([1, 2, 3].map((id) => framed(query('n1.node.consul', id)))));
    await end;
    expect(messages).toHaveLength(3);
  });

  test('a TCP connection is closed after 128 queries', async () => {
    const { port } = await serve();
    const socket = await open(port);
    const messages = collect(socket);
    socket.write(Buffer.concat(Array.from({ length: 130 }, (_, i) => framed(query('n1.node.consul', i)))));
    await closed(socket);
    expect(messages).toHaveLength(128);
  });

  test('a TCP connection is closed after 2 s without a first query, or 8 s after the last one', async () => {
    const clock = new VirtualClock();
    const { port } = await serve({}, clock);
    const idle = await open(port);
    await waitUntil('the idle timer', () => clock.pendingTimers === 1, timeoutMs);
    let ended = false;
    idle.on('close', () => (ended = true));
    clock.advanceSync(1999);
    await new Promise(setImmediate);
    expect(ended).toBe(false);
    clock.advanceSync(1);
    await waitUntil('the connection to close', () => ended, timeoutMs);

    const used = await open(port);
    const messages = collect(used);
    used.write(framed(query('n1.node.consul')));
    await waitUntil('the response', () => messages.length === 1, timeoutMs);
    await waitUntil('the idle timer', () => clock.nextDueMs === clock.monotonicMs() + 8000, timeoutMs);
    const end = closed(used);
    clock.advanceSync(8000);
    await end;
  });

  test('a TCP connection is closed by the idle timeout despite a partial query', async () => {
    const clock = new VirtualClock();
    const { port } = await serve({}, clock);
    const socket = await open(port);
    socket.write(framed(query('n1.node.consul')).subarray(0, 9));
    await waitUntil('the idle timer', () => clock.pendingTimers === 1, timeoutMs);
    const end = closed(socket);
    clock.advanceSync(2000);
    await end;
  });
});

test('the server still responds after a megabyte of garbage on TCP and UDP', async () => {
  const { port } = await serve();
  const random = new SeededRandom(7);
  const udp = createSocket('udp4');
  closing.push(() => udp.close());
  for (let sent = 0; sent < 1_000_000; sent += 1000) {
    udp.send(random.bytes(1000), port, host);
    if (sent % 50_000 === 0) await new Promise(setImmediate);
  }
  const socket = await open(port);
  socket.resume();
  const end = closed(socket);
  socket.end(random.bytes(1_000_000));
  await end;
  expect(codeAt(await queryUdp(port, query('n1.node.consul'), timeoutMs))).toBe(0);
  expect(codeAt(await queryTcp(port, query('n1.node.consul'), timeoutMs))).toBe(0);
});

test('failing queries do not flood the log', async () => {
  const { port, catalog, lines } = await serve();
  catalog.fail = new Error('No cluster leader');
  for (let id = 0; id < 50; id++) expect(codeAt(await queryUdp(port, query('n1.node.consul', id), timeoutMs))).toBe(2);
  expect(lines.filter((line) => line.startsWith('ERROR'))).toHaveLength(20);
});

describe('start', () => {
  test('start fails if an address is in use, and leaves nothing open', async () => {
    const { port } = await serve();
    const { logger } = recordingLogger();
    const free = await freePort();
    const other: DnsServer = createDnsServer({
      caller: new FakeCatalog(),
      options: { ...defaultDnsOptions, nodeName: 'n', datacenter: 'dc1' },
      clock: new VirtualClock(),
      random: new SeededRandom(1),
      logger,
      metrics: silentMetrics,
    });
    const addresses = [
      { host, port: free },
      { host, port },
    ];
    await expect(other.start(addresses)).rejects.toThrow('EADDRINUSE');
    expect(await queryTcp(free, query('n1.node.consul'), timeoutMs)).toBeNull();
  });

  test.runIf(hasLoopbackRange)('start binds an additional address', async () => {
    const { server } = await serve();
    // The port that the kernel chooses for TCP could be in use for UDP.
    const second = { host: '127.0.0.2', port: await freePort() };
    expect(await server.start([second])).toEqual([second]);
    await open(second.port, second.host);
  });

  test.runIf(hasIpv6)('the server responds to queries on an IPv6 address', async () => {
    const { server } = await serve();
    const six = await server.start([{ host: '::1', port: await freePort() }]);
    const socket = createSocket('udp6');
    closing.push(() => socket.close());
    socket.send(query('n1.node.consul'), six[0]!.port, '::1');
    const [reply] = (await once(socket, 'message')) as [Buffer];
    expect(codeAt(reply)).toBe(0);
  });
});

test.runIf(hasIpv6 && hasLoopbackRange)(
  'a listener on :: also listens on IPv4, unless an IPv4 address is configured too',
  async () => {
    const { server } = await serve();
    // The kernel could choose a port that is free for IPv6 but not for IPv4.
    const [all] = await server.start([{ host: '::', port: await freePort() }]);
    expect(codeAt(await queryUdp(all!.port, query('n1.node.consul'), timeoutMs))).toBe(0);
    expect(codeAt(await queryTcp(all!.port, query('n1.node.consul'), timeoutMs))).toBe(0);
    const port = await freePort();
    const named = [
      { host: '::', port },
      { host: '127.0.0.2', port },
    ];
    expect(await server.start(named)).toEqual(named);
    expect(await queryTcp(port, query('n1.node.consul'), timeoutMs)).toBeNull();
  },
);

describe('recursors', () => {
  const answering = (name: string) => [{ name, type: 'A', answer: [`${name} 9 IN A 192.0.2.1`] }];

  test('recursors receive the unmodified query over the same transport (UDP or TCP) that the client used', async () => {
    const upstream = await startRecursor(answering('www.example.com.'));
    closing.push(() => upstream.stop());
    const { port } = await serve({ recursors: [`${host}:${upstream.port}`] });
    const sent = query('wWw.example.com', 0x7777);
    await queryUdp(port, sent, timeoutMs);
    await queryTcp(port, sent, timeoutMs);
    expect(upstream.queries).toEqual([
      { transport: 'udp', packet: sent },
      { transport: 'tcp', packet: sent },
    ]);
  });

  test('recursors are skipped if they are down, silent, or return invalid or mismatched responses', async () => {
    const clock = new VirtualClock();
    const silent = await startRecursor([{ name: '*', silent: true }]);
    const good = await startRecursor(answering('www.example.com.'));
    const forging = createSocket('udp4', (message, from) => {
      const wrongId = Buffer.from(message);
      wrongId.writeUInt16BE(message.readUInt16BE(0) ^ 1, 0);
      wrongId[2]! |= 0x80;
      const otherName = query('evil.example.com', message.readUInt16BE(0));
      otherName[2]! |= 0x80;
      const garbage = Buffer.concat([message.subarray(0, 2), Buffer.from('8180ffffffffffffffff', 'hex')]);
      for (const reply of [wrongId, otherName, message, garbage]) forging.send(reply, from.port, from.address);
    });
    await new Promise<void>((resolve) => forging.bind(0, host, resolve));
    closing.push(
      () => silent.stop(),
      () => good.stop(),
      () => forging.close(),
    );
    const ports = [await freePort(), silent.port, forging.address().port, good.port];
    const { port, lines } = await serve({ recursors: ports.map((each) => `${host}:${each}`) }, clock);
    const reply = queryUdp(port, query('www.example.com'), timeoutMs);
    await waitUntil('a query to the silent recursor', () => silent.queries.length === 1, timeoutMs);
    clock.advanceSync(2000);
    expect(decodeReply((await reply)!).answer).toHaveLength(1);
    expect(lines.filter((line) => line.startsWith('ERROR recurse failed'))).toHaveLength(3);
  });

  test('recursors are queried for both address families when a service has an external host name', async () => {
    const name = 'db.example.com.';
    const upstream = await startRecursor([
      { name, type: 'A', answer: [`${name} 9 IN A 192.0.2.1`] },
      { name, type: 'AAAA', answer: [`${name} 9 IN AAAA 2001:db8::1`] },
    ]);
    closing.push(() => upstream.stop());
    const { port, catalog } = await serve({ recursors: [`${host}:${upstream.port}`] });
    catalog.register({ Node: 'ext', Address: 'db.example.com', Service: { Service: 'db' } });
    const lookup = async (type: number) =>
      decodeReply((await queryUdp(port, query('db.service.consul', 1, type), timeoutMs))!);
    const cname = { type: 'CNAME', data: 'db.example.com' };
    const [v4, v6] = [
      { type: 'A', data: '192.0.2.1' },
      { type: 'AAAA', data: '2001:db8::1' },
    ];
    expect((await lookup(recordType.A)).answer).toMatchObject([cname, v4]);
    expect((await lookup(recordType.AAAA)).answer).toMatchObject([cname, v6]);
    expect((await lookup(recordType.SRV)).additional).toMatchObject([v4, v6]);
  });

  test('a CNAME chain from a recursor that is too long for UDP results in a truncated response', async () => {
    const names = [1, 2, 3, 4, 5].map((i) => `${`${i}`.repeat(60)}.${'x'.repeat(60)}${i}.example.com.`);
    const links = names.slice(1).map((name, i) => `${names[i]} 9 IN CNAME ${name}`);
    const upstream = await startRecursor([{ name: names[0]!, answer: [...links, `${names[4]} 9 IN A 192.0.2.1`] }]);
    closing.push(() => upstream.stop());
    const { port, catalog } = await serve({ recursors: [`${host}:${upstream.port}`] });
    catalog.register({ Node: 'ext', Address: names[0]!, Service: { Service: 'db' } });
    const short = (await queryUdp(port, query('db.service.consul'), timeoutMs))!;
    expect(short.length).toBeLessThanOrEqual(512);
    expect(short[2]! & 0x02, 'TC').toBe(0x02);
    const whole = decodeReply((await queryTcp(port, query('db.service.consul'), timeoutMs))!);
    expect(whole.answer.at(-1)).toMatchObject({ type: 'A', data: '192.0.2.1' });
  });

  test('recursors can be added and removed by a reload, and an invalid one changes nothing', async () => {
    const upstream = await startRecursor(answering('www.example.com.'));
    closing.push(() => upstream.stop());
    const { server, options, port } = await serve();
    const lookup = async (): Promise<number> => codeAt(await queryUdp(port, query('www.example.com'), timeoutMs));
    expect(await lookup()).toBe(5);
    (await server.prepareReload({ ...options, recursors: [`${host}:${upstream.port}`] }))();
    expect(await lookup()).toBe(0);
    await expect(server.prepareReload({ ...options, recursors: ['::'] })).rejects.toThrow(
      'Invalid recursor address: ::',
    );
    expect(await lookup()).toBe(0);
    (await server.prepareReload({ ...options, recursors: [] }))();
    expect(await lookup()).toBe(5);
  });

  test(
    'at the limit of 1,024 concurrent recursive queries, a new query fails unless it can replace one that has waited 250 ms',
    { tags: 'ci' },
    async () => {
      const clock = new VirtualClock();
      const silent = await startRecursor([{ name: '*', silent: true }]);
      closing.push(() => silent.stop());
      const { port, lines } = await serve({ recursors: [`${host}:${silent.port}`] }, clock);
      const socket = createSocket('udp4');
      closing.push(() => socket.close());
      const failed: number[] = [];
      socket.on('message', (reply) => failed.push(reply.readUInt16BE(0)));
      for (let id = 1; id <= 1025; id++) {
        socket.send(query('www.example.com', id), port, host);
        if (id % 64 === 0) await waitUntil('a batch of queries', () => silent.queries.length === id);
      }
      await waitUntil('a rejected query', () => failed.length === 1);
      clock.advanceSync(250);
      socket.send(query('www.example.com', 1026), port, host);
      await waitUntil('a replaced query', () => failed.length === 2);
      expect(failed).toEqual([1025, 1]);
      expect(lines.filter((line) => line.includes('1024 queries are already waiting'))).toHaveLength(2);
    },
  );

  test.each([
    ['10.0.0.1', '10.0.0.1', 53],
    ['10.0.0.1:5353', '10.0.0.1', 5353],
    ['fd00::1', 'fd00::1', 53],
    ['[fd00::1]:5353', 'fd00::1', 5353],
    ['[fd00::1]', 'fd00::1', 53],
  ])('the recursor address %s is parsed as %s, port %i', async (text, address, port) => {
    expect(await resolveRecursors([text, text])).toEqual([{ host: address, port, text }]);
  });

  test.each(['0.0.0.0', '::', '[::]:53', '10.0.0.1:0', '10.0.0.1:99999', 'unix:///run/x', '', 'no-such-host.invalid'])(
    'the recursor address %j is rejected',
    async (text) => {
      await expect(resolveRecursors([text])).rejects.toThrow(`Invalid recursor address: ${text}`);
    },
  );
});

test('a reload changes neither the domain nor the alternative domain', async () => {
  const { server, options, port } = await serve({ altDomain: 'old.test.' });
  (await server.prepareReload({ ...options, domain: 'other.', altDomain: 'new.test.' }))();
  const answerCounts: Record<string, number> = {};
  for (const domain of ['consul', 'old.test', 'other', 'new.test']) {
    answerCounts[domain] = decodeReply((await queryUdp(port, query(`n1.node.${domain}`), timeoutMs))!).answer.length;
  }
  expect(answerCounts).toEqual({ consul: 1, 'old.test': 1, other: 0, 'new.test': 0 });
});
