// Tests the coalescing of identical concurrent reads that a client agent sends to a server.
import { describe, expect, test } from 'vitest';
import type { QueryOptions } from '../../../../src/base/model/index.ts';
import { ReadCoalescer } from '../../../../src/cluster/router/read-coalescer.ts';
import type { ServersCaller } from '../../../../src/cluster/rpc/server-methods.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

interface PendingCall {
  readonly method: string;
  readonly request: QueryOptions;
  readonly signal: AbortSignal | undefined;
  respond(reply: unknown): Promise<void>;
  fail(error: Error): Promise<void>;
}

/** Creates a ReadCoalescer and records the calls that reach the server. */
function setUp(): {
  readonly sent: PendingCall[];
  readonly shared: ReadCoalescer;
  readonly clock: VirtualClock;
  readonly read: (key?: string, signal?: AbortSignal) => Promise<unknown>;
  /** Starts two identical reads, so that no further request may be sent. */
  readonly readTwice: () => readonly [Promise<unknown>, Promise<unknown>];
} {
  const sent: PendingCall[] = [];
  const caller = {
    call: (method: string, request: QueryOptions, signal?: AbortSignal) =>
      new Promise((resolve, reject) => {
        const settled = async (then: () => void): Promise<void> => {
          then();
          await new Promise(setImmediate);
        };
        sent.push({
          method,
          request,
          signal,
          respond: (reply) => settled(() => resolve(reply)),
          fail: (error) => settled(() => reject(error)),
        });
        signal?.addEventListener('abort', () => reject(signal.reason as Error), { once: true });
      }),
  } as unknown as ServersCaller;
  const clock = new VirtualClock();
  const shared = new ReadCoalescer(caller, clock);
  const read = (Key = 'a', signal?: AbortSignal): Promise<unknown> =>
    shared.call('KVS.Get', { Datacenter: 'dc1', Key }, signal);
  const readTwice = (): readonly [Promise<unknown>, Promise<unknown>] => {
    const both = [read(), read()] as const;
    clock.advanceSync(0);
    return both;
  };
  return { sent, shared, clock, read, readTwice };
}

test('the first read is sent at once, and the identical reads of the same event loop iteration share one request', async () => {
  const { sent, read, clock } = setUp();
  const [first, ...others] = Array.from({ length: 16 }, () => read());
  expect(sent.length).toBe(1);
  expect(clock.pendingTimers).toBe(1);
  clock.advanceSync(0);
  expect(sent.length).toBe(2);
  // No caller can abort the request, so no signal is created for it.
  expect(sent[1]!.signal).toBeUndefined();
  await sent[1]!.respond('second');
  expect(await Promise.all(others)).toEqual(others.map(() => 'second'));
  await sent[0]!.respond('first');
  expect(await first).toBe('first');
  expect(sent.length).toBe(2);
});

test('a read does not join a request that was sent before it, and is sent only once', async () => {
  const { sent, read, clock } = setUp();
  void read();
  const second = read();
  await sent[0]!.respond('old');
  const third = read();
  expect(sent.length).toBe(2);
  clock.advanceSync(0);
  expect(sent.length).toBe(3);
  await sent[1]!.respond('new');
  await sent[2]!.respond('newest');
  expect([await second, await third]).toEqual(['new', 'newest']);
  expect(sent.length).toBe(3);
});

test('while two identical reads are in flight, further reads wait and then share one new request', async () => {
  const { sent, read, readTwice } = setUp();
  const [first, second] = readTwice();
  const others = [read(), read(), read()];
  expect(sent.length).toBe(2);
  await sent[0]!.respond('old');
  expect(await first).toBe('old');
  expect(sent.length).toBe(3);
  const late = read();
  await sent[2]!.respond('new');
  expect(await Promise.all(others)).toEqual(['new', 'new', 'new']);
  // The late read needs its own request, because the shared one was already in flight.
  expect(sent.length).toBe(4);
  await sent[3]!.respond('newest');
  await sent[1]!.respond('old');
  expect([await late, await second]).toEqual(['newest', 'old']);
});

test('different reads, consistent blocking queries and writes are not coalesced', () => {
  const { sent, read } = setUp();
  for (const key of ['a', 'b', 'c', 'd']) void read(key);
  expect(sent.length).toBe(4);
  const calls: string[] = [];
  const shared = new ReadCoalescer(
    {
      call: (method: string) => {
        calls.push(method);
        return new Promise(() => undefined);
      },
    } as unknown as ServersCaller,
    new VirtualClock(),
  );
  for (let count = 0; count < 3; count++) {
    void shared.call('KVS.Get', { Datacenter: 'dc1', Key: 'a', MinQueryIndex: 5, RequireConsistent: true });
    void shared.call('Session.Renew', { Datacenter: 'dc1', SessionID: 'a' });
  }
  expect(calls.length).toBe(6);
});

