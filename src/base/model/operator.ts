/** Types for the operator RPCs: the Raft configuration, server health and autopilot settings. */
import type { RaftIndex } from './catalog.ts';
import type { DCSpecificRequest, WriteRequest } from './query-options.ts';

export interface AutopilotConfig extends RaftIndex {
  /** Whether dead servers are removed from the Raft configuration when a new server joins. */
  readonly CleanupDeadServers: boolean;
  /** A server is unhealthy if its last contact with the leader is older than this, in ns. */
  readonly LastContactThreshold: number;
  /** A server is unhealthy if its log is more than this many entries behind the leader's. */
  readonly MaxTrailingLogs: number;
  readonly MinQuorum: number;
  /** How long a new server must be healthy before it becomes a voter, in ns. */
  readonly ServerStabilizationTime: number;
  readonly RedundancyZoneTag: string;
  readonly DisableUpgradeMigration: boolean;
  readonly UpgradeVersionTag: string;
}

/** Consul's defaults. */
export const autopilotDefaults: Omit<AutopilotConfig, keyof RaftIndex> = {
  CleanupDeadServers: true,
  LastContactThreshold: 200e6,
  MaxTrailingLogs: 250,
  MinQuorum: 0,
  ServerStabilizationTime: 10e9,
  RedundancyZoneTag: '',
  DisableUpgradeMigration: false,
  UpgradeVersionTag: '',
};

export interface AutopilotSetConfigRequest extends WriteRequest {
  readonly Config: AutopilotConfig;
  /** Writes only if the stored ModifyIndex equals that of `Config`. */
  readonly CAS: boolean;
}

export interface RaftServer {
  readonly ID: string;
  readonly Node: string;
  /** The server's Raft address, as `host:port`. */
  readonly Address: string;
  readonly Leader: boolean;
  readonly ProtocolVersion: string;
  readonly Voter: boolean;
}

export interface RaftRemovePeerRequest extends WriteRequest {
  readonly ID?: string;
  readonly Address?: string;
}

export interface RaftTransferRequest extends WriteRequest {
  readonly ID?: string;
}

export interface ServerHealth {
  readonly ID: string;
  readonly Name: string;
  readonly Address: string;
  readonly SerfStatus: 'none' | 'alive' | 'leaving' | 'left' | 'failed';
  readonly Version: string;
  readonly Leader: boolean;
  /** The time since the last contact with the leader, in ns. */
  readonly LastContact: number;
  readonly LastTerm: number;
  readonly LastIndex: number;
  readonly Healthy: boolean;
  readonly Voter: boolean;
  /** When `Healthy` last changed, in ms since 1970. */
  readonly StableSince: number;
}

export interface OperatorHealth {
  readonly Healthy: boolean;
  /** How many voters may fail before there is no quorum. */
  readonly FailureTolerance: number;
  readonly Servers: readonly ServerHealth[];
}

export interface OperatorCalls {
  'Operator.RaftGetConfiguration': {
    request: DCSpecificRequest;
    reply: { readonly Servers: readonly RaftServer[]; readonly Index: number };
  };
  'Operator.RaftRemovePeerByAddress': { request: RaftRemovePeerRequest; reply: null };
  'Operator.RaftRemovePeerByID': { request: RaftRemovePeerRequest; reply: null };
  /** Transfers leadership to the given server, or to the most up-to-date voter. Only newer Consul versions have it. */
  'Operator.TransferLeader': { request: RaftTransferRequest; reply: { readonly Success: boolean } };
  'Operator.AutopilotGetConfiguration': { request: DCSpecificRequest; reply: AutopilotConfig };
  /** Writes the autopilot configuration. The reply is meaningful only if the request sets `CAS`. */
  'Operator.AutopilotSetConfiguration': { request: AutopilotSetConfigRequest; reply: boolean };
  'Operator.ServerHealth': { request: DCSpecificRequest; reply: OperatorHealth };
}
