/**
 * Defines the commands of the replicated log. Every state change is a command, and applying the same commands in the
 * same order gives the same state on every server. The first byte of a log entry is the command's type number.
 */
import type {
  AutopilotSetConfigRequest,
  CALeafRequest,
  CARequest,
  ConfigEntryRequest,
  DeregisterRequest,
  FederationStateRequest,
  IntentionRequest,
  KVSRequest,
  NodeCoordinate,
  PreparedQueryRequest,
  RegisterRequest,
  SessionRequest,
  WriteRequest,
  TxnRequest,
  TxnResponse,
} from '../../../base/model/index.ts';
import { aclCommandNumbers, type AclCommands } from '../tables/acl.ts';

/** Removes tombstones up to an index, so that the tombstone table stays bounded. */
export interface TombstoneRequest extends WriteRequest {
  readonly Op: 'reap';
  /** Tombstones with this index or a lower one are removed. */
  readonly ReapIndex: number;
}

/** Payload and result of every command, by name. */
export interface Commands extends AclCommands {
  Register: { request: RegisterRequest; result: null };
  Deregister: { request: DeregisterRequest; result: null };
  /** The result is null for unconditional operations. Otherwise it is true if the operation was applied. */
  KVS: { request: KVSRequest; result: boolean | null };
  /** The result is the ID of the new session. */
  Session: { request: SessionRequest; result: string | null };
  /** If the result contains errors, nothing was applied. */
  Txn: { request: TxnRequest; result: TxnResponse };
  Tombstone: { request: TombstoneRequest; result: null };
  Coordinate: { request: readonly NodeCoordinate[]; result: null };
  PreparedQuery: { request: PreparedQueryRequest; result: null };
  /** With CAS, the result is true if the config was written. Without CAS, it is null. */
  Autopilot: { request: AutopilotSetConfigRequest; result: boolean | null };
  Intention: { request: IntentionRequest; result: null };
  /**
   * The result is true if the write happened, null for `set-config` without an index, and the serial number for
   * `increment-provider-serial`.
   */
  ConnectCA: { request: CARequest; result: boolean | number | null };
  /** The result is the command's log index. */
  ConnectCALeaf: { request: CALeafRequest; result: number };
  /** The result is true if the entry was written, and null for `delete`. */
  ConfigEntry: { request: ConfigEntryRequest; result: boolean | null };
  /** The result is true for `upsert` and null for `delete`. */
  FederationState: { request: FederationStateRequest; result: boolean | null };
}

export type CommandName = keyof Commands;
export type CommandOf<T extends CommandName> = { readonly type: T; readonly request: Commands[T]['request'] };
export type Command = { [T in CommandName]: CommandOf<T> }[CommandName];
export type CommandResult<T extends CommandName = CommandName> = Commands[T]['result'];

/** The type byte that identifies each command in a log entry. */
export const commandNumbers: Readonly<Record<CommandName, number>> = {
  ...aclCommandNumbers,
  Register: 0,
  Deregister: 1,
  KVS: 2,
  Session: 3,
  Tombstone: 5,
  Txn: 8,
  Coordinate: 6,
  PreparedQuery: 7,
  Autopilot: 9,
  Intention: 12,
  ConnectCA: 13,
  ConnectCALeaf: 21,
  ConfigEntry: 22,
  FederationState: 30,
};
