// Tests complete memberlist nodes on the simulated network: joins, leaves, failures, false reports about a member, and
// partitions.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { Keyring } from '../../../../../src/cluster/gossip/memberlist/index.ts';
import {
  alive,
  dead,
  decodeBody,
  encodeMessage,
  messageType,
  suspect,
} from '../../../../../src/cluster/gossip/memberlist/wire/messages.ts';
import { openPacket } from '../../../../../src/cluster/gossip/memberlist/wire/packet.ts';
import { Pool, type PoolMember, port, stateOf } from '../../../../helpers/sim/memberlist-pool.ts';

const seed = 7;
const key = (byte: number): Uint8Array => new Uint8Array(16).fill(byte);

/** Returns a function that sends raw packets to a member from a separate address. */
async function rawSender(pool: Pool, address = '10.9.9.9'): Promise<(to: PoolMember, packet: Uint8Array) => void> {
  const socket = await pool.network.host(address).datagrams.bind({ address, port }, () => {});
  return (to, packet) => socket.send(packet, { address: to.address, port });
}

function aliveOf(
  name: string,
  incarnation: number,
  options: Partial<Parameters<typeof alive.write>[1]> = {},
): Uint8Array {
  return encodeMessage(messageType.alive, alive, {
    Node: name,
    Incarnation: incarnation,
    Addr: Uint8Array.of(10, 9, 9, 1),
    Port: port,
    Meta: null,
    Vsn: Uint8Array.of(1, 5, 2, 0, 0, 0),
    ...options,
  });
}

test('a member without peers sets no timers, and starts them when a peer joins', async () => {
  const pool = new Pool(seed);
  const [a, b] = [await pool.add('a'), await pool.add('b')];
  await pool.clock.advance(60_000);
  expect(pool.clock.pendingTimers).toBe(0);
  await pool.join(b, a);
  await pool.clock.advance(2_000);
  expect(pool.isConverged()).toBe(true);
  // Probing has started, so the failure is detected. After the dead member is removed, the timers stop again.
  b.host.stall();
  await pool.clock.advance(15_000);
  expect(stateOf(a, 'b')).toBe('dead');
  await pool.clock.advance(120_000);
  expect(a.memberlist.numRecords).toBe(1);
  await pool.clock.advance(60_000);
  expect(pool.clock.pendingTimers).toBe(0);
});

