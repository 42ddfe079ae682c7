/** Predicates that decide which records a caller may read, one for each kind of record. */
import { type ByteString, filterSliced } from '../../../../base/lib/index.ts';
import {
  type CheckServiceNode,
  type ConfigEntry,
  type DirEntry,
  type GatewayService,
  type HealthCheck,
  hiddenQueryToken,
  type Intention,
  type NodeInfo,
  type NodeService,
  type PreparedQuery,
  type ServiceInfo,
  type ServiceNode,
  type TxnResult,
} from '../../../../base/model/index.ts';
import type { Authorizer } from '../policy/authorizer.ts';

export type ReadFilter<T> = (authorizer: Authorizer) => (record: T) => boolean;

export const canReadNode: ReadFilter<{ readonly Node: string }> = (authorizer) => (record) =>
  authorizer.may('node:read', record.Node);

export const canReadService: ReadFilter<NodeService> = (authorizer) => (service) =>
  authorizer.may('service:read', service.Service);

export const canReadServiceNode: ReadFilter<ServiceNode> = (authorizer) => (row) =>
  authorizer.may('node:read', row.Node) && authorizer.may('service:read', row.ServiceName);

export const canReadInstance: ReadFilter<CheckServiceNode> = (authorizer) => (row) =>
  authorizer.may('node:read', row.Node.Node) && authorizer.may('service:read', row.Service.Service);

/** A node check requires only read access to the node. */
export const canReadCheck: ReadFilter<HealthCheck> = (authorizer) => (check) =>
  authorizer.may('node:read', check.Node) &&
  (check.ServiceName === '' || authorizer.may('service:read', check.ServiceName));

export const canReadEntry: ReadFilter<DirEntry> = (authorizer) => (entry) => authorizer.may('key:read', entry.Key);

export const canReadKey: ReadFilter<ByteString> = (authorizer) => (key) => authorizer.may('key:read', key);

/** Decides whether the caller may read a gateway's link to a service, which requires read access to that service. */
export const canReadGatewayService: ReadFilter<GatewayService> =
  (authorizer) =>
  ({ Service }) =>
    authorizer.may('service:read', Service.Name);

export const canReadServiceInfo: ReadFilter<ServiceInfo> =
  (authorizer) =>
  ({ Node, Service, GatewayService }) =>
    (Node === undefined || canReadNode(authorizer)(Node)) &&
    (Service === undefined || canReadService(authorizer)(Service)) &&
    (GatewayService === undefined || canReadGatewayService(authorizer)(GatewayService));

export const canReadSession: ReadFilter<{ readonly Node: string }> = (authorizer) => (session) =>
  authorizer.may('session:read', session.Node);

/** Read access to either the source or the destination is sufficient. */
export const canReadIntention: ReadFilter<Intention> = (authorizer) => (intention) =>
  authorizer.may('intention:read', intention.SourceName) || authorizer.may('intention:read', intention.DestinationName);

/** Every token may read `proxy-defaults`, because it applies to all proxies. */
export const canReadConfigEntry: ReadFilter<ConfigEntry> = (authorizer) => (entry) =>
  entry.Kind === 'proxy-defaults' || authorizer.may('service:read', entry.Name);

/** Returns the name that ACL rules are matched against, or null if the query's ID alone grants access. */
export function queryName({ Name, Template }: PreparedQuery): string | null {
  return Name === '' && Template.Type === '' ? null : Name;
}

/** Only tokens with `acl:write` may list unnamed queries, because a query's ID grants access to it. */
export const canReadQuery: ReadFilter<PreparedQuery> = (authorizer) => (query) => {
  if (authorizer.maySingle('acl:write')) return true;
  const name = queryName(query);
  return name !== null && authorizer.may('query:read', name);
};

/** Redacts the query's token unless the caller has `acl:write`. */
export function redactToken(authorizer: Authorizer, query: PreparedQuery): PreparedQuery {
  if (query.Token === '' || authorizer.maySingle('acl:write')) return query;
  return { ...query, Token: hiddenQueryToken };
}

export const canReadTxnResult: ReadFilter<TxnResult> = (authorizer) => (result) => {
  if ('KV' in result) return canReadEntry(authorizer)(result.KV);
  if ('Node' in result) return canReadNode(authorizer)(result.Node);
  if ('Service' in result) return canReadService(authorizer)(result.Service);
  return canReadCheck(authorizer)(result.Check);
};

/** Filters a node dump down to the readable nodes and their readable services and checks. */
export function* filterNodeDump(
  authorizer: Authorizer,
  dump: readonly NodeInfo[],
): Generator<void, readonly NodeInfo[]> {
  const visible: NodeInfo[] = [];
  for (const info of yield* authorizer.filterCached(dump, canReadNode(authorizer))) {
    // The inner lists bypass the cache of `authorizer.filterCached`, because resizing a cache that holds the lists of
    // 100,000 nodes blocks the event loop for 40 ms.
    const Services = yield* filterSliced(info.Services, canReadService(authorizer));
    const Checks = yield* filterSliced(info.Checks, canReadCheck(authorizer));
    const isUnfiltered = Services.length === info.Services.length && Checks.length === info.Checks.length;
    visible.push(isUnfiltered ? info : { ...info, Services, Checks });
    yield;
  }
  return visible;
}
