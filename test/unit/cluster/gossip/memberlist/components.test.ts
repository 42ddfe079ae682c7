// Tests memberlist's components in isolation: formulas against recorded values, queues, keys, timers and the member
// table.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LocalHealthScore, failedProbeDelta } from '../../../../../src/cluster/gossip/memberlist/local-health-score.ts';
import { IncomingMessageQueue } from '../../../../../src/cluster/gossip/memberlist/incoming-message-queue.ts';
import {
  BroadcastQueue,
  Keyring,
  lanProfile,
  type MemberlistMember,
  pushPullScaledMs,
  retransmitLimit,
  suspicionMinMs,
  suspicionRemainingMs,
} from '../../../../../src/cluster/gossip/memberlist/index.ts';
import { encodedMember, MemberRecord, MemberTable } from '../../../../../src/cluster/gossip/memberlist/member-table.ts';
import { Suspicion, suspicionTimes } from '../../../../../src/cluster/gossip/memberlist/suspicion.ts';
import { afterWithStallGrace } from '../../../../../src/cluster/gossip/memberlist/stall-tolerant-timers.ts';
import { parseJoinAddress } from '../../../../../src/cluster/gossip/memberlist/wire/address.ts';
import { validateVersions } from '../../../../../src/cluster/gossip/memberlist/wire/versions.ts';
import { SimNetwork } from '../../../../helpers/sim/network.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

interface Formula {
  readonly formula: string;
  readonly mult: number;
  readonly n: number;
  readonly probeIntervalMs: number;
  readonly baseMs: number;
  readonly confirmations: number;
  readonly k: number;
  readonly elapsedMs: number;
  readonly minMs: number;
  readonly maxMs: number;
  readonly result: number;
  readonly resultMs: number;
  readonly takes: readonly (readonly string[] | null)[];
}
const formulas = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../../../fixtures/gossip/formulas.json'), 'utf8'),
) as readonly Formula[];
const named = (name: string): readonly Formula[] => formulas.filter(({ formula }) => formula === name);

function memberOf(name: string, state: MemberlistMember['state'] = 'alive'): MemberlistMember {
  return {
    name,
    address: '10.0.0.1',
    addressBytes: Uint8Array.of(10, 0, 0, 1),
    port: 7946,
    meta: new Uint8Array(),
    state,
    protocol: { min: 1, max: 5, current: 2 },
    delegate: { min: 2, max: 5, current: 4 },
    incarnation: 1,
  };
}

describe('formulas', () => {
  test.each(named('suspicionMin'))(
    'the minimum suspicion timeout matches memberlist for multiplier $mult and $n members',
    (f) => {
      expect(suspicionMinMs(f.mult, f.n, f.probeIntervalMs)).toBe(f.resultMs);
    },
  );
  test.each(named('suspicionRemaining'))(
    'the remaining suspicion time matches memberlist for $confirmations of $k confirmations after $elapsedMs ms',
    (f) => {
      expect(suspicionRemainingMs(f.confirmations, f.k, f.elapsedMs, f.minMs, f.maxMs)).toBe(f.resultMs);
    },
  );
  test.each(named('retransmitLimit'))(
    'the transmit limit matches memberlist for multiplier $mult and $n members',
    (f) => {
      expect(retransmitLimit(f.mult, f.n)).toBe(f.result);
    },
  );
  test.each(named('pushPullInterval'))('the push/pull interval matches memberlist for $n members', (f) => {
    expect(pushPullScaledMs(f.baseMs, f.n)).toBe(f.resultMs);
  });
});

