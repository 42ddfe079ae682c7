/**
 * The msgpack wire shapes of config entries. Consul encodes these types as a raw string that contains the kind followed
 * by the entry. A `proxy-defaults` entry is nested in a second raw string.
 */
import {
  converted,
  MsgpackError,
  type MsgpackReader,
  MsgpackWriter,
  opt,
  optOmitEmpty,
  optOmitNil,
  record,
  type Shape,
  shapes,
  text,
} from '../../codec/index.ts';
import {
  type ConfigEntry,
  type ConfigEntryKind,
  type ConfigEntryOf,
  type ConfigEntryQuery,
  type ConfigEntryRequest,
  type HttpMatchHeader,
  type HttpMatchQueryParam,
  type IngressGateway,
  type IngressListener,
  type IngressService,
  isConfigEntryKind,
  type LinkedService,
  type ServiceResolver,
  type ServiceResolverFailover,
  type ServiceResolverSubset,
  type ServiceRoute,
  type ServiceRouteDestination,
  type ServiceRouteHttpMatch,
  type ServiceSplit,
} from '../config-entry.ts';
import type { QueryMeta } from '../query-options.ts';
import { expose, meshGateway } from './catalog.ts';
import {
  metaOnWire,
  queryMeta,
  queryMetaFields,
  queryOptionsFields,
  raftIndexFields,
  writeFields,
} from './common-fields.ts';
import {
  accessLogs,
  externalDestination,
  headerFields,
  ingressLimitFields,
  ingressLimits,
  loadBalancer,
  proxyModeFields,
  upstreamConfiguration,
} from './proxy-settings.ts';

const { any, bool, durationNs, float32, fullList, index, int, list, map, nullable, str, wrapped } = shapes;

/** The number of significant digits that uniquely identifies every float32. */
const float32DigitsMax = 9;

/** Decodes a float32 to its shortest decimal form, such as 33.33, instead of the nearest double. */
export const weight: Shape<number> = converted<number, number>(float32, {
  to: (value) => value,
  from: (wire) => {
    for (let digits = 1; digits < float32DigitsMax; digits++) {
      const short = Number(wire.toPrecision(digits));
      if (Math.fround(short) === wire) return short;
    }
    return wire;
  },
});

const httpMatch = record<ServiceRouteHttpMatch>({
  PathExact: opt(str),
  PathPrefix: opt(str),
  PathRegex: opt(str),
  Header: opt(
    list(
      record<HttpMatchHeader>({
        Name: opt(str),
        Present: opt(bool),
        Exact: opt(str),
        Prefix: opt(str),
        Suffix: opt(str),
        Regex: opt(str),
        Invert: opt(bool),
      }),
    ),
  ),
  QueryParam: opt(
    list(record<HttpMatchQueryParam>({ Name: opt(str), Present: opt(bool), Exact: opt(str), Regex: opt(str) })),
  ),
  Methods: opt(list(str)),
  CaseInsensitive: optOmitEmpty(bool),
});
const destination = record<ServiceRouteDestination>({
  Service: opt(str),
  ServiceSubset: opt(str),
  Namespace: opt(str),
  PrefixRewrite: opt(str),
  RequestTimeout: opt(durationNs),
  NumRetries: opt(index),
  RetryOnConnectFailure: opt(bool),
  RetryOnStatusCodes: opt(list(index)),
  IdleTimeout: optOmitEmpty(durationNs),
  RetryOn: optOmitEmpty(list(str)),
  ...headerFields,
});
export const serviceRoute = record<ServiceRoute>({
  Match: opt(nullable(record<NonNullable<ServiceRoute['Match']>>({ HTTP: opt(nullable(httpMatch)) }))),
  Destination: opt(nullable(destination)),
});
const split = record<ServiceSplit>({
  Weight: opt(weight),
  Service: opt(str),
  ServiceSubset: opt(str),
  Namespace: opt(str),
  ...headerFields,
});
export const resolverSubset = record<ServiceResolverSubset>({ Filter: opt(str), OnlyPassing: opt(bool) });
const redirect = record<NonNullable<ServiceResolver['Redirect']>>({
  Service: opt(str),
  ServiceSubset: opt(str),
  Namespace: opt(str),
  Datacenter: opt(str),
});
const resolverFailover = record<ServiceResolverFailover>({
  Service: opt(str),
  ServiceSubset: opt(str),
  Namespace: opt(str),
  Datacenters: opt(list(str)),
});
const ingressService = record<IngressService>({
  Name: opt(str),
  Hosts: opt(list(str)),
  Meta: opt(map(str)),
  ...headerFields,
  ...ingressLimitFields,
});
const listener = record<IngressListener>({
  Port: opt(int),
  Protocol: opt(str),
  Services: opt(list(ingressService)),
});
const linked = record<LinkedService>({
  Name: opt(str),
  CAFile: opt(str),
  CertFile: opt(str),
  KeyFile: opt(str),
  SNI: opt(str),
  DisableAutoHostRewrite: optOmitEmpty(bool),
});

