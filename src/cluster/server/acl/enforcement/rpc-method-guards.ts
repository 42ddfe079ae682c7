/**
 * Defines one guard per RPC method. A guard declares the permission that the method requires, checks it and filters the
 * response.
 */
import { decodeUserEvent, UserEventError } from '../../../../base/codec/index.ts';
import { type ByteString, filterSliced, runSliced } from '../../../../base/lib/index.ts';
import {
  type ByName,
  type CallName,
  CallError,
  type CallReply,
  type CallRequest,
  type CheckServiceNode,
  type ConfigEntryBody,
  isConfigEntryKind,
  type ListChanges,
  type NodeInfo,
  type PreparedQuery,
  type ServerCallName,
  type TxnOp,
} from '../../../../base/model/index.ts';
import { isUuid, listKeyNames, type StateStore } from '../../../state/index.ts';
import { parseLeafCsr } from '../../ca/csr.ts';
import type { Authorizer, SingleRight } from '../policy/authorizer.ts';
import { type AclResolver, permissionDenied } from '../resolver.ts';
import { deniedCatalogOps, mayDeregister, mayRegister } from './catalog-guards.ts';
import {
  filteredBy,
  isPublic,
  type Permission,
  provenBy,
  requires,
  type WithoutRights,
} from './permission-declaration.ts';
import {
  filterNodeDump,
  queryName,
  type ReadFilter,
  canReadCheck,
  canReadConfigEntry,
  canReadEntry,
  canReadInstance,
  canReadIntention,
  canReadKey,
  canReadGatewayService,
  canReadNode,
  canReadQuery,
  canReadService,
  canReadServiceInfo,
  canReadServiceNode,
  canReadSession,
  canReadTxnResult,
  redactToken,
} from './read-filters.ts';

/** The caller's permissions, and the state that a guard reads to authorize the call. */
export interface Caller {
  readonly authorizer: Authorizer;
  readonly store: StateStore;
  readonly resolver: AclResolver;
  /** The secret of the caller's token. */
  readonly token: string;
}

export interface Guard<M extends CallName> {
  /** Describes the checks below as data, for the route table, the manual and the tests. */
  readonly permission: Permission;
  /** Returns true if the request is public, in which case its token is not validated. */
  readonly isPublic?: (request: CallRequest<M>) => boolean;
  /**
   * Returns whether the call is allowed. If not, it fails with `Permission denied`.
   * @throws CallError to fail with a different message.
   */
  readonly allows?: (caller: Caller, request: CallRequest<M>) => boolean | Promise<boolean>;
  /** Returns a response to send instead of running the handler. */
  readonly substitute?: (caller: Caller, request: CallRequest<M>) => CallReply<M> | undefined;
  /** Rewrites the request before the handler runs. */
  readonly rewrite?: (request: CallRequest<M>) => CallRequest<M>;
  /** Removes the records that the caller may not read from the response. */
  readonly filterResponse?: (
    caller: Caller,
    reply: CallReply<M>,
    request: CallRequest<M>,
  ) => CallReply<M> | Promise<CallReply<M>>;
}

/**
 * A guard that declares rights must check them or filter the response. Only a method that is public or whose handler
 * verifies a credential may do neither.
 */
type Enforced =
  | { readonly permission: WithoutRights }
  | { readonly allows: object }
  | { readonly filterResponse: object };

/** Creates the guard of a method that requires a right which applies to no name. */
function requiresSingle(right: SingleRight) {
  return { permission: requires(right), allows: ({ authorizer }: Caller): boolean => authorizer.maySingle(right) };
}

const aclRead = requiresSingle('acl:read');
const aclWrite = requiresSingle('acl:write');
const operatorRead = requiresSingle('operator:read');
const operatorWrite = requiresSingle('operator:write');

const instances = filteredBy(['node:read', 'service:read']);
const keys = filteredBy('key:read', 'each key; with enable_key_list_policy the prefix also needs key:list');
const queryResults = filteredBy(['node:read', 'service:read'], "each instance, with the query's token if it has one");
const leaderDiscovery = isPublic('Agents and load balancers locate the servers before they have a token.');
const datacenterDiscovery = isPublic('Agents need the datacenters and their distances to route requests.');
const bootstrap = isPublic('It creates the first token, and fails once the ACL system is bootstrapped.');
const tokenSecret = provenBy('the secret of the token that the request is about');

