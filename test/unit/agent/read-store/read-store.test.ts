// Tests the rules of the read store with servers whose every response the test supplies.
import { beforeEach, describe, expect, test } from 'vitest';
import { type ReadSource, ReadStore } from '../../../../src/agent/read-store/read-store.ts';
import { ReadTable } from '../../../../src/agent/read-store/read-table.ts';
import { StoredRead } from '../../../../src/agent/read-store/stored-read.ts';
import { startWatch } from '../../../../src/agent/read-store/watch-loop.ts';
import { CallError, noClusterLeader, type QueryMeta, type QueryOptions } from '../../../../src/base/model/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const method = 'Health.ServiceNodes';
const request = { Datacenter: 'dc1', ServiceName: 'web', AllowStale: true };

interface PendingCall {
  readonly request: QueryOptions;
  readonly signal: AbortSignal | undefined;
  respond(Index: number, meta?: Partial<QueryMeta>): Promise<void>;
  fail(): Promise<void>;
}

let clock: VirtualClock;
let calls: PendingCall[];
let servers: { isCurrent: boolean; currentMs: number; wasInterrupted?: boolean };
let store: ReadStore;
let table: ReadTable<StoredRead<typeof method>>;
let entry: StoredRead<typeof method>;

beforeEach(() => {
  clock = new VirtualClock({ drain: () => new Promise((resolve) => setImmediate(resolve)) });
  calls = [];
  servers = { isCurrent: true, currentMs: -Infinity };
  const call = (_: string, sent: QueryOptions, signal?: AbortSignal): Promise<unknown> =>
    new Promise((resolve, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason as Error));
      calls.push({
        request: sent,
        signal,
        respond: (Index, meta) => {
          resolve({ Index, KnownLeader: true, LastContact: 0, Nodes: [], ...meta });
          return clock.advance(0);
        },
        fail: () => {
          reject(new CallError(noClusterLeader));
          return clock.advance(0);
        },
      });
    });
  const watch = (...args: Parameters<typeof call>): unknown => ({
    reply: call(...args),
    isHealthy: () => servers.isCurrent,
    currentMs: () => servers.currentMs,
    wasInterrupted: () => servers.wasInterrupted,
    confirm: () => Promise.resolve(),
  });
  const source = { caller: { call }, watch, isCurrent: () => servers.isCurrent } as ReadSource;
  store = new ReadStore({
    source,
    clock,
    random: new SeededRandom(1),
    defaultQueryTimeMs: 300_000,
    maxQueryTimeMs: 600_000,
  });
  table = new ReadTable(store, { entriesMax: 10, sharedFetchMs: 50 });
  entry = table.use(new StoredRead('web', method, request, store.historyOf(method, request)!));
});

const latest = (): PendingCall => calls.at(-1)!;

async function fetchAt(index: number, meta?: Partial<QueryMeta>): Promise<void> {
  void table.fetch(entry);
  await latest().respond(index, meta);
}

/** Fetches the entry and starts its watch. Returns the blocking query. */
async function watchFrom(index: number): Promise<PendingCall> {
  await fetchAt(index);
  startWatch(table, entry, { waitMs: 60_000, afterQuery: () => 0 });
  expect(latest().request.MinQueryIndex).toBe(index);
  return latest();
}

describe('a watch does not survive a lower index', () => {
  test('its query is replaced when a fetch finds a restored cluster', async () => {
    const query = await watchFrom(50);
    await fetchAt(7);
    await latest().respond(7);
    expect([entry.index, query.signal!.aborted, latest().request.MinQueryIndex]).toEqual([7, true, 7]);
    await latest().respond(8);
    expect(entry.index).toBe(8);
  });

  test.each<[string, (query: PendingCall) => Promise<void>]>([
    ['fails', (query) => query.fail()],
    ['returns a lower index', (query) => query.respond(7)],
    ['returns the same index', (query) => query.respond(50)],
  ])('after its query %s, it does not block with the old index', async (_, end) => {
    await end(await watchFrom(50));
    await clock.advance(1000);
    expect(latest().request.MinQueryIndex).toBe(0);
    await latest().respond(7);
    await latest().respond(7);
    expect([entry.index, latest().request.MinQueryIndex]).toEqual([7, 7]);
  });
});

test('the reply to a query is not stored if its server was unresponsive meanwhile', async () => {
  const query = await watchFrom(50);
  servers.wasInterrupted = true;
  await query.respond(51);
  expect([entry.index, entry.isOutdated]).toEqual([50, true]);
  await clock.advance(1000);
  await latest().respond(52);
  expect([entry.index, entry.isOutdated]).toEqual([52, false]);
});

test('a query that a fetch has overtaken is replaced', async () => {
  const query = await watchFrom(50);
  await fetchAt(60);
  expect([query.signal!.aborted, latest().request.MinQueryIndex]).toEqual([true, 60]);
});

describe('a write during a fetch is not forgotten', () => {
  test('the entry stays outdated until a fetch that started after the write has completed', async () => {
    await fetchAt(5);
    void table.fetch(entry);
    table.invalidate(() => true);
    await latest().respond(5);
    expect(entry.isOutdated).toBe(true);
    await fetchAt(6);
    expect(entry.isOutdated).toBe(false);
  });

  test('a read after the write does not share the fetch, whose late reply is ignored', async () => {
    void table.fetch(entry);
    void table.fetch(entry);
    expect(calls).toHaveLength(1);
    table.invalidate(() => true);
    await fetchAt(6);
    await calls[0]!.respond(5);
    expect([calls.length, entry.index]).toEqual([2, 6]);
  });
});

describe('a lookup is never older than an earlier one', () => {
  const filtered = { ...request, ServiceName: 'WEB', Token: 'other', Filter: 'Service.Port == 80' };

  test('a reply from a lagging server is replaced by a consistent read, whatever the form of the lookup', async () => {
    await fetchAt(50);
    const reading = store.call(method, filtered);
    await latest().respond(40);
    expect(latest().request).toMatchObject({ AllowStale: false, RequireConsistent: true, Token: 'other' });
    await latest().respond(51);
    expect([(await reading).Index, entry.isSuperseded]).toEqual([51, true]);
  });

  test('without a leader, an older reply is an error and is not stored', async () => {
    await fetchAt(50);
    servers.isCurrent = false;
    const failure = table.fetch(entry).catch(String);
    await latest().respond(40, { KnownLeader: false });
    expect([await failure, entry.index]).toEqual([`CallError: ${noClusterLeader}`, 50]);
  });
});

test('the age of an entry includes the lag of its server, and only an open query reduces it', async () => {
  const startMs = clock.monotonicMs();
  await fetchAt(5, { LastContact: 2e9 });
  expect(entry.currentMs).toBe(startMs - 2000);
  startWatch(table, entry, { waitMs: 60_000, afterQuery: () => 0 });
  servers.currentMs = startMs + 100;
  await latest().fail();
  servers.currentMs = startMs + 200;
  expect(entry.currentMs).toBe(startMs + 100);
});

test('lookups share a history only within one datacenter, method and kind of instance', () => {
  const history = store.historyOf(method, request);
  expect(history).toBeDefined();
  expect(store.historyOf(method, { ...request, ServiceName: 'WEB', Token: 'other' })).toBe(history);
  for (const fields of [{ Datacenter: 'dc2' }, { ServiceName: 'db' }, { Connect: true }, { Ingress: true }]) {
    expect(store.historyOf(method, { ...request, ...fields })).not.toBe(history);
  }
  expect(store.historyOf('Catalog.ServiceNodes', request)).not.toBe(history);
});