const entryFields = { Name: str, Meta: opt(map(str)), ...raftIndexFields };
const entryShapes: { readonly [K in ConfigEntryKind]: Shape<ConfigEntryOf<K>> } = {
  'service-defaults': record<ConfigEntryOf<'service-defaults'>>({
    Kind: text<'service-defaults'>(),
    Protocol: opt(str),
    MeshGateway: opt(meshGateway),
    Expose: opt(expose),
    ExternalSNI: opt(str),
    ...entryFields,
    ...proxyModeFields,
    UpstreamConfig: optOmitNil(upstreamConfiguration),
    Destination: optOmitNil(externalDestination),
    MaxInboundConnections: optOmitEmpty(int),
    LocalConnectTimeoutMs: optOmitEmpty(int),
    LocalRequestTimeoutMs: optOmitEmpty(int),
    BalanceInboundConnections: optOmitEmpty(str),
  }),
  'proxy-defaults': wrapped(
    record<ConfigEntryOf<'proxy-defaults'>>({
      Kind: text<'proxy-defaults'>(),
      Config: opt(map(any)),
      MeshGateway: opt(meshGateway),
      Expose: opt(expose),
      ...entryFields,
      ...proxyModeFields,
      AccessLogs: optOmitNil(accessLogs),
    }),
  ),
  'service-router': record<ConfigEntryOf<'service-router'>>({
    Kind: text<'service-router'>(),
    Routes: opt(list(serviceRoute)),
    ...entryFields,
  }),
  'service-splitter': record<ConfigEntryOf<'service-splitter'>>({
    Kind: text<'service-splitter'>(),
    Splits: opt(list(split)),
    ...entryFields,
  }),
  'service-resolver': record<ConfigEntryOf<'service-resolver'>>({
    Kind: text<'service-resolver'>(),
    DefaultSubset: opt(str),
    Subsets: opt(map(resolverSubset)),
    Redirect: opt(nullable(redirect)),
    Failover: opt(map(resolverFailover)),
    ConnectTimeout: opt(durationNs),
    ...entryFields,
    RequestTimeout: optOmitEmpty(durationNs),
    LoadBalancer: optOmitNil(loadBalancer),
  }),
  'ingress-gateway': record<ConfigEntryOf<'ingress-gateway'>>({
    Kind: text<'ingress-gateway'>(),
    TLS: opt(record<NonNullable<IngressGateway['TLS']>>({ Enabled: opt(bool) })),
    Listeners: opt(list(listener)),
    ...entryFields,
    Defaults: optOmitNil(ingressLimits),
  }),
  'terminating-gateway': record<ConfigEntryOf<'terminating-gateway'>>({
    Kind: text<'terminating-gateway'>(),
    Services: opt(list(linked)),
    ...entryFields,
  }),
};

/** @throws MsgpackError for an unknown kind. */
function entryShape(kind: string): Shape<ConfigEntry> {
  if (!isConfigEntryKind(kind)) throw new MsgpackError(`invalid config entry kind: ${kind}`);
  return entryShapes[kind] as Shape<unknown> as Shape<ConfigEntry>;
}

function readEntry(reader: MsgpackReader, kind: string): ConfigEntry {
  const entry = entryShape(kind).read(reader);
  // The kind is encoded twice: before the entry and in the entry's Kind field. The first takes precedence, because
  // agents leave the Kind field empty in a delete request.
  return entry.Kind === kind ? entry : ({ ...entry, Kind: kind } as ConfigEntry);
}

/**
 * Creates the encoder and decoder for several msgpack values that are packed into one msgpack byte string.
 * @param zero The result of decoding an empty byte string. If `zero` is undefined, an empty byte string is rejected.
 */
