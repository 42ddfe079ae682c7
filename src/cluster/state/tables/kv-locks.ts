/** Indexes the locked keys by the session that holds them. Session IDs are case-insensitive, and KV keys are not. */
import type { ByteString } from '../../../base/lib/index.ts';
import { OrderedMap } from '../storage/ordered-map.ts';

const separator = '\0';
/** Sorts directly after the separator, and so after all locks of a session. */
const afterSeparator = '\x01';

const lockKey = (session: string, key: ByteString): string => session.toLowerCase() + separator + key;

export class KvLocks {
  #keys = new OrderedMap<ByteString>();

  has(session: string, key: ByteString): boolean {
    return this.#keys.has(lockKey(session, key));
  }

  /** Returns up to `limit` keys under `prefix` that the session holds, in order. */
  keysOf(session: string, prefix: ByteString, limit: number): ByteString[] {
    return this.#keys.firstOfPrefix(lockKey(session, prefix), limit);
  }

  /** Iterates lazily over the keys that the session holds at the time of this call. */
  eachKeyOf(session: string): Iterable<ByteString> {
    return this.#keys.prefixView(lockKey(session, '')).snapshotValues();
  }

  /** Records a new holder of a key. The empty string stands for no holder. */
  move(key: ByteString, from: string, to: string): void {
    if (from === to) return;
    if (from !== '') this.#keys.delete(lockKey(from, key));
    if (to !== '') this.#keys.set(lockKey(to, key), key);
  }

  /** Removes the locks of all keys under `prefix`, with one step for each session that holds any lock. */
  deletePrefix(prefix: ByteString): void {
    for (let next = this.#keys.firstKeyFrom(''); next !== undefined;) {
      const session = next.slice(0, next.indexOf(separator));
      this.#keys.deletePrefix(lockKey(session, prefix));
      next = this.#keys.firstKeyFrom(session + afterSeparator);
    }
  }

  /** See {@link OrderedMap.checkpoint}. */
  checkpoint(): () => void {
    return this.#keys.checkpoint();
  }

  /** Returns an independent copy in O(1). */
  clone(): KvLocks {
    const copy = new KvLocks();
    copy.#keys = this.#keys.clone();
    return copy;
  }
}
