/** Decodes a server's snapshot into sorted text records, so that the states of two servers can be compared. */
import { gunzipSync } from 'node:zlib';
import { MsgpackStreamSplitter, type MsgpackValue, TarReader } from '../../src/base/codec/index.ts';
import { MsgpackReader } from '../../src/base/codec/msgpack/reader.ts';
import { readValue } from '../../src/base/codec/msgpack/schemaless-value.ts';
import { ports, type Member } from './agents/cluster.ts';

/** Largest record of a snapshot (bytes). */
const recordBytesMax = 2 ** 30;

/** Returns the records of an archive as sorted text: the header, and `TYPE {fields}` for each record. */
export function recordsOfArchive(archive: Uint8Array): readonly string[] {
  let current: Buffer[] = [];
  const files = new Map<string, Buffer[]>();
  const reader = new TarReader({
    onFile: (name) => files.set(name, (current = [])),
    onData: (chunk) => current.push(Buffer.from(chunk)),
  });
  reader.push(gunzipSync(archive));
  reader.end();
  const stream = new MsgpackStreamSplitter(recordBytesMax);
  stream.push(Buffer.concat(files.get('state.bin') ?? []));
  const records = [`header ${canonicalJson(decodeRecord(stream.next()!))}`];
  for (let type = stream.next(); type !== undefined; type = stream.next()) {
    records.push(`${type[0]} ${canonicalJson(decodeRecord(stream.next()!))}`);
  }
  return records.toSorted();
}

/** Returns the records of a server's own state, which may lag behind the leader's. */
export async function recordsOfServer(server: Member): Promise<readonly string[]> {
  return recordsOfArchive(await saveSnapshot(server, '?stale'));
}

/**
 * Downloads a snapshot archive.
 * @param query `?stale` selects the server's own state.
 */
export async function saveSnapshot(server: Member, query = ''): Promise<Buffer> {
  const response = await fetch(`http://${server.address}:${ports.http}/v1/snapshot${query}`);
  if (response.status !== 200) throw new Error(`${server.name}: snapshot: ${response.status} ${await response.text()}`);
  return Buffer.from(await response.arrayBuffer());
}

/** Formats a value as JSON with sorted keys, and with bytes as text. */
function canonicalJson(value: MsgpackValue): string {
  return JSON.stringify(value, (_, inner: unknown) => {
    if (inner instanceof Uint8Array) return Buffer.from(inner).toString('latin1');
    if (typeof inner === 'bigint') return `${inner}n`;
    if (typeof inner !== 'object' || inner === null || Array.isArray(inner)) return inner;
    return Object.fromEntries(Object.entries(inner).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  });
}

/**
 * Decodes one record and allows 16 nesting levels beyond the decoder's limit. A free-form value may be nested up to
 * that limit, and the record around it adds more levels.
 */
function decodeRecord(bytes: Uint8Array): MsgpackValue {
  const recordLevelsMax = 16;
  return readValue(new MsgpackReader(bytes), -recordLevelsMax);
}
