import type { Transaction } from '../storage/transaction.ts';
import type { KvTable } from '../tables/kv.ts';
/** Tombstone: forgets deletions that every watcher has had time to see. */
import type { TombstoneRequest } from './command.ts';

export function applyTombstone({ kv }: { readonly kv: KvTable }, tx: Transaction, request: TombstoneRequest): null {
  for (const tombstone of kv.tombstones()) {
    if (tombstone.ModifyIndex <= request.ReapIndex) kv.forget(tx, tombstone);
  }
  return null;
}