/** Returns the rows that the caller may read. A long list is filtered in time slices. */
const readableRows = <T>({ authorizer, resolver }: Caller, rows: readonly T[], canRead: ReadFilter<T>) =>
  runSliced(resolver.clock, authorizer.filterCached(rows, canRead(authorizer)));

/** Sets `ResultsFilteredByACLs` on a response from which records were removed. */
function flagIf<R extends object>(wasFiltered: boolean, reply: R): R {
  return wasFiltered ? { ...reply, ResultsFilteredByACLs: true } : reply;
}

/** Creates a `filterResponse` function that removes the unreadable rows from the list in `field`. */
function filterList<K extends string, T>(field: K, canRead: ReadFilter<T>) {
  return async <R extends Readonly<Record<K, readonly T[] | null>>>(caller: Caller, reply: R): Promise<R> => {
    const rows: readonly T[] | null = reply[field];
    if (rows === null) return reply;
    const readable = await readableRows(caller, rows, canRead);
    return flagIf(readable.length < rows.length, { ...reply, [field]: readable });
  };
}

const filterInstances = filterList('Nodes', canReadInstance);
const readableChecks = {
  permission: filteredBy(['node:read', 'service:read'], "the check's node and service"),
  filterResponse: filterList('HealthChecks', canReadCheck),
};
const readableSessions = {
  permission: filteredBy('session:read', "the session's node"),
  filterResponse: filterList('Sessions', canReadSession),
};
const readableConfigEntries = {
  permission: filteredBy('service:read', "the entry's name; proxy-defaults is visible to every token"),
  filterResponse: filterList('Entries', canReadConfigEntry),
};

const filterDump = async <R extends { readonly Dump: readonly NodeInfo[] }>(
  { authorizer, resolver }: Caller,
  reply: R,
): Promise<R> => {
  const Dump = await runSliced(resolver.clock, filterNodeDump(authorizer, reply.Dump));
  const wasFiltered = reply.Dump.some((info, at) => info !== Dump[at]);
  return flagIf(wasFiltered, { ...reply, Dump });
};

/**
 * Creates the guard of a list's changes. The handler has already omitted the hidden names, so this filter removes one only
 * if the permissions have changed meanwhile. The index 0 then makes the caller ask for the full list.
 */
function readableChanges(right: 'service:read' | 'node:read') {
  const filterResponse = async ({ authorizer, resolver }: Caller, reply: ListChanges): Promise<ListChanges> => {
    const mayRead = (name: string): boolean => authorizer.may(right, name);
    const Entries = await runSliced(
      resolver.clock,
      filterSliced(reply.Entries, ({ Name }) => mayRead(Name)),
    );
    const Removed = reply.Removed.filter(mayRead);
    const wasFiltered = Entries.length < reply.Entries.length || Removed.length < reply.Removed.length;
    return wasFiltered ? flagIf(true, { ...reply, Entries, Removed, Index: 0 }) : reply;
  };
  return { permission: filteredBy(right), filterResponse };
}

/** Removes the limit from a prepared query request, so that hidden instances do not count towards it. */
const withoutLimit = <R extends object>(request: R): R => ({ ...request, Limit: 0 });

/**
 * Filters the result of a prepared query with the query's own token, or with the caller's if the query has none, and
 * then applies the limit.
 */
async function filterQueryResult(
  { authorizer, resolver }: Caller,
  reply: CallReply<'PreparedQuery.Execute'>,
  token: string,
  limit = 0,
): Promise<CallReply<'PreparedQuery.Execute'>> {
  await resolver.prefetch(token);
  const queryAuthorizer = token === '' ? authorizer : (resolver.resolve(token) ?? authorizer);
  const readable = await runSliced(resolver.clock, filterSliced(reply.Nodes, canReadInstance(queryAuthorizer)));
  const Nodes = limit > 0 ? readable.slice(0, limit) : readable;
  return flagIf(readable.length < reply.Nodes.length, { ...reply, Nodes });
}

