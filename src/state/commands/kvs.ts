/**
 * Applies KVS commands: set, compare-and-set, delete, compare-and-delete, delete-tree, lock and unlock. The semantics
 * match Consul's, including its quirks.
 */
import type { ByteString } from '../../lib/index.ts';
import { CallError, type DirEntry, type KVSRequest } from '../../model/index.ts';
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
      deleteKey(tables, tx, requested.Key);
      return null;
    case 'delete-cas':
      return compareAndDelete(tables, tx, requested);
    case 'delete-tree':
      deleteTree(tables, tx, requested.Key);
      return null;
    case 'lock':
      return lock(tables, tx, requested);
    case 'unlock':
      return unlock(tables, tx, requested);
    default:
      throw new CallError(`Invalid KVS operation '${request.Op as string}'`);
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

/** Releases the lock of a key whose session has ended, and keeps the value. */
export function releaseKey(tables: KvTables, tx: Transaction, key: ByteString): void {
  const before = tables.kv.get(key);
  if (before !== undefined) write(tables, tx, before, before.LockIndex, '');
}

export function compareAndSet(tables: KvTables, tx: Transaction, requested: RequestedEntry): boolean {
  // Index 0 matches only a key that does not exist.
  if ((tables.kv.get(requested.Key)?.ModifyIndex ?? 0) !== (requested.ModifyIndex ?? 0)) return false;
  set(tables, tx, requested);
  return true;
}

export function deleteKey({ kv, rows }: KvTables, tx: Transaction, key: ByteString): void {
  if (kv.get(key) === undefined) return;
  kv.putTombstone(rows, tx, key);
  kv.remove(rows, tx, key);
}

/** Succeeds for a key that does not exist, regardless of the given index. */
export function compareAndDelete(tables: KvTables, tx: Transaction, requested: RequestedEntry): boolean {
  const before = tables.kv.get(requested.Key);
  if (before === undefined) return true;
  if (before.ModifyIndex !== (requested.ModifyIndex ?? 0)) return false;
  deleteKey(tables, tx, requested.Key);
  return true;
}

/**
 * Deletes all keys with the prefix and writes one tombstone for the whole prefix. The empty prefix needs no tombstone,
 * because a query for it reports the index of the whole table.
 */
export function deleteTree({ kv, rows }: KvTables, tx: Transaction, prefix: ByteString): void {
  const keys: ByteString[] = [];
  kv.forPrefix(prefix, (entry) => {
    keys.push(entry.Key);
  });
  if (keys.length === 0) return;
  for (const key of keys) kv.remove(rows, tx, key);
  // Older tombstones under the prefix are removed, so that a query for a longer prefix notices this deletion. Such a
  // query does not see the new tombstone and would keep reporting an old one's index. Without any tombstone, it reports
  // the index of the whole KV table, which this deletion increases.
  for (const longer of new Set(keys.map((key) => key.slice(0, prefix.length + 1))))
    kv.removeTombstonesUnder(tx, longer);
  if (prefix !== '') kv.putTombstone(rows, tx, prefix);
}

function sameBytes(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (a === null || b === null) return a === b;
  return Buffer.compare(a, b) === 0;
}

/** Applies a Tombstone command, which removes tombstones that are old enough for every watcher to have seen them. */
export function applyTombstone({ kv }: { readonly kv: KvTable }, tx: Transaction, request: TombstoneRequest): null {
  for (const tombstone of kv.tombstones()) {
    if (tombstone.ModifyIndex <= request.ReapIndex) kv.removeTombstone(tx, tombstone);
  }
  return null;
}
