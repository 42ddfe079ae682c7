export type { Role } from './core/actions.ts';
export { type ArchiveContent, readArchive, writeArchive } from './storage/snapshot-archive.ts';
export {
  type Configuration,
  ConfigurationError,
  decodeConfiguration,
  encodeConfiguration,
  type Server,
  suffrage,
  votersOf,
} from './configuration.ts';
export type { IndexedConfiguration } from './core/configuration-history.ts';
export type { SafetyRules } from './core/core.ts';
export { RaftError, type RaftErrorCode } from './errors.ts';
export type { ApplyResult } from './futures.ts';
export { type LogEntry, logTypes } from './log-entry.ts';
export * from './messages.ts';
export { type RaftOptions, raftMultiplierDefault, raftOptions } from './options.ts';
export { protocolViolationMessage, type Leadership, RaftNode, type RaftNodeOptions } from './raft-node.ts';
export {
  parsePeers,
  peersFile,
  peersInfoFile,
  readPeersFile,
  recoverCluster,
  type RecoveryStores,
} from './peers-json-recovery.ts';
export { SegmentedLog, type SegmentedLogOptions } from './storage/segmented-log.ts';
export { NetworkTransport, type NetworkTransportOptions } from './net/network-transport.ts';
export { DirectorySnapshotStore, parseSnapshotMeta, snapshotMeta } from './storage/snapshot-store.ts';
export { FileStableStore } from './storage/stable-store.ts';
export { sliceSnapshotStream } from './sliced-restore.ts';
export type { StateMachine } from './state-machine.ts';
export {
  type HardState,
  LogCompactedError,
  LogCorruptionError,
  type LogStore,
  type SnapshotMeta,
  type SnapshotPoint,
  type SnapshotSink,
  type SnapshotStore,
  type StableStore,
} from './storage/stores.ts';
export {
  type RaftReply,
  type RaftPeer,
  type RaftTransport,
  type SnapshotBody,
  UnsupportedRequest,
} from './net/transport.ts';
