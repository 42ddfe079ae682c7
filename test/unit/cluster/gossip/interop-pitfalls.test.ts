// Tests known interoperability pitfalls between gossip implementations. Other pitfalls are tested in these files:
//
// Refuting an old incarnation after a restart     memberlist/memberlist.test.ts
// The order of leave messages                     memberlist/memberlist.test.ts, test/simulation/serf.test.ts
// A join that gets a reply but is not merged      memberlist/memberlist.test.ts
// Packet and stream encryption                    memberlist/vectors.test.ts
// Strings encoded as bin, integers as floats      memberlist/memberlist.test.ts ("unusual encodings")
// Input that crashes Go peers                     memberlist/memberlist.test.ts ("unusual encodings")
// Coordinates encoded as doubles                  serf/coordinate-client.test.ts
// LZW compression                                 test/unit/base/codec/lzw.test.ts
// Key queries and relayed responses               serf/queries.test.ts
// Event loop stalls and packet floods             memberlist/memberlist.test.ts, memberlist/limits.test.ts
// Left and failed members in the catalog          test/unit/cluster/server/leader/member-reconciler.test.ts
// Protocol versions of a member that left         memberlist/components.test.ts
// Messages that are reordered within a burst      test/unit/cluster/gossip/serf/message-deduplication.test.ts
import { describe, expect, test } from 'vitest';
import { decodeShape, encodeShape, MsgpackWriter } from '../../../../src/base/codec/index.ts';
import { createSerf, lanProfile, suspicionMinMs } from '../../../../src/cluster/gossip/index.ts';
import {
  alive,
  dead,
  decodeBody,
  encodeMessage,
  messageType,
  pushPullNode,
  suspect,
} from '../../../../src/cluster/gossip/memberlist/wire/messages.ts';
import { openPacket, type Security } from '../../../../src/cluster/gossip/memberlist/wire/packet.ts';
import { encodePushPull, StreamMessageReader } from '../../../../src/cluster/gossip/memberlist/wire/stream-message.ts';
import { messageType as serfType, userEvent } from '../../../../src/cluster/gossip/serf/messages.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import { Pool, type PoolMember, port, stateOf } from '../../../helpers/sim/memberlist-pool.ts';

const seed = 3;
const security: Security = { keyring: undefined, verifyIncoming: true, verifyOutgoing: true, label: new Uint8Array() };
const mapped = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 10, 9, 9, 9);
const short = Uint8Array.of(10, 9, 9, 9);

interface Peer {
  /** The messages that the peer has received, each with its type byte. */
  readonly received: Uint8Array[];
  send(packet: Uint8Array): void;
}

/** Creates a host at 10.9.9.9 that sends raw packets to a member. */
async function rawPeer(pool: Pool, to: { readonly address: string }): Promise<Peer> {
  const received: Uint8Array[] = [];
  const socket = await pool.network.host('10.9.9.9').datagrams.bind({ address: '10.9.9.9', port }, (packet) =>
    openPacket(
      packet,
      security,
      (type, body) => received.push(Buffer.concat([Buffer.of(type), body])),
      (problem) => {
        throw new Error(problem);
      },
    ),
  );
  return { received, send: (packet) => socket.send(packet, { address: to.address, port }) };
}

const aliveOf = (Node: string, Incarnation: number, Addr: Uint8Array): Uint8Array =>
  encodeMessage(messageType.alive, alive, {
    Node,
    Incarnation,
    Addr,
    Port: port,
    Meta: null,
    Vsn: Uint8Array.of(1, 5, 2, 2, 5, 4),
  });

/** Sends a push/pull with these records and returns the records in the reply. */
async function exchange(pool: Pool, member: PoolMember, nodes: readonly Uint8Array[]) {
  const stream = await pool.settle(
    pool.network.host('10.9.9.8').streams.connect({ address: member.address, port }, { timeoutMs: 1_000 }),
  );
  const reader = new StreamMessageReader(security, { accepted: false });
  const response = new Promise<ReturnType<typeof reader.push>>((resolve) => {
    stream.subscribe({
      onData: (bytes) => {
        const message = reader.push(bytes);
        if (message !== undefined) resolve(message);
      },
      onEnd() {},
      onDrain() {},
      onClose() {},
    });
  });
  stream.write(encodePushPull(false, nodes, new Uint8Array()));
  const message = await pool.settle(response);
  if (message?.type !== 'pushPull') throw new Error('no push/pull');
  return message.nodes;
}

