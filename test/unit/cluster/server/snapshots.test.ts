import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { byteStringFromUtf8 } from '../../../../src/base/lib/index.ts';
import { CallError } from '../../../../src/base/model/index.ts';
import { nodeDisk } from '../../../../src/platform/fs/disk.ts';
import { readArchive } from '../../../../src/cluster/raft/index.ts';
import { serveSnapshot, snapshotOps } from '../../../../src/cluster/rpc/index.ts';
import type { Consensus, Server } from '../../../../src/cluster/server/index.ts';
import { reconcileMember } from '../../../../src/cluster/server/leader/member-to-catalog.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import type { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { streamPair } from '../../../helpers/stream-pair.ts';
import { type SingleServer, singleServer } from '../../../helpers/sim/single-server.ts';

const target = { datacenter: 'dc1', token: '', stale: false };
const never = new AbortController().signal;
let single: SingleServer;
beforeEach(async () => {
  single = singleServer();
  await single.server.start();
  runZeroDelayTimers(single.clock);
});

/**
 * Makes zero-delay timers run on the real event loop. A restore waits for such a timer between its time slices. These
 * tests do not advance the virtual clock during a restore, so the restore would otherwise hang.
 */
function runZeroDelayTimers(clock: VirtualClock): void {
  const after = clock.after.bind(clock);
  clock.after = (delayMs, callback) => {
    if (delayMs > 0) return after(delayMs, callback);
    setImmediate(callback);
    return { cancel() {} };
  };
}

const put = (value: string) =>
  single.call('KVS.Apply', { Op: 'set', DirEnt: { Key: byteStringFromUtf8('k'), Value: Buffer.from(value) } });
const get = async ({ store }: SingleServer = single) =>
  Buffer.from(store.kvGet(byteStringFromUtf8('k')).result?.[0]?.Value ?? []).toString();

async function collected(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}
async function* streamOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 100) yield bytes.subarray(at, at + 100);
}
const metaOf = async (archive: AsyncIterable<Uint8Array>) =>
  readArchive(streamOf(gunzipSync(await collected(archive))), { begin: async () => {}, write: async () => {} });
const saved = async (server: Server = single.server) => collected((await server.snapshots.save(target)).archive);
const restore = (archive: Uint8Array, more: object = {}) =>
  single.server.snapshots.restore({ ...target, ...more }, streamOf(archive));

