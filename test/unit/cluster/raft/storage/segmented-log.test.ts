// Tests the segmented log on a real and a simulated disk, including crashes and bit flips.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { Disk } from '../../../../../src/base/interfaces/index.ts';
import { nodeDisk } from '../../../../../src/platform/fs/disk.ts';
import {
  type LogEntry,
  LogCompactedError,
  LogCorruptionError,
  SegmentedLog,
} from '../../../../../src/cluster/raft/index.ts';
import { FaultyDisk } from '../../../../helpers/sim/faulty-disk.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { command, quietLogger } from '../support.ts';

/** The size of the marker record that `close` writes. */
const markBytes = 42;

const temporary: string[] = [];
afterEach(() => {
  for (const path of temporary.splice(0)) rmSync(path, { recursive: true, force: true });
});

function realDisk(): Disk {
  const path = mkdtempSync(join(tmpdir(), 'portolan-log-'));
  temporary.push(path);
  return nodeDisk(path);
}

function faultyDisk(seed = 1): FaultyDisk {
  return new FaultyDisk({ clock: new VirtualClock(), random: new SeededRandom(seed) });
}

const open = (disk: Disk, segmentBytes = 512): Promise<SegmentedLog> =>
  SegmentedLog.open({ disk, directory: 'log', logger: quietLogger, segmentBytes, cacheBytes: 1024 });

const entries = (from: number, through: number, term = 1): LogEntry[] =>
  Array.from({ length: through - from + 1 }, (_, i) => command(from + i, `command ${from + i} of ${term}`, term));

async function readAll(log: SegmentedLog): Promise<LogEntry[]> {
  const found: LogEntry[] = [];
  for (let index = log.firstIndex; index > 0 && index <= log.lastIndex;) {
    const read = await log.read(index, log.lastIndex, 200);
    found.push(...read);
    index += read.length;
  }
  return found;
}

const texts = (found: readonly LogEntry[]): string[] =>
  found.map(({ Index, Term, Data }) => `${Index}/${Term} ${Buffer.from(Data!).toString()}`);

test('the log caches a few megabytes of recent entries and reads older ones from disk', async () => {
  const disk = realDisk();
  const log = await SegmentedLog.open({ disk, directory: 'log', logger: quietLogger });
  const large = 'x'.repeat(1024 * 1024);
  for (let index = 1; index <= 6; index++) await log.append([command(index, `${index} ${large}`)]);
  const opened = vi.spyOn(disk, 'open');
  const reads: [string, number][] = [];
  for (const index of [6, 1]) {
    const [entry] = await log.read(index, index, 1);
    reads.push([Buffer.from(entry!.Data!).toString('latin1', 0, 2), opened.mock.calls.length]);
  }
  expect(reads).toEqual([
    ['6 ', 0],
    ['1 ', 1],
  ]);
  await log.close();
});

test('the log caches at most a few hundred entries, however small they are', async () => {
  const disk = realDisk();
  const log = await SegmentedLog.open({ disk, directory: 'log', logger: quietLogger });
  for (let index = 1; index <= 1_000; index += 100) await log.append(entries(index, index + 99));
  const opened = vi.spyOn(disk, 'open');
  expect(texts(await log.read(801, 1_000, Infinity))).toEqual(texts(entries(801, 1_000)));
  expect(opened).toHaveBeenCalledTimes(0);
  expect(texts(await log.read(1, 100, Infinity))).toEqual(texts(entries(1, 100)));
  expect(opened).toHaveBeenCalledTimes(1);
  await log.close();
});

test(
  'the cache of the log counts the whole buffer of which an entry is a slice, but only once',
  { tags: 'ci' },
  async () => {
    const disk = realDisk();
    const log = await SegmentedLog.open({ disk, directory: 'log', logger: quietLogger });
    const append = (index: number, buffer: Buffer) => log.append([{ ...command(index), Data: buffer.subarray(0, 10) }]);
    const shared = Buffer.alloc(1024 * 1024);
    for (let index = 1; index <= 6; index++) await append(index, shared);
    const opened = vi.spyOn(disk, 'open');
    await log.read(1, 1, 1);
    expect(opened).toHaveBeenCalledTimes(0);
    for (let index = 7; index <= 12; index++) await append(index, Buffer.alloc(shared.length));
    await log.read(7, 7, 1);
    expect(opened).toHaveBeenCalledTimes(1);
    await log.close();
  },
);

