/**
 * The tombstones of deleted keys. A tombstone is kept for a while, so that the index of a prefix does not decrease when
 * its newest key is deleted, and watchers of the prefix see the deletion.
 *
 * Reaping only raises an index, up to which reads ignore tombstones. {@link KvTombstones.purge} frees them afterwards.
 */
import type { ByteString } from '../../../base/lib/index.ts';
import { OrderedMap } from '../storage/ordered-map.ts';

export interface Tombstone {
  readonly Key: ByteString;
  readonly ModifyIndex: number;
}

export class KvTombstones {
  #byKey = new OrderedMap<Tombstone>();
  /** Tombstones with this index or a lower one have been reaped. */
  #reapedThrough = -1;
  /** The value of `#reapedThrough` at the start of the last complete purge. */
  #purgedThrough = -1;

  get needsPurge(): boolean {
    return this.#purgedThrough < this.#reapedThrough;
  }

  isReaped(index: number): boolean {
    return index <= this.#reapedThrough;
  }

  /** Returns the greatest index of a tombstone under `prefix`, or 0 if there is none. */
  newestUnder(prefix: ByteString): number {
    let newest = 0;
    this.#byKey.forPrefix(prefix, ({ ModifyIndex }) => {
      if (ModifyIndex > newest) newest = ModifyIndex;
    });
    return this.isReaped(newest) ? 0 : newest;
  }

  /** Iterates lazily in key order. The tombstones must not change during iteration; use a clone if they might. */
  *all(): Generator<Tombstone, void> {
    for (const tombstone of this.#byKey.eachValue()) if (!this.isReaped(tombstone.ModifyIndex)) yield tombstone;
  }

  /** @returns a function that undoes the write. */
  put(Key: ByteString, ModifyIndex: number): () => void {
    const before = this.#byKey.get(Key);
    if (!this.isReaped(ModifyIndex)) this.#byKey.set(Key, { Key, ModifyIndex });
    return () => (before === undefined ? this.#byKey.delete(Key) : this.#byKey.set(Key, before));
  }

  deletePrefix(prefix: ByteString): void {
    this.#byKey.deletePrefix(prefix);
  }

  /** Removes the tombstones with this index or a lower one. */
  reap(index: number): void {
    this.#reapedThrough = Math.max(this.#reapedThrough, index);
  }

  /** Frees the reaped tombstones, one in each step. Commands may be applied between the steps. */
  *purge(): Generator<void, void> {
    const through = this.#reapedThrough;
    for (let key = this.#byKey.firstKeyFrom(''); key !== undefined; key = this.#byKey.firstKeyFrom(`${key}\0`)) {
      if (this.isReaped(this.#byKey.get(key)!.ModifyIndex)) this.#byKey.delete(key);
      yield;
    }
    this.#purgedThrough = through;
  }

  /** See {@link OrderedMap.checkpoint}. */
  checkpoint(): () => void {
    return this.#byKey.checkpoint();
  }

  /** Returns an independent copy in O(1). */
  clone(): KvTombstones {
    const copy = new KvTombstones();
    copy.#byKey = this.#byKey.clone();
    copy.#reapedThrough = this.#reapedThrough;
    return copy;
  }
}
