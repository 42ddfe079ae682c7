/**
 * Reads and writes the uncompressed `snapshot save` archive: a tar of `meta.json`, `state.bin` and their SHA-256 sums,
 * in this order. Both directions are streamed.
 */
import { createHash, type Hash } from 'node:crypto';
import { tarEnd, tarHeader, tarPadding, TarReader } from '../../../base/codec/index.ts';
import { parseSnapshotMeta } from './snapshot-store.ts';
import type { SnapshotMeta } from './store-interfaces.ts';

const metaName = 'meta.json';
const stateName = 'state.bin';
const sumsName = 'SHA256SUMS';

/** The size limit of the archive members other than the state. */
const smallBytesMax = 1024 * 1024;

/** Streams the archive of a snapshot. @throws Error if `state` is not `meta.Size` bytes long. */
export async function* writeArchive(
  meta: SnapshotMeta,
  state: AsyncIterable<Uint8Array>,
  wallMs: number,
): AsyncGenerator<Uint8Array> {
  const mtime = Math.floor(wallMs / 1000);
  // The on-disk CRC is not part of an archive.
  const { CRC: _, ...fields } = meta;
  const metaBytes = Buffer.from(`${JSON.stringify(fields)}\n`);
  yield* smallMember(metaName, metaBytes, mtime);

  yield tarHeader({ name: stateName, bytes: meta.Size, mtime });
  const stateHash = createHash('sha256');
  let size = 0;
  for await (const chunk of state) {
    stateHash.update(chunk);
    size += chunk.length;
    yield chunk;
  }
  if (size !== meta.Size)
    throw new Error(`the snapshot's state has ${size} bytes, but its meta.json specifies ${meta.Size}`);
  yield tarPadding(size);

  const metaSum = createHash('sha256').update(metaBytes).digest('hex');
  yield* smallMember(
    sumsName,
    Buffer.from(`${metaSum}  ${metaName}\n${stateHash.digest('hex')}  ${stateName}\n`),
    mtime,
  );
  yield tarEnd();
}

function* smallMember(name: string, content: Uint8Array, mtime: number): Generator<Uint8Array> {
  yield tarHeader({ name, bytes: content.length, mtime });
  yield content;
  yield tarPadding(content.length);
}

/** Receives the state of an archive that is being read. It must not be used before the archive has been verified. */
export interface ArchiveStateSink {
  /** Called once before the first write, with the size that the archive declares. */
  begin(bytes: number): Promise<void>;
  write(chunk: Uint8Array): Promise<void>;
}

/**
 * Reads and verifies an uncompressed archive, and streams its state to `sink`. The chunks of `tar` must stay unchanged.
 * @throws Error with Consul's messages, such as `unexpected file "X" in snapshot` or `hash check failed for "X"`.
 */
export async function readArchive(tar: AsyncIterable<Uint8Array>, sink: ArchiveStateSink): Promise<SnapshotMeta> {
  const members = new Map<string, { readonly hash: Hash; readonly chunks: Uint8Array[]; bytes: number }>();
  /** The calls to `sink` that the current chunk of the archive causes. */
  const pending: (() => Promise<void>)[] = [];
  let current = '';
  const reader = new TarReader({
    onFile: (name, bytes) => {
      if (![metaName, stateName, sumsName].includes(name) || members.has(name)) {
        throw new Error(`unexpected file "${name}" in snapshot`);
      }
      current = name;
      members.set(name, { hash: createHash('sha256'), chunks: [], bytes: 0 });
      if (name === stateName) pending.push(() => sink.begin(bytes));
    },
    onData: (chunk) => {
      const member = members.get(current)!;
      member.hash.update(chunk);
      member.bytes += chunk.length;
      if (current === stateName) pending.push(() => sink.write(chunk));
      else if (member.bytes <= smallBytesMax) member.chunks.push(Buffer.from(chunk));
      else throw new Error(`"${current}" in the snapshot is larger than ${smallBytesMax} bytes`);
    },
  });
  for await (const chunk of tar) {
    reader.push(chunk);
    for (const call of pending.splice(0)) await call();
  }
  reader.end();
  const text = (name: string): string => Buffer.concat(members.get(name)?.chunks ?? []).toString('utf8');
  const sums = new Map(
    text(sumsName)
      .split('\n')
      .map((line) => line.trim().split(/\s+/))
      .map(([sum = '', name = '']) => [name, sum]),
  );
  for (const name of [metaName, stateName]) {
    const member = members.get(name);
    if (member === undefined) throw new Error(`file missing for "${name}"`);
    if (sums.get(name) !== member.hash.digest('hex')) throw new Error(`hash check failed for "${name}"`);
  }
  const meta = parseSnapshotMeta(text(metaName));
  const state = members.get(stateName)!;
  if (state.bytes !== meta.Size) {
    throw new Error(`the snapshot's state has ${state.bytes} bytes, but its meta.json specifies ${meta.Size}`);
  }
  return meta;
}
