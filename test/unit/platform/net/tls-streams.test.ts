import { afterEach, expect, test } from 'vitest';
import type { Stream, StreamListener, TlsStream } from '../../../../src/base/interfaces/index.ts';
import { TcpNetwork } from '../../../../src/platform/net/tcp-network.ts';
import { createTlsClient, createTlsServer, type TlsIdentity } from '../../../../src/platform/net/tls-streams.ts';
import { TestAuthority } from '../../../helpers/certificates.ts';
import { type Recorder, record } from '../../../helpers/stream-pair.ts';
import { waitUntil } from '../../../helpers/wait.ts';

const network = new TcpNetwork();
const authority = await TestAuthority.create();
const otherAuthority = await TestAuthority.create('another authority');
const identity = async (name: string, from = authority): Promise<TlsIdentity> => ({
  ca: authority.cert,
  ...(await from.issue(name)),
});
const server = await identity('server.dc1.consul');
const timeoutMs = 30_000;
const listeners: StreamListener[] = [];
const streams: Stream[] = [];

afterEach(async () => {
  for (const stream of streams.splice(0)) stream.destroy();
  for (const listener of listeners.splice(0)) await listener.close();
});

/** Opens a TCP connection and runs the TLS handshake on both ends. */
async function connectPair(options: {
  readonly client?: TlsIdentity;
  readonly clientCertificate?: 'required' | 'ignored';
  readonly serverName?: string | null;
  readonly verify?: boolean;
  readonly sendCloseNotify?: boolean;
  readonly alpn?: { readonly client: readonly string[]; readonly server: readonly string[] };
}): Promise<{ client: PromiseSettledResult<TlsStream>; server: PromiseSettledResult<TlsStream> }> {
  const tls = createTlsServer({ identity: () => server });
  let accepted!: (stream: Stream) => void;
  const incoming = new Promise<Stream>((resolve) => (accepted = resolve));
  const listener = await network.listen({ address: '127.0.0.1', port: 0 }, accepted);
  listeners.push(listener);
  const outgoing = await network.connect(listener.local, { timeoutMs });
  const serverStream = await incoming;
  const { client, clientCertificate = 'ignored', serverName = null, verify, sendCloseNotify, alpn } = options;
  const [clientSide, serverSide] = await Promise.allSettled([
    createTlsClient({ identity: () => client ?? { ca: authority.cert, cert: '', key: '' } }).connect(outgoing, {
      serverName,
      timeoutMs,
      ...(verify === undefined ? {} : { verify }),
      ...(sendCloseNotify === undefined ? {} : { sendCloseNotify }),
      ...(alpn === undefined ? {} : { alpn: alpn.client }),
    }),
    tls.accept(serverStream, { clientCertificate, timeoutMs, ...(alpn === undefined ? {} : { alpn: alpn.server }) }),
  ]);
  streams.push(outgoing, serverStream);
  return { client: clientSide, server: serverSide };
}

function fulfilled(result: PromiseSettledResult<TlsStream>): TlsStream {
  if (result.status === 'rejected') throw result.reason;
  return result.value;
}

test('data flows in both directions, and each direction closes independently', async () => {
  const { client, server } = await connectPair({ serverName: 'server.dc1.consul' });
  const [a, b] = [fulfilled(client), fulfilled(server)];
  const [seenA, seenB] = [record(a), record(b)];
  const large = Buffer.alloc(3_000_000, 'x');
  a.write(large);
  a.end();
  await waitUntil('the end of the first direction', () => seenB.ended);
  expect(seenB.bytes.equals(large)).toBe(true);
  b.write(Buffer.from('answer'));
  b.end();
  await waitUntil('the end of the second direction', () => seenA.ended && seenA.closed !== undefined);
  expect(seenA.bytes.toString()).toBe('answer');
  expect(a.remote).toEqual(b.local);
});

test('back-pressure reaches the writer through TLS', async () => {
  const { client, server } = await connectPair({});
  const [a, b] = [fulfilled(client), fulfilled(server)];
  b.pause();
  const seenB: Recorder = record(b);
  const seenA = record(a);
  b.pause();
  const chunk = Buffer.alloc(1_000_000);
  let written = 0;
  while (a.write(chunk) && written < 64) written++;
  expect(written).toBeLessThan(64);
  b.resume();
  await waitUntil('the drain event', () => seenA.drained > 0);
  expect(seenB.bytes.length).toBeGreaterThan(0);
});

