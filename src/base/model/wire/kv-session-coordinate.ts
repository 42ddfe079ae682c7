/** The msgpack wire shapes of KV entries, sessions and coordinates. */
import { opt, record, shapes, text } from '../../codec/index.ts';
import type { KeyListRequest, KeyRequest } from '../calls.ts';
import type { Coordinate, CoordinateUpdateRequest, DatacenterMap, NodeCoordinate } from '../coordinate.ts';
import type { DirEntry, KvOp, KVSRequest } from '../kv.ts';
import type {
  Session,
  SessionBehavior,
  SessionRequest,
  SessionServiceCheck,
  SessionSpecificRequest,
} from '../session.ts';
import { dcFields, optionalIndexFields, queryOptionsFields, raftIndexFields, writeFields } from './common-fields.ts';

const { byteString, bytes, durationNs, float64, fullList, index, list, nullable, str, uint64 } = shapes;

export const dirEntry = record<DirEntry>({
  LockIndex: index,
  Key: byteString,
  Flags: uint64,
  Value: bytes,
  Session: str,
  ...raftIndexFields,
});
export const requestDirEntry = record<KVSRequest['DirEnt']>({
  LockIndex: opt(index),
  Key: byteString,
  Flags: opt(uint64),
  Value: opt(bytes),
  Session: opt(str),
  ...optionalIndexFields,
});
export const kvsRequest = record<KVSRequest>({
  Datacenter: str,
  Op: text<KvOp>(),
  DirEnt: requestDirEntry,
  Token: writeFields.Token,
});
export const keyRequest = record<KeyRequest>({ Datacenter: str, Key: byteString, ...queryOptionsFields });
export const keyListRequest = record<KeyListRequest>({
  Datacenter: str,
  Prefix: byteString,
  Seperator: byteString,
  ...queryOptionsFields,
});

const serviceCheck = record<SessionServiceCheck>({ ID: str, Namespace: str });
export const session = record<Session>({
  ID: str,
  Name: str,
  Node: str,
  LockDelay: durationNs,
  Behavior: text<SessionBehavior>(),
  TTL: str,
  NodeChecks: list(str),
  ServiceChecks: list(serviceCheck),
  Checks: list(str),
  ...raftIndexFields,
});
export const requestSession = record<SessionRequest['Session']>({
  ID: opt(str),
  Name: opt(str),
  Node: opt(str),
  LockDelay: opt(durationNs),
  Behavior: opt(str),
  TTL: opt(str),
  NodeChecks: opt(list(str)),
  ServiceChecks: opt(list(serviceCheck)),
  Checks: opt(list(str)),
  ...optionalIndexFields,
});
export const sessionRequest = record<SessionRequest>({
  Datacenter: str,
  Op: text<SessionRequest['Op']>(),
  Session: requestSession,
  Token: writeFields.Token,
});
export const sessionSpecific = record<SessionSpecificRequest>({
  Datacenter: dcFields.Datacenter,
  SessionID: str,
  Session: opt(str),
  ...queryOptionsFields,
});

const coordinate = record<Coordinate>({
  Vec: fullList(float64),
  Error: float64,
  Adjustment: float64,
  Height: float64,
});
/** A nil coordinate is decoded as a coordinate with an empty vector, which is never used for distances. */
export const nodeCoordinate = record<NodeCoordinate>({ Node: str, Segment: str, Coord: coordinate });
export const coordinateUpdate = record<CoordinateUpdateRequest>({
  Datacenter: str,
  Node: str,
  Segment: opt(str),
  Coord: nullable(coordinate),
  Token: writeFields.Token,
});
export const datacenterMap = record<DatacenterMap>({
  Datacenter: str,
  AreaID: str,
  Coordinates: fullList(nodeCoordinate),
});
