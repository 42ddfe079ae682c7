/**
 * Defines the snapshot format: a header followed by records, each a type byte and a msgpack value. Bytes up to 127 are
 * valid msgpack integers, so the whole snapshot is a sequence of msgpack values.
 */
import { opt, record, type Shape, shapes } from '../../../base/codec/index.ts';
import type { HealthCheck, NodeService, RaftIndex, RegisterRequest } from '../../../base/model/index.ts';
import {
  aclAuthMethod,
  aclBindingRule,
  aclPolicy,
  aclRole,
  aclToken,
  autopilotConfig,
  caConfiguration,
  caProviderState,
  caRoot,
  configEntryRequest,
  dirEntry,
  federationStateRequest,
  healthCheck,
  intention,
  legacyAcl,
  nodeCoordinate,
  nodeService,
  preparedQuery,
  registerFields,
  session,
} from '../../../base/model/wire/index.ts';
import type { PendingChunk } from '../commands/chunks.ts';
import type { IndexRow } from '../storage/index-rows.ts';

const { bytes, fullList, index, list, nullable, str, uint64 } = shapes;

export interface SnapshotHeader {
  /**
   * The highest value of all index rows, which store the Raft index of each table's last write. It can differ from the
   * index of the last log entry.
   */
  readonly LastIndex: number;
}
export const header = record<SnapshotHeader>({ LastIndex: index });

/** A node, optionally with one service or one check. */
export type SnapshotRegister = Omit<RegisterRequest, 'Service' | 'Check' | 'Checks'> &
  RaftIndex & {
    readonly Service?: NodeService | null;
    readonly Check?: HealthCheck | null;
    readonly Checks?: readonly HealthCheck[] | null;
  };

const pendingChunk = record<PendingChunk>({
  OpNum: uint64,
  SequenceNum: index,
  NumChunks: index,
  Term: index,
  Data: bytes,
});
const pendingList = list(nullable(pendingChunk));
type PendingMap = ReadonlyMap<bigint, readonly (PendingChunk | null)[]>;
/** The msgpack shape of the map from operation ID to pending chunks. No other map in a snapshot has numeric keys. */
const pendingMap: Shape<PendingMap> = {
  write: (writer, value) => {
    writer.mapHeader(value.size);
    for (const [operation, chunks] of value) {
      writer.int(operation);
      pendingList.write(writer, chunks);
    }
  },
  read: (reader) => {
    const pending = new Map<bigint, readonly (PendingChunk | null)[]>();
    for (let rest = reader.mapHeader() ?? 0; rest > 0; rest--) {
      pending.set(reader.uint64(), pendingList.read(reader) ?? []);
    }
    return pending;
  },
  zero: new Map(),
};

/** All record types of a snapshot, with their type bytes. */
export const recordShapes = {
  register: {
    number: 0,
    shape: record<SnapshotRegister>({
      ...registerFields,
      Service: opt(nullable(nodeService)),
      Check: opt(nullable(healthCheck)),
      Checks: opt(list(healthCheck)),
      CreateIndex: index,
      ModifyIndex: index,
    }),
  },
  key: { number: 2, shape: dirEntry },
  session: { number: 3, shape: session },
  /**
   * Portolan reads this record but never writes it. It comes from Consul servers that have not upgraded their legacy
   * tokens.
   */
  legacyAcl: { number: 4, shape: legacyAcl },
  /** A deleted key. Only Key and ModifyIndex are used. */
  tombstone: { number: 5, shape: dirEntry },
  coordinates: { number: 6, shape: fullList(nodeCoordinate) },
  query: { number: 7, shape: preparedQuery },
  autopilot: { number: 9, shape: autopilotConfig },
  /** Portolan reads this record but never writes it. Old Consul servers store the index of the ACL bootstrap in it. */
  legacyBootstrap: { number: 11, shape: record<{ readonly ModifyIndex: number }>({ ModifyIndex: index }) },
  intention: { number: 12, shape: intention },
  caRoot: { number: 13, shape: caRoot },
  caProvider: { number: 14, shape: caProviderState },
  caConfig: { number: 15, shape: caConfiguration },
  indexRow: { number: 16, shape: record<IndexRow>({ Key: str, Value: index }) },
  token: { number: 17, shape: aclToken },
  policy: { number: 19, shape: aclPolicy },
  configEntry: { number: 22, shape: configEntryRequest },
  role: { number: 23, shape: aclRole },
  bindingRule: { number: 25, shape: aclBindingRule },
  authMethod: { number: 27, shape: aclAuthMethod },
  chunks: {
    number: 29,
    shape: record<{ readonly ChunkMap: PendingMap }>({ ChunkMap: pendingMap }),
  },
  federationState: { number: 30, shape: federationStateRequest },
} as const;

export type RecordName = keyof typeof recordShapes;
export type RecordOf<N extends RecordName> = (typeof recordShapes)[N]['shape'] extends Shape<infer T> ? T : never;
export type SnapshotRecord = {
  readonly [N in RecordName]: { readonly type: N; readonly value: RecordOf<N> };
}[RecordName];

const byNumber: ReadonlyMap<number, RecordName> = new Map(
  (Object.keys(recordShapes) as RecordName[]).map((name) => [recordShapes[name].number, name]),
);

export function recordNameOf(number: number): RecordName | undefined {
  return byNumber.get(number);
}
