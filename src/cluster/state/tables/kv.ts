/**
 * The key/value table with its tombstones and locks.
 *
 * Each entry is stored as a frozen one-element array, which is also the result of a read. It keeps its identity until
 * the key is written again, so encoded forms can be cached in a WeakMap keyed by the entry or the array.
 *
 * Two operations can affect any number of keys, and neither visits them. A recursive delete removes a range from the
 * tree. The end of a session is only recorded, and each of its keys is updated when it is next used or when
 * {@link KvTable.deferredWork} reaches it.
 */
import { type ByteString, runSync } from '../../../base/lib/index.ts';
import type { DirEntry, Session } from '../../../base/model/index.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { type RowMapping, ListCache, longListMin } from '../storage/list-cache.ts';
import { OrderedMap } from '../storage/ordered-map.ts';
import type { HeldKeys, Transaction } from '../storage/transaction.ts';
import { watchKeys } from '../storage/watches.ts';
import { KvLocks } from './kv-locks.ts';
import { KvTombstones, type Tombstone } from './kv-tombstones.ts';

type Stored = readonly [DirEntry];

/** A session that has ended, and whose keys have not all been released or deleted yet. */
interface EndedSession {
  /** The lower-cased session ID. */
  readonly id: string;
  /** The index of the command that ended the session. */
  readonly index: number;
  readonly deletesKeys: boolean;
}

const entryRows: RowMapping<Stored, DirEntry> = { rowOf: ([entry]) => entry, keyOf: ({ Key }) => Key };
/** The maximum number of large prefixes whose lists are cached. The oldest list is evicted first. */
const listsMax = 32;
/**
 * The number of keys from which an operation no longer changes them one by one. Changing fewer keys takes about 1 ms,
 * keeps the cached lists, and does not visit the watchers of other keys.
 */
const bulkKeysMin = 256;

export class KvTable {
  #entries = new OrderedMap<Stored>();
  #tombstones = new KvTombstones();
  #locks = new KvLocks();
  #endedSessions = new OrderedMap<EndedSession>();
  /** Cached lists by prefix. */
  readonly #lists = new Map<ByteString, ListCache<Stored, DirEntry>>();

  get(key: ByteString): DirEntry | undefined {
    return this.getAsList(key)?.[0];
  }

  /** Returns the entry as a one-element list. */
  getAsList(key: ByteString): Stored | undefined {
    const stored = this.#entries.get(key);
    const ended = stored && this.#endedHolderOf(stored[0]);
    return ended === undefined ? stored : this.#release(ended, key);
  }

  forPrefix(prefix: ByteString, visit: (entry: DirEntry) => void): void {
    this.#releaseUnder(prefix);
    this.#entries.forPrefix(prefix, ([entry]) => visit(entry));
  }

