/**
 * The fields that requests and replies share, in Go's declaration order. Wire-only fields are in the second argument of
 * `record`.
 */
import { converted, optOmitEmpty, opt, record, type Shape, shapes } from '../../codec/index.ts';
import type {
  ChecksInStateRequest,
  DCRequest,
  DCSpecificRequest,
  NodeSpecificRequest,
  QueryMeta,
  QueryOptions,
  QuerySource,
  ServiceSpecificRequest,
  WriteRequest,
} from '../query-options.ts';

const { bool, durationNs, index, int, list, map, str } = shapes;

/**
 * Returns the shape of a list that is never null in memory. An empty list is encoded as nil, as Consul encodes an
 * uninitialized Go slice.
 */
export function rows<T>(item: Shape<T>): Shape<readonly T[]> {
  return converted(list(item), { to: (items) => (items.length === 0 ? null : items), from: (items) => items ?? [] });
}

/**
 * The shape of a reply that is only a list. An empty list is never encoded as nil, because Consul neither sends nor
 * accepts nil as a whole reply.
 */
export const replyList = shapes.fullList;

export const raftIndexFields = { CreateIndex: index, ModifyIndex: index };
/** The Raft indexes of a record in a request, where they are optional. */
export const optionalIndexFields = { CreateIndex: opt(index), ModifyIndex: opt(index) };

export const queryOptionsFields = {
  Token: opt(str),
  MinQueryIndex: opt(index),
  MaxQueryTime: opt(durationNs),
  AllowStale: opt(bool),
  RequireConsistent: opt(bool),
  UseCache: opt(bool),
  MaxStaleDuration: opt(durationNs),
  MaxAge: opt(durationNs),
  MustRevalidate: opt(bool),
  StaleIfError: opt(durationNs),
  Filter: opt(str),
};
export const queryOptions = record<QueryOptions>(queryOptionsFields);

/** `ConsistencyLevel` exists only on the wire. Servers send it empty, because the calling agent fills it in. */
export const metaOnWire = { ConsistencyLevel: str };
export const queryMetaFields = {
  Index: index,
  LastContact: durationNs,
  KnownLeader: bool,
  ResultsFilteredByACLs: optOmitEmpty(bool),
};
export const queryMeta = record<QueryMeta>(queryMetaFields, metaOnWire);

export const writeFields = { Datacenter: str, Token: opt(str) };
export const writeRequest = record<WriteRequest>(writeFields);

export const querySource = record<QuerySource>({ Datacenter: str, Segment: opt(str), Node: str, Ip: opt(str) });

export const dcFields = { Datacenter: str, ...queryOptionsFields };
export const dcRequest = record<DCRequest>(dcFields);
export const dcSpecificFields = {
  Datacenter: str,
  NodeMetaFilters: opt(map(str)),
  Source: opt(querySource),
  ...queryOptionsFields,
};
export const dcSpecific = record<DCSpecificRequest>(dcSpecificFields);
export const nodeSpecific = record<NodeSpecificRequest>({ Datacenter: str, Node: str, ...queryOptionsFields });
export const checksInState = record<ChecksInStateRequest>({
  Datacenter: str,
  NodeMetaFilters: opt(map(str)),
  State: str,
  Source: opt(querySource),
  ...queryOptionsFields,
});

const { Datacenter, NodeMetaFilters, ...restFields } = dcSpecificFields;
const serviceFields = {
  Datacenter,
  NodeMetaFilters,
  ServiceName: str,
  ServiceTags: opt(list(str)),
  ServiceAddress: opt(str),
  TagFilter: opt(bool),
  Connect: opt(bool),
  Ingress: opt(bool),
  HealthFilterType: optOmitEmpty(int),
  ...restFields,
};
/** The request on the wire. Agents before Consul 1.3 send a single tag, which takes precedence over the tag list. */
type OnWire = ServiceSpecificRequest & { readonly ServiceTag?: string };
export const serviceSpecific = converted<ServiceSpecificRequest, OnWire>(
  record<OnWire>({ ...serviceFields, ServiceTag: opt(str) }),
  {
    to: (request) => request,
    from: ({ ServiceTag, ...request }) => (ServiceTag ? { ...request, ServiceTags: [ServiceTag] } : request),
  },
);