describe.each([
  ['a real disk', realDisk],
  ['a simulated disk', () => faultyDisk().mount()],
])('on %s', (_, makeDisk) => {
  test('a new log is empty', async () => {
    const log = await open(makeDisk());
    expect([log.firstIndex, log.lastIndex]).toEqual([0, 0]);
    await log.close();
  });

  test('entries across many segments can be read before and after a restart', async () => {
    const disk = makeDisk();
    const log = await open(disk);
    const written = entries(1, 100);
    for (let at = 0; at < 100; at += 5) {
      await Promise.all(written.slice(at, at + 5).map((entry) => log.append([entry])));
    }
    expect(texts(await readAll(log))).toEqual(texts(written));
    await log.close();
    expect((await disk.list('log')).length).toBeGreaterThan(1);
    const reopened = await open(disk);
    expect([reopened.firstIndex, reopened.lastIndex]).toEqual([1, 100]);
    expect(texts(await readAll(reopened))).toEqual(texts(written));
    await reopened.append(entries(101, 110));
    await reopened.close();
    const third = await open(disk);
    expect(texts(await readAll(third))).toEqual(texts([...written, ...entries(101, 110)]));
    await third.close();
  });

  test('null data, empty data, extensions and types are preserved', async () => {
    const disk = makeDisk();
    const log = await open(disk);
    const written: LogEntry[] = [
      { Index: 1, Term: 1, Type: 5, Data: Buffer.from('x'), Extensions: null },
      { Index: 2, Term: 2, Type: 1, Data: null, Extensions: null },
      { Index: 3, Term: 2 ** 40, Type: 0, Data: Buffer.alloc(0), Extensions: Buffer.from([1, 2]) },
    ];
    await log.append(written);
    await log.close();
    const reopened = await open(disk);
    const found = (await reopened.read(1, 3, 1000)).map((entry) => ({
      ...entry,
      Data: entry.Data && Buffer.from(entry.Data),
      Extensions: entry.Extensions && Buffer.from(entry.Extensions),
    }));
    expect(found).toEqual(written);
    await reopened.close();
  });

  test('the log can be truncated at any index and appended to', async () => {
    for (const from of [1, 2, 9, 40, 60]) {
      const disk = makeDisk();
      const log = await open(disk);
      await log.append(entries(1, 60));
      await log.truncateFrom(from);
      expect(log.lastIndex).toBe(from === 1 ? 0 : from - 1);
      await log.append(entries(from, from + 5, 2));
      const expected = [...entries(1, from - 1), ...entries(from, from + 5, 2)];
      expect(texts(await readAll(log))).toEqual(texts(expected));
      await log.close();
      const reopened = await open(disk);
      expect(texts(await readAll(reopened))).toEqual(texts(expected));
      await reopened.close();
    }
  });

  test('compaction deletes whole segments, and reading them throws LogCompactedError', async () => {
    const disk = makeDisk();
    const log = await open(disk);
    // Append one entry per write to get several segments, because segments rotate only between writes.
    for (const entry of entries(1, 60)) await log.append([entry]);
    await log.compactThrough(40);
    expect(log.firstIndex).toBeGreaterThan(1);
    expect(log.firstIndex).toBeLessThanOrEqual(41);
    await expect(log.read(1, 1, 100)).rejects.toThrow(LogCompactedError);
    expect((await log.read(41, 41, 100))[0]!.Index).toBe(41);
    await log.close();
    const reopened = await open(disk);
    expect(reopened.lastIndex).toBe(60);
    await reopened.close();
  });

  test('the log can be reset to any index', async () => {
    const disk = makeDisk();
    const log = await open(disk);
    await log.append(entries(1, 30));
    await log.reset(500);
    expect([log.firstIndex, log.lastIndex]).toEqual([0, 0]);
    await log.append(entries(500, 510, 3));
    await log.close();
    const reopened = await open(disk);
    expect([reopened.firstIndex, reopened.lastIndex]).toEqual([500, 510]);
    await reopened.close();
  });
});

