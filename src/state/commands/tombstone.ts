/** Applies a Tombstone command, which removes tombstones that are old enough for every watcher to have seen them. */
import type { Transaction } from '../storage/transaction.ts';
import type { KvTable } from '../tables/kv.ts';
import type { TombstoneRequest } from './command.ts';

export function applyTombstone({ kv }: { readonly kv: KvTable }, tx: Transaction, request: TombstoneRequest): null {
  for (const tombstone of kv.tombstones()) {
    if (tombstone.ModifyIndex <= request.ReapIndex) kv.removeTombstone(tx, tombstone);
  }
  return null;
}
