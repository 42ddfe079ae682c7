export {
  Authorizer,
  callPermissions,
  createRemoteResolver,
  describePermission,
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
  requires,
  TokensPendingError,
  translateRulesSliced,
} from './acl/index.ts';
export { type Cluster, type Wan, type WanCoordinates } from './cluster-interface.ts';
export { requireUsableCaSettings } from './ca/ca-config.ts';
export type { CommandLog, Consensus } from './log/command-log.ts';
export { type KeyringOperation } from './endpoints/keyring.ts';
export { hasPairs, hasTags, metaPairs } from './result-filter.ts';
export { listMatchingServices } from './endpoints/filtered-service-names.ts';
export { FsmMetrics } from './log/fsm-metrics.ts';
export { MemoryLog } from './log/memory-log.ts';
export { RaftLog } from './log/raft-log.ts';
export { RaftProblems } from './raft-problems.ts';
export { LanServers } from './lan-servers.ts';
export { UnresolvedAuthorizer } from './acl/remote-resolver.ts';
export { createServer, type Server, type ServerOptions } from './server.ts';
export type { Snapshots, SnapshotTarget } from './snapshots.ts';
export { tombstoneGranularityMs, tombstoneTtlMs } from './leader/tombstone-gc.ts';
export { boundedKey } from './bounded-cache-key.ts';
export { warnOfMasterToken } from './acl/leader-tasks.ts';
