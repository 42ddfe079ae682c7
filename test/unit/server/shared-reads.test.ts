// Tests the coalescing of identical concurrent reads that a client agent sends to a server.
import { expect, test } from 'vitest';
import { SharedReads } from '../../../src/router/read-coalescer.ts';
import type { ServersCaller } from '../../../src/rpc/server-methods.ts';

interface Asked {
  readonly method: string;
  readonly signal: AbortSignal | undefined;
  answer(reply: unknown): Promise<void>;
  fail(error: Error): Promise<void>;
}

/** Creates a SharedReads and records the calls that reach the server. */
function world(): { readonly asked: Asked[]; readonly read: (key?: string, signal?: AbortSignal) => Promise<unknown> } {
  const asked: Asked[] = [];
  const caller = {
    call: (method: string, _: unknown, signal?: AbortSignal) =>
      new Promise((resolve, reject) => {
        const settled = async (then: () => void): Promise<void> => {
          then();
          await new Promise(setImmediate);
        };
        asked.push({
          method,
          signal,
          answer: (reply) => settled(() => resolve(reply)),
          fail: (error) => settled(() => reject(error)),
        });
        signal?.addEventListener('abort', () => reject(signal.reason as Error), { once: true });
      }),
  } as unknown as ServersCaller;
  const shared = new SharedReads(caller);
  return { asked, read: (Key = 'a', signal) => shared.call('KVS.Get', { Datacenter: 'dc1', Key }, signal) };
}

test('two identical reads are sent immediately, and later ones share a request that starts after they arrive', async () => {
  const { asked, read } = world();
  const first = read();
  const second = read();
  const others = [read(), read(), read()];
  expect(asked.length).toBe(2);
  await asked[0]!.answer('old');
  expect(await first).toBe('old');
  expect(asked.length).toBe(3);
  const late = read();
  await asked[2]!.answer('new');
  expect(await Promise.all(others)).toEqual(['new', 'new', 'new']);
  // The late read needs its own request, because the shared one was already in flight.
  expect(asked.length).toBe(4);
  await asked[3]!.answer('newest');
  await asked[1]!.answer('old');
  expect([await late, await second]).toEqual(['newest', 'old']);
});

test('different reads, blocking queries and writes are not coalesced', () => {
  const { asked, read } = world();
  for (const key of ['a', 'a', 'b', 'b']) void read(key);
  expect(asked.length).toBe(4);
  const calls: string[] = [];
  const shared = new SharedReads({
    call: (method: string) => {
      calls.push(method);
      return new Promise(() => undefined);
    },
  } as unknown as ServersCaller);
  for (let count = 0; count < 3; count++) {
    void shared.call('KVS.Get', { Datacenter: 'dc1', Key: 'a', MinQueryIndex: 5 });
    void shared.call('Session.Renew', { Datacenter: 'dc1', SessionID: 'a' });
  }
  expect(calls.length).toBe(6);
});

test('all callers of a shared read receive its error, and the next read sends a new request', async () => {
  const { asked, read } = world();
  const all = [read(), read(), read(), read()].map((one) => one.catch((error: Error) => error.message));
  await asked[0]!.answer('one');
  await asked[1]!.answer('two');
  await asked[2]!.fail(new Error('No cluster leader'));
  expect(await Promise.all(all)).toEqual(['one', 'two', 'No cluster leader', 'No cluster leader']);
  void read();
  expect(asked.length).toBe(4);
});

test('a shared read continues if one caller aborts, and is aborted with its last caller', async () => {
  const { asked, read } = world();
  const [one, other, alone] = [new AbortController(), new AbortController(), new AbortController()];
  for (let count = 0; count < 2; count++) void read();
  const left = read('a', one.signal).catch((error: Error) => error.message);
  const stays = read('a', other.signal);
  one.abort(new Error('gone'));
  expect(await left).toBe('gone');
  await asked[0]!.answer('old');
  expect(asked[2]!.signal?.aborted).toBe(false);
  const last = read('a', alone.signal).catch((error: Error) => error.message);
  await asked[2]!.answer('new');
  expect(await stays).toBe('new');
  alone.abort(new Error('gone as well'));
  expect(await last).toBe('gone as well');
  expect(asked[3]!.signal?.aborted).toBe(true);
});

test('no request is sent if all waiting callers have aborted', async () => {
  const { asked, read } = world();
  for (let count = 0; count < 2; count++) void read();
  const abort = new AbortController();
  const left = read('a', abort.signal).catch((error: Error) => error.message);
  abort.abort(new Error('gone'));
  await left;
  await asked[0]!.answer('old');
  expect(asked.length).toBe(2);
});
