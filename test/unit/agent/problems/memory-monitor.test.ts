import { beforeEach, expect, test } from 'vitest';
import { MemoryMonitor } from '../../../../src/agent/problems/memory-monitor.ts';
import type { DataKind, MemoryUsage, ProcessMemory } from '../../../../src/base/interfaces/index.ts';
import { CacheBudget } from '../../../../src/base/lib/index.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const mb = 1024 * 1024;

/** A process with 368 usable MB of 512, which gives a server a budget of 200 MB. All fields are in MB. */
class FakeMemory implements ProcessMemory {
  live = 30;
  garbage = 0;
  /** Garbage that only the collection after the next one frees. */
  floatingGarbage = 0;
  heapLimit = 4_000;
  exhaustedAt = Infinity;
  collections = 0;

  usage(): readonly MemoryUsage[] {
    const usedBytes = (this.live + this.garbage + this.floatingGarbage) * mb;
    return [
      { kind: 'total', usedBytes, usableBytes: 368 * mb, configuredBytes: 512 * mb },
      { kind: 'heap', usedBytes, usableBytes: this.heapLimit * mb, configuredBytes: this.heapLimit * mb },
    ];
  }

  isExhausted(): boolean {
    return this.live >= this.exhaustedAt;
  }

  async collectGarbage(): Promise<void> {
    await Promise.resolve();
    this.collections++;
    [this.garbage, this.floatingGarbage] = [this.floatingGarbage, 0];
  }
}

let memory: FakeMemory;
let clock: VirtualClock;
let problems: RecordingProblems;
let monitor: MemoryMonitor;
beforeEach(() => {
  [memory, clock, problems] = [new FakeMemory(), new VirtualClock(), new RecordingProblems()];
  monitor = new MemoryMonitor({ memory, isServer: true, clock, problems });
});

const codes = (): string[] => problems.current.map(({ code }) => code);
async function write(kind: DataKind = 'other'): Promise<string | undefined> {
  await clock.advance(20);
  return monitor.admitsWrite() ? undefined : await monitor.writeRefusal(kind);
}
async function pollAfter(ms: number): Promise<void> {
  await clock.advance(ms);
  monitor.poll();
  await clock.advance(1);
}

test('a server that fills up warns first, and refuses writes close to its budget', async () => {
  let warnedAt: number | undefined;
  while ((await write()) === undefined) {
    if (codes().includes('memory_low')) warnedAt ??= memory.live;
    memory.live++;
  }
  expect(warnedAt).toBeGreaterThanOrEqual(160);
  expect(warnedAt).toBeLessThan(165);
  expect(memory.live).toBeGreaterThanOrEqual(200);
  expect(memory.live).toBeLessThanOrEqual(206);
  expect(codes()).toEqual(['memory_full']);
  expect(await write()).toMatch(/^it uses 20\d MB of a budget of 200 MB, which follows from its memory of 512 MB\./);
  expect(memory.collections).toBeLessThan(8);
});

test('data for discovery is admitted up to 120% of the budget, without further collections', async () => {
  memory.live = 210;
  await write();
  const { collections } = memory;
  for (let count = 0; count < 20; count++) {
    expect([await write('discovery'), await write()]).toEqual([undefined, expect.any(String)]);
  }
  expect(memory.collections).toBe(collections);
  memory.live = 241;
  expect(await write('discovery')).toMatch(/^it uses 241 MB/);
});

test('a response may be buffered only if it leaves room below the budget', async () => {
  await pollAfter(20);
  expect([monitor.mayBuffer(30 * mb), monitor.mayBuffer(50 * mb)]).toEqual([true, false]);
  memory.live = 189;
  await pollAfter(20);
  expect(monitor.mayBuffer(mb)).toBe(false);
});

test('responses are told to wait only during a measurement', async () => {
  expect(monitor.measurement()).toBeUndefined();
  memory.garbage = 200;
  monitor.poll();
  await monitor.measurement();
  expect([memory.collections, monitor.measurement()]).toEqual([1, undefined]);
});

test('below the warning threshold, no collection is requested', async () => {
  memory.garbage = 120;
  expect(await write()).toBeUndefined();
  await pollAfter(60_000);
  expect(memory.collections).toBe(0);
});

test('garbage causes no refusal, even if one collection does not free it', async () => {
  [memory.garbage, memory.floatingGarbage] = [100, 200];
  await pollAfter(20);
  monitor.dataRemoved();
  expect(await write()).toBeUndefined();
  expect(codes()).toEqual([]);
});

test('caches are emptied before they cause a refusal, but not because of garbage', async () => {
  const cache = new CacheBudget(400 * mb).createCache<object, number>((size) => size * mb);
  const key = {};
  const collectGarbage = memory.collectGarbage.bind(memory);
  let data = 30;
  memory.collectGarbage = () => {
    memory.live = data + (cache.get(key) ?? 0);
    return collectGarbage();
  };
  cache.set(key, 90);
  memory.garbage = 200;
  expect(await write()).toBeUndefined();
  expect(cache.get(key)).toBe(90);
  [data, memory.live] = [130, 220];
  expect(await write()).toBeUndefined();
  expect(cache.get(key)).toBeUndefined();
  expect(codes()).toEqual([]);
});

test('refusals need no further collections, and end with the first write after a delete', async () => {
  memory.live = 210;
  await write();
  const { collections } = memory;
  for (let count = 0; count < 50; count++) expect(await write()).toBeDefined();
  expect(memory.collections).toBe(collections);
  [memory.live, memory.garbage] = [40, 170];
  monitor.dataRemoved();
  expect(await write()).toBeUndefined();
  expect(codes()).toEqual([]);
});

test('the problem of a follower ends after a delete without any write', async () => {
  memory.live = 210;
  await pollAfter(20);
  expect(codes()).toEqual(['memory_full']);
  [memory.live, memory.garbage] = [40, 170];
  await pollAfter(10_000);
  expect(codes()).toEqual([]);
});

test('the remedy names the heap limit if it is the lower limit', async () => {
  [memory.heapLimit, memory.live] = [128, 90];
  expect(await write()).toMatch(/heap limit of 128 MB.*NODE_OPTIONS=--max-old-space-size/);
});

test('a client has all usable memory as its budget, and only warns', async () => {
  monitor = new MemoryMonitor({ memory, isServer: false, clock, problems });
  memory.live = 250;
  await pollAfter(20);
  expect(codes()).toEqual([]);
  memory.live = 400;
  await pollAfter(20);
  expect(codes()).toEqual(['memory_low']);
});

/** Restores a snapshot of 100 MB whose state takes `stateMb`, and which causes as much garbage. */
async function restore(stateMb: number): Promise<string | undefined> {
  const refusalAt = await monitor.monitorRestore(100 * mb);
  for (let loaded = 1; loaded <= 100; loaded++) {
    memory.live += stateMb / 100;
    memory.garbage += stateMb / 100;
    await clock.advance(20);
    const refusal = await refusalAt(loaded * mb);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

test('a restore may use all usable memory', async () => {
  memory.live = 200;
  expect(await restore(160)).toBeUndefined();
});

test('a restore that cannot fit ends in time, and names the memory that it needs', async () => {
  expect(await restore(600)).toMatch(/^its state takes about 600 MB, .* every server from 512 MB to 1714 MB/);
  expect(memory.live).toBeLessThan(385);
});

test('a restore ends if the process holds much more memory than it uses', async () => {
  memory.exhaustedAt = 200;
  expect(await restore(300)).toMatch(/^its state takes about 300 MB/);
});
