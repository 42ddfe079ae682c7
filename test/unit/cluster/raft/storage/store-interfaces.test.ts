// Tests the stable store, the snapshot store, snapshot archives and peers.json.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { Crc64, crc32c } from '../../../../../src/base/lib/index.ts';
import {
  DirectorySnapshotStore,
  FileStableStore,
  parsePeers,
  parseSnapshotMeta,
  readArchive,
  recoverFromPeersFile,
  SegmentedLog,
  type SnapshotMeta,
  suffrage,
  writeArchive,
} from '../../../../../src/cluster/raft/index.ts';
import { FaultyDisk } from '../../../../helpers/sim/faulty-disk.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { command, ListMachine, quietLogger } from '../support.ts';

const archive = JSON.parse(
  readFileSync(new URL('../../../../fixtures/raft/snapshot-archive.json', import.meta.url), 'utf8'),
) as {
  readonly archive_gzip_base64: string;
  readonly members: readonly { readonly name: string; readonly text?: string; readonly hex?: string }[];
  readonly on_disk: readonly { readonly meta_json: string; readonly crc64_computed_base64: string }[];
};
const tar = gunzipSync(Buffer.from(archive.archive_gzip_base64, 'base64'));
const state = Buffer.from(archive.members.find(({ name }) => name === 'state.bin')!.hex!, 'hex');

const clock = new VirtualClock();
const faulty = (seed = 1): FaultyDisk => new FaultyDisk({ clock, random: new SeededRandom(seed) });
const configuration = { Servers: [{ Suffrage: suffrage.voter, ID: 'a', Address: '10.0.0.1:8300' }] };

async function* streamOf(...all: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* all;
}

async function collect(all: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const found: Uint8Array[] = [];
  for await (const chunk of all) found.push(chunk);
  return Buffer.concat(found);
}

describe('checksums', () => {
  test('CRC-32C matches the checksum of known bytes', () => {
    expect(crc32c(Buffer.from('123456789')).toString(16)).toBe('e3069283');
    expect(crc32c(new Uint8Array(32)).toString(16)).toBe('8a9136aa');
    expect(crc32c(Buffer.from('xx123456789'), 2)).toBe(0xe3069283);
  });

  test('CRC-64/XZ matches the checksum of known bytes, in one chunk or several', () => {
    const whole = new Crc64();
    whole.update(Buffer.from('123456789'));
    expect(Buffer.from(whole.digest()).toString('hex')).toBe('995dc9bbdf1939fa');
    const parts = new Crc64();
    for (const part of ['12', '', '3456789']) parts.update(Buffer.from(part));
    expect(parts.digest()).toEqual(whole.digest());
  });

  test('CRC-64 matches the checksum of a state recorded from Consul', () => {
    const crc = new Crc64();
    crc.update(state);
    expect(Buffer.from(crc.digest()).toString('base64')).toBe(archive.on_disk[0]!.crc64_computed_base64);
  });
});

describe('term and vote', () => {
  test('term and vote are initially empty and persist once written', async () => {
    const disk = faulty();
    const store = await FileStableStore.open(disk.mount(), 'raft', 'vote');
    expect(await store.read()).toEqual({ currentTerm: 0, votedTerm: 0, votedFor: '' });
    const states = [1, 2, 3].map((term) => ({
      currentTerm: term,
      votedTerm: term - 1,
      votedFor: `10.0.0.${term}:8300`,
    }));
    await Promise.all(states.map((each) => store.write(each)));
    disk.crash();
    const reopened = await FileStableStore.open(disk.mount(), 'raft', 'vote');
    expect(await reopened.read()).toEqual(states[2]);
  });

  test('term and vote are at least as new as the last acknowledged write after any crash', { tags: 'ci' }, async () => {
    for (let seed = 0; seed < 200; seed++) {
      const time = new VirtualClock();
      const disk = new FaultyDisk({ clock: time, random: new SeededRandom(seed), latencyMs: 4 });
      const opening = FileStableStore.open(disk.mount(), 'raft', 'vote');
      await time.advance(10);
      const store = await opening;
      let acknowledged = 0;
      for (let term = 1; term <= 5; term++) {
        void store.write({ currentTerm: term, votedTerm: term, votedFor: 'x' }).then(() => (acknowledged = term));
        await time.advance(seed % 7);
      }
      disk.crash();
      const reopening = FileStableStore.open(disk.mount(), 'raft', 'vote');
      await time.advance(10);
      const { currentTerm } = await (await reopening).read();
      expect(currentTerm).toBeGreaterThanOrEqual(acknowledged);
      expect(currentTerm).toBeLessThanOrEqual(5);
    }
  });

  test('term and vote survive a flipped bit in either copy, and damage to both is an error', async () => {
    const disk = faulty();
    const store = await FileStableStore.open(disk.mount(), 'raft', 'vote');
    const newest = { currentTerm: 2, votedTerm: 2, votedFor: 'b' };
    await store.write({ currentTerm: 1, votedTerm: 1, votedFor: 'a' });
    await store.write(newest);
    for (const offset of [9, 4096 + 9]) {
      disk.flipBit('raft/vote', offset, 0);
      expect(await (await FileStableStore.open(disk.mount(), 'raft', 'vote')).read()).toEqual(newest);
      disk.flipBit('raft/vote', offset, 0);
    }
    for (const offset of [9, 4096 + 9]) disk.flipBit('raft/vote', offset, 0);
    await expect((await FileStableStore.open(disk.mount(), 'raft', 'vote')).read()).rejects.toThrow(
      'both copies of the term and the vote are damaged',
    );
  });
});