  /**
   * Returns the entries under `prefix` in key order. The result is always a new array, because the HTTP API keeps an
   * array's encoded JSON for as long as that array exists. Returning the cached list would keep the JSON in memory
   * after the request.
   */
  listUnder(prefix: ByteString): readonly DirEntry[] {
    this.#releaseUnder(prefix);
    const list = this.#lists.get(prefix);
    if (list !== undefined) return [...list.rows];
    const entries: DirEntry[] = [];
    this.#entries.forPrefix(prefix, ([entry]) => {
      entries.push(entry);
    });
    return entries;
  }

  /** Returns up to `limit` entries under `prefix`. Their locks may belong to sessions that have ended. */
  firstUnder(prefix: ByteString, limit: number): readonly DirEntry[] {
    return this.#entries.firstOfPrefix(prefix, limit).map(([entry]) => entry);
  }

  /** Incrementally builds the cached list of a prefix that has many entries. See {@link ListCache.prebuild}. */
  prebuild(prefix: ByteString): Generator<void, void> | undefined {
    return this.#endedSessions.size > 0 ? this.#releaseAndPrebuild(prefix) : this.#prebuildList(prefix);
  }

  /** The greatest index of a tombstone under `prefix`, 0 when there is none. */
  newestTombstone(prefix: ByteString): number {
    this.#releaseUnder(prefix);
    return this.#tombstones.newestUnder(prefix);
  }

  /**
   * Iterates lazily over all entries in key order, because there may be millions. The table must not change during
   * iteration; use a clone if it might.
   */
  *entries(): Generator<DirEntry> {
    for (const [entry] of this.#entries.eachValue()) {
      const ended = this.#endedHolderOf(entry);
      if (ended === undefined) yield entry;
      else if (!ended.deletesKeys) yield releasedEntry(entry, ended.index);
    }
  }

  /** Like {@link entries}, for the tombstones. Those of ended sessions that are not stored yet come last. */
  *tombstones(): Generator<Tombstone> {
    const deleting = this.#endedSessions.values().filter(({ deletesKeys }) => deletesKeys);
    for (const tombstone of this.#tombstones.all()) {
      if (!deleting.some(({ id }) => this.#locks.has(id, tombstone.Key))) yield tombstone;
    }
    for (const { id, index } of deleting) {
      if (this.#tombstones.isReaped(index)) continue;
      for (const Key of this.#locks.eachKeyOf(id)) yield { Key, ModifyIndex: index };
    }
  }

  put(rows: IndexRows, tx: Transaction, entry: DirEntry): void {
    // A new session can have the ID of one that has ended, and its locks must not be released with the old ones.
    const ended = this.#endedHolderOf(entry);
    if (ended !== undefined) runSync(this.#finishSteps(ended.id));
    const before = this.getAsList(entry.Key);
    this.#write(entry.Key, Object.freeze([entry] as const));
    tx.onRollback(() => this.#write(entry.Key, before));
    rows.bump(tx, 'kvs');
    tx.touchKv(entry.Key);
  }

  /** Deletes a key and leaves a tombstone. It does nothing if the key does not exist. */
  delete(rows: IndexRows, tx: Transaction, key: ByteString): void {
    if (this.get(key) === undefined) return;
    this.putTombstone(rows, tx, key);
    this.#remove(rows, tx, key);
  }

  /**
   * Deletes all keys with the prefix and writes one tombstone for the whole prefix. The empty prefix needs no
   * tombstone, because a query for it reports the index of the whole table.
   */
  deleteTree(rows: IndexRows, tx: Transaction, prefix: ByteString): void {
    this.#releaseUnder(prefix);
    const first = this.#entries.firstOfPrefix(prefix, bulkKeysMin);
    if (first.length === 0) return;
    this.#checkpoint(tx);
    // Older tombstones under the prefix are removed, so that a query for a longer prefix notices this deletion. Such a
    // query does not see the new tombstone and would keep reporting an old one's index. Without any tombstone, it
    // reports the index of the whole KV table, which this deletion increases.
    for (const longer of this.#longerPrefixes(prefix)) this.#tombstones.deletePrefix(longer);
    if (first.length < bulkKeysMin) for (const [{ Key }] of first) this.#remove(rows, tx, Key);
    else this.#removeRange(rows, tx, prefix);
    if (prefix !== '') this.putTombstone(rows, tx, prefix);
  }

  /**
   * Releases the locks of a session that has ended, or deletes its keys if that is the session's behavior.
   * @returns the keys that the session held.
   */
  endSession(rows: IndexRows, tx: Transaction, session: Session): HeldKeys {
    const id = session.ID.toLowerCase();
    const deletesKeys = session.Behavior === 'delete';
    if (this.#endedSessions.has(id)) runSync(this.#finishSteps(id));
    const keys = this.#locks.keysOf(id, '', bulkKeysMin);
    if (keys.length < bulkKeysMin) {
      for (const key of keys) {
        if (deletesKeys) this.delete(rows, tx, key);
        else this.put(rows, tx, releasedEntry(this.get(key)!, tx.index));
      }
      return keys;
    }
    const locks = this.#locks.clone();
    this.#checkpoint(tx);
    this.#endedSessions.set(id, { id, index: tx.index, deletesKeys });
    rows.bump(tx, 'kvs');
    if (deletesKeys) touchTombstones(rows, tx);
    const has = (key: ByteString): boolean => locks.has(id, key);
    tx.touchKvSet({ has, hasPrefix: (prefix) => locks.keysOf(id, prefix, 1).length > 0 });
    return { has };
  }

  putTombstone(rows: IndexRows, tx: Transaction, key: ByteString): void {
    tx.onRollback(this.#tombstones.put(key, tx.index));
    touchTombstones(rows, tx);
  }

  /** Removes the tombstones with this index or a lower one. It cannot be rolled back. */
  reapTombstones(index: number): void {
    this.#tombstones.reap(index);
  }

  /** Whether {@link deferredWork} has anything to do. */
  get hasDeferredWork(): boolean {
    return this.#endedSessions.size > 0 || this.#tombstones.needsPurge;
  }

  /**
   * Updates the keys of ended sessions and frees reaped tombstones, in small steps. No result of a read depends on its
   * progress, and commands may be applied between the steps.
   */
  *deferredWork(): Generator<void, void> {
    while (this.hasDeferredWork) {
      for (const { id } of this.#endedSessions.values()) yield* this.#finishSteps(id);
      if (this.#tombstones.needsPurge) yield* this.#tombstones.purge();
    }
  }

  /** Returns an independent copy in O(1). */
  clone(): KvTable {
    const copy = new KvTable();
    copy.#entries = this.#entries.clone();
    copy.#tombstones = this.#tombstones.clone();
    copy.#locks = this.#locks.clone();
    copy.#endedSessions = this.#endedSessions.clone();
    return copy;
  }

  *#releaseAndPrebuild(prefix: ByteString): Generator<void, void> {
    for (const { id } of this.#endedSessions.values()) yield* this.#releaseSteps(id, prefix);
    yield* this.#prebuildList(prefix) ?? [];
  }

  #prebuildList(prefix: ByteString): Generator<void, void> | undefined {
    let list = this.#lists.get(prefix);
    if (list === undefined) {
      if (!this.#entries.hasAtLeast(longListMin)) return undefined;
      const part = this.#entries.prefixView(prefix);
      if (!part.hasAtLeast(longListMin)) return undefined;
      const [first = ''] = this.#lists.keys();
      if (this.#lists.size >= listsMax) this.#lists.delete(first);
      this.#lists.set(prefix, (list = new ListCache(part, entryRows)));
    }
    return list.prebuild();
  }

  /** Returns the distinct first `prefix.length + 1` characters of the keys under `prefix`. */
  #longerPrefixes(prefix: ByteString): ByteString[] {
    if (this.#entries.has(prefix)) return [prefix];
    const prefixes: ByteString[] = [];
    for (let key = this.#entries.firstKeyFrom(prefix); key?.startsWith(prefix) === true;) {
      prefixes.push(key.slice(0, prefix.length + 1));
      key = this.#entries.firstKeyFrom(prefix + String.fromCharCode(key.charCodeAt(prefix.length) + 1));
    }
    return prefixes;
  }

  #remove(rows: IndexRows, tx: Transaction, key: ByteString): void {
    const before = this.#entries.get(key);
    this.#write(key, undefined);
    tx.onRollback(() => this.#write(key, before));
    rows.bump(tx, 'kvs');
    tx.touchKv(key);
  }

  #removeRange(rows: IndexRows, tx: Transaction, prefix: ByteString): void {
    tx.touchKvSet({
      has: (key) => key.startsWith(prefix) && this.#entries.has(key),
      hasPrefix: (other) =>
        prefix.startsWith(other) || (other.startsWith(prefix) && this.#entries.prefixView(other).hasAtLeast(1)),
    });
    this.#entries.deletePrefix(prefix);
    this.#locks.deletePrefix(prefix);
    for (const other of this.#lists.keys()) {
      if (other.startsWith(prefix) || prefix.startsWith(other)) this.#lists.delete(other);
    }
    rows.bump(tx, 'kvs');
  }

  /** Registers one undo step that restores the whole table. */
  #checkpoint(tx: Transaction): void {
    for (const part of [this.#entries, this.#tombstones, this.#locks, this.#endedSessions]) {
      tx.onRollback(part.checkpoint());
    }
    tx.onRollback(() => this.#lists.clear());
  }

  #endedHolderOf(entry: DirEntry): EndedSession | undefined {
    return this.#endedSessions.size === 0 ? undefined : this.#endedSessions.get(entry.Session.toLowerCase());
  }

  #releaseUnder(prefix: ByteString): void {
    this.#endedSessions.forEach(({ id }) => runSync(this.#releaseSteps(id, prefix)));
  }

  *#finishSteps(id: string): Generator<void, void> {
    yield* this.#releaseSteps(id, '');
    this.#endedSessions.delete(id);
  }

  *#releaseSteps(id: string, prefix: ByteString): Generator<void, void> {
    for (let ended = this.#endedSessions.get(id); ended !== undefined; ended = this.#endedSessions.get(id)) {
      const [key] = this.#locks.keysOf(id, prefix, 1);
      if (key === undefined) return;
      this.#release(ended, key);
      yield;
    }
  }

  /** Stores the effect of a session's end on one of its keys. This changes no result, so it needs no undo step. */
  #release({ index, deletesKeys }: EndedSession, key: ByteString): Stored | undefined {
    const stored = deletesKeys ? undefined : Object.freeze([releasedEntry(this.#entries.get(key)![0], index)] as const);
    if (deletesKeys) this.#tombstones.put(key, index);
    this.#write(key, stored);
    return stored;
  }

  #write(key: ByteString, stored: Stored | undefined): void {
    this.#locks.move(key, this.#entries.get(key)?.[0].Session ?? '', stored?.[0].Session ?? '');
    if (stored === undefined) this.#entries.delete(key);
    else this.#entries.set(key, stored);
    for (const [prefix, list] of this.#lists) if (key.startsWith(prefix)) list.touch(key);
  }
}

/** Returns the entry without its lock. The value and the lock index stay the same. */
function releasedEntry({ LockIndex, Key, Flags, Value, CreateIndex }: DirEntry, ModifyIndex: number): DirEntry {
  return Object.freeze({ LockIndex, Key, Flags, Value, Session: '', CreateIndex, ModifyIndex });
}

function touchTombstones(rows: IndexRows, tx: Transaction): void {
  rows.bump(tx, 'tombstones');
  tx.touch(watchKeys.tombstones);
}
