export {
  type AclSettings,
  Authorizer,
  callPermissions,
  createRemoteResolver,
  type DownPolicy,
  downPolicies,
  filteredBy,
  isPublic,
  type Permission,
  missingPermission,
  policyFromTemplate,
  policyTemplates,
  type RegistrationChange,
  type RegistrationView,
  provenBy,
  type RemoteAclSettings,
  type RemoteResolver,
  requires,
  translateRules,
} from './acl/index.ts';
export { blockingQueriesMax, defaultQueryTimeMsDefault, maxQueryTimeMsDefault } from './blocking-queries.ts';
export {
  type AnyCallName,
  type AnyCallReply,
  type AnyCallRequest,
  type CallServer,
  callServerBy,
  type Cluster,
  insecureMethods,
  serverMethods,
  type ServersCaller,
  type Wan,
  type WanCoordinates,
} from './cluster.ts';
export { requireUsableCaSettings } from './ca-config.ts';
export type { CommandLog, Consensus, SavedState } from './command-log.ts';
export { type KeyringOperation, noKeyring } from './keyring.ts';
export { MeasuredState } from './measured-state.ts';
export { MemoryLog } from './memory-log.ts';
export { noClusterLeader, RaftLog, type RaftLogOptions } from './raft-log.ts';
export { raftAddress } from './lan-servers.ts';
export type { ServerRpc } from './server-rpc.ts';
export { createServer, type Server, type ServerOptions } from './server.ts';
export type { SavedSnapshot, Snapshots, SnapshotTarget } from './snapshots.ts';
export { tombstoneGranularityMs, tombstoneTtlMs } from './tombstone-gc.ts';
export { createRouter, isServersFault, type Router, type RouterOptions, type RpcLimits } from './router/index.ts';
export { boundedKey } from './bounded-key.ts';
