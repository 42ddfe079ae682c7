// Reads that many ask alike at the same time, on their way to a server.
import { expect, test } from 'vitest';
import { SharedReads } from '../../../src/router/read-coalescer.ts';
import type { ServersCaller } from '../../../src/rpc/server-methods.ts';

interface Asked {
  readonly method: string;
  readonly signal: AbortSignal | undefined;
  answer(reply: unknown): Promise<void>;
  fail(error: Error): Promise<void>;
}

/** Calls as they reach the server. */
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

test('two alike go at once; who comes then shares the next, which begins after all of them have asked', async () => {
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
  // That one was already under way when this was asked.
  expect(asked.length).toBe(4);
  await asked[3]!.answer('newest');
  await asked[1]!.answer('old');
  expect([await late, await second]).toEqual(['newest', 'old']);
});

test('other questions, queries that wait and writes go their own way', () => {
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

test('all who share a read hear how it failed, and the next one begins anew', async () => {
  const { asked, read } = world();
  const all = [read(), read(), read(), read()].map((one) => one.catch((error: Error) => error.message));
  await asked[0]!.answer('one');
  await asked[1]!.answer('two');
  await asked[2]!.fail(new Error('No cluster leader'));
  expect(await Promise.all(all)).toEqual(['one', 'two', 'No cluster leader', 'No cluster leader']);
  void read();
  expect(asked.length).toBe(4);
});

test('who goes away leaves the others; the last one takes the read with him', async () => {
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

test('nobody is asked for those who have all left', async () => {
  const { asked, read } = world();
  for (let count = 0; count < 2; count++) void read();
  const abort = new AbortController();
  const left = read('a', abort.signal).catch((error: Error) => error.message);
  abort.abort(new Error('gone'));
  await left;
  await asked[0]!.answer('old');
  expect(asked.length).toBe(2);
});
