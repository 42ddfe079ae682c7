import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LookupScheduler, type LookupSchedulerDeps } from '../../../../src/host/resolver/lookup-scheduler.ts';

const found = [{ address: '192.0.2.1', family: 4 }];
const hangMs = 20_000;
const sleep = (ms: number): Promise<void> => new Promise((resolve) => void setTimeout(resolve, ms));

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Names that start with `silent` hang and then fail. */
function setUp(overrides: Partial<LookupSchedulerDeps> = {}) {
  const processes = { running: 0, peak: 0 };
  const inThread = vi.fn<LookupSchedulerDeps['inThread']>(async (name) => {
    if (!name.startsWith('silent')) return found;
    await sleep(hangMs);
    throw new Error('EAI_AGAIN');
  });
  const inProcess: LookupSchedulerDeps['inProcess'] = async (name, timeoutMs) => {
    processes.peak = Math.max(processes.peak, ++processes.running);
    await sleep(name.startsWith('silent') ? Math.min(timeoutMs, hangMs) : 1);
    processes.running--;
    if (!name.startsWith('silent')) return found;
    return timeoutMs < hangMs ? 'timed out' : [];
  };
  const scheduler = new LookupScheduler({
    threads: 2,
    isLocal: (name) => name === 'localhost',
    inThread,
    inProcess,
    ...overrides,
  });
  const resolve = (name: string): Promise<unknown> =>
    scheduler.resolve(name, { family: 0, hints: 0 }).catch((error: Error) => error.message);
  const resultAfter = async (ms: number, name: string): Promise<unknown> => {
    const result = resolve(name);
    await vi.advanceTimersByTimeAsync(ms);
    return Promise.race([result, Promise.resolve('pending')]);
  };
  return { resolve, resultAfter, inThread, processes };
}

test('a working resolver is asked each time, without a process', async () => {
  const { resultAfter, inThread, processes } = setUp();
  expect([await resultAfter(1000, 'web'), await resultAfter(1000, 'web')]).toEqual([found, found]);
  expect(inThread).toHaveBeenCalledTimes(2);
  expect(processes.peak).toBe(0);
});

test('a thousand names that hang do not delay a local name, and a name that resolved before passes them', async () => {
  const { resolve, resultAfter, processes } = setUp();
  await resolve('web');
  for (let index = 0; index < 1000; index++) void resolve(`silent${index}`);
  expect(await resultAfter(0, 'localhost')).toEqual(found);
  expect(await resultAfter(1200, 'web')).toEqual(found);
  expect(processes.peak).toBe(32);
});

test('callers share a pending lookup, and every name that hangs fails in the end', async () => {
  const { resolve, inThread } = setUp();
  const results = Promise.all(['silent', 'silent', 'silent2', 'silent3'].map(resolve));
  await vi.runAllTimersAsync();
  expect(await results).toEqual(['EAI_AGAIN', 'EAI_AGAIN', 'EAI_AGAIN', expect.stringContaining('lookup silent3')]);
  expect(inThread.mock.calls.map(([name]) => name)).toEqual(['silent', 'silent2']);
});

test('a local name resolves although other code has blocked all threads', async () => {
  const { resultAfter } = setUp({ inThread: () => new Promise(() => undefined) });
  expect(await resultAfter(200, 'localhost')).toEqual(found);
});

test('without processes, a local name resolves at once and another name waits for the thread', async () => {
  const { resolve, resultAfter } = setUp({ inProcess: async () => 'unavailable' });
  void resolve('silent');
  expect(await resultAfter(0, 'localhost')).toEqual(found);
  expect(await resultAfter(hangMs, 'web')).toEqual(found);
});

test('without processes, a name that hangs leaves the other threads to other names', async () => {
  const { resolve, resultAfter } = setUp({ threads: 4, inProcess: async () => 'unavailable' });
  void resolve('silent');
  expect(await resultAfter(0, 'web')).toEqual(found);
});

test('a slow resolver is asked once for each name, and no lookup starts again', async () => {
  const slowMs = 1500;
  const inThread = vi.fn<LookupSchedulerDeps['inThread']>(() => sleep(slowMs).then(() => found));
  const inProcess = vi.fn<LookupSchedulerDeps['inProcess']>((_name, timeoutMs) =>
    sleep(Math.min(timeoutMs, slowMs)).then(() => (timeoutMs < slowMs ? 'timed out' : found)),
  );
  const { resolve, resultAfter } = setUp({ threads: 4, inThread, inProcess });
  for (const name of ['a', 'b', 'c']) void resolve(name);
  expect(await resultAfter(slowMs + 200, 'd')).toEqual(found);
  expect(inProcess.mock.calls.map(([name]) => name)).toEqual(['d']);
});