/** The type requires a guard for every method, so a missing guard is a compile error. */
export const guards: { readonly [M in CallName]: Guard<M> & Enforced } = {
  'Status.Ping': { permission: isPublic('It tests the connection and returns nothing.') },
  'Status.Leader': { permission: leaderDiscovery },
  'Status.Peers': { permission: leaderDiscovery },
  'Catalog.ListDatacenters': { permission: datacenterDiscovery },
  'Catalog.Register': {
    permission: requires(
      ['node:write', 'service:write'],
      'every node and service that the request creates, changes, replaces or is a proxy for',
    ),
    allows: mayRegister,
  },
  'Catalog.Deregister': {
    permission: requires(['node:write', 'service:write'], 'either the node or the affected service'),
    allows: mayDeregister,
  },
  'Catalog.ListNodes': { permission: filteredBy('node:read'), filterResponse: filterList('Nodes', canReadNode) },
  'Catalog.ListServices': {
    permission: filteredBy('service:read'),
    filterResponse: async ({ authorizer, resolver }, reply) => {
      const canRead = ([name]: readonly [string, unknown]): boolean => authorizer.may('service:read', name);
      const Services = await runSliced(resolver.clock, filterMap(reply.Services, canRead));
      return flagIf(Services.size < reply.Services.size, { ...reply, Services });
    },
  },
  'Catalog.ServiceNodes': {
    permission: instances,
    substitute: ({ authorizer }, request) => {
      if (request.Connect !== true || authorizer.may('service:read', request.ServiceName)) return undefined;
      return { Index: 0, LastContact: 0, KnownLeader: true, ServiceNodes: [] };
    },
    filterResponse: filterList('ServiceNodes', canReadServiceNode),
  },
  'Catalog.NodeServices': {
    permission: instances,
    filterResponse: async ({ authorizer, resolver }, reply) => {
      const { NodeServices } = reply;
      if (NodeServices === null) return reply;
      if (!authorizer.may('node:read', NodeServices.Node.Node)) return flagIf(true, { ...reply, NodeServices: null });
      const canRead = canReadService(authorizer);
      const Services = await runSliced(
        resolver.clock,
        filterMap(NodeServices.Services, ([, service]) => canRead(service)),
      );
      const wasFiltered = Services.size < NodeServices.Services.size;
      return flagIf(wasFiltered, { ...reply, NodeServices: { ...NodeServices, Services } });
    },
  },
  'Catalog.NodeServiceList': {
    permission: instances,
    filterResponse: async (caller, reply) => {
      const { authorizer } = caller;
      const { Node, Services } = reply.NodeServices;
      if (Node === null || Services === null) return reply;
      if (!authorizer.may('node:read', Node.Node)) {
        return flagIf(true, { ...reply, NodeServices: { Node: null, Services: null } });
      }
      const readable = await readableRows(caller, Services, canReadService);
      return flagIf(readable.length < Services.length, { ...reply, NodeServices: { Node, Services: readable } });
    },
  },
  'Health.ChecksInState': readableChecks,
  'Health.NodeChecks': readableChecks,
  'Health.ServiceChecks': readableChecks,
  'Health.ServiceNodes': {
    permission: instances,
    substitute: ({ authorizer }, { Connect, Ingress, ServiceName }) => {
      if ((Connect !== true && Ingress !== true) || authorizer.may('service:read', ServiceName)) return undefined;
      return { Index: 0, LastContact: 0, KnownLeader: true, Nodes: [] };
    },
    filterResponse: filterInstances,
  },
  'KVS.Apply': {
    permission: requires('key:write', 'the key, or every key below the prefix of a recursive delete'),
    allows: ({ authorizer }, { Op, DirEnt }) => mayWriteKey(authorizer, Op, DirEnt.Key),
  },
  'KVS.Get': {
    permission: requires('key:read', 'the key'),
    allows: ({ authorizer }, { Key }) => authorizer.may('key:read', Key),
  },
  'KVS.List': {
    permission: keys,
    allows: (caller, { Key }) => mayListKeys(caller, Key),
    filterResponse: async (caller, reply) => {
      const filtered = await filterList('Entries', canReadEntry)(caller, reply);
      return filtered.Entries?.length === 0 ? { ...filtered, Entries: null } : filtered;
    },
  },
  'KVS.ListKeys': {
    permission: keys,
    allows: (caller, { Prefix }) => mayListKeys(caller, Prefix),
    // The separator is removed from the request so that the handler returns full keys, which the ACL rules apply to.
    // `filterResponse` truncates the keys at the separator after filtering.
    rewrite: (request) => ({ ...request, Seperator: '' }),
    filterResponse: async (caller, reply, { Prefix, Seperator }) => {
      const all = reply.Keys ?? [];
      const readable = await readableRows(caller, all, canReadKey);
      const Keys = Seperator
        ? await runSliced(caller.resolver.clock, listKeyNames(readable, Prefix, Seperator))
        : readable;
      return flagIf(readable.length < all.length, { ...reply, Keys });
    },
  },
  'Session.Apply': {
    permission: requires('session:write', "the session's node"),
    allows: (caller, { Op, Session }) => {
      const { authorizer, store } = caller;
      if (Op === 'create') return mayWriteOnNode(caller, 'session:write', Session.Node ?? '');
      const found = Session.ID ? store.session(Session.ID).result : null;
      // No permission is required for a session that does not exist.
      return found === null || authorizer.may('session:write', found[0].Node);
    },
  },
  'Session.Get': readableSessions,
  'Session.List': readableSessions,
  'Session.NodeSessions': readableSessions,
  'Session.Renew': {
    permission: requires('session:write', "the session's node"),
    allows: ({ authorizer, store }, request) => {
      const id = request.SessionID || request.Session || '';
      const found = id === '' ? null : store.session(id).result;
      return found === null || authorizer.may('session:write', found[0].Node);
    },
  },
  'Txn.Apply': {
    permission: requires(
      ['key:write', 'node:write', 'service:write', 'session:write'],
      'the objects of each write operation; the results of reads are filtered',
    ),
    substitute: (caller, { Ops }) => {
      const Errors = txnErrors(caller, Ops ?? []);
      return Errors.length === 0 ? undefined : { Results: null, Errors };
    },
    filterResponse: filterTxnResults,
  },
  'Txn.Read': {
    permission: filteredBy(['key:read', 'node:read', 'service:read'], 'the objects of each operation'),
    substitute: (caller, { Ops }) => {
      const Errors = txnErrors(caller, Ops ?? []);
      return Errors.length === 0 ? undefined : { Results: null, Errors, Index: 0, LastContact: 0, KnownLeader: true };
    },
    filterResponse: (caller, reply) => {
      const filtered = filterTxnResults(caller, reply);
      return flagIf(filtered.Results?.length !== reply.Results?.length, filtered);
    },
  },
  'Coordinate.Update': {
    permission: requires('node:write', 'the node'),
    allows: (caller, { Node }) => mayWriteOnNode(caller, 'node:write', Node),
  },
  'Coordinate.ListDatacenters': { permission: datacenterDiscovery },
  'Coordinate.ListNodes': {
    permission: filteredBy('node:read'),
    filterResponse: filterList('Coordinates', canReadNode),
  },
  'Coordinate.Node': {
    permission: requires('node:read', 'the node'),
    allows: ({ authorizer }, { Node }) => authorizer.may('node:read', Node),
    // The lookup ignores case, so the stored node name can differ from the requested one.
    filterResponse: filterList('Coordinates', canReadNode),
  },
  'PreparedQuery.Apply': {
    permission: requires('query:write', 'the old and the new name; a query without a name needs no permission'),
    allows: ({ authorizer, store }, { Op, Query }) => {
      const mayWrite = (query: PreparedQuery): boolean => {
        const name = queryName(query);
        return name === null || authorizer.may('query:write', name);
      };
      const before = Op === 'create' || !isUuid(Query.ID) ? undefined : store.queries.get(Query.ID).result;
      return (Op === 'delete' || mayWrite(Query)) && (before === undefined || mayWrite(before));
    },
  },
  'PreparedQuery.Get': {
    permission: requires('query:read', "the query's name; the ID is enough for a query without a name"),
    filterResponse: ({ authorizer }, reply) => {
      const Queries = reply.Queries.filter((query) => queryName(query) === null || canReadQuery(authorizer)(query));
      if (Queries.length === 0) throw permissionDenied();
      return { ...reply, Queries: Queries.map((query) => redactToken(authorizer, query)) };
    },
  },
  'PreparedQuery.List': {
    permission: filteredBy('query:read'),
    filterResponse: async (caller, reply) => {
      const { authorizer } = caller;
      const readableItems = await readableRows(caller, reply.Queries, canReadQuery);
      const redacted = readableItems.map((query) => redactToken(authorizer, query));
      const Queries = redacted.every((query, i) => query === readableItems[i]) ? readableItems : redacted;
      // A hidden unnamed query does not set `ResultsFilteredByACLs`, because no `query` rule could make it visible.
      const canRead = canReadQuery(authorizer);
      const wasFiltered = reply.Queries.some((query) => queryName(query) !== null && !canRead(query));
      return flagIf(wasFiltered, { ...reply, Queries });
    },
  },
  'PreparedQuery.Explain': {
    permission: requires('query:read', "the query's name"),
    filterResponse: ({ authorizer }, reply) => {
      if (!canReadQuery(authorizer)(reply.Query)) throw permissionDenied();
      return { ...reply, Query: redactToken(authorizer, reply.Query) };
    },
  },
  'PreparedQuery.Execute': {
    permission: queryResults,
    rewrite: withoutLimit,
    filterResponse: (caller, reply, { QueryIDOrName, Agent, Limit }) => {
      const query = caller.store.queries.resolve(QueryIDOrName, Agent.Segment ?? '');
      return filterQueryResult(caller, reply, query?.Token ?? '', Limit);
    },
  },
  'PreparedQuery.ExecuteRemote': {
    permission: queryResults,
    rewrite: withoutLimit,
    filterResponse: (caller, reply, { Query, Limit }) => filterQueryResult(caller, reply, Query.Token, Limit),
  },
  'Intention.Apply': {
    permission: requires('intention:write', 'the old and the new destination'),
    allows: ({ authorizer, store }, { Op, Intention }) => {
      const before =
        Op === 'create' || !isUuid(Intention.ID ?? '') ? undefined : store.intentions.get(Intention.ID!).result;
      return (
        (Op === 'delete' || authorizer.may('intention:write', Intention.DestinationName ?? '')) &&
        (before === undefined || authorizer.may('intention:write', before.DestinationName))
      );
    },
  },
  'Intention.Get': {
    permission: requires('intention:read', 'the source or the destination'),
    filterResponse: ({ authorizer }, reply) => {
      const Intentions = reply.Intentions.filter(canReadIntention(authorizer));
      if (reply.Intentions.length > 0 && Intentions.length === 0) throw permissionDenied();
      return { ...reply, Intentions };
    },
  },
  'Intention.List': {
    permission: filteredBy('intention:read', 'the source or the destination'),
    filterResponse: filterList('Intentions', canReadIntention),
  },
  'Intention.Match': {
    permission: requires('intention:read', 'each name'),
    allows: ({ authorizer }, { Match }) =>
      (Match?.Entries ?? []).every(({ Name }) => authorizer.may('intention:read', Name)),
  },
  'Intention.Check': {
    permission: requires('service:read', 'the destination'),
    allows: ({ authorizer }, { Check }) => !Check || authorizer.may('service:read', Check.DestinationName),
  },
  'ConfigEntry.Apply': {
    permission: requires(
      ['service:write', 'operator:write'],
      "service:write on the entry's name and service:read on the services that it routes to; operator:write instead for proxy-defaults and gateways",
    ),
    allows: (caller, { Entry }) =>
      mayWriteConfigEntry(caller, Entry) &&
      targetServices(Entry).every((name) => !name || caller.authorizer.may('service:read', name)),
  },
  'ConfigEntry.Delete': {
    permission: requires(
      ['service:write', 'operator:write'],
      "service:write on the entry's name; operator:write instead for proxy-defaults and gateways",
    ),
    allows: (caller, { Entry }) => mayWriteConfigEntry(caller, Entry),
  },
  'ConfigEntry.Get': {
    permission: requires('service:read', "the entry's name; proxy-defaults is visible to every token"),
    allows: (caller, { Kind, Name = '' }) =>
      Kind === 'proxy-defaults' || !isConfigEntryKind(Kind) || mayAccessConfigEntry(caller, 'service:read', Kind, Name),
  },
  'ConfigEntry.List': readableConfigEntries,
  'ConfigEntry.ListAll': readableConfigEntries,
  'ConfigEntry.ResolveServiceConfig': {
    permission: requires('service:read', 'the service'),
    allows: ({ authorizer }, { Name }) => authorizer.may('service:read', Name),
  },
  'FederationState.Apply': operatorWrite,
  'FederationState.Get': operatorRead,
  'FederationState.List': operatorRead,
  'FederationState.ListMeshGateways': {
    permission: instances,
    filterResponse: async (caller, reply) => {
      const readable = new Map<string, readonly CheckServiceNode[]>();
      let wasFiltered = false;
      for (const [datacenter, all] of Object.entries(reply.DatacenterNodes)) {
        const nodes = await readableRows(caller, all, canReadInstance);
        if (nodes.length > 0) readable.set(datacenter, nodes);
        wasFiltered ||= nodes.length < all.length;
      }
      return flagIf(wasFiltered, { ...reply, DatacenterNodes: Object.fromEntries(readable) });
    },
  },
  'Internal.KeyringOperation': {
    permission: requires(['keyring:read', 'keyring:write'], 'keyring:read is enough to list keys'),
    allows: ({ authorizer }, { Operation }) => {
      if (Operation !== 'list' && !authorizer.maySingle('keyring:write')) {
        throw new CallError('Modifying keyring denied due to ACLs');
      }
      if (!authorizer.maySingle('keyring:read')) throw new CallError('Reading keyring denied by ACLs');
      return true;
    },
  },
  'Catalog.GatewayServices': {
    permission: requires('service:read', 'the gateway; linked services are filtered'),
    allows: ({ authorizer }, { ServiceName }) => authorizer.may('service:read', ServiceName),
    filterResponse: filterList('Services', canReadGatewayService),
  },
  'Internal.ServiceDump': { permission: instances, filterResponse: filterInstances },
  // A summary aggregates all instances and nodes, so it cannot be filtered. A caller that may not read all of them is
  // denied and must request the individual records instead.
  'Internal.Summary': {
    permission: requires(['node:read', 'service:read'], 'all names'),
    allows: ({ authorizer }) => authorizer.mayAll('service:read') && authorizer.mayAll('node:read'),
  },
  'Internal.ServiceChanges': readableChanges('service:read'),
  'Internal.MemberChanges': readableChanges('node:read'),
  'Internal.ReportHost': {
    permission: requires('node:write', 'the node'),
    allows: (caller, { Node }) => mayWriteOnNode(caller, 'node:write', Node),
  },
  'Internal.HostReports': {
    permission: filteredBy(
      ['agent:read', 'service:read'],
      "each host; the details of a service's checks and the time of its last change need service:read",
    ),
    filterResponse: ({ authorizer }, reply) => {
      const Reports = reply.Reports.filter(({ Node }) => authorizer.may('agent:read', Node)).map((each) => {
        const changes = each.Report.changes.filter(({ service }) => authorizer.may('service:read', service));
        const checks = each.Report.checks?.filter(({ service }) =>
          service === '' ? authorizer.may('node:read', each.Node) : authorizer.may('service:read', service),
        );
        return { ...each, Report: { ...each.Report, changes, ...(checks && { checks }) } };
      });
      const { Unchanged: allUnchanged = [] } = reply;
      const Unchanged = allUnchanged.filter(({ Node }) => authorizer.may('agent:read', Node));
      const isFiltered = Reports.length < reply.Reports.length || Unchanged.length < allUnchanged.length;
      return flagIf(isFiltered, { ...reply, Reports, ...(reply.Unchanged && { Unchanged }) });
    },
  },
  'Internal.Copies': {
    permission: isPublic('It reports the progress of replication and contains no replicated data.'),
  },
  'Internal.GatewayServiceDump': {
    permission: requires('service:read', 'the gateway; linked services are filtered'),
    allows: ({ authorizer }, { ServiceName }) => authorizer.may('service:read', ServiceName),
    filterResponse: filterList('Dump', canReadServiceInfo),
  },
  'Operator.RaftGetConfiguration': operatorRead,
  'Operator.RaftRemovePeerByAddress': operatorWrite,
  'Operator.RaftRemovePeerByID': operatorWrite,
  'Operator.TransferLeader': operatorWrite,
  'Operator.AutopilotGetConfiguration': operatorRead,
  'Operator.AutopilotSetConfiguration': operatorWrite,
  'Operator.ServerHealth': operatorRead,
  'ConnectCA.Roots': {
    permission: isPublic('Root certificates are public, and every peer needs them to verify others.'),
  },
  'ConnectCA.ConfigurationGet': operatorWrite,
  'ConnectCA.ConfigurationSet': operatorWrite,
  'ConnectCA.Sign': {
    permission: requires(['service:write', 'node:write'], 'the service or the agent that the certificate is for'),
    allows: async ({ authorizer }, { CSR }) => {
      // The CSR is not parsed for a caller who cannot get any certificate.
      if (!authorizer.mayAny('service:write') && !authorizer.mayAny('node:write')) return false;
      const { id } = await parseLeafCsr(CSR);
      return id.kind === 'service'
        ? authorizer.may('service:write', id.service)
        : authorizer.may('node:write', id.agent);
    },
  },
  'DiscoveryChain.Get': {
    permission: requires('service:read', 'the service'),
    allows: ({ authorizer }, { Name }) => authorizer.may('service:read', Name),
  },
  'Internal.NodeInfo': { permission: instances, filterResponse: filterDump },
  'Internal.NodeDump': { permission: instances, filterResponse: filterDump },
  'Internal.EventFire': {
    permission: requires('event:write', "the event's name"),
    allows: ({ authorizer }, { Name, Payload }) =>
      [Name, eventNameIn(Payload) ?? Name].every((name) => authorizer.may('event:write', name)),
  },
  'ACL.BootstrapTokens': { permission: bootstrap },
  'ACL.BootstrapWithSecret': { permission: bootstrap },
  'ACL.TokenRead': {
    permission: requires(
      'acl:read',
      'a read by accessor; secrets need acl:write; a read by secret needs no permission',
    ),
    // A caller that has a token's secret may read that token without any other permission.
    isPublic: ({ TokenIDType }) => TokenIDType === 'secret',
    allows: aclRead.allows,
    filterResponse: ({ authorizer }, reply) =>
      reply.Token === null || authorizer.maySingle('acl:write')
        ? reply
        : { ...reply, Token: { ...reply.Token, SecretID: '<hidden>' }, Redacted: true },
  },
  'ACL.TokenClone': aclWrite,
  'ACL.TokenSet': aclWrite,
  'ACL.TokenDelete': aclWrite,
  'ACL.TokenList': aclRead,
  'ACL.PolicyRead': aclRead,
  'ACL.PolicySet': aclWrite,
  'ACL.PolicyDelete': aclWrite,
  'ACL.PolicyList': aclRead,
  'ACL.RoleRead': aclRead,
  'ACL.RoleSet': aclWrite,
  'ACL.RoleDelete': aclWrite,
  'ACL.RoleList': aclRead,
  'ACL.BindingRuleRead': aclRead,
  'ACL.BindingRuleSet': aclWrite,
  'ACL.BindingRuleDelete': aclWrite,
  'ACL.BindingRuleList': aclRead,
  'ACL.AuthMethodRead': aclRead,
  'ACL.AuthMethodSet': aclWrite,
  'ACL.AuthMethodDelete': aclWrite,
  'ACL.AuthMethodList': aclRead,
  'ACL.Login': { permission: provenBy('a bearer token that the auth method accepts') },
  'ACL.Logout': { permission: tokenSecret },
  'ACL.Authorize': { permission: isPublic("It reports only what the caller's own token may do.") },
  'ACL.ReplicationStatus': {
    permission: isPublic('It reports the progress of replication and contains no replicated data.'),
  },
  'ACL.Apply': aclWrite,
  'ACL.Get': { permission: tokenSecret },
  'ACL.List': aclWrite,
};