test('unread data is not lost when both directions have ended', async () => {
  for (const size of [10_000, 3_000_000]) {
    const { client, server } = await connectPair({});
    const [a, b] = [fulfilled(client), fulfilled(server)];
    const seenB = record(b);
    a.end();
    const large = Buffer.alloc(size, 'x');
    b.write(large);
    b.end();
    await waitUntil('the end of the first direction', () => seenB.ended);
    // A small write lets the writer close before anything is read, so the test waits for that close. A large write
    // cannot finish until the reader starts, so the wait is skipped.
    await waitUntil('the writer to close', () => size > 10_000 || seenB.closed !== undefined);
    const seenA = record(a);
    await waitUntil('the close', () => seenA.closed !== undefined);
    expect(seenA.bytes.length).toBe(size);
  }
});

test('a TCP half-close without close_notify ends the server’s input, and the client still receives the response', async () => {
  const { client, server } = await connectPair({ sendCloseNotify: false });
  const [a, b] = [fulfilled(client), fulfilled(server)];
  const [seenA, seenB] = [record(a), record(b)];
  const large = Buffer.alloc(3_000_000, 'x');
  a.write(large);
  a.end();
  a.write(Buffer.from('too late'));
  await waitUntil('the end of the first direction', () => seenB.ended);
  expect(seenB.bytes.equals(large)).toBe(true);
  b.write(large);
  b.end();
  await waitUntil('both ends to close', () => seenA.closed !== undefined && seenB.closed !== undefined);
  expect(seenA.bytes.equals(large)).toBe(true);
});

test('a required client certificate is verified', async () => {
  const none = await connectPair({ clientCertificate: 'required' });
  expect(none.server.status).toBe('rejected');
  const wrong = await connectPair({ clientCertificate: 'required', client: await identity('client', otherAuthority) });
  expect(wrong.server.status).toBe('rejected');
  const right = await connectPair({ clientCertificate: 'required', client: await identity('client') });
  expect([right.client.status, right.server.status]).toEqual(['fulfilled', 'fulfilled']);
});

test('a server from another CA is rejected unless verification is disabled', async () => {
  const client = { ...(await identity('client')), ca: otherAuthority.cert };
  expect((await connectPair({ client })).client.status).toBe('rejected');
  expect((await connectPair({ client, verify: false })).client.status).toBe('fulfilled');
});

test('a server with another name is rejected if the name is verified', async () => {
  const { client } = await connectPair({ serverName: 'server.dc2.consul' });
  expect(client.status).toBe('rejected');
});

test('both ends report the negotiated ALPN protocol', async () => {
  const { client, server } = await connectPair({
    alpn: { client: ['x', 'consul/raft'], server: ['consul/raft', 'y'] },
  });
  expect([fulfilled(client).alpn, fulfilled(server).alpn]).toEqual(['consul/raft', 'consul/raft']);
  const without = await connectPair({});
  expect(fulfilled(without.client).alpn).toBeNull();
});

test('a stalled handshake times out', async () => {
  let accepted!: (stream: Stream) => void;
  const incoming = new Promise<Stream>((resolve) => (accepted = resolve));
  const listener = await network.listen({ address: '127.0.0.1', port: 0 }, accepted);
  listeners.push(listener);
  const silent = await network.connect(listener.local, { timeoutMs });
  streams.push(silent);
  const tls = createTlsServer({ identity: () => server });
  await expect(tls.accept(await incoming, { clientCertificate: 'ignored', timeoutMs: 50 })).rejects.toThrow(
    'TLS handshake timeout',
  );
});

test('an invalid handshake is rejected and does not affect the next one', async () => {
  const tls = createTlsServer({ identity: () => server });
  const connections: Stream[] = [];
  const listener = await network.listen({ address: '127.0.0.1', port: 0 }, (stream) => connections.push(stream));
  listeners.push(listener);
  const dial = async (): Promise<{ here: Stream; there: Stream }> => {
    const before = connections.length;
    const here = await network.connect(listener.local, { timeoutMs });
    const there = await waitUntil('the connection', () => connections[before]);
    streams.push(here, there);
    return { here, there };
  };
  const bad = await dial();
  const refused = tls.accept(bad.there, { clientCertificate: 'ignored', timeoutMs });
  bad.here.write(Buffer.from('GET / HTTP/1.1\r\n\r\n'));
  await expect(refused).rejects.toThrow();
  const good = await dial();
  const client = createTlsClient({ identity: () => ({ ca: authority.cert, cert: '', key: '' }) });
  const both = await Promise.all([
    client.connect(good.here, { serverName: null, timeoutMs }),
    tls.accept(good.there, { clientCertificate: 'ignored', timeoutMs }),
  ]);
  expect(both).toHaveLength(2);
});