describe('joining', () => {
  test('joining exchanges both member lists, and gossip informs the other members', async () => {
    const pool = new Pool(seed);
    const [a, b, c] = [await pool.add('a'), await pool.add('b'), await pool.add('c')];
    expect(await pool.join(b, a)).toEqual({ joined: 1, errors: [] });
    expect(await pool.join(c, b)).toEqual({ joined: 1, errors: [] });
    await pool.clock.advance(2_000);
    expect(pool.isConverged()).toBe(true);
    expect(a.events.toSorted()).toEqual(['join a', 'join b', 'join c']);
    expect(c.memberlist.numRecords).toBe(3);
  });

  test('joining resolves host names and counts every address that responds', async () => {
    const pool = new Pool(seed);
    const [a, b] = [await pool.add('a'), await pool.add('b')];
    const c = await pool.add('c', { resolve: async (host) => (host === 'pool.test' ? [a.address, b.address] : []) });
    expect(await pool.settle(c.memberlist.join(['pool.test']))).toEqual({ joined: 2, errors: [] });
    expect(await pool.settle(c.memberlist.join([`b/${b.address}:${port}`, 'other.test', '10.0.0.1:0']))).toEqual({
      joined: 1,
      errors: [
        'Failed to resolve other.test: no such host other.test',
        'Failed to resolve 10.0.0.1:0: cannot join "10.0.0.1:0": use host, host:port, [v6]:port or name/host:port',
      ],
    });
    expect((await pool.settle(a.memberlist.join(['a.test']))).errors[0]).toContain('only IP addresses');
  });

  test('a name whose lookup hangs does not block the later entries of a join', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const hang = (): Promise<string[]> => new Promise((resolve) => void pool.clock.after(5_000, () => resolve([])));
    const b = await pool.add('b', { resolve: async (host) => (host === 'a.test' ? [a.address] : hang()) });
    const joining = b.memberlist.join(['silent.test', 'a.test']);
    await pool.clock.advance(1_000);
    expect(a.events).toContain('join b');
    expect(await pool.settle(joining)).toEqual({ joined: 1, errors: [expect.stringContaining('silent.test')] });
  });

  test('joining reports the failed address and the cause', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const { joined, errors } = await pool.settle(a.memberlist.join(['10.0.0.1:9']));
    expect(joined).toBe(0);
    expect(errors).toEqual(['Failed to join 10.0.0.1: dial tcp 10.0.0.1:9: connect: connection refused']);
  });

  test('join() reports an error if the joining node rejects the merge, but not if the remote node rejects it', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a', { delegate: { notifyMerge: () => 'wrong datacenter' } });
    const b = await pool.add('b');
    expect((await pool.join(b, a)).joined).toBe(1);
    expect(a.memberlist.numRecords).toBe(1);
    expect(a.log.join('\n')).toContain('wrong datacenter');
    const c = await pool.add('c', { delegate: { notifyMerge: () => 'wrong datacenter' } });
    expect((await pool.join(c, b)).errors).toEqual([`Failed to join ${b.address}: wrong datacenter`]);
    expect(c.memberlist.numRecords).toBe(1);
  });

  test('joining fails if the protocol versions are incompatible', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a', { delegateVersions: { min: 2, max: 5, current: 4 } });
    const b = await pool.add('b', { delegateVersions: { min: 5, max: 5, current: 5 } });
    expect((await pool.join(b, a)).errors[0]).toContain(
      `Node 'a' delegate protocol version (4) is incompatible: [5, 5]`,
    );
    expect(b.memberlist.numRecords).toBe(1);
  });

  test('an alive message that the delegate rejects is ignored', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a', { delegate: { notifyAlive: ({ name }) => (name === 'b' ? 'not today' : null) } });
    const b = await pool.add('b');
    await pool.join(b, a);
    await pool.clock.advance(2_000);
    expect(a.memberlist.member('b')).toBeUndefined();
    expect(a.log.join('\n')).toContain('not today');
  });

  test('members and senders outside the allowed networks are ignored', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a', { allowedNetworks: ['10.0.0.0/24'] });
    const send = await rawSender(pool);
    send(a, aliveOf('x', 1, { Addr: Uint8Array.of(10, 0, 0, 77) }));
    const send2 = await rawSender(pool, '10.0.0.99');
    send2(a, aliveOf('y', 1));
    send2(a, aliveOf('z', 1, { Addr: Uint8Array.of(10, 0, 0, 78) }));
    await pool.clock.advance(100);
    expect(a.events).toEqual(['join a', 'join z']);
    await expect(pool.add('bad', { allowedNetworks: ['10.0.0.0'] })).rejects.toThrow(
      'CIDR notation, such as 10.0.0.0/8',
    );
  });
});