/** The snapshot operations, which use their own connection protocol and therefore have no RPC method names. */
type SnapshotOperation = 'Snapshot.Save' | 'Snapshot.Restore';

/** The permission of every operation. Those without a guard are listed here, and their handlers check the token. */
export const callPermissions: { readonly [M in CallName | ServerCallName | SnapshotOperation]: Permission } = {
  ...(Object.fromEntries(Object.entries(guards).map(([name, { permission }]) => [name, permission])) as Record<
    CallName,
    Permission
  >),
  'Status.RaftStats': isPublic("Consul's autopilot requests the term and last index of each server without a token."),
  'Catalog.ServiceList': filteredBy('service:read'),
  'ConnectCA.SignIntermediate': operatorWrite.permission,
  'ACL.Bootstrap': bootstrap,
  'ACL.TokenBatchRead': requires('acl:read', 'secrets need acl:write'),
  'ACL.PolicyBatchRead': aclRead.permission,
  'ACL.PolicyResolve': tokenSecret,
  'ACL.RoleBatchRead': aclRead.permission,
  'ACL.RoleResolve': tokenSecret,
  'ACL.GetPolicy': isPublic('It always fails, because policies from before Consul 1.4 are not supported.'),
  'AutoEncrypt.Sign': requires('node:write', 'the agent that the certificate is for'),
  'AutoConfig.InitialConfiguration': isPublic('It always fails, because auto_config is not supported.'),
  'Snapshot.Save': aclWrite.permission,
  'Snapshot.Restore': aclWrite.permission,
};