describe('address bytes', () => {
  test('the 4-byte and 16-byte forms of one IP are treated as different member addresses and are gossiped unchanged', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const peer = await rawPeer(pool, a);
    peer.send(aliveOf('x', 1, mapped));
    await pool.clock.advance(1_000);
    expect(a.memberlist.member('x')).toMatchObject({ address: '10.9.9.9', addressBytes: mapped });
    const gossiped = peer.received
      .filter(([type]) => type === messageType.alive)
      .map((message) => decodeBody(alive, message.subarray(1)))
      .find(({ Node }) => Node === 'x');
    expect(Buffer.from(gossiped!.Addr!)).toEqual(Buffer.from(mapped));
    const stored = (await exchange(pool, a, [])).find(({ Name }) => Name === 'x');
    expect(Buffer.from(stored!.Addr!)).toEqual(Buffer.from(mapped));
    peer.send(aliveOf('x', 2, short));
    await pool.clock.advance(10);
    expect(a.events).toContain('conflict x');
    expect(a.memberlist.member('x')!.incarnation).toBe(1);
  });
});

test('empty messages, which crash Go peers, are never sent', async () => {
  const pool = new Pool(seed);
  const a = await pool.add('a', {
    delegate: { broadcasts: () => [new Uint8Array(), Uint8Array.of(7), new Uint8Array()] },
  });
  const peer = await rawPeer(pool, a);
  peer.send(aliveOf('x', 1, short));
  await pool.clock.advance(2_000);
  const users = peer.received.filter(([type]) => type === messageType.user);
  expect(users.length).toBeGreaterThan(0);
  for (const message of users) expect([...message]).toEqual([messageType.user, 7]);
});

test('a message is rebroadcast unchanged, including unknown fields, and only the first time it is received', async () => {
  const pool = new Pool(seed);
  const host = pool.network.host('10.0.0.1');
  const serf = createSerf({
    nodeName: 'a',
    tags: {},
    bind: { address: '10.0.0.1', port },
    profile: { ...lanProfile, compress: false },
    onEvent() {},
    clock: host.clock,
    random: pool.random.fork(),
    datagrams: host.datagrams,
    streams: host.streams,
    logger: silentLogger,
    metrics: silentMetrics,
  });
  await serf.start();
  const peer = await rawPeer(pool, { address: '10.0.0.1' });
  peer.send(aliveOf('x', 1, short));
  // The message has one unknown field and unsorted keys, so decoding and re-encoding it would change its bytes.
  const known = encodeShape(userEvent, { LTime: 9, Name: 'deploy', Payload: null, CC: false });
  const writer = new MsgpackWriter();
  writer.encoded(Uint8Array.of(0x80 | 5, 0xa1, 0x5a, 0x01));
  writer.encoded(known.subarray(1));
  const message = Buffer.concat([Buffer.of(messageType.user, serfType.userEvent), writer.bytes()]);
  expect(decodeShape(userEvent, message.subarray(2)).Name).toBe('deploy');
  const copies = async (): Promise<number> => {
    peer.received.length = 0;
    peer.send(message);
    await pool.clock.advance(1_500);
    return peer.received.filter((received) => Buffer.compare(received, message) === 0).length;
  };
  expect(await copies()).toBe(4);
  expect(await copies()).toBe(0);
  await serf.shutdown();
});

test('the suspicion timeout grows with the member count, including members that have left', async () => {
  const pool = new Pool(seed);
  const a = await pool.add('a');
  const peer = await rawPeer(pool, a);
  const leftCount = 98;
  for (let i = 0; i < leftCount; i++) {
    const Node = `gone${i}`;
    peer.send(aliveOf(Node, 1, Uint8Array.of(10, 8, 0, i)));
    await pool.clock.advance(5);
    peer.send(encodeMessage(messageType.dead, dead, { Node, From: Node, Incarnation: 1 }));
    await pool.clock.advance(5);
  }
  peer.send(aliveOf('x', 1, short));
  await pool.clock.advance(5);
  expect(a.memberlist.numRecords).toBe(leftCount + 2);
  const n = a.memberlist.numRecords;
  const minMs = suspicionMinMs(lanProfile.suspicionMultiplier, n, lanProfile.probeIntervalMs);
  expect(minMs).toBe(8_000);
  const accuse = (From: string): void =>
    peer.send(encodeMessage(messageType.suspect, suspect, { Node: 'x', From, Incarnation: 1 }));
  // Three members suspect `x`, which is enough to shorten the suspicion timeout to its minimum.
  for (const from of ['gone1', 'gone2', 'gone3']) accuse(from);
  await pool.clock.advance(minMs - 100);
  expect(stateOf(a, 'x')).toBe('suspect');
  await pool.clock.advance(200);
  expect(stateOf(a, 'x')).toBe('dead');
});

test('a member replies to a push/pull before it merges the received state, and the reply includes the member itself', async () => {
  const pool = new Pool(seed);
  const a = await pool.add('a');
  const record = encodeShape(pushPullNode, {
    Name: 'x',
    Addr: short,
    Port: port,
    Meta: null,
    Incarnation: 1,
    State: 0,
    Vsn: Uint8Array.of(1, 5, 2, 0, 0, 0),
  }).slice();
  expect((await exchange(pool, a, [record])).map(({ Name }) => Name)).toEqual(['a']);
  await pool.clock.advance(10);
  expect((await exchange(pool, a, [])).map(({ Name }) => Name).toSorted()).toEqual(['a', 'x']);
});
