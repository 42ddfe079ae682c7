/**
 * Declares, for every RPC, which servers handle it and the wire shapes (msgpack encoders and decoders) of its request
 * and reply. The tables are exhaustive, so omitting an RPC is a compile error.
 */
import { empty, nil, opt, optOmitEmpty, record, type Shape, shapes } from '../../codec/index.ts';
import type { ByName, CallName, CallReply, CallRequest, Calls } from '../calls.ts';
import type { ReplicationState } from '../replication-status.ts';
import type { DCSpecificRequest, QueryOptions } from '../query-options.ts';
import type { AutoEncryptReply, CARoots, ServerCallName, ServerCalls } from '../internal-calls.ts';
import type { EventFireRequest } from '../user-event.ts';
import * as acl from './acl.ts';
import * as catalog from './catalog.ts';
import { serviceInstances } from './service-instances.ts';
import { listChanges, listChangesRequest } from './catalog-lists.ts';
import * as configEntry from './config-entry.ts';
import * as connect from './connect.ts';
import * as gateway from './gateway-and-federation.ts';
import * as hosts from './host-report.ts';
import * as kv from './kv-session-coordinate.ts';
import * as operator from './operator.ts';
import * as parts from './common-fields.ts';
import * as query from './prepared-query.ts';
import * as txn from './txn.ts';

const { bool, bytes, byteString, fullList, fullMap, index, list, nullable, str } = shapes;
const { dcRequest, dcSpecific, nodeSpecific, queryOptions, replyList, rows, serviceSpecific, writeRequest } = parts;
const { readOf, replyOf, writeOf } = acl;

export interface CallShape<Request, Reply> {
  /**
   * - `any`: any server handles it from local state, without forwarding.
   * - `read`: the leader handles it, or any server if a stale read is allowed.
   * - `leader`: it changes no replicated state, but only the leader has the data.
   * - `write`: the leader handles it.
   */
  readonly kind: 'any' | 'read' | 'leader' | 'write';
  readonly request: Shape<Request>;
  readonly reply: Shape<Reply>;
}

const sessions = replyOf('Sessions', list(kv.session));
const entries = replyOf('Entries', list(kv.dirEntry));
const checks = replyOf('HealthChecks', rows(catalog.healthCheck));
const instances = replyOf('Nodes', serviceInstances);
const dump = replyOf('Dump', rows(catalog.nodeInfo));
const coordinates = replyOf('Coordinates', rows(kv.nodeCoordinate));
const intentions = replyOf('Intentions', fullList(connect.intention));
const queries = replyOf('Queries', rows(query.preparedQuery));
const caRoots = record<CARoots>(
  { ActiveRootID: str, TrustDomain: str, Roots: rows(connect.caRoot), ...parts.queryMetaFields },
  parts.metaOnWire,
);
const legacyAcls = replyOf('ACLs', rows(acl.legacyAcl));
const policies = replyOf('Policies', rows(acl.aclPolicy));
const roles = replyOf('Roles', fullList(acl.aclRole));
const eventFire = record<EventFireRequest>({
  Datacenter: str,
  Name: str,
  Payload: connect.nonNullBytes,
  ...parts.queryOptionsFields,
});
type NodeServices = NonNullable<Calls['Catalog.NodeServices']['reply']['NodeServices']>;
type NodeServiceList = Calls['Catalog.NodeServiceList']['reply']['NodeServices'];
type TokenReply = CallReply<'ACL.TokenRead'>;

/** The request shape of RPCs that take no arguments. */
const noArguments: Shape<QueryOptions> = {
  write: (writer) => writer.mapHeader(0),
  read: (reader) => {
    reader.skip();
    return {};
  },
  zero: {},
};

const bootstrapRequest = record<CallRequest<'ACL.BootstrapTokens'> & DCSpecificRequest>({
  ...parts.dcSpecificFields,
  BootstrapSecret: optOmitEmpty(str),
});

const replicationStatusReply = record<CallReply<'Internal.Copies'>>({
  Primary: str,
  Copies: rows(record<ReplicationState>({ What: str, LastSuccess: str, Error: str })),
});

/**
 * Consul sends a complete CA Raft command as this request. Only the configuration is used, and the other fields are
 * ignored.
 */
