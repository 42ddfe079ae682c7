/** The shapes that encode and decode every record and RPC in Consul's msgpack format. */
export {
  aclAuthMethod,
  aclBindingRule,
  aclHash,
  aclPolicy,
  aclRole,
  aclToken,
  legacyAcl,
  legacyAclRequest,
} from './acl.ts';
export { callShapes, serverCallShapes } from './calls.ts';
export { deregisterRequest, healthCheck, nodeService, registerFields, registerRequest } from './catalog.ts';
export { configEntryRequest } from './config-entry.ts';
export {
  caConfiguration,
  caLeafRequest,
  caProviderState,
  caRequest,
  caRoot,
  intention,
  intentionRequest,
} from './connect.ts';
export { federationStateRequest } from './gateway-and-federation.ts';
export { deployedContainer, hostReport, reportedCheck, reportedContainer, reportedDecisions } from './host-report.ts';
export { dirEntry, kvsRequest, nodeCoordinate, session, sessionRequest } from './kv-session-coordinate.ts';
export { autopilotConfig, autopilotSetConfig } from './operator.ts';
export { preparedQuery, preparedQueryRequest } from './prepared-query.ts';
export { txnRequest } from './txn.ts';
