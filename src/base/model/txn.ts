/**
 * A transaction is a list of operations on keys, nodes, services and checks that are applied atomically. Only the
 * request size limits their number.
 */
import type { HealthCheck, Node, NodeService, RaftIndex } from './catalog.ts';
import type { IntentionRequest } from './intention.ts';
import type { DirEntry, KVSRequest } from './kv.ts';
import type { DCRequest, QueryMeta, WriteRequest } from './query-options.ts';
import type { Session } from './session.ts';

const txnKvWriteVerbs = ['set', 'delete', 'delete-cas', 'delete-tree', 'cas', 'lock', 'unlock'] as const;

/**
 * A record in an operation. `cas` and `delete-cas` compare its ModifyIndex with the stored one. An index of 0 means
 * that the record must not exist.
 */
type WithOptionalIndexes<T extends RaftIndex> = Omit<T, keyof RaftIndex> & Partial<RaftIndex>;

/** `Verb` is unvalidated input and may be any string. */
export interface TxnKVOp {
  readonly Verb: string;
  readonly DirEnt: KVSRequest['DirEnt'];
}

export interface TxnNodeOp {
  readonly Verb: string;
  readonly Node: WithOptionalIndexes<Node>;
}

export interface TxnServiceOp {
  readonly Verb: string;
  /** The name of the service's node. */
  readonly Node: string;
  readonly Service: WithOptionalIndexes<NodeService>;
}

export interface TxnCheckOp {
  readonly Verb: string;
  readonly Check: WithOptionalIndexes<HealthCheck>;
}

export interface TxnSessionOp {
  /** The only supported verb is `delete`. */
  readonly Verb: string;
  readonly Session: Partial<Session>;
}

/** Exactly one field is set. */
export interface TxnOp {
  /** Only servers send this. The HTTP API does not support it. */
  readonly Intention?: IntentionRequest | null;
  readonly KV?: TxnKVOp | null;
  readonly Node?: TxnNodeOp | null;
  readonly Service?: TxnServiceOp | null;
  readonly Check?: TxnCheckOp | null;
  readonly Session?: TxnSessionOp | null;
}

export interface TxnRequest extends WriteRequest {
  readonly Ops: readonly TxnOp[] | null;
}

export interface TxnReadRequest extends DCRequest {
  readonly Ops: readonly TxnOp[] | null;
}

export interface TxnError {
  /** Position of the operation, from 0. */
  readonly OpIndex: number;
  readonly What: string;
}

/** One result of an operation. A tree read produces several results, and a deletion produces none. */
export type TxnResult =
  | { readonly KV: DirEntry }
  | { readonly Node: Node }
  | { readonly Service: NodeService }
  | { readonly Check: HealthCheck };

/** Results is null if nothing was applied, and Errors is null if nothing failed. */
export interface TxnResponse {
  readonly Results: readonly TxnResult[] | null;
  readonly Errors: readonly TxnError[] | null;
}

export type TxnReadResponse = TxnResponse & QueryMeta;

/**
 * Returns whether an operation is read-only. An unknown verb counts as a read in a KV operation, and as a write in all
 * others.
 */
export function isTxnRead(op: TxnOp): boolean {
  if (op.KV) return !(txnKvWriteVerbs as readonly string[]).includes(op.KV.Verb);
  const other = op.Node ?? op.Service ?? op.Check;
  if (other) return other.Verb === 'get';
  return !op.Session && !op.Intention;
}