test('all callers of a shared read receive its error, and the next read sends a new request', async () => {
  const { sent, read, readTwice } = setUp();
  const all = [...readTwice(), read(), read()].map((one) => one.catch((error: Error) => error.message));
  await sent[0]!.respond('one');
  await sent[1]!.respond('two');
  await sent[2]!.fail(new Error('No cluster leader'));
  expect(await Promise.all(all)).toEqual(['one', 'two', 'No cluster leader', 'No cluster leader']);
  void read();
  expect(sent.length).toBe(4);
});

test('a shared read continues if one caller aborts, and is aborted only when all of its callers have aborted', async () => {
  const { sent, read, readTwice } = setUp();
  const [one, other, alone] = [new AbortController(), new AbortController(), new AbortController()];
  void readTwice();
  const left = read('a', one.signal).catch((error: Error) => error.message);
  const stays = read('a', other.signal);
  one.abort(new Error('gone'));
  expect(await left).toBe('gone');
  await sent[0]!.respond('old');
  expect(sent[2]!.signal?.aborted).toBe(false);
  const last = read('a', alone.signal).catch((error: Error) => error.message);
  await sent[2]!.respond('new');
  expect(await stays).toBe('new');
  alone.abort(new Error('gone as well'));
  expect(await last).toBe('gone as well');
  expect(sent[3]!.signal?.aborted).toBe(true);
});

test('no request is sent if all waiting callers have aborted', async () => {
  const { sent, read, readTwice } = setUp();
  void readTwice();
  const abort = new AbortController();
  const left = read('a', abort.signal).catch((error: Error) => error.message);
  abort.abort(new Error('gone'));
  await left;
  await sent[0]!.respond('old');
  expect(sent.length).toBe(2);
});

test('a new read still succeeds after an earlier waiting caller has aborted', async () => {
  const { sent, read, readTwice } = setUp();
  void readTwice();
  const abort = new AbortController();
  const abandoned = read('a', abort.signal);
  abort.abort(new Error('the client disconnected'));
  await expect(abandoned).rejects.toThrow('the client disconnected');
  const later = read('a', new AbortController().signal);
  await sent[0]!.respond('old');
  expect(sent[2]!.signal?.aborted).toBe(false);
  await sent[2]!.respond('new');
  expect(await later).toBe('new');
});

test('a caller without a signal receives the response after the other callers have aborted', async () => {
  const { sent, read, readTwice } = setUp();
  void readTwice();
  const abort = new AbortController();
  const left = read('a', abort.signal).catch((error: Error) => error.message);
  const stays = read();
  await sent[0]!.respond('old');
  abort.abort(new Error('gone'));
  await sent[2]!.respond('new');
  expect([await left, await stays]).toEqual(['gone', 'new']);
});

describe('identical blocking queries', () => {
  const block = ({ shared }: ReturnType<typeof setUp>, seconds: number): Promise<unknown> =>
    shared.call('KVS.Get', { Datacenter: 'dc1', Key: 'a', MinQueryIndex: 5, MaxQueryTime: seconds * 1e9 });

  test('they share one request, and all receive a change', async () => {
    const world = setUp();
    const waiting = [60, 60, 120].map((seconds) => block(world, seconds));
    expect(world.sent).toHaveLength(1);
    await world.sent[0]!.respond({ Index: 6 });
    expect(await Promise.all(waiting)).toEqual(waiting.map(() => ({ Index: 6 })));
  });

  test('each waits for its own time', async () => {
    const world = setUp();
    const [, long] = [60, 100, 10].map((seconds) => block(world, seconds));
    await world.clock.advance(10_000);
    await world.sent[1]!.respond({ Index: 5 });
    await world.clock.advance(50_000);
    await world.sent[0]!.respond({ Index: 5 });
    expect(world.sent.map(({ request }) => request.MaxQueryTime)).toEqual([60e9, 10e9, 40e9]);
    await world.sent[2]!.respond({ Index: 6 });
    expect(await long).toEqual({ Index: 6 });
  });

  test('a query after a write does not share a request from before it', async () => {
    const world = setUp();
    void block(world, 60);
    void world.shared.call('Catalog.Deregister', { Datacenter: 'dc1', Node: 'n1' });
    await world.sent[1]!.respond(null);
    void block(world, 60);
    expect(world.sent).toHaveLength(3);
  });
});