function mayWriteKey(authorizer: Authorizer, op: string, key: ByteString): boolean {
  return op === 'delete-tree' ? authorizer.mayWriteKeysUnder(key) : authorizer.may('key:write', key);
}

/**
 * Returns the event name in an encoded event, or undefined if the payload is malformed. ACLs must check this name,
 * because agents deliver the event under it. An RPC client can put a different name in the request.
 */
function eventNameIn(payload: Uint8Array): string | undefined {
  try {
    return decodeUserEvent(payload).Name;
  } catch (error) {
    if (!(error instanceof UserEventError)) throw error;
    return undefined;
  }
}

function mayListKeys({ authorizer, resolver }: Caller, prefix: ByteString): boolean {
  return !resolver.settings.keyListPolicy || authorizer.may('key:list', prefix);
}

/** Returns the map entries that satisfy the predicate, in their original order. */
function* filterMap<T>(all: ByName<T>, canRead: (entry: readonly [string, T]) => boolean): Generator<void, ByName<T>> {
  const readable = new Map<string, T>();
  for (const entry of all) {
    if (canRead(entry)) readable.set(...entry);
    yield;
  }
  return readable;
}

function mayWriteConfigEntry(caller: Caller, entry: ConfigEntryBody): boolean {
  switch (entry.Kind) {
    case 'proxy-defaults':
    case 'ingress-gateway':
    case 'terminating-gateway':
      return caller.authorizer.maySingle('operator:write');
    default:
      return mayAccessConfigEntry(caller, 'service:write', entry.Kind, entry.Name);
  }
}