describe('a standalone server', () => {
  test('a standalone server saves an archive with metadata', async () => {
    await put('before');
    const { meta, archive } = await single.server.snapshots.save(target);
    expect(meta).toEqual({ Index: single.store.lastIndex, LastContact: 0, KnownLeader: true });
    const archived = await metaOf(archive);
    expect(archived).toMatchObject({ Index: meta.Index, Version: 1 });
    expect(archived.Configuration.Servers).toMatchObject([{ Address: '127.0.0.1:8300' }]);
  });

  test('a standalone server restores an archive, keeps its index increasing and accepts writes afterwards', async () => {
    await put('before');
    const archive = await saved();
    await put('after');
    const { lastIndex } = single.store;
    const Node = 'n';
    await single.call('Catalog.Register', { Node, Address: '192.0.2.1' });
    await restore(archive);
    expect(await get()).toBe('before');
    expect(single.store.node(Node)).toBeUndefined();
    expect(single.store.lastIndex).toBeGreaterThan(lastIndex);
    await put('again');
    expect(await get()).toBe('again');
  });

  test('after a restore, a node that is not in the gossip pool stays in the catalog for a minute so that it can rejoin', async () => {
    const Node = 'n';
    const member = { name: Node, address: '192.0.2.1', id: '', status: 'alive' } as const;
    single.store.apply(single.store.lastIndex + 1, reconcileMember(single.store, 'dc1', member)!);
    await restore(await saved());
    await single.clock.advance(50_000);
    expect(single.store.node(Node)).toBeDefined();
    await single.clock.advance(70_000);
    expect(single.store.node(Node)).toBeUndefined();
  });

  test('a standalone server wakes blocking queries on a restore', async () => {
    await put('before');
    const archive = await saved();
    await put('after');
    const Key = byteStringFromUtf8('k');
    const MinQueryIndex = single.store.lastIndex;
    const waiting = single.call('KVS.Get', { Key, MinQueryIndex });
    await restore(archive);
    expect((await waiting).Index).toBeLessThan(MinQueryIndex);
  });

  test('a watcher that is between two requests during a restore gets the restored value, and then blocks again', async () => {
    await put('before');
    const archive = await saved();
    await put('after');
    const Key = byteStringFromUtf8('k');
    const seen = await single.call('KVS.Get', { Key });
    await restore(archive);
    const indexes: number[] = [];
    const watch = async (MinQueryIndex: number) =>
      indexes.push((await single.call('KVS.Get', { Key, MinQueryIndex })).Index);
    void watch(seen.Index).then(() => watch(indexes[0]!));
    await single.clock.advance(6000);
    expect(indexes).toEqual([seen.Index - 1]);
  });

  test.each([
    ['a discarded index gets one early response', true, 1],
    ['an index that the restored state contains gets no early response', false, 0],
  ])('after a restore, a watcher that keeps %s', async (_, isDiscarded, expected) => {
    await put('before');
    const Key = byteStringFromUtf8('k');
    await single.call('KVS.Apply', { Op: 'set', DirEnt: { Key: byteStringFromUtf8('other') } });
    const kept = single.server.store.lastIndex;
    const archive = await saved();
    await put('after');
    const MinQueryIndex = isDiscarded ? (await single.call('KVS.Get', { Key })).Index : kept;
    await restore(archive);
    let responses = 0;
    const watch = async (): Promise<void> => {
      for (; responses < 10; responses++) await single.call('KVS.Get', { Key, MinQueryIndex });
    };
    watch().catch(() => undefined);
    await single.clock.advance(60_000);
    expect(responses).toBe(expected);
  });

  test.each([
    ['uncompressed data', () => Buffer.from('{}'), 'failed to decompress snapshot: gzip: invalid header'],
    ['empty input', () => Buffer.alloc(0), 'failed to decompress snapshot: EOF'],
    ['gzip data that is not an archive', () => gzipSync('hello'), /^failed to read snapshot file: /],
    ['a truncated archive', (archive: Buffer) => archive.subarray(0, archive.length / 2), /unexpected EOF$/],
    ['a corrupt archive', corrupted, /^failed to read snapshot file: hash check failed for "state.bin"$/],
  ])('a standalone server rejects %s and keeps its state', async (_, damage, message) => {
    await put('now');
    await expect(restore(damage(await saved()))).rejects.toThrow(message);
    expect(await get()).toBe('now');
  });

  test('a standalone server rejects a restore with the stale option', async () => {
    await expect(restore(await saved(), { stale: true })).rejects.toThrow('stale not allowed for restore');
  });

  test('a standalone server rejects a request for another datacenter', async () => {
    await expect(single.server.snapshots.save({ ...target, datacenter: 'dc2' })).rejects.toThrow(
      'No path to datacenter',
    );
  });
});

describe('a server with a data directory', () => {
  let directory: string;
  let freeBytes: number;
  let refusal: string | undefined;
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'portolan-spool-'));
    [freeBytes, refusal] = [Infinity, undefined];
    single = singleServer({
      disk: { ...nodeDisk(directory), freeBytes: async () => freeBytes },
      memory: {
        admitsWrite: () => true,
        writeRefusal: async () => undefined,
        dataRemoved() {},
        monitorRestore: async (size) => async (loaded) => (loaded === size ? refusal : undefined),
      },
    });
    await single.server.start();
    runZeroDelayTimers(single.clock);
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  test('a restore passes through a file that does not stay behind', async () => {
    const value = 'before'.repeat(100_000);
    await put(value);
    const archive = await saved();
    await put('after');
    await restore(archive);
    expect(await get()).toBe(value);
    expect(readdirSync(directory)).toEqual([]);
  });

  test('a restore keeps the entries of the current state that are the same', async () => {
    await put('same');
    const entry = () => single.store.kvGet(byteStringFromUtf8('k')).result?.[0];
    const before = entry();
    await restore(await saved());
    expect(entry()).toBe(before);
  });

  test('a restore that fits neither on the disk nor in memory changes nothing', async () => {
    await put('before');
    const archive = await saved();
    await put('after');
    freeBytes = 3 * 1024 * 1024;
    await expect(restore(archive)).rejects.toThrow("it needs 17 MB in the leader's data directory, and 3 MB are free");
    [freeBytes, refusal] = [Infinity, 'no memory'];
    await expect(restore(archive)).rejects.toThrow('cannot restore the snapshot: no memory');
    expect(await get()).toBe('after');
  });
});

