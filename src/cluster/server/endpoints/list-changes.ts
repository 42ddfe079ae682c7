/**
 * Sends the changes of the service and member lists. The caller names its list by an index and a checksum. It gets the
 * changes after that index if they lead from its checksum to the current one, and the full list otherwise. This one test
 * covers a history that is too short, a restore, a rebuilt cluster, a server that lags, and another token or policy.
 *
 * A checksum covers only the entries that the token may read, because it would otherwise reveal the hidden ones. It
 * also covers the token's rules for nodes, because they hide instances, which the caller reads again after a full list.
 */
import { filterSliced, mapSliced, nsPerMs, runSliced } from '../../../base/lib/index.ts';
import {
  anonymousTokenSecret,
  type CatalogListCalls,
  type CatalogListName,
  type ListChanges,
  type ListChangesRequest,
} from '../../../base/model/index.ts';
import { addHashes, hashOfText, type ListChange, type TrackedList } from '../../state/index.ts';
import type { AclEndpoint } from '../acl/endpoint-context.ts';
import type { Authorizer } from '../acl/policy/authorizer.ts';
import { type Handlers, queryMeta } from '../endpoint-context.ts';

/** How long a request waits for a server that has not reached its index, in ms. After a restore, it may never do so. */
const catchUpMs = 2000;
/** The longest wait while tokens are resolved on another server, in ms. No write here shows their changes. */
const remoteTokenWaitMs = 15_000;

const rights = { services: 'service:read', members: 'node:read' } as const;

export function listChangeHandlers(endpoint: AclEndpoint): Handlers<keyof CatalogListCalls> {
  return {
    'Internal.ServiceChanges': (request, signal) => readChanges(endpoint, 'services', request, signal),
    'Internal.MemberChanges': (request, signal) => readChanges(endpoint, 'members', request, signal),
  };
}

async function readChanges(
  endpoint: AclEndpoint,
  name: CatalogListName,
  request: ListChangesRequest,
  signal: AbortSignal | undefined,
): Promise<ListChanges> {
  const { store, queries, resolver, clock } = endpoint;
  const { Since, Checksum, MinQueryIndex = 0, Token = '' } = request;
  const visibleList = (): VisibleList => VisibleList.of(store.list(name), resolver.resolve(Token), rights[name]);
  await runSliced(clock, visibleList().computeChecksum());

  const isBehind = (): boolean => store.lastIndex < Since;
  const usualWaitMsMax = resolver.enabled && resolver.generation === undefined ? remoteTokenWaitMs : Infinity;
  const waitMs = Math.min(queries.requestedWaitMs(request), isBehind() ? catchUpMs : usualWaitMsMax);
  await queries.run(
    { ...request, MaxQueryTime: waitMs * nsPerMs },
    (watch) => {
      watch?.push(store.list(name).watchKey);
      store.acl.watchPermissionsOf(Token || anonymousTokenSecret, watch);
      const hasChanged = Since === 0 || (!isBehind() && visibleList().knownChecksum() !== Checksum);
      // The content decides whether the query ends, because a change of permissions raises no index of the list.
      return queryMeta(endpoint, hasChanged ? MinQueryIndex + 1 : MinQueryIndex);
    },
    signal,
  );
  const meta = queryMeta(endpoint, Math.max(1, store.list(name).index));
  return { ...meta, ...(await runSliced(clock, visibleList().changesSince(request))) };
}

/** The part of a list that a token may read. Tokens with the same grants share one. */
class VisibleList {
  static readonly #instances = new WeakMap<TrackedList, WeakMap<Authorizer, VisibleList>>();

  readonly #list: TrackedList;
  /** It is undefined if the token may read every entry. */
  readonly #mayRead: ((name: string) => boolean) | undefined;
  /** The checksum of the empty list. */
  readonly #base: number;
  /** The checksum at an earlier index. The history leads from there to the current one. */
  #known: { readonly index: number; readonly checksum: number } | undefined;

  private constructor(list: TrackedList, base = 0, mayRead?: (name: string) => boolean) {
    this.#list = list;
    this.#base = base;
    this.#mayRead = mayRead;
  }

  /** @param authorizer is null if ACLs are disabled. */
  static of(list: TrackedList, authorizer: Authorizer | null, right: (typeof rights)[CatalogListName]): VisibleList {
    if (authorizer === null) return new VisibleList(list);
    const ofList = this.#instances.get(list) ?? new WeakMap<Authorizer, VisibleList>();
    const known = ofList.get(authorizer);
    if (known !== undefined) return known;
    const hidesInstances = right === 'service:read' && !authorizer.mayAll('node:read');
    const base = hidesInstances ? hashOfText(authorizer.describeReadableNodes()) : 0;
    const visible = new VisibleList(
      list,
      base,
      authorizer.mayAll(right) ? undefined : (name) => authorizer.may(right, name),
    );
    this.#instances.set(list, ofList.set(authorizer, visible));
    return visible;
  }

  /** Returns undefined if all entries must be read first. */
  knownChecksum(): number | undefined {
    const list = this.#list;
    const known = this.#known;
    if (this.#mayRead === undefined) return addHashes(this.#base, [{ hash: list.checksum }]);
    if (known === undefined || !list.hasAllChangesAfter(known.index)) return undefined;
    this.#known = { index: list.index, checksum: addHashes(known.checksum, this.#changesAfter(known.index)) };
    return this.#known.checksum;
  }

  /** Returns the checksum of the list as it is at the first step. */
  *computeChecksum(): Generator<void, number> {
    const known = this.knownChecksum();
    if (known !== undefined) return known;
    const { index, entries } = this.#list;
    const checksum = addHashes(this.#base, yield* filterSliced(entries, ({ entry }) => this.#isVisible(entry.Name)));
    this.#known = { index, checksum };
    return checksum;
  }

  /** Returns what turns the caller's list into this one, as it is at the first step. */
  *changesSince(
    caller: ListChangesRequest,
  ): Generator<void, Omit<ListChanges, 'Index' | 'LastContact' | 'KnownLeader'>> {
    const { entries } = this.#list;
    const changes = caller.Since === 0 ? undefined : this.#changesAfter(caller.Since);
    const Checksum = yield* this.computeChecksum();
    if (changes === undefined || addHashes(caller.Checksum, changes) !== Checksum) {
      const visible = yield* filterSliced(entries, ({ entry }) => this.#isVisible(entry.Name));
      return { IsFull: true, Entries: yield* mapSliced(visible, ({ entry }) => entry), Removed: [], Checksum };
    }
    const latest = [...new Map(changes.map((change) => [change.name, change])).values()];
    return {
      IsFull: false,
      Entries: latest.flatMap(({ entry }) => entry ?? []),
      Removed: latest.filter(({ entry }) => entry === undefined).map(({ name }) => name),
      Checksum,
    };
  }

  #changesAfter(index: number): readonly ListChange[] {
    return this.#list.changesAfter(index).filter(({ name }) => this.#isVisible(name));
  }

  #isVisible(name: string): boolean {
    return this.#mayRead?.(name) ?? true;
  }
}
