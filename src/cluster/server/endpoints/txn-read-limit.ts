/**
 * Limits how often a transaction returns the same keys. Its results are built in one step, and every server builds
 * those of a write transaction. Overlapping reads would multiply the size of the KV store by the number of operations.
 */
import type { DirEntry, TxnError, TxnOp } from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';

/** The maximum number of results that repeat a key. The first result for each key does not count. */
const repeatedKeysMax = 50_000;
/** The maximum size of the repeated keys and their values, in bytes. It allows 64 reads of a 512 KiB value. */
const repeatedBytesMax = 32 * 1024 * 1024;

/** Returns an error for the operation that exceeds a limit, or undefined if the transaction is within the limits. */
export function repeatedReadError(store: StateStore, ops: readonly TxnOp[]): TxnError | undefined {
  if (ops.filter(({ KV }) => KV?.Verb === 'get' || KV?.Verb === 'get-tree').length < 2) return undefined;
  const seen = new Set<DirEntry>();
  let written = 0;
  let keys = 0;
  let bytes = 0;
  for (const [OpIndex, { KV }] of ops.entries()) {
    if (!KV) continue;
    const { Verb, DirEnt } = KV;
    if (Verb === 'set' || Verb === 'cas' || Verb === 'lock') written++;
    if (Verb !== 'get' && Verb !== 'get-tree') continue;
    // The keys that this transaction writes are not stored yet, and each later `get-tree` may return all of them.
    if (Verb === 'get-tree') keys += written;
    const { result } = Verb === 'get' ? store.kvGet(DirEnt.Key) : store.kvList(DirEnt.Key);
    for (const entry of result ?? []) {
      if (seen.has(entry)) {
        keys++;
        bytes += entry.Key.length + (entry.Value?.length ?? 0);
      } else seen.add(entry);
    }
    if (keys > repeatedKeysMax || bytes > repeatedBytesMax) {
      const limits = `${repeatedKeysMax} keys or ${repeatedBytesMax} bytes`;
      return { OpIndex, What: `the transaction reads more than ${limits} repeatedly; remove the overlapping reads` };
    }
  }
  return undefined;
}