describe('snapshots on the disk', () => {
  const open = (disk: FaultyDisk): Promise<DirectorySnapshotStore> =>
    DirectorySnapshotStore.open({ disk: disk.mount(), directory: 'snapshots', clock });

  async function write(store: DirectorySnapshotStore, index: number, text: string): Promise<SnapshotMeta> {
    const sink = await store.create({ index, term: 2, configuration, configurationIndex: 1 });
    await sink.write(Buffer.from(text.slice(0, 3)));
    await sink.write(Buffer.from(text.slice(3)));
    return await sink.commit();
  }

  test('snapshots on the disk survive a crash and are listed newest first, and only the newest two are kept', async () => {
    const disk = faulty();
    const store = await open(disk);
    for (const index of [10, 30, 20]) await write(store, index, `state ${index}`);
    disk.crash();
    const reopened = await open(disk);
    const metas = await reopened.list();
    expect(metas.map(({ Index }) => Index)).toEqual([30, 20]);
    expect((await collect(reopened.read(metas[0]!))).toString()).toBe('state 30');
    expect(metas[0]).toMatchObject({
      Version: 1,
      Term: 2,
      ConfigurationIndex: 1,
      Size: 8,
      Configuration: configuration,
    });
  });

  test('snapshots on the disk that are unfinished are not listed and are cleaned up', async () => {
    const disk = faulty();
    const store = await open(disk);
    const sink = await store.create({ index: 5, term: 1, configuration, configurationIndex: 1 });
    await sink.write(Buffer.alloc(2_000_000));
    expect(await store.list()).toEqual([]);
    expect(disk.files()).not.toEqual([]);
    const reopened = await open(disk);
    expect(await reopened.list()).toEqual([]);
    expect(disk.files()).toEqual([]);
  });

  test('snapshots on the disk with a flipped bit fail the checksum', async () => {
    const disk = faulty();
    const store = await open(disk);
    const meta = await write(store, 10, 'the state');
    disk.flipBit(`snapshots/${meta.ID}/state.bin`, 4, 2);
    await expect(collect(store.read(meta))).rejects.toThrow('is damaged: its CRC-64 is');
  });

  /** Flips each bit of a snapshot's `meta.json` in turn, and returns the metadata that was served with its state. */
  async function listAfterEachFlip(disk: FaultyDisk, { ID, Index, Term }: SnapshotMeta): Promise<SnapshotMeta[]> {
    const store = await open(disk);
    const path = `snapshots/${ID}/meta.json`;
    const served: SnapshotMeta[] = [];
    for (let bit = 0; bit < disk.readFile(path).length * 8; bit++) {
      disk.flipBit(path, bit >> 3, bit & 7);
      const [meta] = await store.list();
      if (meta === undefined) expect(await store.positions()).toEqual([{ index: Index, term: Term }]);
      else if (await collect(store.read(meta)).catch(() => undefined)) served.push(meta);
      disk.flipBit(path, bit >> 3, bit & 7);
    }
    return served;
  }

  test('no flipped bit in meta.json changes a snapshot that is served', { tags: 'ci' }, async () => {
    const disk = faulty();
    const meta = await write(await open(disk), 222, 'the state');
    for (const served of await listAfterEachFlip(disk, meta)) expect(served).toMatchObject(meta);
  });

  test('without its own checksum, meta.json protects all but the configuration', { tags: 'ci' }, async () => {
    const disk = faulty();
    const text = archive.on_disk[0]!.meta_json;
    const meta = parseSnapshotMeta(text);
    disk.writeFile(`snapshots/${meta.ID}/meta.json`, Buffer.from(text));
    disk.writeFile(`snapshots/${meta.ID}/state.bin`, state);
    expect(await (await open(disk)).list()).toEqual([meta]);
    const { Configuration: _servers, ConfigurationIndex: _index, Peers: _peers, ...verified } = meta;
    for (const served of await listAfterEachFlip(disk, meta)) expect(served).toMatchObject(verified);
  });

  test('a meta.json of version 0.7.0 is used after an address in it was edited', async () => {
    const disk = faulty();
    const text = archive.on_disk[0]!.meta_json;
    const { ID, Configuration } = parseSnapshotMeta(text);
    const edited = text.replace(Configuration.Servers[0]!.Address, '10.9.8.7:8300');
    disk.writeFile(`snapshots/${ID}/meta.json`, Buffer.from(edited));
    const [meta] = await (await open(disk)).list();
    expect(meta?.Configuration.Servers[0]!.Address).toBe('10.9.8.7:8300');
    expect(Buffer.from(meta!.Peers, 'base64').toString()).toContain('10.9.8.7:8300');
  });

  test('a snapshot with damaged metadata is kept until two newer ones exist', async () => {
    const disk = faulty();
    const store = await open(disk);
    await write(store, 10, 'the state');
    disk.remove(`snapshots/${(await write(store, 20, 'the state')).ID}/meta.json`);
    await write(store, 30, 'the state');
    expect(await store.list()).toMatchObject([{ Index: 30 }, { Index: 10 }]);
    expect(await store.positions()).toMatchObject([{ index: 30 }, { index: 20 }, { index: 10 }]);
    await write(store, 40, 'the state');
    expect(await store.positions()).toMatchObject([{ index: 40 }, { index: 30 }]);
  });

  test('a snapshot that is aborted after its commit stays removed after a power cut', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const disk = faulty(seed);
      const sink = await (await open(disk)).create({ index: 5, term: 1, configuration, configurationIndex: 1 });
      await sink.commit();
      await sink.abort();
      disk.crash();
      expect(await (await open(disk)).positions()).toEqual([]);
    }
  });

  test('snapshots on the disk use the same meta.json format as Consul', () => {
    const text = archive.on_disk[0]!.meta_json;
    expect(`${JSON.stringify(parseSnapshotMeta(text))}\n`).toBe(text);
    expect(() =>
      parseSnapshotMeta(
        '{"Version":7,"ID":"x","Index":1,"Term":1,"Size":0,"ConfigurationIndex":0,"Configuration":{"Servers":[]}}',
      ),
    ).toThrow('unsupported snapshot version 7');
  });
});