describe('leaving', () => {
  test('a member that leaves is marked as left on all nodes, although it is still running', async () => {
    const pool = new Pool(seed);
    const [a, b, c] = (await pool.grow(3)) as [PoolMember, PoolMember, PoolMember];
    await pool.settle(c.memberlist.leave(5_000));
    await pool.clock.advance(1_000);
    expect([stateOf(a, 'm2'), stateOf(b, 'm2'), stateOf(c, 'm2')]).toEqual(['left', 'left', 'left']);
    expect(a.events.at(-1)).toBe('left m2');
    // The member has left, so it must not change its own state back to alive when it receives an alive message about
    // itself.
    const send = await rawSender(pool);
    send(c, aliveOf('m2', 99, { Addr: Uint8Array.of(10, 0, 0, 3) }));
    await pool.clock.advance(1_000);
    expect(stateOf(c, 'm2')).toBe('left');
  });

  test('leave returns immediately without peers, and times out if the peers are unreachable', async () => {
    const alone = new Pool(seed);
    await (await alone.add('a')).memberlist.leave(5_000);
    const pool = new Pool(seed);
    const [a] = (await pool.grow(2)) as [PoolMember];
    await a.memberlist.shutdown();
    await expect(pool.settle(pool.members[1]!.memberlist.leave(0))).rejects.toThrow(
      'timeout waiting for leave broadcast',
    );
  });

  test('leaving frees the name for immediate use from another address', async () => {
    const pool = new Pool(seed);
    const [a, , c] = (await pool.grow(3)) as [PoolMember, PoolMember, PoolMember];
    await pool.settle(c.memberlist.leave(5_000));
    await c.memberlist.shutdown();
    await pool.clock.advance(1_000);
    const restarted = await pool.add('m2');
    await pool.join(restarted, a);
    await pool.clock.advance(2_000);
    expect(a.memberlist.member('m2')).toMatchObject({ state: 'alive', address: restarted.address });
    expect(a.events.slice(-2)).toEqual(['left m2', 'join m2']);
  });

  test('shutdown ends pending operations and cancels all timers', async () => {
    const pool = new Pool(seed);
    const [a, b] = (await pool.grow(2)) as [PoolMember, PoolMember];
    a.meta = Uint8Array.of(1);
    const update = a.memberlist.updateNode(5_000).catch((error: Error) => error.message);
    const hanging = a.memberlist.join(['10.200.0.1']);
    await a.memberlist.shutdown();
    await b.memberlist.shutdown();
    expect(await update).toBe('memberlist: shut down');
    expect((await pool.settle(hanging)).joined).toBe(0);
    await pool.clock.advance(30_000);
    expect(pool.clock.pendingTimers).toBe(0);
  });
});