const configurationSet = record<CallRequest<'ConnectCA.ConfigurationSet'>>(
  { Datacenter: str, Config: connect.caConfigurationWithoutClusterId, Token: parts.writeFields.Token },
  { Op: str, Index: index, Roots: list(connect.caRoot), ProviderState: nullable(connect.caProviderState) },
);

/**
 * Returns the shape of a map that is sorted by name. Consul writes map entries in any order, so the reader sorts them.
 */
function byName<T>(item: Shape<T>): Shape<ByName<T>> {
  const read = fullMap(item);
  return {
    write(writer, values) {
      writer.mapHeader(values.size);
      for (const [name, value] of values) {
        writer.str(name);
        item.write(writer, value);
      }
    },
    read: (reader) => new Map(Object.entries(read.read(reader)).sort(([a], [b]) => (a < b ? -1 : 1))),
    zero: new Map(),
  };
}

const serviceNames = record<CallReply<'Catalog.ListServices'>>(
  { Services: byName(fullList(str)), ...parts.queryMetaFields, FilterApplied: optOmitEmpty(bool) },
  parts.metaOnWire,
);

/** The RPCs that the HTTP and DNS APIs use. */
export const callShapes: { readonly [M in CallName]: CallShape<CallRequest<M>, CallReply<M>> } = {
  'Status.Ping': { kind: 'any', request: noArguments, reply: empty },
  'Status.Leader': { kind: 'any', request: dcSpecific, reply: str },
  'Status.Peers': { kind: 'any', request: dcSpecific, reply: replyList(str) },
  'Catalog.Register': { kind: 'write', request: catalog.registerRequest, reply: empty },
  'Catalog.Deregister': { kind: 'write', request: catalog.deregisterRequest, reply: empty },
  'Catalog.ListDatacenters': { kind: 'any', request: queryOptions, reply: replyList(str) },
  'Catalog.ListNodes': { kind: 'read', request: dcSpecific, reply: replyOf('Nodes', rows(catalog.node)) },
  'Catalog.ListServices': { kind: 'read', request: dcSpecific, reply: serviceNames },
  'Catalog.ServiceNodes': {
    kind: 'read',
    request: serviceSpecific,
    reply: replyOf('ServiceNodes', rows(catalog.serviceNode)),
  },
  'Catalog.NodeServices': {
    kind: 'read',
    request: nodeSpecific,
    reply: replyOf(
      'NodeServices',
      nullable(record<NodeServices>({ Node: catalog.node, Services: byName(catalog.nodeService) })),
    ),
  },
  'Catalog.NodeServiceList': {
    kind: 'read',
    request: nodeSpecific,
    reply: replyOf(
      'NodeServices',
      record<NodeServiceList>({ Node: nullable(catalog.node), Services: list(catalog.nodeService) }),
    ),
  },
  'Catalog.GatewayServices': {
    kind: 'read',
    request: serviceSpecific,
    reply: replyOf('Services', rows(gateway.gatewayService)),
  },
  'Health.ChecksInState': { kind: 'read', request: parts.checksInState, reply: checks },
  'Health.NodeChecks': { kind: 'read', request: nodeSpecific, reply: checks },
  'Health.ServiceChecks': { kind: 'read', request: serviceSpecific, reply: checks },
  'Health.ServiceNodes': { kind: 'read', request: serviceSpecific, reply: instances },
  'KVS.Apply': { kind: 'write', request: kv.kvsRequest, reply: bool },
  'KVS.Get': { kind: 'read', request: kv.keyRequest, reply: entries },
  'KVS.List': { kind: 'read', request: kv.keyRequest, reply: entries },
  'KVS.ListKeys': { kind: 'read', request: kv.keyListRequest, reply: replyOf('Keys', list(byteString)) },
  'Session.Apply': { kind: 'write', request: kv.sessionRequest, reply: str },
  'Session.Get': { kind: 'read', request: kv.sessionSpecific, reply: sessions },
  'Session.List': { kind: 'read', request: kv.sessionSpecific, reply: sessions },
  'Session.NodeSessions': { kind: 'read', request: nodeSpecific, reply: sessions },
  'Session.Renew': { kind: 'leader', request: kv.sessionSpecific, reply: sessions },
  'Coordinate.Update': { kind: 'write', request: kv.coordinateUpdate, reply: empty },
  'Coordinate.ListDatacenters': { kind: 'any', request: noArguments, reply: replyList(kv.datacenterMap) },
  'Coordinate.ListNodes': { kind: 'read', request: dcSpecific, reply: coordinates },
  'Coordinate.Node': { kind: 'read', request: nodeSpecific, reply: coordinates },
  'Txn.Apply': { kind: 'write', request: txn.txnRequest, reply: txn.txnResponse },
  'Txn.Read': { kind: 'read', request: txn.txnReadRequest, reply: txn.txnReadResponse },
  'Internal.NodeInfo': { kind: 'read', request: nodeSpecific, reply: dump },
  'Internal.NodeDump': { kind: 'read', request: dcSpecific, reply: dump },
  'Internal.ServiceDump': { kind: 'read', request: gateway.serviceDumpRequest, reply: instances },
  'Internal.GatewayServiceDump': {
    kind: 'read',
    request: serviceSpecific,
    reply: replyOf('Dump', rows(gateway.serviceInfo)),
  },
  'Internal.Summary': { kind: 'read', request: dcSpecific, reply: gateway.summary },
  'Internal.ServiceChanges': { kind: 'read', request: listChangesRequest, reply: listChanges },
  'Internal.MemberChanges': { kind: 'read', request: listChangesRequest, reply: listChanges },
  'Internal.ReportHost': { kind: 'leader', request: hosts.reportHostRequest, reply: empty },
  'Internal.HostReports': { kind: 'leader', request: hosts.hostReportsRequest, reply: hosts.hostReportsReply },
  'Internal.Copies': { kind: 'leader', request: dcRequest, reply: replicationStatusReply },
  'Internal.EventFire': { kind: 'read', request: eventFire, reply: parts.queryMeta },
  'PreparedQuery.Apply': { kind: 'write', request: query.preparedQueryRequest, reply: str },
  'PreparedQuery.Get': { kind: 'read', request: query.preparedQuerySpecific, reply: queries },
  'PreparedQuery.List': { kind: 'read', request: dcSpecific, reply: queries },
  'PreparedQuery.Explain': {
    kind: 'read',
    request: query.executeRequest,
    reply: replyOf('Query', query.preparedQuery),
  },
  'PreparedQuery.Execute': { kind: 'read', request: query.executeRequest, reply: query.executeReply },
  'PreparedQuery.ExecuteRemote': { kind: 'read', request: query.executeRemoteRequest, reply: query.executeReply },
  'Operator.RaftGetConfiguration': { kind: 'read', request: dcSpecific, reply: operator.raftConfiguration },
  'Operator.RaftRemovePeerByAddress': { kind: 'write', request: operator.removePeer, reply: empty },
  'Operator.RaftRemovePeerByID': { kind: 'write', request: operator.removePeer, reply: empty },
  'Operator.TransferLeader': {
    kind: 'write',
    request: operator.transferLeader,
    reply: record<CallReply<'Operator.TransferLeader'>>({ Success: bool }),
  },
  'Operator.AutopilotGetConfiguration': { kind: 'read', request: dcSpecific, reply: operator.autopilotConfig },
  'Operator.AutopilotSetConfiguration': { kind: 'write', request: operator.autopilotSetConfig, reply: bool },
  'Operator.ServerHealth': { kind: 'leader', request: dcSpecific, reply: operator.operatorHealth },
  'ConnectCA.Roots': { kind: 'read', request: dcSpecific, reply: caRoots },
  'ConnectCA.ConfigurationGet': { kind: 'read', request: dcSpecific, reply: connect.caConfiguration },
  'ConnectCA.ConfigurationSet': { kind: 'write', request: configurationSet, reply: nil },
  'ConnectCA.Sign': { kind: 'write', request: connect.signRequest, reply: connect.issuedCert },
  'Intention.Apply': { kind: 'write', request: connect.intentionRequest, reply: str },
  'Intention.Get': { kind: 'read', request: connect.intentionQuery, reply: intentions },
  'Intention.List': { kind: 'read', request: dcSpecific, reply: intentions },
  'Intention.Match': {
    kind: 'read',
    request: connect.intentionQuery,
    reply: replyOf('Matches', rows(list(connect.intention))),
  },
  'Intention.Check': {
    kind: 'read',
    request: connect.intentionQuery,
    reply: record<CallReply<'Intention.Check'>>({ Allowed: bool }),
  },
  'DiscoveryChain.Get': {
    kind: 'read',
    request: connect.chainRequest,
    reply: replyOf('Chain', connect.discoveryChain),
  },
  'ConfigEntry.Apply': { kind: 'write', request: configEntry.configEntryRequest, reply: bool },
  'ConfigEntry.Delete': { kind: 'write', request: configEntry.configEntryRequest, reply: empty },
  'ConfigEntry.Get': { kind: 'read', request: configEntry.configEntryQuery, reply: configEntry.configEntryResponse },
  'ConfigEntry.List': { kind: 'read', request: configEntry.configEntryQuery, reply: configEntry.indexedConfigEntries },
  'ACL.BootstrapTokens': { kind: 'write', request: bootstrapRequest, reply: acl.aclToken },
  'ACL.BootstrapWithSecret': { kind: 'write', request: bootstrapRequest, reply: acl.aclToken },
  'ACL.TokenRead': {
    kind: 'read',
    request: acl.tokenGetRequest,
    reply: record<TokenReply>(
      {
        Token: nullable(acl.aclToken),
        Redacted: bool,
        SourceDatacenter: opt(str),
        ...parts.queryMetaFields,
      },
      parts.metaOnWire,
    ),
  },
  'ACL.TokenClone': { kind: 'write', request: acl.tokenSetRequest, reply: acl.aclToken },
  'ACL.TokenSet': { kind: 'write', request: acl.tokenSetRequest, reply: acl.aclToken },
  'ACL.TokenDelete': { kind: 'write', request: writeOf('TokenID', str), reply: str },
  'ACL.TokenList': {
    kind: 'read',
    request: acl.tokenListRequest,
    reply: replyOf('Tokens', fullList(acl.aclTokenStub)),
  },
  'ACL.PolicyRead': { kind: 'read', request: acl.policyGetRequest, reply: replyOf('Policy', nullable(acl.aclPolicy)) },
  'ACL.PolicySet': { kind: 'write', request: writeOf('Policy', acl.aclPolicy), reply: acl.aclPolicy },
  'ACL.PolicyDelete': { kind: 'write', request: writeOf('PolicyID', str), reply: str },
  'ACL.PolicyList': { kind: 'read', request: dcRequest, reply: replyOf('Policies', fullList(acl.aclPolicyStub)) },
  'ACL.RoleRead': { kind: 'read', request: acl.roleGetRequest, reply: replyOf('Role', nullable(acl.aclRole)) },
  'ACL.RoleSet': { kind: 'write', request: writeOf('Role', acl.aclRole), reply: acl.aclRole },
  'ACL.RoleDelete': { kind: 'write', request: writeOf('RoleID', str), reply: str },
  'ACL.RoleList': { kind: 'read', request: readOf('Policy', str), reply: roles },
  'ACL.BindingRuleRead': {
    kind: 'read',
    request: readOf('BindingRuleID', str),
    reply: replyOf('BindingRule', nullable(acl.aclBindingRule)),
  },
  'ACL.BindingRuleSet': {
    kind: 'write',
    request: writeOf('BindingRule', acl.aclBindingRule),
    reply: acl.aclBindingRule,
  },
  'ACL.BindingRuleDelete': { kind: 'write', request: writeOf('BindingRuleID', str), reply: bool },
  'ACL.BindingRuleList': {
    kind: 'read',
    request: readOf('AuthMethod', str),
    reply: replyOf('BindingRules', fullList(acl.aclBindingRule)),
  },
  'ACL.AuthMethodRead': {
    kind: 'read',
    request: readOf('AuthMethodName', str),
    reply: replyOf('AuthMethod', nullable(acl.aclAuthMethod)),
  },
  'ACL.AuthMethodSet': { kind: 'write', request: writeOf('AuthMethod', acl.aclAuthMethod), reply: acl.aclAuthMethod },
  'ACL.AuthMethodDelete': { kind: 'write', request: writeOf('AuthMethodName', str), reply: bool },
  'ACL.AuthMethodList': {
    kind: 'read',
    request: dcRequest,
    reply: replyOf('AuthMethods', rows(acl.aclAuthMethodStub)),
  },
  'ACL.Login': { kind: 'write', request: acl.loginRequest, reply: acl.aclToken },
  'ACL.Logout': { kind: 'write', request: writeRequest, reply: bool },
  'ACL.Authorize': { kind: 'read', request: acl.authorizeRequest, reply: acl.authorizeReply },
  'ACL.ReplicationStatus': { kind: 'leader', request: dcSpecific, reply: acl.aclReplicationStatus },
  'ACL.Apply': { kind: 'write', request: acl.legacyAclRequest, reply: str },
  'ACL.Get': { kind: 'read', request: readOf('ACL', str), reply: legacyAcls },
  'ACL.List': { kind: 'read', request: dcSpecific, reply: legacyAcls },
  'Internal.KeyringOperation': {
    kind: 'any',
    request: operator.keyringRequest,
    reply: replyOf('Responses', rows(operator.keyringResponse)),
  },
  'ConfigEntry.ListAll': { kind: 'read', request: dcSpecific, reply: configEntry.indexedGenericConfigEntries },
  'ConfigEntry.ResolveServiceConfig': {
    kind: 'read',
    request: gateway.serviceConfigRequest,
    reply: gateway.serviceConfigResponse,
  },
  'FederationState.Apply': { kind: 'write', request: gateway.federationStateRequest, reply: bool },
  'FederationState.Get': {
    kind: 'read',
    request: gateway.federationStateQuery,
    reply: replyOf('State', nullable(gateway.federationState)),
  },
  'FederationState.List': {
    kind: 'read',
    request: dcSpecific,
    reply: replyOf('States', rows(gateway.federationState)),
  },
  'FederationState.ListMeshGateways': {
    kind: 'read',
    request: dcSpecific,
    reply: replyOf('DatacenterNodes', fullMap(rows(catalog.checkServiceNode))),
  },
};

