/** The service view's table in the read store. It has one entry for each token and service name. */
import { ReadHistory } from '../read-store/read-history.ts';
import type { ReadStore } from '../read-store/read-store.ts';
import { type ReadPolicy, ReadTable } from '../read-store/read-table.ts';
import { serviceMethod, type ServiceRequest, tagsOf, ViewEntry } from './view-entry.ts';

/** The maximum number of entries with and without instances. The least recently fetched entry is evicted first. */
const entriesMax = 16_384;
const emptyEntriesMax = 4096;
/** The maximum estimated size of all instances, in bytes. It is enough for about 20,000 typical instances. */
export const entryBytesMax = 32 * 1024 * 1024;
/** How long a request is shared, in ms. For example, the A and AAAA queries for one name then need only one RPC. */
export const sharedFetchMs = 50;
/**
 * If a service's instances exceed this size, in bytes, a lookup by tag is filtered on the servers. Smaller services are
 * fetched whole and filtered locally, so that the lookups of all their tags share one entry.
 */
const localFilterBytesMax = 64 * 1024;

export class ViewTable extends ReadTable<ViewEntry> {
  readonly #localNode: string;

  constructor(store: ReadStore, nodeName: string, hooks: Partial<ReadPolicy<ViewEntry>>) {
    super(store, { entriesMax, emptyEntriesMax, bytesMax: entryBytesMax, sharedFetchMs, ...hooks });
    this.#localNode = nodeName.toLowerCase();
  }

  /** Returns the entry with all instances of a service, if there is one. */
  find(token: string, service: string): ViewEntry | undefined {
    return this.get(keyOf(token, service));
  }

  /** Returns the entry that serves a request, and creates it if necessary. */
  entryFor(request: ServiceRequest): ViewEntry {
    const { Datacenter, Token = '', ServiceName, AllowStale } = request;
    const wholeKey = keyOf(Token, ServiceName);
    const whole = this.get(wholeKey);
    const base = { Datacenter, Token, ServiceName, AllowStale: true };
    const tags = tagsOf(request);
    const isTooLarge = whole !== undefined && whole.watch === undefined && whole.bytes > localFilterBytesMax;
    if (tags.length === 0 || (AllowStale === true && !isTooLarge)) return whole ?? this.#create(wholeKey, base);
    const taggedKey = JSON.stringify([wholeKey, tags]);
    return this.get(taggedKey) ?? this.#create(taggedKey, { ...base, TagFilter: true, ServiceTags: tags });
  }

  #create(key: string, request: ServiceRequest): ViewEntry {
    const history = this.store.historyOf(serviceMethod, request) ?? new ReadHistory();
    return this.use(new ViewEntry(key, request, history, this.#localNode));
  }
}

/** The key starts with the token's length, so that no two pairs of token and name have the same key. */
function keyOf(token: string, service: string): string {
  return `${token.length} ${token}${service.toLowerCase()}`;
}