describe('the broadcast queue', () => {
  const queueOf = (n: number, lengthMax = 1_000): BroadcastQueue =>
    new BroadcastQueue({ retransmitMultiplier: 1, memberCount: () => n, lengthMax, onQueued: () => {} });
  const text = (length: number, letter: string): Uint8Array => Buffer.from(letter.repeat(length));
  const letters = (messages: readonly Uint8Array[]): string[] =>
    messages.map((message) => String.fromCharCode(message[0]!));

  test('the broadcast queue returns messages in the same order as memberlist', () => {
    const queue = queueOf(50);
    for (const [letter, length] of Object.entries({ a: 10, b: 30, c: 20, d: 30, e: 5 })) {
      queue.queue(text(length, letter), { name: letter });
    }
    const recorded = named('broadcastQueueOrder')[0]!.takes;
    const takes = recorded.map((_, at) => {
      if (at === 2) {
        queue.queue(text(10, 'f'), { name: 'f' });
        queue.queue(text(1, 'A'), { name: 'a' });
      }
      return letters(queue.take(2, 70));
    });
    expect(takes).toEqual(recorded.map((take) => take ?? []));
    expect(queue.length).toBe(0);
  });

  test("the broadcast queue replaces a message with a newer one of the same name and calls the old one's onFinished", () => {
    const queue = queueOf(1);
    const finished: string[] = [];
    queue.queue(text(3, 'x'), { name: 'n', onFinished: () => finished.push('x') });
    queue.queue(text(2, 'y'), { name: 'n', onFinished: () => finished.push('y') });
    expect(finished).toEqual(['x']);
    expect(letters(queue.take(2, 100))).toEqual(['y']);
    expect(finished).toEqual(['x', 'y']);
  });

  test('when the broadcast queue is full, it drops the message that was transmitted most often, or the oldest one on a tie', () => {
    const queue = queueOf(50, 3);
    const dropped: string[] = [];
    for (const letter of 'abcd') {
      queue.queue(text(5, letter), { onFinished: () => dropped.push(letter) });
      if (letter === 'b') queue.take(2, 7);
    }
    expect(dropped).toEqual(['b']);
    queue.queue(text(5, 'e'), { onFinished: () => dropped.push('e') });
    expect(dropped).toEqual(['b', 'a']);
    expect(queue.length).toBe(3);
  });

  test('the broadcast queue sends each message up to its transmit limit and respects the size limit', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 60 }), { minLength: 1, maxLength: 40 }),
        fc.integer({ min: 62, max: 200 }),
        (lengths, limit) => {
          const queue = queueOf(500);
          const sent = new Map<number, number>();
          let finished = 0;
          lengths.forEach((length, id) =>
            queue.queue(
              Uint8Array.from({ length }, () => id),
              { onFinished: () => finished++ },
            ),
          );
          while (queue.length > 0) {
            const taken = queue.take(2, limit);
            expect(taken.length).toBeGreaterThan(0);
            expect(taken.reduce((sum, { length }) => sum + length + 2, 0)).toBeLessThanOrEqual(limit);
            expect(new Set(taken).size).toBe(taken.length);
            for (const [id = -1] of taken) sent.set(id, (sent.get(id) ?? 0) + 1);
          }
          expect([...new Set(sent.values())]).toEqual([retransmitLimit(1, 500)]);
          expect([sent.size, finished]).toEqual([lengths.length, lengths.length]);
        },
      ),
      { numRuns: 50 },
    );
  });
});

describe('the keyring', () => {
  const key = (byte: number, length = 16): Uint8Array => new Uint8Array(length).fill(byte);

  test('the keyring supports rotation with add, use and remove', () => {
    const ring = new Keyring([key(1), key(2), key(1)]);
    expect(ring.keys).toEqual([key(1), key(2)]);
    ring.use(key(2));
    expect(ring.primary).toEqual(key(2));
    ring.remove(key(1));
    ring.remove(key(1));
    ring.add(key(3, 32));
    expect(ring.keys).toEqual([key(2), key(3, 32)]);
  });

  test('the keyring copies keys that are passed as a Buffer', () => {
    const [first, second] = [Buffer.from(key(1)), Buffer.from(key(2))];
    const ring = new Keyring([first, key(2)]);
    ring.use(second);
    first.fill(0);
    second.fill(0);
    expect(ring.keys.map(([byte]) => byte)).toEqual([2, 1]);
  });

  test("the keyring rejects invalid operations with memberlist's messages", () => {
    const ring = new Keyring([key(1)]);
    expect(() => ring.add(key(1, 15))).toThrow('key size must be 16, 24 or 32 bytes');
    expect(() => ring.use(key(9))).toThrow('Requested key is not in the keyring');
    expect(() => ring.remove(key(1))).toThrow('Removing the primary key is not allowed');
    expect(() => new Keyring([])).toThrow('at least one key');
  });
});

describe('local health', () => {
  test('the local health score stays within its bounds, and a higher score lengthens the intervals', () => {
    const awareness = new LocalHealthScore(8);
    awareness.apply(-1);
    expect(awareness.scale(1_000)).toBe(1_000);
    awareness.apply(3);
    expect(awareness.scale(1_000)).toBe(4_000);
    awareness.apply(50);
    expect(awareness.score).toBe(7);
  });

  test.each([
    [0, 0, 1],
    [3, 3, 0],
    [3, 1, 2],
    [1, 4, 0],
  ])('with %i nacks expected and %i received, the health score rises by %i', (expected, received, delta) => {
    expect(failedProbeDelta(expected, received)).toBe(delta);
  });
});

