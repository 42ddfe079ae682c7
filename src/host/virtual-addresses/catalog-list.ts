/**
 * Keeps a copy of the list of services or of members. Portolan's servers send its changes. Consul's servers send the
 * full list after every registration, so the agent reads it less often as it grows.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import {
  type CatalogListName,
  failedWith,
  isSameEntry,
  type ListChanges,
  type ListEntry,
  memberEntryOf,
  methodNotFound,
  serviceEntryOf,
} from '../../base/model/index.ts';
import { type CatalogReader, isTokenRefusal, type ReadResult } from './catalog-reader.ts';

/** The pause after changes, in ms. It lets those of one deployment share a reply. */
const changesPauseMs = 100;
/** The pause after a full list, in ms: the first value, plus the second for each entry that each member reads. */
const fullListPause = { minMs: 250, perEntryMs: 0.05, maxMs: 30_000 } as const;
/** Smaller clusters pause as long as one of this size, because reading a long list also costs this agent time. */
const fullListReadersMin = 50;
/** A list with a longer pause is too slow to replace the watch of a service, in ms. */
const promptPauseMsMax = 500;
/** The time after which servers that lacked the method are asked for changes again, in ms. They may have been upgraded. */
const methodRetryMs = 600_000;

const changeMethods = { services: 'Internal.ServiceChanges', members: 'Internal.MemberChanges' } as const;

export interface CatalogListOptions {
  readonly clock: Clock;
  readonly memberCount: () => number;
  readonly hasOnlyPortolanServers: () => boolean;
}

export interface ListUpdate {
  /** The names whose entries are new or different. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/** @param isReset whether the token may now read other records than before, in this list or in any other query. */
type UpdateListener = (update: ListUpdate, isReset: boolean) => void;

type Content = Pick<ListChanges, 'IsFull' | 'Entries' | 'Removed'>;

export class CatalogList {
  readonly #options: CatalogListOptions;
  readonly #reader: CatalogReader;
  readonly #name: CatalogListName;
  readonly #datacenter: string;
  readonly #entries = new Map<string, ListEntry>();
  /** Tells the servers which list this is. It is undefined unless the last reply was one of changes. */
  #position: { readonly Since: number; readonly Checksum: number } | undefined;
  #methodRetryAtMs = Number.NEGATIVE_INFINITY;
  #pauseMs: number | undefined;
  #isRefused = false;
  /** Whether the token or its permissions have changed since the last reply. */
  #hasAccessChanged = false;

  constructor(options: CatalogListOptions, reader: CatalogReader, name: CatalogListName, datacenter: string) {
    this.#options = options;
    this.#reader = reader;
    this.#name = name;
    this.#datacenter = datacenter;
  }

  get entries(): ReadonlyMap<string, ListEntry> {
    return this.#entries;
  }

  /** Whether a change may reach the list noticeably later than it would reach a watch. */
  get isDelayed(): boolean {
    return (this.#pauseMs ?? 0) > promptPauseMsMax;
  }

  /** Whether the leader has refused the token, and no read has succeeded since. The list is then empty. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /** Calls `onUpdate` after the first reply, after each change and after each reset, until the signal aborts. */
  follow(signal: AbortSignal, onUpdate: UpdateListener): void {
    let run: AbortController | undefined;
    const start = (): void => {
      run?.abort();
      if (signal.aborted) return;
      const current = (run = new AbortController()).signal;
      this.#reader.repeat(this.#datacenter, current, (index) =>
        this.#read(current, index, onUpdate).catch((error: unknown) => {
          if (isTokenRefusal(error) && !this.#isRefused) this.#refuse(onUpdate);
          throw error;
        }),
      );
    };
    signal.addEventListener('abort', () => run?.abort());
    this.#reader.onAccessChange(() => {
      this.#hasAccessChanged = true;
      start();
    });
    start();
  }

  async #read(signal: AbortSignal, index: number, onUpdate: UpdateListener): Promise<ReadResult> {
    const hadPosition = this.#position !== undefined;
    const changes = await this.#readChanges(signal, index);
    const reply = changes ?? (await this.#readFullList(signal, index));
    const isFirst = this.#pauseMs === undefined;
    // A server sends the full list in place of changes if the token's permissions have changed.
    const isReset = this.#hasAccessChanged || this.#isRefused || (hadPosition && changes?.IsFull === true);
    this.#hasAccessChanged = false;
    this.#isRefused = false;
    const update = this.#apply(reply);
    this.#pauseMs = this.#position === undefined ? this.#fullListPauseMs() : changesPauseMs;
    if (isFirst || isReset || update.added.length + update.removed.length > 0) onUpdate(update, isReset);
    return { index: reply.Index, pauseMs: this.#pauseMs };
  }

  #refuse(onUpdate: UpdateListener): void {
    this.#isRefused = true;
    this.#position = undefined;
    onUpdate(this.#apply({ IsFull: true, Entries: [], Removed: [] }), true);
  }

  /** @returns undefined if the servers do not send changes. */
  async #readChanges(signal: AbortSignal, index: number): Promise<ListChanges | undefined> {
    const { clock, hasOnlyPortolanServers } = this.#options;
    const mayAsk = (): boolean => clock.monotonicMs() >= this.#methodRetryAtMs && hasOnlyPortolanServers();
    if (this.#position === undefined && !mayAsk()) return undefined;
    try {
      const request = { Datacenter: this.#datacenter, Since: 0, Checksum: 0, ...this.#position };
      const reply = await this.#reader.readList(changeMethods[this.#name], request, signal, index);
      this.#position = { Since: reply.Index, Checksum: reply.Checksum };
      return reply;
    } catch (error) {
      if (!failedWith(error, methodNotFound)) throw error;
      this.#methodRetryAtMs = clock.monotonicMs() + methodRetryMs;
      return undefined;
    }
  }

  async #readFullList(signal: AbortSignal, lastIndex: number): Promise<Content & { readonly Index: number }> {
    const request = { Datacenter: this.#datacenter };
    // The index of a reply with changes does not apply to these methods.
    const index = this.#position === undefined ? lastIndex : 0;
    this.#position = undefined;
    if (this.#name === 'members') {
      const { Index, Nodes } = await this.#reader.readList('Catalog.ListNodes', request, signal, index);
      return { Index, IsFull: true, Entries: Nodes.map(memberEntryOf), Removed: [] };
    }
    const { Index, Services } = await this.#reader.readList('Catalog.ListServices', request, signal, index);
    return { Index, IsFull: true, Entries: [...Services].map(([name]) => serviceEntryOf(name)), Removed: [] };
  }

  #apply({ IsFull, Entries, Removed }: Content): ListUpdate {
    const listed = new Set(Entries.map(({ Name }) => Name));
    const gone = IsFull ? [...this.#entries.keys()].filter((name) => !listed.has(name)) : Removed;
    const removed = gone.filter((name) => this.#entries.has(name));
    const added = Entries.filter((entry) => !isSameEntry(entry, this.#entries.get(entry.Name)));
    for (const name of removed) this.#entries.delete(name);
    for (const entry of added) this.#entries.set(entry.Name, entry);
    return { added: added.map(({ Name }) => Name), removed };
  }

  #fullListPauseMs(): number {
    const { minMs, perEntryMs, maxMs } = fullListPause;
    const readers = Math.max(fullListReadersMin, this.#options.memberCount());
    return Math.min(maxMs, minMs + perEntryMs * this.#entries.size * readers);
  }
}