/**
 * Returns the services to which an entry sends requests. An empty name means the entry's own service. The caller must
 * be able to read them, because the entry's discovery chain includes their config entries.
 */
function targetServices(entry: ConfigEntryBody): readonly (string | undefined)[] {
  switch (entry.Kind) {
    case 'service-router':
      return (entry.Routes ?? []).map(({ Destination }) => Destination?.Service);
    case 'service-splitter':
      return (entry.Splits ?? []).map(({ Service }) => Service);
    case 'service-resolver':
      return [entry.Redirect?.Service, ...Object.values(entry.Failover ?? {}).map(({ Service }) => Service)];
    default:
      return [];
  }
}

/** Requires the right on both the requested entry name and the stored one, because they can differ in case. */
function mayAccessConfigEntry(
  { authorizer, store }: Caller,
  right: 'service:read' | 'service:write',
  kind: string,
  name: string,
): boolean {
  const storedName = store.configEntries.get(kind, name).result?.Name ?? name;
  return authorizer.may(right, name) && authorizer.may(right, storedName);
}

function txnErrors(
  caller: Caller,
  ops: readonly TxnOp[],
): readonly { readonly OpIndex: number; readonly What: string }[] {
  const denied = deniedCatalogOps(caller, ops);
  return ops.flatMap((op, OpIndex) =>
    denied.has(OpIndex) || !mayTxnOp(caller, op) ? [{ OpIndex, What: permissionDenied().message }] : [],
  );
}