describe('failure detection', () => {
  test('a crashed member is declared dead within 4 to 8 s, and the delegate is notified', async () => {
    const pool = new Pool(seed);
    const [a, b, c] = (await pool.grow(3)) as [PoolMember, PoolMember, PoolMember];
    c.host.crash();
    const startMs = pool.clock.monotonicMs();
    await pool.clock.advanceUntil(() => stateOf(a, 'm2') === 'dead' && stateOf(b, 'm2') === 'dead', 60_000);
    // Detection takes at least the 4 s suspicion timeout. It can take up to 2 s more until the member is probed, and 1
    // s more until that probe fails.
    expect(pool.clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(4_000);
    expect(pool.clock.monotonicMs() - startMs).toBeLessThanOrEqual(4_000 + 4_000);
    expect(a.events.at(-1)).toBe('dead m2');
  });

  test('failure detection eventually removes a dead member and frees its name', async () => {
    const pool = new Pool(seed);
    const [a, , c] = (await pool.grow(3)) as [PoolMember, PoolMember, PoolMember];
    c.host.crash();
    await pool.clock.advance(60_000);
    expect(a.memberlist.numRecords).toBe(2);
    const restarted = await pool.add('m2');
    await pool.join(restarted, a);
    await pool.clock.advance(2_000);
    expect(stateOf(a, 'm2')).toBe('alive');
  });

  test('a restarted member that was declared dead announces a higher incarnation and becomes alive again', async () => {
    const pool = new Pool(seed);
    const [a, , c] = (await pool.grow(3)) as [PoolMember, PoolMember, PoolMember];
    c.host.crash();
    await pool.clock.advanceUntil(() => stateOf(a, 'm2') === 'dead', 60_000);
    const restarted = await pool.add('m2', {}, c.address);
    await pool.join(restarted, a);
    await pool.clock.advanceUntil(() => stateOf(a, 'm2') === 'alive', 5_000);
    expect(restarted.memberlist.localMember.incarnation).toBeGreaterThan(1);
    expect(a.events.slice(-2)).toEqual(['dead m2', 'join m2']);
  });

  test("another address can take a dead member's name only after the reclaim time", async () => {
    const pool = new Pool(seed, { profile: { deadNodeReclaimMs: 10_000 } });
    const [a, , c] = (await pool.grow(3)) as [PoolMember, PoolMember, PoolMember];
    c.host.crash();
    await pool.clock.advanceUntil(() => stateOf(a, 'm2') === 'dead', 60_000);
    const claimant = await pool.add('m2');
    await pool.join(claimant, a);
    expect(stateOf(a, 'm2')).toBe('dead');
    expect(a.events.at(-1)).toBe('conflict m2');
    await pool.clock.advance(10_000);
    await pool.join(claimant, a);
    await pool.clock.advance(1_000);
    expect(a.memberlist.member('m2')).toMatchObject({ state: 'alive', address: claimant.address });
  });

  test('failure detection tolerates a single failed link through indirect probes', async () => {
    const pool = new Pool(seed);
    const [a, b] = (await pool.grow(4)) as [PoolMember, PoolMember];
    pool.network.block(a.address, b.address);
    pool.network.block(b.address, a.address);
    await pool.clock.advance(60_000);
    expect(pool.isConverged()).toBe(true);
    expect(a.log.join('\n')).not.toContain('marking a member as suspect');
  });

  test('failure detection falls back to TCP pings when all UDP packets are lost', { tags: 'ci' }, async () => {
    const pool = new Pool(seed);
    const [a, b] = (await pool.grow(2)) as [PoolMember, PoolMember];
    const dead = { ...pool.network.conditions, loss: 1 };
    pool.network.setLink(a.address, b.address, dead);
    pool.network.setLink(b.address, a.address, dead);
    await pool.clock.advance(30_000);
    expect(pool.isConverged()).toBe(true);
    const warnings = () => a.log.filter((line) => line.includes('UDP probes failed'));
    expect(warnings()).toHaveLength(1);
    await pool.clock.advance(300_000);
    expect(warnings()).toHaveLength(2);
  });

  test('failure detection treats a suspect message with a later incarnation as a new suspicion', async () => {
    const pool = new Pool(seed);
    const members = await pool.grow(6);
    const [a, b] = members as [PoolMember, PoolMember];
    // Isolate `a`, so that it receives only the messages sent below.
    for (const { address } of members.slice(1)) pool.network.block(address, a.address);
    const send = await rawSender(pool);
    const accuse = (From: string, Incarnation: number): void =>
      send(a, encodeMessage(messageType.suspect, suspect, { Node: b.name, Incarnation, From }));
    accuse('m2', 1);
    await pool.clock.advance(3_500);
    expect(stateOf(a, b.name)).toBe('suspect');
    // The next two suspect messages have a new incarnation, so they must not confirm the first suspicion. Confirmations
    // would shorten its timeout to the 4 s minimum, and `b` would be declared dead too early.
    accuse('m3', 2);
    accuse('m4', 2);
    await pool.clock.advance(1_000);
    expect(stateOf(a, b.name)).toBe('suspect');
    expect(a.memberlist.member(b.name)!.incarnation).toBe(2);
    await pool.clock.advance(15_000);
    expect(stateOf(a, b.name)).toBe('dead');
  });

  test('no member is declared dead after the event loop of one member stalls for 3 s', async () => {
    const pool = new Pool(seed);
    const members = await pool.grow(5);
    const slow = members[2]!;
    slow.host.stall();
    await pool.clock.advance(3_000);
    slow.host.resume();
    await pool.clock.advance(30_000);
    expect(pool.isConverged()).toBe(true);
    for (const { events } of members) expect(events.filter((event) => event.startsWith('dead'))).toEqual([]);
  });
});

describe('messages about the local node', () => {
  test.each([
    [
      'suspect',
      (name: string) => encodeMessage(messageType.suspect, suspect, { Node: name, Incarnation: 50, From: 'x' }),
    ],
    ['dead', (name: string) => encodeMessage(messageType.dead, dead, { Node: name, Incarnation: 50, From: 'x' })],
  ])('%s messages about the local node are refuted with a higher incarnation', async (_, accuse) => {
    const pool = new Pool(seed);
    const [a, b] = (await pool.grow(2)) as [PoolMember, PoolMember];
    const send = await rawSender(pool);
    send(a, accuse('m0'));
    await pool.clock.advance(1_000);
    expect(a.memberlist.localMember).toMatchObject({ state: 'alive', incarnation: 51 });
    expect(b.memberlist.member('m0')).toMatchObject({ state: 'alive', incarnation: 51 });
  });

  test('a suspected node sends its refutation directly to the member that suspects it, with a rate limit', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const receivedIncarnations: number[] = [];
    const address = '10.9.9.9';
    const security = { keyring: undefined, verifyIncoming: true, verifyOutgoing: true, label: new Uint8Array() };
    const socket = await pool.network.host(address).datagrams.bind({ address, port }, (packet) =>
      openPacket(
        packet,
        security,
        (type, body) => {
          if (type === messageType.alive) receivedIncarnations.push(decodeBody(alive, body).Incarnation);
        },
        () => {},
      ),
    );
    const send = (packet: Uint8Array): void => socket.send(packet, { address: a.address, port });
    let incarnation = 1;
    /**
     * Announces `x`, the sender of the suspect messages, as alive and waits for gossip to settle. The test repeats this
     * because `x` does not respond to pings and would be declared dead.
     */
    const announceAccuser = async (): Promise<void> => {
      send(aliveOf('x', incarnation++, { Addr: Uint8Array.of(10, 9, 9, 9) }));
      await pool.clock.advance(2_500);
    };
    await announceAccuser();
    const accusation = (From: string): Uint8Array =>
      encodeMessage(messageType.suspect, suspect, { Node: 'a', Incarnation: 1, From });
    /** Sends the packets and returns the incarnations of the alive messages that `x` receives within 5 ms. */
    const refutationsOf = async (packets: readonly Uint8Array[]): Promise<readonly number[]> => {
      receivedIncarnations.length = 0;
      for (const packet of packets) send(packet);
      await pool.clock.advance(5);
      return [...receivedIncarnations];
    };
    expect(await refutationsOf([accusation('x')])).toEqual([2]);
    await announceAccuser();
    expect(await refutationsOf([accusation('x')])).toEqual([2]);
    expect(await refutationsOf([accusation('stranger'), accusation('a')])).toEqual([]);
    await announceAccuser();
    expect((await refutationsOf(Array.from({ length: 100 }, () => accusation('x')))).length).toBe(8);
    expect(a.memberlist.localMember.incarnation).toBe(2);
  });

  test('an alive message about the local node is refuted if its metadata differs, but not if it repeats the current state', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const send = await rawSender(pool);
    const Addr = a.memberlist.localMember.addressBytes;
    send(a, aliveOf('a', 1, { Addr }));
    await pool.clock.advance(10);
    expect(a.memberlist.localMember.incarnation).toBe(1);
    send(a, aliveOf('a', 61, { Addr, Meta: Uint8Array.of(1) }));
    await pool.clock.advance(10);
    expect(a.memberlist.localMember.incarnation).toBe(62);
    expect(a.memberlist.healthScore).toBe(1);
  });

  test('messages about the local node are ignored if they use the maximum incarnation', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const send = await rawSender(pool);
    send(a, encodeMessage(messageType.dead, dead, { Node: 'a', Incarnation: 0xffff_ffff, From: 'x' }));
    await pool.clock.advance(10);
    expect(a.memberlist.localMember).toMatchObject({ state: 'alive', incarnation: 1 });
  });
});

