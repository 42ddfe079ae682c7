/**
 * Applies KVS commands: set, compare-and-set, delete, compare-and-delete, delete-tree, lock and unlock. The semantics
 * match Consul's, including its quirks.
 */
import { CallError, type DirEntry, type KVSRequest } from '../../../base/model/index.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import type { Transaction } from '../storage/transaction.ts';
import type { KvTable } from '../tables/kv.ts';
import type { SessionTable } from '../tables/session.ts';
import type { TombstoneRequest } from './command.ts';

export interface KvTables {
  readonly kv: KvTable;
  readonly rows: IndexRows;
}

export interface LockTables extends KvTables {
  readonly sessions: SessionTable;
}

type RequestedEntry = KVSRequest['DirEnt'];

export function applyKvs(tables: LockTables, tx: Transaction, request: KVSRequest): boolean | null {
  const requested = request.DirEnt;
  switch (request.Op) {
    case 'set':
      set(tables, tx, requested);
      return null;
    case 'cas':
      return compareAndSet(tables, tx, requested);
    case 'delete':
      tables.kv.delete(tables.rows, tx, requested.Key);
      return null;
    case 'delete-cas':
      return compareAndDelete(tables, tx, requested);
    case 'delete-tree':
      tables.kv.deleteTree(tables.rows, tx, requested.Key);
      return null;
    case 'lock':
      return lock(tables, tx, requested);
    case 'unlock':
      return unlock(tables, tx, requested);
    default:
      throw new CallError(`Invalid KVS operation '${String(request.Op)}'`);
  }
}

/**
 * Writes a key and keeps the session that holds its lock. `LockIndex` is taken from the request, where it is normally
 * 0.
 */
export function set(tables: KvTables, tx: Transaction, requested: RequestedEntry): void {
  write(tables, tx, requested, requested.LockIndex ?? 0, tables.kv.get(requested.Key)?.Session ?? '');
}

/** Writes the entry unless it is unchanged. */
function write(
  { kv, rows }: KvTables,
  tx: Transaction,
  requested: RequestedEntry,
  LockIndex: number,
  Session: string,
): void {
  const before = kv.get(requested.Key);
  const Value = requested.Value && requested.Value.length > 0 ? requested.Value : null;
  const Flags = requested.Flags ?? 0n;
  if (
    before !== undefined &&
    before.LockIndex === LockIndex &&
    before.Flags === Flags &&
    before.Session === Session &&
    sameBytes(before.Value, Value)
  ) {
    return;
  }
  const entry: DirEntry = {
    LockIndex,
    Key: requested.Key,
    Flags,
    Value,
    Session,
    CreateIndex: before?.CreateIndex ?? tx.index,
    ModifyIndex: tx.index,
  };
  kv.put(rows, tx, Object.freeze(entry));
}

/**
 * Acquires the lock on a key and writes the key. The lock index increases for each new holder and stays the same when
 * the current holder locks again.
 * @returns false if another session holds the lock.
 */
export function lock(tables: LockTables, tx: Transaction, requested: RequestedEntry): boolean {
  const session = requested.Session ?? '';
  if (session === '') throw new CallError('missing session');
  if (tables.sessions.get(session) === undefined) throw new CallError(`invalid session "${session}"`);
  const before = tables.kv.get(requested.Key);
  if (before !== undefined && before.Session !== '' && before.Session !== session) return false;
  const isSameHolder = before?.Session === session;
  // The lock index is capped, because a request can set it to any value and a snapshot holds only safe integers.
  const lockIndex = Math.min((before?.LockIndex ?? 0) + (isSameHolder ? 0 : 1), Number.MAX_SAFE_INTEGER);
  write(tables, tx, requested, lockIndex, session);
  return true;
}

/**
 * Releases the lock and writes the key. The lock index is unchanged.
 * @returns false if the session does not hold the lock.
 */
export function unlock(tables: KvTables, tx: Transaction, requested: RequestedEntry): boolean {
  const session = requested.Session ?? '';
  if (session === '') throw new CallError('missing session');
  const before = tables.kv.get(requested.Key);
  if (before === undefined || before.Session !== session) return false;
  write(tables, tx, requested, before.LockIndex, '');
  return true;
}

export function compareAndSet(tables: KvTables, tx: Transaction, requested: RequestedEntry): boolean {
  // Index 0 matches only a key that does not exist.
  if ((tables.kv.get(requested.Key)?.ModifyIndex ?? 0) !== (requested.ModifyIndex ?? 0)) return false;
  set(tables, tx, requested);
  return true;
}

/** Succeeds for a key that does not exist, regardless of the given index. */
export function compareAndDelete(tables: KvTables, tx: Transaction, requested: RequestedEntry): boolean {
  const before = tables.kv.get(requested.Key);
  if (before === undefined) return true;
  if (before.ModifyIndex !== (requested.ModifyIndex ?? 0)) return false;
  tables.kv.delete(tables.rows, tx, requested.Key);
  return true;
}

function sameBytes(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (a === null || b === null) return a === b;
  return Buffer.compare(a, b) === 0;
}

/** Applies a Tombstone command, which removes tombstones that are old enough for every watcher to have seen them. */
export function applyTombstone({ kv }: { readonly kv: KvTable }, tx: Transaction, request: TombstoneRequest): null {
  // The index is capped, so that the command does not affect later deletions.
  kv.reapTombstones(Math.min(request.ReapIndex, tx.index));
  return null;
}