function sequence<T>(
  write: (writer: MsgpackWriter, value: T) => void,
  read: (reader: MsgpackReader) => T,
  zero: T | undefined,
): Shape<T> {
  const required = (): T => {
    if (zero === undefined) throw new MsgpackError('a config entry was expected');
    return zero;
  };
  return {
    write: (writer, value) => {
      const inner = new MsgpackWriter();
      write(inner, value);
      writer.raw(inner.bytes());
    },
    read: (reader) => {
      const inner = reader.raw();
      return inner === null ? required() : reader.nested(inner, read);
    },
    get zero() {
      return required();
    },
  };
}

/** Creates the shape of a request that contains a config entry of the given kind. */
function requestShape(kind: string): Shape<ConfigEntryRequest> {
  const entry: Shape<ConfigEntryRequest['Entry']> = {
    write: (writer, value) => entryShape(kind).write(writer, { CreateIndex: 0, ModifyIndex: 0, ...value }),
    read: (reader) => readEntry(reader, kind),
    zero: entryShape(kind).zero,
  };
  return record<ConfigEntryRequest>({
    Op: text<ConfigEntryRequest['Op']>(),
    Datacenter: str,
    Entry: entry,
    Token: writeFields.Token,
  });
}
const requestShapes = new Map<string, Shape<ConfigEntryRequest>>();
function requestOf(kind: string): Shape<ConfigEntryRequest> {
  let shape = requestShapes.get(kind);
  if (shape === undefined) requestShapes.set(kind, (shape = requestShape(kind)));
  return shape;
}

export const configEntryRequest = sequence<ConfigEntryRequest>(
  (writer, request) => {
    writer.str(request.Entry.Kind);
    requestOf(request.Entry.Kind).write(writer, request);
  },
  (reader) => requestOf(reader.str()).read(reader),
  undefined,
);

export const configEntryQuery = record<ConfigEntryQuery>({
  Kind: str,
  Name: opt(str),
  Datacenter: str,
  ...queryOptionsFields,
});

/** The query metadata of an empty reply. */
const noMeta: QueryMeta = { Index: 0, LastContact: 0, KnownLeader: false };

type EntryReply = QueryMeta & { readonly Entry: ConfigEntry | null };
export const configEntryResponse = sequence<EntryReply>(
  (writer, { Entry, ...meta }) => {
    writer.str(Entry?.Kind ?? '');
    if (Entry !== null) entryShape(Entry.Kind).write(writer, Entry);
    queryMeta.write(writer, meta);
  },
  (reader) => {
    const kind = reader.str();
    const Entry = kind === '' ? null : readEntry(reader, kind);
    return { ...queryMeta.read(reader), Entry };
  },
  { ...noMeta, Entry: null },
);

type EntriesReply = QueryMeta & { readonly Kind: string; readonly Entries: readonly ConfigEntry[] };
/**
 * Creates the encoder and decoder for the reply of `ConfigEntry.List`.
 * @param kind The kind of the listed entries, or "" for all kinds. A reply with entries of all kinds can be encoded,
 * but neither this decoder nor Consul can decode it.
 */
function entriesShape(kind: string): Shape<EntriesReply> {
  const entry: Shape<ConfigEntry> = {
    write: (writer, value) => entryShape(value.Kind).write(writer, value),
    read: (reader) => readEntry(reader, kind),
    get zero(): ConfigEntry {
      return entryShape(kind).zero;
    },
  };
  return record<EntriesReply>({ Kind: str, Entries: fullList(entry), ...queryMetaFields }, metaOnWire);
}
export const indexedConfigEntries = sequence<EntriesReply>(
  (writer, reply) => {
    writer.int(reply.Entries.length);
    writer.str(reply.Kind);
    entriesShape(reply.Kind).write(writer, reply);
  },
  (reader) => {
    reader.int();
    return entriesShape(reader.str()).read(reader);
  },
  { ...noMeta, Kind: '', Entries: [] },
);

/** A list of entries of all kinds, each prefixed with its kind. */
export const indexedGenericConfigEntries = sequence<QueryMeta & { readonly Entries: readonly ConfigEntry[] }>(
  (writer, { Entries, ...meta }) => {
    writer.int(Entries.length);
    for (const entry of Entries) {
      writer.str(entry.Kind);
      entryShape(entry.Kind).write(writer, entry);
    }
    queryMeta.write(writer, meta);
  },
  (reader) => {
    const Entries: ConfigEntry[] = [];
    for (let rest = reader.int(); rest > 0; rest--) Entries.push(readEntry(reader, reader.str()));
    return { ...queryMeta.read(reader), Entries };
  },
  { ...noMeta, Entries: [] },
);