describe('messages', () => {
  test('metadata updates reach other members', async () => {
    const pool = new Pool(seed);
    const [a, b] = (await pool.grow(2)) as [PoolMember, PoolMember];
    a.meta = Buffer.from('new');
    await pool.settle(a.memberlist.updateNode(5_000));
    await pool.clock.advance(500);
    expect(Buffer.from(b.memberlist.member('m0')!.meta).toString()).toBe('new');
    expect(b.events.at(-1)).toBe('update m0');
    a.meta = new Uint8Array(513);
    await expect(a.memberlist.updateNode(5_000)).rejects.toThrow('has 513 bytes, the limit is 512');
  });

  test('user messages are delivered over UDP, over TCP and by gossip', async () => {
    const pool = new Pool(seed);
    const pending = [Buffer.from('gossiped')];
    const [, b] = (await pool.grow(2, {})) as [PoolMember, PoolMember];
    const c = await pool.add('c', {
      delegate: { broadcasts: (overhead, limit) => pending.splice(0).filter((m) => m.length + overhead <= limit) },
    });
    await pool.join(c, b);
    const to = { address: b.address, port };
    c.memberlist.sendBestEffort(to, Buffer.from('packet'));
    await pool.settle(c.memberlist.sendReliable(to, Buffer.alloc(100_000, 1)));
    await pool.clock.advance(1_000);
    const texts = pool.members.flatMap(({ messages }) =>
      messages.map((m) => (m.length > 99 ? 'stream' : Buffer.from(m).toString())),
    );
    expect(texts.toSorted()).toEqual(['gossiped', 'packet', 'stream']);
  });

  test('user state is exchanged in both directions on join', async () => {
    const pool = new Pool(seed);
    const seen: string[] = [];
    const withState = (name: string) => ({
      delegate: {
        localState: (isJoin: boolean) => Buffer.from(`${name} ${isJoin}`),
        mergeRemoteState: (state: Uint8Array, isJoin: boolean) => {
          seen.push(`${name} got ${Buffer.from(state).toString()} ${isJoin}`);
        },
      },
    });
    const [a, b] = [await pool.add('a', withState('a')), await pool.add('b', withState('b'))];
    await pool.join(b, a);
    await pool.clock.advance(1_000);
    expect(seen.toSorted()).toEqual(['a got b true true', 'b got a true true']);
  });

  test('acks carry a payload, and the round trip is measured', async () => {
    const pool = new Pool(seed);
    const pongs: string[] = [];
    await pool.grow(2, {
      delegate: {
        ackPayload: () => Buffer.from('here I am'),
        notifyPingComplete: (other, rttMs, payload) => {
          expect(rttMs).toBeGreaterThan(0);
          expect(rttMs).toBeLessThan(3);
          pongs.push(`${other.name} ${Buffer.from(payload).toString()}`);
        },
      },
    });
    await pool.clock.advance(3_000);
    expect([...new Set(pongs)].toSorted()).toEqual(['m0 here I am', 'm1 here I am']);
  });

  test('packets stay within the size limit during a large burst', async () => {
    const pool = new Pool(seed, { profile: { packetBytesMax: 1_400 } });
    const a = await pool.add('a');
    const sizes: number[] = [];
    const sink = pool.network.host('10.9.9.1');
    await sink.datagrams.bind({ address: '10.9.9.1', port }, (packet) => sizes.push(packet.length));
    const send = await rawSender(pool);
    for (let i = 0; i < 300; i++) send(a, aliveOf(`node-${i}`, 1, { Meta: new Uint8Array(i) }));
    await pool.clock.advance(5_000);
    expect(sizes.length).toBeGreaterThan(10);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(1_400);
    expect(Math.max(...sizes)).toBeGreaterThan(1_200);
  });
});