/**
 * Authorizes the key, session and intention operations of a transaction. `get` and `get-tree` are always allowed,
 * because their results are filtered afterwards.
 */
function mayTxnOp({ authorizer, store }: Caller, op: TxnOp): boolean {
  if (op.KV) {
    const { Verb, DirEnt } = op.KV;
    if (Verb === 'get' || Verb === 'get-tree') return true;
    if (Verb === 'check-session' || Verb === 'check-index') return authorizer.may('key:read', DirEnt.Key);
    return mayWriteKey(authorizer, Verb, DirEnt.Key);
  }
  if (op.Node ?? op.Service ?? op.Check) return true;
  if (op.Session) {
    const found = op.Session.Session.ID ? store.session(op.Session.Session.ID).result : null;
    return authorizer.may('session:write', found?.[0].Node ?? op.Session.Session.Node ?? '');
  }
  // An intention operation requires write access to all intentions. A transaction skips the validation of the intention
  // endpoint, so even a create could replace any intention by reusing its ID.
  return !op.Intention || authorizer.may('intention:write', '*');
}

/** Requires the right on both the requested node name and the stored one, because they can differ in case. */
function mayWriteOnNode({ authorizer, store }: Caller, right: 'node:write' | 'session:write', node: string): boolean {
  return [node, store.node(node)?.Node ?? node].every((name) => authorizer.may(right, name));
}

function filterTxnResults<R extends CallReply<'Txn.Apply'>>({ authorizer }: Caller, reply: R): R {
  if (reply.Results === null) return reply;
  return { ...reply, Results: reply.Results.filter(canReadTxnResult(authorizer)) };
}
