/**
 * Stores intentions. Each pair of source and destination is unique. An update replaces every field except the creation
 * time.
 */
import { goZeroTime } from '../../../base/codec/index.ts';
import { frozenList } from '../../../base/lib/index.ts';
import {
  CallError,
  type Intention,
  type IntentionEnds,
  intentionEndsKey,
  intentionOrderKey,
  type IntentionRequest,
  intentionText,
  wildcard,
} from '../../../base/model/index.ts';
import type { IndexedResult } from '../indexed-result.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { OrderedMap } from '../storage/ordered-map.ts';
import { RowTable } from '../storage/row-table.ts';
import type { Transaction } from '../storage/transaction.ts';
import { isLookupId, isUuid } from '../uuid-validation.ts';

type WatchList = string[] | undefined;
type MatchEntry = Readonly<Record<'Namespace' | 'Name', string>>;

const invalidId = 'failed intention lookup: index error: UUID must be 36 characters';

/**
 * The number of matches that one request may have beyond the number of intentions. A wildcard intention matches each of
 * the requested names, so the response could otherwise have millions of rows.
 */
const repeatedMatchesMax = 10_000;

export class IntentionTable {
  readonly #table: RowTable<Intention>;
  /** The intentions, keyed and sorted by {@link intentionOrderKey}. */
  readonly #ordered = new OrderedMap<Intention>();
  #list: readonly Intention[] | undefined;

  constructor(rows: IndexRows) {
    this.#table = new RowTable<Intention>('connect-intentions', rows, ({ ID }) => ID.toLowerCase(), {
      nameOf: intentionEndsKey,
      onReplace: (before, after) => this.#reorder(before, after),
    });
  }

  /** Returns all intentions, the most specific first. The array is cached until one changes. */
  list(watch?: WatchList): IndexedResult<readonly Intention[]> {
    watch?.push(this.#table.watchKey);
    return { index: this.#table.index, result: (this.#list ??= frozenList(this.#ordered.values())) };
  }

  /** Returns the intention with this source and destination, if any. */
  getBySourceAndDestination(ends: IntentionEnds): Intention | undefined {
    return this.#table.getByName(intentionEndsKey(ends));
  }

  /** @throws CallError when the id is not a UUID. */
  get(id: string, watch?: WatchList): IndexedResult<Intention | undefined> {
    if (!isLookupId(id)) throw new CallError(invalidId);
    const key = id.toLowerCase();
    watch?.push(this.#table.rowWatchKey(key));
    const found = this.#table.get(key);
    return { index: found?.ModifyIndex ?? this.#table.index, result: found };
  }

  /**
   * Returns the intentions that match `entry` exactly or by wildcard, the most specific first. `end` selects whether
   * their source or their destination is compared. Names are case-insensitive, as in Consul.
   */
  match(end: 'source' | 'destination', entry: MatchEntry, watch?: WatchList): IndexedResult<readonly Intention[]> {
    const { index, result } = this.matchAll(end, [entry], watch);
    return { index, result: result[0]! };
  }

  /**
   * Works like {@link match} for each entry, but reads the table only once.
   * @throws CallError if the entries match the same intentions too often.
   */
  matchAll(
    end: 'source' | 'destination',
    entries: readonly MatchEntry[],
    watch?: WatchList,
  ): IndexedResult<readonly (readonly Intention[])[]> {
    const { index, result } = this.list(watch);
    const searches = entries.map(({ Namespace, Name }) => ({
      namespace: Namespace.toLowerCase(),
      name: Name.toLowerCase(),
      found: [] as Intention[],
    }));
    const byName = new Map<string, typeof searches>(searches.map(({ name }) => [name, []]));
    for (const search of searches) byName.get(search.name)!.push(search);
    const matchesMax = result.length + repeatedMatchesMax;
    let matches = 0;
    for (const one of result) {
      const name = end === 'source' ? one.SourceName : one.DestinationName;
      const matching = name === wildcard ? searches : byName.get(name.toLowerCase());
      if (matching === undefined) continue;
      matches += matching.length;
      if (matches > matchesMax) {
        throw new CallError(`the names have more than ${matchesMax} matching intentions in total; request fewer names`);
      }
      const namespace = (end === 'source' ? one.SourceNS : one.DestinationNS).toLowerCase();
      for (const search of matching)
        if (namespace === wildcard || namespace === search.namespace) search.found.push(one);
    }
    return { index, result: searches.map(({ found }) => found) };
  }

  /** Stores a snapshot row unchanged. */
  restore(tx: Transaction, intention: Intention): void {
    this.#write(tx, intention.ID, intention);
  }

  apply(tx: Transaction, { Op, Intention: requested }: IntentionRequest): void {
    switch (Op) {
      case 'create':
      case 'update':
        return this.#set(tx, requested);
      case 'delete':
        return this.#write(tx, requested.ID ?? '', undefined);
      default:
        throw new CallError(`Invalid Intention operation '${String(Op)}'`);
    }
  }

  #set(tx: Transaction, requested: Partial<Intention>): void {
    if (!requested.ID) throw new CallError('Missing Intention ID');
    const intention = {
      ...emptyIntention,
      ...requested,
      Meta: requested.Meta ?? {},
      CreateIndex: tx.index,
      ModifyIndex: tx.index,
    };
    if (!isUuid(requested.ID)) throw new CallError(invalidId);
    const before = this.get(requested.ID).result;
    if (before !== undefined) {
      intention.CreateIndex = before.CreateIndex;
      intention.CreatedAt = before.CreatedAt;
    }
    const duplicate = this.getBySourceAndDestination(intention);
    if (duplicate !== undefined && duplicate.ID !== intention.ID) {
      throw new CallError(`duplicate intention found: ${intentionText(duplicate)}`);
    }
    this.#write(tx, intention.ID, intention);
  }

  #write(tx: Transaction, id: string, intention: Intention | undefined): void {
    if (intention === undefined) this.#table.remove(tx, id.toLowerCase());
    else this.#table.put(tx, Object.freeze(intention));
  }

  #reorder(from: Intention | undefined, to: Intention | undefined): void {
    if (from !== undefined) this.#ordered.delete(intentionOrderKey(from));
    if (to !== undefined) this.#ordered.set(intentionOrderKey(to), to);
    if (from !== to) this.#list = undefined;
  }
}

/** The defaults for fields that a request omits. */
const emptyIntention: Intention = {
  ID: '',
  Description: '',
  SourceNS: '',
  SourceName: '',
  DestinationNS: '',
  DestinationName: '',
  SourceType: '',
  Action: '',
  DefaultAddr: '',
  DefaultPort: 0,
  Meta: null,
  Precedence: 0,
  CreatedAt: goZeroTime,
  UpdatedAt: goZeroTime,
  Hash: new Uint8Array(),
  CreateIndex: 0,
  ModifyIndex: 0,
};

export function applyIntention(
  { intentions }: { readonly intentions: IntentionTable },
  tx: Transaction,
  request: IntentionRequest,
): null {
  intentions.apply(tx, request);
  return null;
}