describe('encryption', () => {
  test('members with the key converge, and others are rejected with an explanation', async () => {
    const pool = new Pool(seed, { profile: { compress: true } });
    const [a, b] = [
      await pool.add('a', { keyring: new Keyring([key(1)]) }),
      await pool.add('b', { keyring: new Keyring([key(1)]) }),
    ];
    await pool.join(b, a);
    await pool.clock.advance(10_000);
    expect(pool.isConverged([a, b])).toBe(true);
    const plain = await pool.add('plain');
    expect((await pool.join(plain, a)).errors[0]).toContain(
      'Remote state is encrypted and encryption is not configured',
    );
    const stranger = await pool.add('stranger', { keyring: new Keyring([key(2)]) });
    expect((await pool.join(stranger, a)).errors[0]).toContain('No installed keys could decrypt the message');
    expect(a.memberlist.numRecords).toBe(2);
  });

  test('keys rotate in a running pool without suspicions', async () => {
    const pool = new Pool(seed);
    const members = [];
    for (const name of ['a', 'b', 'c']) members.push(await pool.add(name, { keyring: new Keyring([key(1)]) }));
    for (const member of members.slice(1)) await pool.join(member, members[0]!);
    for (const step of ['add', 'use', 'remove'] as const) {
      for (const { memberlist } of members) {
        memberlist.keyring![step](step === 'remove' ? key(1) : key(2));
        await pool.clock.advance(1_000);
      }
      await pool.clock.advance(5_000);
    }
    expect(pool.isConverged()).toBe(true);
    for (const { log } of members) expect(log.join('\n')).not.toMatch(/suspect/);
  });

  test('a member with verification disabled can join a plaintext pool', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const b = await pool.add('b', { keyring: new Keyring([key(1)]), verifyIncoming: false, verifyOutgoing: false });
    expect((await pool.join(b, a)).joined).toBe(1);
    await pool.clock.advance(10_000);
    expect(pool.isConverged()).toBe(true);
  });
});

