/**
 * Writes the state in Consul's snapshot format. Rows are immutable, so the output reflects the state at the start and
 * can be streamed while further commands are applied.
 */
import { encodeShape, MsgpackWriter, type Shape } from '../../../base/codec/index.ts';
import type { ConfigEntry, Node } from '../../../base/model/index.ts';
import type { ChunkAssembler } from '../commands/chunks.ts';
import type { StateSnapshot } from '../store.ts';
import { header, type RecordName, type RecordOf, recordShapes, type SnapshotRecord } from './records.ts';

/** The size at which a buffer is emitted, in bytes. The size is checked after each complete record. */
const bufferBytes = 64 * 1024;
/**
 * The spare capacity of a buffer, in bytes. The last record in a buffer usually extends beyond `bufferBytes`. Without
 * spare capacity, every buffer would have to be reallocated and copied for that record.
 */
const typicalRecordBytes = 4 * 1024;

/** @param chunks the chunks of incomplete commands. */
export function* writeSnapshot(
  snapshot: StateSnapshot,
  chunks: ReturnType<ChunkAssembler['snapshot']> = new Map(),
): Generator<Uint8Array> {
  let writer = new MsgpackWriter();
  writer.encoded(encodeShape(header, { LastIndex: snapshot.highestRow }));
  for (const { type, value } of recordsOf(snapshot, chunks)) {
    const { number, shape } = recordShapes[type];
    writer.int(number);
    (shape as Shape<unknown>).write(writer, value);
    if (writer.length < bufferBytes) continue;
    yield writer.bytes();
    writer = new MsgpackWriter(bufferBytes + typicalRecordBytes);
  }
  if (writer.length > 0) yield writer.bytes();
}

/**
 * Yields all records in Consul's order: a row comes before the rows that refer to it, and the index rows come after all
 * data rows.
 */
function* recordsOf(
  snapshot: StateSnapshot,
  ChunkMap: ReturnType<ChunkAssembler['snapshot']>,
): Generator<SnapshotRecord> {
  yield* registrations(snapshot);
  yield* each(
    'coordinates',
    snapshot.coordinates.map((one) => [one]),
  );
  yield* each('session', snapshot.sessions);
  yield* each('token', snapshot.acl.tokens);
  yield* each('policy', snapshot.acl.policies);
  yield* each('role', snapshot.acl.roles);
  yield* each('bindingRule', snapshot.acl.bindingRules);
  // Consul writes only the first auth method and loses the rest. That bug is not reproduced here.
  yield* each('authMethod', snapshot.acl.authMethods);
  yield* each('key', snapshot.kv.entries());
  for (const { Key, ModifyIndex } of snapshot.kv.tombstones()) {
    const value = { LockIndex: 0, Key, Flags: 0n, Value: null, Session: '', CreateIndex: 0, ModifyIndex };
    yield { type: 'tombstone', value };
  }
  yield* each('query', snapshot.queries);
  if (snapshot.autopilot !== undefined) yield { type: 'autopilot', value: snapshot.autopilot };
  yield* each(
    'intention',
    snapshot.intentions.toSorted((a, b) => (a.ID < b.ID ? -1 : 1)),
  );
  yield* each('caRoot', snapshot.connectCa.roots);
  yield* each('caProvider', snapshot.connectCa.providers);
  if (snapshot.connectCa.config !== undefined) yield { type: 'caConfig', value: snapshot.connectCa.config };
  for (const entry of snapshot.configEntries) yield { type: 'configEntry', value: entryRequest(entry) };
  for (const State of snapshot.federationStates) {
    yield { type: 'federationState', value: { Datacenter: '', Op: 'upsert', State } };
  }
  yield* each('indexRow', snapshot.indexRows);
  yield { type: 'chunks', value: { ChunkMap } };
}

function* each<N extends RecordName>(type: N, values: Iterable<RecordOf<N>>): Generator<SnapshotRecord> {
  for (const value of values) yield { type, value } as SnapshotRecord;
}

/**
 * Wraps a config entry in the request format that snapshots use. `Op` is empty, because a snapshot does not record the
 * operation that wrote the entry.
 */
function entryRequest(Entry: ConfigEntry): RecordOf<'configEntry'> {
  return { Op: '' as RecordOf<'configEntry'>['Op'], Datacenter: '', Entry };
}

function* registrations({ nodes, nodeRows }: StateSnapshot): Generator<SnapshotRecord> {
  for (const [i, { Services, Checks }] of nodes.entries()) {
    const node = registration(nodeRows[i]!);
    yield { type: 'register', value: node };
    for (const Service of Services) yield { type: 'register', value: { ...node, Service } };
    for (const Check of Checks) yield { type: 'register', value: { ...node, Check } };
  }
}

function registration({ Meta, ...node }: Node): RecordOf<'register'> {
  return { ...node, NodeMeta: Meta };
}