async function unpacked(tarChunks: AsyncIterable<Uint8Array>) {
  const chunks: Uint8Array[] = [];
  const meta = await readArchive(tarChunks, { begin: async () => {}, write: async (chunk) => void chunks.push(chunk) });
  return { meta, state: chunks };
}

describe('archives', () => {
  const meta = parseSnapshotMeta(archive.members[0]!.text!);

  test('archives written by Consul can be read', async () => {
    const content = await unpacked(streamOf(tar.subarray(0, 700), tar.subarray(700)));
    expect(content.meta).toEqual(meta);
    expect(Buffer.concat(content.state).equals(state)).toBe(true);
  });

  test("archives written by Portolan have the same members and contents as Consul's", async () => {
    const withCrc = parseSnapshotMeta(archive.on_disk[0]!.meta_json);
    const written = await collect(writeArchive(withCrc, streamOf(state.subarray(0, 9), state.subarray(9)), 0));
    const content = await unpacked(streamOf(written));
    expect(content.meta).toEqual(meta);
    expect(Buffer.concat(content.state).equals(state)).toBe(true);
    const sum = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
    const sums = `${sum(Buffer.from(archive.members[0]!.text!))}  meta.json\n${sum(state)}  state.bin\n`;
    expect(written.includes(sums)).toBe(true);
  });

  test('archives that are corrupt, truncated or have unexpected members are rejected', async () => {
    const flipped = Buffer.from(tar);
    flipped[flipped.indexOf(state.subarray(0, 64)) + 20]! ^= 1;
    await expect(unpacked(streamOf(flipped))).rejects.toThrow('hash check failed for "state.bin"');
    await expect(unpacked(streamOf(tar.subarray(0, 3000)))).rejects.toThrow('unexpected EOF');
    const { writeTar } = await import('../../../../../src/base/codec/index.ts');
    const other = writeTar([{ name: 'evil.sh', content: Buffer.from('x'), mtime: 0 }]);
    await expect(unpacked(streamOf(other))).rejects.toThrow('unexpected file "evil.sh" in snapshot');
    const member = { name: 'state.bin', content: Buffer.from('x'), mtime: 0 };
    await expect(unpacked(streamOf(writeTar([member, member])))).rejects.toThrow('unexpected file "state.bin"');
    await expect(unpacked(streamOf(Buffer.alloc(1024)))).rejects.toThrow('file missing for "meta.json"');
  });

  test('writing an archive fails if the state does not have the size given in meta.json', async () => {
    await expect(collect(writeArchive(meta, streamOf(Buffer.from('short')), 0))).rejects.toThrow('has 5 bytes');
  });
});