/** Changes a value in the archive's state and compresses the archive again. */
function corrupted(archive: Buffer): Buffer {
  const tar = gunzipSync(archive);
  const at = tar.indexOf('now');
  expect(at).toBeGreaterThan(0);
  tar.write('not', at);
  return gzipSync(tar);
}

test('snapshots require a management token', async () => {
  const masterToken = '11111111-2222-4333-8444-555555555555';
  single = singleServer({ acl: { enabled: true, defaultPolicy: 'allow', keyListPolicy: false, masterToken } });
  await single.server.start();
  const { snapshots } = single.server;
  await expect(snapshots.save(target)).rejects.toThrow('Permission denied');
  await expect(snapshots.restore(target, streamOf(Buffer.alloc(0)))).rejects.toThrow('Permission denied');
  await expect(snapshots.save({ ...target, token: 'unknown' })).rejects.toThrow('ACL not found');
  await snapshots.save({ ...target, token: masterToken });
});

describe('over the RPC port', () => {
  /** Creates a follower whose leader is `single`. */
  function follower(): SingleServer {
    const log = {
      isLeader: false,
      leaderAddress: '127.0.0.1:8300',
      lastContactNs: 7,
      peers: [],
      configuration: { Servers: [] },
      onLeadership: () => () => undefined,
    } as unknown as Consensus;
    return singleServer({
      log,
      nodeName: 'follower',
      cluster: {
        members: () => [],
        callServer: () => Promise.reject(new CallError('not here')),
        // oxlint-disable-next-line require-await -- the interface requires a promise
        dialSnapshot: async () => {
          const { a, b, settle } = streamPair();
          const deliverPending = (): void => {
            settle();
            if (!a.closed || !b.closed) setImmediate(deliverPending);
          };
          deliverPending();
          const { clock } = single;
          void serveSnapshot(b, single.server.rpc.snapshotHandler, { clock, logger: silentLogger });
          return a;
        },
        forceLeave: () => Promise.resolve(),
      },
    });
  }

  test('a follower saves the leader’s snapshot', async () => {
    await put('v');
    const { meta, archive } = await follower().server.snapshots.save(target);
    expect(meta).toEqual({ Index: single.store.lastIndex, LastContact: 0, KnownLeader: true });
    expect((await metaOf(archive)).Index).toBe(meta.Index);
  });

  test('a follower forwards a restore to the leader', async () => {
    await put('before');
    const archive = await saved();
    await put('after');
    await follower().server.snapshots.restore(target, streamOf(archive));
    expect(await get()).toBe('before');
  });

  test('a follower passes on the leader’s error', async () => {
    await expect(follower().server.snapshots.restore(target, streamOf(Buffer.from('{}')))).rejects.toThrow(
      /gzip: invalid header$/,
    );
  });

  test('an unknown operation is rejected', async () => {
    const request = { Datacenter: 'dc1', Token: '', AllowStale: false, Op: 7 };
    const context = { remote: { address: '127.0.0.1', port: 1 }, signal: never };
    await expect(single.server.rpc.snapshotHandler(request, streamOf(Buffer.alloc(0)), context)).rejects.toThrow(
      'unrecognized snapshot op 7',
    );
    expect(snapshotOps).toEqual({ save: 0, restore: 1 });
  });
});
