export { aclPolicyHash, aclRoleHash, aclTokenHash } from './tables/acl-hash.ts';
export { isLegacyToken } from './tables/acl.ts';
export { ChunkAssembler, ChunkError, splitCommand } from './commands/chunks.ts';
export { decodeCommand, encodeCommand, prepareCommand, UnknownCommandError } from './commands/command-codec.ts';
export { CommandFaultError } from './command-failure.ts';
export {
  type Command,
  type CommandName,
  commandNumbers,
  type CommandOf,
  type CommandResult,
} from './commands/command.ts';
export { hasExpectedDimensions, isFiniteCoordinate } from './tables/coordinates.ts';
export { type ChainRequest, type CompiledChain, compileDiscoveryChain } from './discovery-chain-compiler.ts';
export {
  gatewayServices,
  ingressHealth,
  meshHealth,
  meshNodes,
  requireGatewayWithinLimit,
} from './tables/gateway-queries.ts';
export { joinKey } from './composite-key.ts';
export { templateRegexpProblem, templateSizeProblem } from './query-template.ts';
export { requireQuerySession } from './tables/prepared-query.ts';
export { addHashes, hashOfText, type ListChange, type TrackedList } from './tables/tracked-list.ts';
export { ReplicatedState } from './replicated-state.ts';
export { OrderedMap } from './storage/ordered-map.ts';
export { readSnapshotIndex, SnapshotError, SnapshotRestore, writeSnapshot } from './snapshot/index.ts';
export type { IndexedResult } from './indexed-result.ts';
export { listKeyNames } from './kv-key-listing.ts';
export { type LongRead, StateStore } from './store.ts';
export type { SessionChange } from './storage/transaction.ts';
export { type SummarySources, summarySources } from './catalog-summary-sources.ts';
export { sameRecord } from './record-equality.ts';
export { isUuid } from './uuid-validation.ts';
export { watchKeys } from './storage/watches.ts';
