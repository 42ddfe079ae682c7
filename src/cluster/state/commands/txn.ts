/**
 * Applies a Txn command. Operations run in order at one index, and each sees the writes before it. All operations are
 * attempted so that the response lists every error. Any error rolls back the whole transaction.
 */
import { byteStringToUtf8, goQuote } from '../../../base/lib/index.ts';
import {
  CallError,
  type DirEntry,
  type HealthCheck,
  type Node,
  type NodeService,
  type TxnCheckOp,
  type TxnError,
  type TxnKVOp,
  type TxnNodeOp,
  type TxnOp,
  type TxnRequest,
  type TxnResponse,
  type TxnResult,
  type TxnServiceOp,
  type TxnSessionOp,
} from '../../../base/model/index.ts';
import type { Transaction } from '../storage/transaction.ts';
import type { IntentionTable } from '../tables/intention.ts';
import { isUuid } from '../uuid-validation.ts';
import { type CatalogTables, deleteCheck, deleteNode, deleteService } from './catalog-writes.ts';
import { compareAndDelete, compareAndSet, lock, set, unlock } from './kvs.ts';
import { ensureCheck, ensureNode, ensureService } from './register.ts';
import { removeSessionRow } from './session-writes.ts';

interface TxnTables extends CatalogTables {
  readonly intentions: IntentionTable;
}

export function applyTxn(tables: TxnTables, tx: Transaction, request: TxnRequest): TxnResponse {
  const response = runTxn(tables, tx, request.Ops ?? []);
  if (response.Errors !== null) tx.rollback();
  return response;
}

/** Runs the operations and does not roll back on errors. */
export function runTxn(tables: TxnTables, tx: Transaction, ops: readonly TxnOp[]): TxnResponse {
  const results: TxnResult[] = [];
  const errors: TxnError[] = [];
  for (const [OpIndex, op] of ops.entries()) {
    try {
      for (const result of runOp(tables, tx, op)) results.push(result);
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      errors.push({ OpIndex, What: error.message });
    }
  }
  return errors.length > 0 ? { Results: null, Errors: errors } : { Results: results, Errors: null };
}

function runOp(tables: TxnTables, tx: Transaction, op: TxnOp): readonly TxnResult[] {
  if (op.KV) return runKv(tables, tx, op.KV);
  if (op.Node) return runNode(tables, tx, op.Node).map((node) => ({ Node: node }));
  if (op.Service) return runService(tables, tx, op.Service).map((service) => ({ Service: service }));
  if (op.Check) return runCheck(tables, tx, op.Check).map((check) => ({ Check: check }));
  if (op.Session) return runSession(tables, tx, op.Session);
  if (op.Intention) {
    tables.intentions.apply(tx, op.Intention);
    return [];
  }
  throw new CallError('no operation specified');
}

function runKv(tables: CatalogTables, tx: Transaction, { Verb, DirEnt }: TxnKVOp): readonly TxnResult[] {
  const { Key } = DirEnt;
  const key = goQuote(byteStringToUtf8(Key));
  const found = tables.kv.get(Key);
  /** Returns the written entry without its value, which the caller already has. */
  const written = (): readonly TxnResult[] => [withoutValue(tables.kv.get(Key)!)];
  switch (Verb) {
    case 'set':
      set(tables, tx, DirEnt);
      return written();
    case 'cas':
      failUnless(compareAndSet(tables, tx, DirEnt), `failed to set key ${key}, index is stale`);
      return written();
    case 'delete':
      tables.kv.delete(tables.rows, tx, Key);
      return [];
    case 'delete-cas':
      failUnless(compareAndDelete(tables, tx, DirEnt), `failed to delete key ${key}, index is stale`);
      return [];
    case 'delete-tree':
      tables.kv.deleteTree(tables.rows, tx, Key);
      return [];
    case 'lock':
      failUnless(lock(tables, tx, DirEnt), `failed to lock key ${key}, lock is already held`);
      return written();
    case 'unlock':
      failUnless(
        unlock(tables, tx, DirEnt),
        `failed to unlock key ${key}, lock isn't held, or is held by another session`,
      );
      return written();
    case 'get':
      if (found === undefined) throw new CallError(`key ${key} doesn't exist`);
      return [{ KV: found }];
    case 'get-tree': {
      const results: TxnResult[] = [];
      tables.kv.forPrefix(Key, (entry) => {
        results.push({ KV: entry });
      });
      return results;
    }
    case 'check-session': {
      if (found === undefined) throw new CallError(`failed to check session, key ${key} doesn't exist`);
      const requested = DirEnt.Session ?? '';
      failUnless(
        found.Session === requested,
        `failed session check for key ${key}, current session ${goQuote(found.Session)} != ${goQuote(requested)}`,
      );
      return [withoutValue(found)];
    }
    case 'check-index': {
      if (found === undefined) throw new CallError(`failed to check index, key ${key} doesn't exist`);
      const requested = DirEnt.ModifyIndex ?? 0;
      failUnless(
        found.ModifyIndex === requested,
        `failed index check for key ${key}, current modify index ${found.ModifyIndex} != ${requested}`,
      );
      return [withoutValue(found)];
    }
    case 'check-not-exists':
      failUnless(found === undefined, `key ${key} exists`);
      return [];
    default:
      throw new CallError(`unknown KV verb ${goQuote(Verb)}`);
  }
}

function withoutValue(entry: DirEntry): TxnResult {
  return { KV: entry.Value === null ? entry : Object.freeze({ ...entry, Value: null }) };
}