describe('a suspicion', () => {
  const run = (
    n: number,
    confirmAtMs: readonly (readonly [number, string])[],
  ): { firedMs: number; accepted: boolean[] } => {
    const clock = new VirtualClock();
    let firedMs = -1;
    const suspicion = new Suspicion(clock, 'first', suspicionTimes(lanProfile, n), () => {
      firedMs = clock.monotonicMs();
    });
    const accepted = confirmAtMs.map(([atMs, from]) => {
      clock.advanceSync(atMs - clock.monotonicMs());
      return suspicion.confirm(from);
    });
    clock.advanceSync(100_000);
    return { firedMs, accepted };
  };

  test.each([
    ['uses the minimum timeout in a pool of three, where no member can confirm', 3, [], 4_000],
    ['uses the maximum timeout in a pool of four without confirmations', 4, [], 24_000],
    ['is shortened by one confirmation', 4, [[1_000, 'x']], 11_381],
    [
      'reaches the minimum timeout with two confirmations',
      4,
      [
        [1_000, 'x'],
        [2_000, 'y'],
      ],
      4_000,
    ],
    [
      'expires immediately if a confirmation arrives after the shortened timeout has passed',
      4,
      [
        [6_000, 'x'],
        [9_000, 'y'],
      ],
      9_000,
    ],
  ] as const)('a suspicion %s', (_, n, confirmations, firedMs) => {
    expect(run(n, confirmations).firedMs).toBe(firedMs);
  });

  test('a suspicion accepts one confirmation per member, none from the original accuser, and no more than it needs', () => {
    const { accepted } = run(10, [
      [1, 'first'],
      [2, 'x'],
      [3, 'x'],
      [4, 'y'],
      [5, 'z'],
    ]);
    expect(accepted).toEqual([false, true, false, true, false]);
  });
});

test('a timer waits a grace period for queued packets only if an event loop stall made it overdue', () => {
  const clock = new VirtualClock();
  const host = new SimNetwork({ clock, random: new SeededRandom(1) }).host('10.0.0.1');
  const firedMs: number[] = [];
  afterWithStallGrace(host.clock, 1_000, () => firedMs.push(clock.monotonicMs()));
  clock.advanceSync(1_500);
  afterWithStallGrace(host.clock, 1_000, () => firedMs.push(clock.monotonicMs()));
  host.stall();
  clock.advanceSync(3_000);
  host.resume();
  clock.advanceSync(1_000);
  expect(firedMs).toEqual([1_000, 4_550]);
});

