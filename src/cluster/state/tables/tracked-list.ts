/**
 * A list that is derived from the catalog, with a checksum and a bounded history of its changes. Neither is part of a
 * snapshot. The checksum is the sum of the entries' hashes, so it depends only on the content and is the same on every
 * server.
 */
import { createHash } from 'node:crypto';
import { isSameEntry, type ListEntry } from '../../../base/model/index.ts';
import { OrderedMap } from '../storage/ordered-map.ts';
import type { Transaction } from '../storage/transaction.ts';

/** At this many changes, the history drops its older half. A reader that has missed more gets the full list. */
const historyLengthMax = 4096;
/** The same happens at this total length of its names, in characters, because removed names must not hold much memory. */
const historyCharactersMax = 512 * 1024;
/** The size of a hash, in bytes. The sum of two is still an exact number. */
const hashBytes = 6;
const checksumModulus = 2 ** (8 * hashBytes);

export interface HashedEntry {
  readonly entry: ListEntry;
  readonly hash: number;
}

export interface ListChange {
  readonly index: number;
  readonly name: string;
  /** The new entry, or undefined if it was removed. */
  readonly entry: ListEntry | undefined;
  /** What the change has added to the checksum. */
  readonly hash: number;
}

interface Row extends HashedEntry {
  /** The number of records that have this entry, such as the instances of a service. */
  uses: number;
}

export const hashOfText = (text: string): number => createHash('sha256').update(text).digest().readUIntBE(0, hashBytes);

/** Adds the hashes of entries or changes to a checksum. */
export const addHashes = (checksum: number, items: readonly { readonly hash: number }[]): number =>
  items.reduce((sum, { hash }) => (sum + hash) % checksumModulus, checksum);

export class TrackedList {
  readonly watchKey: string;
  readonly #rows = new OrderedMap<Row>();
  #history: ListChange[] = [];
  #historyCharacters = 0;
  /** The history has every change after this index. */
  #historyStart = 0;
  #checksum = 0;

  constructor(name: string) {
    this.watchKey = `list:${name}`;
  }

  /** An index at or after the last change. */
  get index(): number {
    return this.#history.at(-1)?.index ?? this.#historyStart;
  }

  get checksum(): number {
    return this.#checksum;
  }

  /** A point-in-time view of the entries. Creating it is O(1). */
  get entries(): Iterable<HashedEntry> {
    return this.#rows.snapshotValues();
  }

  hasAllChangesAfter(index: number): boolean {
    return index >= this.#historyStart;
  }

  /** Returns the changes that the history still has, oldest first. */
  changesAfter(index: number): readonly ListChange[] {
    return this.#history.slice(this.#history.findLastIndex((change) => change.index <= index) + 1);
  }

  /** Is called after a restore, which writes the records in an order that is not that of their indexes. */
  startHistoryAt(index: number): void {
    this.#history = [];
    this.#historyCharacters = 0;
    this.#historyStart = index;
  }

  /** Records that a record with the entry `before` now has the entry `after`. */
  replace(tx: Transaction, before: ListEntry | undefined, after: ListEntry | undefined): void {
    if (isSameEntry(before, after)) return;
    if (before !== undefined) this.#count(tx, before, -1);
    if (after !== undefined) this.#count(tx, after, 1);
  }

  #count(tx: Transaction, entry: ListEntry, by: 1 | -1): void {
    const name = entry.Name;
    const row = this.#rows.get(name) ?? { entry, hash: hashOf(entry), uses: 0 };
    const isAdded = row.uses === 0;
    row.uses += by;
    tx.onRollback(() => (row.uses -= by));
    if (!isAdded && row.uses > 0) return;

    const checksum = this.#checksum;
    const hash = isAdded ? row.hash : checksumModulus - row.hash;
    this.#put(name, isAdded ? row : undefined);
    this.#append({ index: tx.index, name, entry: isAdded ? entry : undefined, hash });
    tx.touch(this.watchKey);
    tx.onRollback(() => {
      this.#put(name, isAdded ? undefined : row);
      this.#historyCharacters -= this.#history.pop()?.name.length ?? 0;
      this.#checksum = checksum;
    });
  }

  #put(name: string, row: Row | undefined): void {
    if (row === undefined) this.#rows.delete(name);
    else this.#rows.set(name, row);
  }

  #append(change: ListChange): void {
    if (this.#history.length >= historyLengthMax || this.#historyCharacters >= historyCharactersMax) {
      const dropped = this.#history.splice(0, Math.ceil(this.#history.length / 2));
      for (const { name } of dropped) this.#historyCharacters -= name.length;
      this.#historyStart = dropped.at(-1)!.index;
    }
    this.#history.push(change);
    this.#historyCharacters += change.name.length;
    this.#checksum = addHashes(this.#checksum, [change]);
  }
}

const hashOf = ({ Name, Addresses }: ListEntry): number => hashOfText(JSON.stringify([Name, Addresses]));