function runNode(tables: CatalogTables, tx: Transaction, { Verb, Node: requested }: TxnNodeOp): readonly Node[] {
  const { catalog } = tables;
  const name = goQuote(requested.Node);
  const existing = catalog.node(requested.Node);
  const given = (): Node | undefined => {
    if (requested.ID === '') return catalog.node(requested.Node)?.node;
    if (!isUuid(requested.ID)) {
      throw new CallError(
        `node lookup by ID failed: index error: UUID must be 36 characters, got ${goQuote(requested.ID)}`,
      );
    }
    return catalog.nodeById(requested.ID)?.node;
  };
  const stored = (): readonly Node[] => [given()!];
  switch (Verb) {
    case 'get': {
      const node = given();
      if (node === undefined) throw new CallError(`node ${name} doesn't exist`);
      return [node];
    }
    case 'cas':
      failUnless(casMatches(existing?.node, requested.ModifyIndex), `failed to set node ${name}, index is stale`);
      ensureNode(tables, tx, withoutIndexes(requested));
      return stored();
    case 'set':
      ensureNode(tables, tx, withoutIndexes(requested));
      return stored();
    case 'delete-cas':
      failUnless(existsAtIndex(existing?.node, requested.ModifyIndex), `failed to delete node ${name}, index is stale`);
      deleteNode(tables, tx, existing!);
      return [];
    case 'delete':
      if (existing !== undefined) deleteNode(tables, tx, existing);
      return [];
    default:
      throw new CallError(`unknown Node verb ${goQuote(Verb)}`);
  }
}

function runService(tables: CatalogTables, tx: Transaction, op: TxnServiceOp): readonly NodeService[] {
  const { Verb, Service: requested } = op;
  const existing = tables.catalog.node(op.Node)?.services.get(requested.ID.toLowerCase());
  const label = `service ${goQuote(requested.ID)} on node ${goQuote(op.Node)}`;
  const stored = (): readonly NodeService[] => [
    tables.catalog.node(op.Node)!.services.get(requested.ID.toLowerCase())!.service,
  ];
  switch (Verb) {
    case 'get':
      if (existing === undefined) throw new CallError(`${label} doesn't exist`);
      return [existing.service];
    case 'cas':
      failUnless(casMatches(existing?.service, requested.ModifyIndex), `failed to set ${label}, index is stale`);
      ensureService(tables, tx, op.Node, withoutIndexes(requested));
      return stored();
    case 'set':
      ensureService(tables, tx, op.Node, withoutIndexes(requested));
      return stored();
    case 'delete-cas':
      failUnless(existsAtIndex(existing?.service, requested.ModifyIndex), `failed to delete ${label}, index is stale`);
      deleteService(tables, tx, existing!);
      return [];
    case 'delete':
      if (existing !== undefined) deleteService(tables, tx, existing);
      return [];
    default:
      throw new CallError(`unknown Service verb ${goQuote(Verb)}`);
  }
}

function runCheck(
  tables: CatalogTables,
  tx: Transaction,
  { Verb, Check: requested }: TxnCheckOp,
): readonly HealthCheck[] {
  const entry = tables.catalog.node(requested.Node);
  const id = requested.CheckID.toLowerCase();
  const existing = entry?.checks.map.get(id);
  const label = `check ${goQuote(requested.CheckID)} on node ${goQuote(requested.Node)}`;
  const stored = (): readonly HealthCheck[] => [tables.catalog.node(requested.Node)!.checks.map.get(id)!];
  switch (Verb) {
    case 'get':
      if (existing === undefined) throw new CallError(`${label} doesn't exist`);
      return [existing];
    case 'cas':
      failUnless(casMatches(existing, requested.ModifyIndex), `failed to set ${label}, index is stale`);
      ensureCheck(tables, tx, withoutIndexes(requested));
      return stored();
    case 'set':
      ensureCheck(tables, tx, withoutIndexes(requested));
      return stored();
    case 'delete-cas':
      failUnless(existsAtIndex(existing, requested.ModifyIndex), `failed to delete ${label}, index is stale`);
      deleteCheck(tables, tx, entry!, existing!);
      return [];
    case 'delete':
      if (existing !== undefined) deleteCheck(tables, tx, entry!, existing);
      return [];
    default:
      throw new CallError(`unknown Check verb ${goQuote(Verb)}`);
  }
}

/** As in Consul, only the session row is deleted. Its keys stay locked by the deleted session. */
function runSession(tables: CatalogTables, tx: Transaction, { Verb, Session }: TxnSessionOp): readonly TxnResult[] {
  if (Verb !== 'delete') throw new CallError(`unknown Session verb ${goQuote(Verb)}`);
  const session = tables.sessions.get(Session.ID ?? '');
  if (session === undefined) throw new CallError('failed deleting session: not found');
  removeSessionRow(tables, tx, session);
  return [];
}

interface Indexed {
  readonly ModifyIndex: number;
}

/** Returns true if a compare-and-set may write. Index 0 matches only a row that does not exist. */
function casMatches(stored: Indexed | undefined, index = 0): boolean {
  return (stored?.ModifyIndex ?? 0) === index;
}

/** Returns true if a compare-and-delete may delete. Unlike for KV keys, it fails for a row that does not exist. */
function existsAtIndex(stored: Indexed | undefined, index = 0): boolean {
  return stored !== undefined && stored.ModifyIndex === index;
}

function failUnless(condition: boolean, text: string): void {
  if (!condition) throw new CallError(text);
}

/** Strips the request's indexes, which must not be stored in the row. */
function withoutIndexes<T extends { readonly CreateIndex?: number; readonly ModifyIndex?: number }>(
  given: T,
): Omit<T, 'CreateIndex' | 'ModifyIndex'> {
  const { CreateIndex: _, ModifyIndex: __, ...record } = given;
  return record;
}