/** The RPCs that only agents and servers use. */
export const serverCallShapes: {
  readonly [M in ServerCallName]: CallShape<ServerCalls[M]['request'], ServerCalls[M]['reply']>;
} = {
  'Status.RaftStats': { kind: 'any', request: empty, reply: operator.serverStats },
  'Catalog.ServiceList': { kind: 'read', request: dcSpecific, reply: replyOf('Services', rows(gateway.serviceName)) },
  'ConnectCA.SignIntermediate': { kind: 'write', request: connect.signRequest, reply: str },
  'ACL.Bootstrap': { kind: 'write', request: dcSpecific, reply: acl.legacyAcl },
  'ACL.TokenBatchRead': {
    kind: 'read',
    request: readOf('AccessorIDs', rows(str)),
    reply: record<ServerCalls['ACL.TokenBatchRead']['reply']>(
      { Tokens: rows(acl.aclToken), Redacted: bool, Removed: bool, ...parts.queryMetaFields },
      parts.metaOnWire,
    ),
  },
  'ACL.PolicyBatchRead': { kind: 'read', request: readOf('PolicyIDs', rows(str)), reply: policies },
  'ACL.PolicyResolve': { kind: 'read', request: readOf('PolicyIDs', rows(str)), reply: policies },
  'ACL.RoleBatchRead': { kind: 'read', request: readOf('RoleIDs', rows(str)), reply: roles },
  'ACL.RoleResolve': { kind: 'read', request: readOf('RoleIDs', rows(str)), reply: roles },
  'ACL.GetPolicy': { kind: 'read', request: acl.legacyPolicyRequest, reply: acl.legacyPolicyResponse },
  'AutoEncrypt.Sign': {
    kind: 'any',
    request: connect.signRequest,
    reply: record<AutoEncryptReply>({
      IssuedCert: connect.issuedCert,
      ConnectCARoots: caRoots,
      ManualCARoots: list(str),
      GossipKey: str,
      VerifyServerHostname: bool,
    }),
  },
  'AutoConfig.InitialConfiguration': { kind: 'any', request: bytes, reply: bytes },
};