describe('the member table', () => {
  const tableOf = (count: number): MemberTable => {
    const table = new MemberTable(new SeededRandom(3));
    for (let i = 0; i < count; i++) table.add(new MemberRecord(memberOf(`m${i}`), 0));
    return table;
  };
  const matchAll = (): boolean => true;
  const matchNone = (): boolean => false;

  test('the cached encoding of a member does not retain a larger buffer', () => {
    const encoded = encodedMember(memberOf('m0'));
    expect(encoded.buffer.byteLength).toBe(encoded.length);
  });

  test('the member table probes every member once per round, even with random selections in between', () => {
    const table = tableOf(50);
    for (let round = 0; round < 3; round++) {
      const probed = Array.from({ length: 50 }, () => {
        table.choose(3, matchAll);
        return table.nextToProbe(matchAll, matchNone)!.name;
      });
      expect(new Set(probed).size).toBe(50);
    }
  });

  test('the member table picks random members uniformly among those that match, without duplicates', () => {
    const table = tableOf(20);
    const odd = ({ name }: MemberRecord): boolean => Number(name.slice(1)) % 2 === 1;
    expect(new Set(table.choose(30, odd)).size).toBe(10);
    const counts = new Map<string, number>();
    for (let i = 0; i < 10_000; i++) {
      for (const { name } of table.choose(2, odd)) counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    expect(counts.size).toBe(10);
    expect(Math.min(...counts.values())).toBeGreaterThan(1_700);
    expect(Math.max(...counts.values())).toBeLessThan(2_300);
  });

  test('the member table removes expired records at the start of a probe round', () => {
    const table = tableOf(5);
    table.replace(table.get('m2')!, memberOf('m2', 'dead'));
    expect([table.size, table.present]).toEqual([5, 4]);
    table.nextToProbe(matchAll, ({ member }) => member.state === 'dead');
    for (let i = 0; i < 5; i++) table.nextToProbe(matchAll, ({ member }) => member.state === 'dead');
    expect([table.size, table.present, table.get('m2')]).toEqual([4, 4, undefined]);
    expect(new Set(table.choose(9, matchAll)).size).toBe(4);
  });

  test('the member table returns undefined when there is no member to probe', () => {
    expect(tableOf(0).nextToProbe(matchAll, matchNone)).toBeUndefined();
    expect(tableOf(5).nextToProbe(matchNone, matchNone)).toBeUndefined();
  });
});

describe('the handoff queue for received messages', () => {
  const setUp = (depth: number) => {
    const clock = new VirtualClock();
    const handled: string[] = [];
    const dropped: string[] = [];
    const queue = new IncomingMessageQueue<string>(
      clock,
      depth,
      (message) => handled.push(message),
      (sender) => dropped.push(sender),
    );
    return { clock, handled, dropped, queue };
  };

  test('the handoff queue handles messages asynchronously, urgent ones first and each priority in order', () => {
    const { clock, handled, queue } = setUp(10);
    queue.push('r1', 'a', 'low');
    queue.push('u1', 'a', 'urgent');
    queue.push('r2', 'b', 'low');
    queue.push('u2', 'b', 'urgent');
    expect(handled).toEqual([]);
    clock.advanceSync(0);
    expect(handled).toEqual(['u1', 'u2', 'r1', 'r2']);
  });

  test('the handoff queue does not let urgent messages starve the others', () => {
    const { clock, handled, queue } = setUp(1_024);
    for (let i = 0; i < 1_024; i++) queue.push('alive', `sender ${i % 8}`, 'urgent');
    queue.push('update', 'other', 'low');
    clock.advanceSync(0);
    expect(handled.length).toBe(1_025);
    expect(handled.indexOf('update')).toBeLessThan(256);
  });

  test.each(['urgent', 'low'] as const)(
    'the handoff queue drops only the messages of a flooding sender (%s)',
    (priority) => {
      const { clock, handled, dropped, queue } = setUp(100);
      for (let i = 0; i < 1_000; i++) queue.push('noise', 'flooder', priority);
      queue.push('update', 'other', priority);
      clock.advanceSync(1);
      expect(handled).toContain('update');
      expect(handled.length).toBe(51);
      expect(new Set(dropped)).toEqual(new Set(['flooder']));
      for (let i = 0; i < 10; i++) queue.push('more', 'flooder', priority);
      clock.advanceSync(1);
      expect(handled.length).toBe(61);
    },
  );
});

describe('protocol version compatibility', () => {
  const record = (member: MemberlistMember): { readonly member: MemberlistMember } => ({ member });
  const withVersion = (
    name: string,
    current: number,
    state: MemberlistMember['state'] = 'alive',
  ): MemberlistMember => ({
    ...memberOf(name, state),
    delegate: { min: 2, max: 5, current },
  });

  test('members are compatible if each uses a protocol version that all the others support', () => {
    expect(validateVersions([withVersion('a', 4)], [record(withVersion('b', 5))])).toBeNull();
  });

  test('a member that is dead or has left must use a compatible version, but does not limit the versions of others', () => {
    const narrow = { ...memberOf('b', 'dead'), delegate: { min: 4, max: 4, current: 4 } };
    expect(validateVersions([withVersion('a', 5)], [record(narrow)])).toBeNull();
    expect(validateVersions([withVersion('a', 5)], [record(withVersion('old', 9, 'left'))])).toContain(
      "Node 'old' delegate",
    );
  });
});

describe('addresses', () => {
  test.each([
    ['a.test', { name: '', host: 'a.test', port: 7946 }],
    ['a.test:80', { name: '', host: 'a.test', port: 80 }],
    ['10.0.0.1:80', { name: '', host: '10.0.0.1', port: 80 }],
    ['::1', { name: '', host: '::1', port: 7946 }],
    ['[::1]:80', { name: '', host: '::1', port: 80 }],
    ['[::1]', { name: '', host: '::1', port: 7946 }],
    ['n1/10.0.0.1:80', { name: 'n1', host: '10.0.0.1', port: 80 }],
  ])('the join address %s is parsed into name, host and port', (text, expected) => {
    expect(parseJoinAddress(text, 7946)).toEqual(expected);
  });

  test.each(['', ':80', 'a:0', 'a:99999', '[::1', 'a b:x'])('the parser rejects the join address %j', (text) => {
    expect(() => parseJoinAddress(text, 7946)).toThrow('cannot join');
  });
});