test('members with different labels cannot join each other', async () => {
  const pool = new Pool(seed);
  const [a, b] = [await pool.add('a', { label: 'blue' }), await pool.add('b', { label: 'blue' })];
  expect((await pool.join(b, a)).joined).toBe(1);
  await pool.clock.advance(5_000);
  expect(pool.isConverged([a, b])).toBe(true);
  const c = await pool.add('c');
  expect((await pool.join(c, a)).errors[0]).toContain('label');
  const d = await pool.add('d', { label: 'green', keyring: new Keyring([key(1)]) });
  expect((await pool.join(d, a)).joined).toBe(0);
  await pool.clock.advance(5_000);
  expect(a.memberlist.numRecords).toBe(2);
});

describe('unusual encodings', () => {
  interface Vector {
    readonly name: string;
    readonly hex: string;
    readonly observed: { readonly result: string };
  }
  const vectors = JSON.parse(
    readFileSync(join(import.meta.dirname, '../../../../fixtures/gossip/msgpack-tolerance.json'), 'utf8'),
  ) as readonly Partial<Vector>[];
  const recorded = vectors.filter((vector): vector is Vector => vector.hex !== undefined);
  /**
   * The recorded cases that Go's memberlist accepts but Portolan rejects, because gossiping their invalid protocol
   * version field would crash other members.
   */
  const rejectedByPortolan = new Set(['vsn-nil']);

  test.each(recorded.map((vector) => [vector.name, vector] as const))(
    "a packet with the unusual encoding %s is accepted or rejected as in Go's memberlist, unless it is unsafe",
    async (name, vector) => {
      const pool = new Pool(seed);
      const a = await pool.add('a');
      const send = await rawSender(pool);
      send(a, Buffer.from(vector.hex, 'hex'));
      await pool.clock.advance(100);
      const isAdded = a.memberlist.numRecords === 2;
      expect(isAdded).toBe(vector.observed.result.startsWith('member added') && !rejectedByPortolan.has(name));
    },
  );
});

describe('starting', () => {
  test('a node that starts with a list of known members probes them without broadcasting alive messages for them', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a');
    const b = await pool.add('b', { knownMembers: [a.memberlist.localMember] });
    expect(b.events).toEqual(['join b', 'join a']);
    expect(b.memberlist.queuedBroadcasts).toBe(1);
    await pool.clock.advance(1_000);
    expect(pool.isConverged()).toBe(true);
  });

  test('a node fails to start if it has no address that peers can reach', async () => {
    await expect(new Pool(seed).add('a', {}, '0.0.0.0')).rejects.toThrow(
      'set the address at which peers reach this member',
    );
  });

  test('a node with advertise port 0 advertises the bound port', async () => {
    const pool = new Pool(seed);
    const a = await pool.add('a', { advertise: { address: '192.0.2.7', port: 0 } });
    expect(a.memberlist.localMember).toMatchObject({ address: '192.0.2.7', port: a.memberlist.local.port });
  });

  test('a node fails to start without a name', async () => {
    await expect(new Pool(seed).add('')).rejects.toThrow('needs a name');
  });
});
