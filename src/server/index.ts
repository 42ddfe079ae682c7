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
export { type Cluster, type Wan, type WanCoordinates } from './cluster.ts';
export { requireUsableCaSettings } from './ca/ca-config.ts';
export type { CommandLog, Consensus, SavedState } from './log/command-log.ts';
export { type KeyringOperation, noKeyring } from './endpoints/keyring.ts';
export { MeasuredState } from './log/fsm-metrics.ts';
export { MemoryLog } from './log/memory-log.ts';
export { noClusterLeader, RaftLog, type RaftLogOptions } from './log/raft-log.ts';
export { raftAddress } from './lan-servers.ts';
export type { ServerRpc } from './rpc-handlers.ts';
export { createServer, type Server, type ServerOptions } from './server.ts';
export type { SavedSnapshot, Snapshots, SnapshotTarget } from './snapshots.ts';
export { tombstoneGranularityMs, tombstoneTtlMs } from './leader/tombstone-gc.ts';
export { boundedKey } from './bounded-key.ts';