test('appends made during a write are batched into the next write', async () => {
  const disk = faultyDisk().mount();
  let writes = 0;
  const counted: Disk = {
    ...disk,
    open: async (path, options) => {
      const file = await disk.open(path, options);
      return {
        ...file,
        write: (bytes, position) => {
          writes++;
          return file.write(bytes, position);
        },
      };
    },
  };
  const log = await open(counted, 1 << 20);
  writes = 0;
  await Promise.all(entries(1, 200).map((entry) => log.append([entry])));
  expect(writes).toBe(2);
});

describe('preallocated space', () => {
  const sizeOf = async (disk: Disk): Promise<number> =>
    (await disk.open(`log/${(await disk.list('log')).at(-1)}`, { create: false })).size();

  test('preallocated space is used by later writes and released on close', async () => {
    const disk = faultyDisk().mount();
    const log = await open(disk, 1 << 20);
    await log.append(entries(1, 1));
    const size = await sizeOf(disk);
    for (const entry of entries(2, 9)) await log.append([entry]);
    expect(await sizeOf(disk)).toBe(size);
    await log.close();
    expect(await sizeOf(disk)).toBe(16 + 9 * 56 + markBytes);
  });

  test('recovery after a crash ignores preallocated space without a warning and does not restore truncated entries', async () => {
    const faulty = faultyDisk();
    const log = await open(faulty.mount(), 1 << 20);
    await log.append(entries(1, 9));
    await log.truncateFrom(4);
    await log.append(entries(4, 5, 2));
    faulty.crash();
    const warn = vi.fn();
    const reopened = await SegmentedLog.open({
      disk: faulty.mount(),
      directory: 'log',
      logger: { ...quietLogger, warn },
    });
    expect(texts(await readAll(reopened))).toEqual(texts([...entries(1, 3), ...entries(4, 5, 2)]));
    expect(warn).not.toHaveBeenCalled();
  });

  test('entries that were overwritten with zeros are reported as corruption, not mistaken for preallocated space', async () => {
    const faulty = faultyDisk();
    const log = await open(faulty.mount());
    for (const entry of entries(1, 20)) await log.append([entry]);
    const disk = faulty.mount();
    const file = await disk.open(faulty.files()[0]!, { create: false, durable: true });
    await file.write(Buffer.alloc(56), (await file.size()) - 56);
    await expect(open(disk)).rejects.toThrow(LogCorruptionError);
  });
});

describe('after a crash', () => {
  test('acknowledged entries survive, and later entries are either complete or absent', { tags: 'ci' }, async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 1e6 }),
        fc.array(fc.integer({ min: 1, max: 2000 })),
        fc.constantFrom(512, 16_384),
        async (seed, sizes, segmentBytes) => {
          const clock = new VirtualClock({ drain: drainUntilNextTick });
          const disk = new FaultyDisk({ clock, random: new SeededRandom(seed), latencyMs: 5 });
          const opening = open(disk.mount(), segmentBytes);
          await clock.advance(200);
          const log = await opening;
          let acknowledged = 0;
          for (const [i, size] of sizes.entries()) {
            void log.append([command(i + 1, 'x'.repeat(size))]).then(() => (acknowledged = i + 1));
            await clock.advance(seed % 4);
          }
          disk.crash();
          const reopening = open(disk.mount());
          await clock.advance(200);
          const reopened = await reopening;
          expect(reopened.lastIndex).toBeGreaterThanOrEqual(acknowledged);
          expect(reopened.lastIndex).toBeLessThanOrEqual(sizes.length);
          for (const [i, entry] of (await readAll(reopened)).entries()) expect(entry.Data).toHaveLength(sizes[i]!);
        },
      ),
      { numRuns: 300 },
    );
  });

  test('an incomplete record at the end of the log is removed, and appending continues', async () => {
    const faulty = faultyDisk();
    const log = await open(faulty.mount(), 1 << 20);
    await log.append(entries(1, 5));
    const path = faulty.files()[0]!;
    const file = await faulty.mount().open(path, { create: false, durable: true });
    await file.write(Buffer.from('half of a record'), await file.size());
    const reopened = await open(faulty.mount(), 1 << 20);
    expect(reopened.lastIndex).toBe(5);
    await reopened.append(entries(6, 7));
    await reopened.close();
    expect((await open(faulty.mount(), 1 << 20)).lastIndex).toBe(7);
  });

  test('a partially created segment is recreated', async () => {
    const faulty = faultyDisk();
    const log = await open(faulty.mount());
    for (const entry of entries(1, 20)) await log.append([entry]);
    const last = faulty.files().at(-1)!;
    const disk = faulty.mount();
    const next = `log/${String(21).padStart(20, '0')}.log`;
    const file = await disk.open(next, { create: true, durable: true });
    await file.write(Buffer.from('porto'), 0);
    expect(next > last).toBe(true);
    const reopened = await open(disk);
    expect(reopened.lastIndex).toBe(20);
    await reopened.append(entries(21, 22));
    await reopened.close();
    expect((await open(faulty.mount())).lastIndex).toBe(22);
  });
});

