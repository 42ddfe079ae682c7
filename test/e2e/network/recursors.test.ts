import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { decode, encode } from 'dns-packet';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { queryUdp } from '../../helpers/dns-client.ts';

/** Queries are sent in batches that fit into a socket's receive buffer. */
const batchSize = 50;
const replyTimeoutMs = 30_000;
let agent: TestAgent;

beforeAll(async () => {
  agent = await TestAgent.start({ mode: 'dev' });
});
afterAll(() => agent?.close());

const queryFor = (name: string, id = 1): Buffer => encode({ type: 'query', id, questions: [{ type: 'A', name }] });

/** A recursor that returns `address` for the names that `responds` accepts and drops all other queries. */
async function mockRecursor(address: string, responds: (name: string) => boolean) {
  const names: string[] = [];
  const socket = createSocket('udp4', (message, from) => {
    const { id, questions } = decode(message);
    const { name } = questions![0]!;
    names.push(name);
    if (!responds(name)) return;
    const answers = [{ type: 'A' as const, name, data: address }];
    socket.send(encode({ type: 'response', id, questions, answers }), from.port, from.address);
  });
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void socket.close());
  return { names, text: `127.0.0.1:${socket.address().port}` };
}

async function useRecursors(recursors: readonly { text: string }[], settings: object): Promise<void> {
  agent.configure({ recursors: recursors.map(({ text }) => text), dns_config: settings });
  expect((await agent.put('/v1/agent/reload')).status).toBe(200);
}

async function addressOf(name: string): Promise<unknown> {
  const reply = await queryUdp(agent.ports.dns, queryFor(name), replyTimeoutMs);
  return (decode(reply!).answers?.[0] as { data?: unknown } | undefined)?.data;
}

/**
 * Sends queries without waiting for their responses. Returns an array to which the response codes are appended as they
 * arrive.
 */
async function sendMany(count: number, zone: string, received: readonly string[]): Promise<number[]> {
  const codes: number[] = [];
  const socket = createSocket({ type: 'udp4', recvBufferSize: 1 << 22 }, (reply) => codes.push(reply[3]! & 0xf));
  onTestFinished(() => void socket.close());
  const before = received.length;
  for (let sent = 1; sent <= count; sent++) {
    socket.send(queryFor(`n${sent}.${zone}`, sent), agent.ports.dns, '127.0.0.1');
    if (sent % batchSize === 0) await waitUntil('a batch', () => received.length - before + codes.length >= sent);
  }
  return codes;
}

test('a dead recursor is tried last until it responds again', async () => {
  let isAlive = false;
  const first = await mockRecursor('192.0.2.1', () => isAlive);
  const second = await mockRecursor('192.0.2.2', () => true);
  await useRecursors([first, second], { recursor_timeout: '200ms' });
  for (const name of ['a', 'b', 'c']) await waitUntil('an address', () => addressOf(`${name}.example.com`));

  // With a timeout of one hour, the lookups below succeed only if the agent no longer tries the dead recursor first.
  await useRecursors([first, second], { recursor_timeout: '1h' });
  for (let i = 0; i < 20; i++) expect(await addressOf(`n${i}.example.com`)).toBe('192.0.2.2');
  expect(agent.log).toContain('recursor is not responding');

  isAlive = true;
  await waitUntil('the first recursor', async () => (await addressOf('www.example.com')) === '192.0.2.1');
});

test('a recursor that has recovered is first again without a client query', async () => {
  let isAlive = false;
  const first = await mockRecursor('192.0.2.1', () => isAlive);
  const second = await mockRecursor('192.0.2.2', () => true);
  await useRecursors([first, second], { recursor_timeout: '200ms' });
  const logStart = agent.log.length;
  for (const name of ['a', 'b', 'c']) await waitUntil('an address', () => addressOf(`${name}.example.com`));
  await useRecursors([first, second], { recursor_timeout: '1h' });
  const probes = first.names.length;
  await waitUntil('an unanswered probe', () => first.names.length > probes);
  isAlive = true;
  await waitUntil('the recovery', () => agent.log.includes('recursor is responding again', logStart));
  expect(await addressOf('db.corp.example')).toBe('192.0.2.1');
});

test('a recursor that drops only some names is tried first again after a successful probe', async () => {
  const first = await mockRecursor('192.0.2.1', (name) => name.endsWith('.internal'));
  const second = await mockRecursor('192.0.2.2', () => true);
  await useRecursors([first, second], { recursor_timeout: '1h' });
  expect(await addressOf('db.internal')).toBe('192.0.2.1');
  await useRecursors([first, second], { recursor_timeout: '500ms' });
  const logStart = agent.log.length;
  await Promise.all(['a', 'b', 'c'].map((name) => addressOf(`${name}.example.com`)));
  // The agent probes the first recursor with a query that the recursor has answered before. A successful probe restores
  // the original order of the recursors, so no client query is needed for that.
  await waitUntil('the probe', () => first.names.filter((name) => name === 'db.internal').length >= 2);
  await useRecursors([first, second], { recursor_timeout: '1h' });
  await waitUntil('the original order', async () => {
    await addressOf('db.internal');
    return agent.log.includes('recursor is responding again', logStart);
  });
  expect(await addressOf('db.internal')).toBe('192.0.2.1');
});

test("queries that wait for the first recursor do not use up the second recursor's limit of pending queries", async () => {
  const first = await mockRecursor('192.0.2.1', () => false);
  const second = await mockRecursor('192.0.2.2', () => true);
  await useRecursors([first, second], { recursor_timeout: '1h' });
  const codes = await sendMany(1100, 'example.com', first.names);
  await waitUntil('responses from the second recursor', () => codes.length >= 3);
  expect([...new Set(codes)]).toEqual([0]);
});

test('an unresponsive zone does not fail queries for other names', async () => {
  const only = await mockRecursor('192.0.2.1', (name) => !name.endsWith('.slow'));
  await useRecursors([only], { recursor_timeout: '1h' });
  await sendMany(1100, 'slow', only.names);
  // The lookup is retried because the list of pending queries is full. A new query is accepted only when the oldest
  // pending query is old enough to be evicted.
  await waitUntil('an address', () => addressOf('www.example.com'), 10_000);
  for (let i = 0; i < 20; i++) expect(await addressOf(`n${i}.example.com`)).toBe('192.0.2.1');
});

test('with disable_compression, the labels of a forwarded response keep their dots and non-UTF-8 bytes', async () => {
  const target = Buffer.from('\x0cPrinter 2.1\xe9', 'latin1');
  const pointer = Buffer.from([0xc0, 12]);
  const responseTo = (query: Buffer, name: Buffer): Buffer => {
    const fields = Buffer.from([0, 12, 0, 1, 0, 0, 0, 9, 0, target.length + name.length]);
    const response = Buffer.concat([query, name, fields, target, name]);
    response.writeUInt16BE(0x8180, 2);
    response.writeUInt16BE(1, 6);
    return response;
  };
  const socket = createSocket('udp4', (query, from) =>
    socket.send(responseTo(query, pointer), from.port, from.address),
  );
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void socket.close());
  await useRecursors([{ text: `127.0.0.1:${socket.address().port}` }], {
    disable_compression: true,
    recursor_timeout: '1h',
  });
  const query = encode({ type: 'query', id: 1, questions: [{ type: 'PTR', name: '_ipp._tcp.example.com' }] });
  expect(await queryUdp(agent.ports.dns, query, replyTimeoutMs)).toEqual(responseTo(query, query.subarray(12, -4)));
});