describe('peers.json', () => {
  const good = '[{"id":"a","address":"10.0.0.1:8300"},{"id":"b","address":"10.0.0.2:8300","non_voter":true}]';

  const id = '0a000000-0000-4000-8000-000000000001';
  const otherId = '0a000000-0000-4000-8000-000000000002';
  const address = '10.0.0.1:8300';

  test('peers.json is parsed into a server list, and its JSON keys are case-insensitive', () => {
    expect(parsePeers(good).Servers).toEqual([
      { Suffrage: 0, ID: 'a', Address: '10.0.0.1:8300' },
      { Suffrage: 1, ID: 'b', Address: '10.0.0.2:8300' },
    ]);
    expect(parsePeers(JSON.stringify([{ ID: id.toUpperCase(), Address: address }])).Servers).toEqual([
      { Suffrage: 0, ID: id, Address: address },
    ]);
  });

  /** Returns a disk with `entryCount` log entries and the given peers.json. */
  async function diskWith(peers: unknown, entryCount = 3) {
    const disk = faulty().mount();
    const log = await SegmentedLog.open({ disk, directory: 'raft/log', logger: quietLogger });
    await log.append([1, 2, 3].slice(0, entryCount).map((index) => command(index)));
    await log.close();
    const file = await disk.open('raft/peers.json', { create: true });
    await file.write(Buffer.from(typeof peers === 'string' ? peers : JSON.stringify(peers)), 0);
    const options = { disk, directory: 'raft', id, address, clock, logger: quietLogger };
    return { disk, recover: () => recoverFromPeersFile({ ...options, createStateMachine: () => new ListMachine() }) };
  }

  test.each<[string, unknown, string]>([
    ['invalid JSON', '{', 'is not valid JSON'],
    ['an object', {}, 'must contain a list'],
    ['a server without an address', [{ id }], 'each server must have the form'],
    ['the format of Raft protocol 2', [address], 'each server must have the form'],
    ['no servers', [], 'at least one voter'],
    ['a duplicate', [id, id].map((one) => ({ id: one, address })), 'duplicate'],
    ['a node name as the ID', [{ id: 's1', address }], 'the ID "s1" is not a node ID'],
    ['an address without a port', [{ id, address: '10.0.0.1' }], 'must have the form <IP address>:<port>'],
    ['only another server', [{ id: otherId, address }], `this server is not listed; its entry is {"id":"${id}"`],
    [
      'this server as a non-voter',
      [
        { id, address, non_voter: true },
        { id: otherId, address: '10.0.0.2:8300' },
      ],
      'listed as a non-voter',
    ],
  ])('peers.json with %s is rejected, and the file is not deleted', async (_, peers, message) => {
    const { disk, recover } = await diskWith(peers);
    await expect(recover()).rejects.toThrow(message);
    expect(await disk.list('raft')).toEqual(['log', 'peers.info', 'peers.json']);
  });

  test('a recovery skips the terms that the lost servers may have used', async () => {
    const { disk, recover } = await diskWith([{ id, address }]);
    await recover();
    expect((await (await FileStableStore.open(disk, 'raft', 'term')).read()).currentTerm).toBeGreaterThan(1000);
  });

  test('peers.json is rejected and not deleted on a server without Raft state', async () => {
    const { disk, recover } = await diskWith([{ id, address }], 0);
    await expect(recover()).rejects.toThrow('no state to recover');
    expect(await disk.list('raft')).toContain('peers.json');
  });

  test('recovery applies all log entries and installs the new configuration', async () => {
    const { disk, recover } = await diskWith([{ id, address }]);
    await recover();
    const snapshots = await DirectorySnapshotStore.open({ disk, directory: 'raft/snapshots', clock });
    const [meta] = await snapshots.list();
    const Configuration = { Servers: [{ Suffrage: 0, ID: id, Address: address }] };
    expect(meta).toMatchObject({ Index: 3, Term: 1, Configuration, ConfigurationIndex: 1 });
    expect((await collect(snapshots.read(meta!))).toString()).toBe('["command 1","command 2","command 3"]');
    expect((await SegmentedLog.open({ disk, directory: 'raft/log', logger: quietLogger })).lastIndex).toBe(0);
    expect(await disk.list('raft')).not.toContain('peers.json');
  });
});