describe('corruption', () => {
  test('corruption anywhere in acknowledged data is detected and never served', { tags: 'ci' }, async () => {
    const random = new SeededRandom(3);
    for (let round = 0; round < 200; round++) {
      const faulty = faultyDisk(round);
      const log = await open(faulty.mount());
      for (const entry of entries(1, 30)) await log.append([entry]);
      await log.close();
      const disk = faulty.mount();
      const paths = faulty.files();
      const path = paths[random.integer(paths.length)]!;
      const size = await (await disk.open(path, { create: false })).size();
      const offset = random.integer(size);
      faulty.flipBit(path, offset, random.integer(8));
      const opening = open(disk).then((found) => readAll(found).then(texts));
      // The marker record that `close` writes holds no entry, so damage to it loses nothing.
      if (path === paths.at(-1) && offset >= size - markBytes) expect(await opening).toEqual(texts(entries(1, 30)));
      else await expect(opening).rejects.toThrow(LogCorruptionError);
    }
  });

  test('corruption is reported with the entry, file and offset', async () => {
    const faulty = faultyDisk();
    const log = await open(faulty.mount(), 1 << 20);
    for (const entry of entries(1, 9)) await log.append([entry]);
    faulty.flipBit(faulty.files()[0]!, 16 + 2 * 56 + 50, 1);
    await expect(open(faulty.mount())).rejects.toThrow(
      /entry 3 in log\/0{19}1\.log at byte \d+ is damaged: its checksum does not match; stop this server/,
    );
  });

  test('corruption in a running server is detected when the entry is read from disk', async () => {
    const faulty = faultyDisk();
    const log = await open(faulty.mount());
    for (const entry of entries(1, 200)) await log.append([entry]);
    faulty.flipBit(faulty.files()[0]!, 16 + 40, 1);
    await expect(log.read(1, 1, 1000)).rejects.toThrow(LogCorruptionError);
  });

  test('a missing segment is detected as corruption', async () => {
    const faulty = faultyDisk();
    const log = await open(faulty.mount());
    for (const entry of entries(1, 60)) await log.append([entry]);
    const disk = faulty.mount();
    await disk.remove(faulty.files()[1]!);
    await expect(open(disk)).rejects.toThrow(/the segment that starts at entry \d+ is missing/);
  });
});

test('after a failed write, a log without a disk monitor rejects all later appends', async () => {
  const disk = faultyDisk().mount();
  let full = false;
  const log = await open({
    ...disk,
    open: async (path, options) => {
      const file = await disk.open(path, options);
      return {
        ...file,
        write: (bytes, position) =>
          full ? Promise.reject(new Error('ENOSPC: no space left on device')) : file.write(bytes, position),
      };
    },
  });
  await log.append(entries(1, 2));
  full = true;
  await expect(log.append(entries(3, 3))).rejects.toThrow('ENOSPC');
  full = false;
  await expect(log.append(entries(4, 4))).rejects.toThrow('ENOSPC');
});

test.each(['truncateFrom', 'reset'] as const)(
  'a read never returns entries that a queued %s removes',
  { tags: 'ci' },
  async (cut) => {
    const log = await open(realDisk());
    await log.append(entries(1, 10));
    const first = log.append(entries(11, 30));
    const queued = [log.append(entries(31, 50)), log[cut](15), log.append(entries(15, 600, 2))];
    await first;
    expect(texts(await log.read(15, 16, Infinity))).toEqual(texts(entries(15, 16, 2)));
    await Promise.all(queued);
    expect(texts(await readAll(log)).slice(-586)).toEqual(texts(entries(15, 600, 2)));
    await log.close();
  },
);
