/** The instances of one service as one token sees them, with the state that decides whether they are current. */
import type { CallReply, CallRequest, CheckServiceNode } from '../../model/index.ts';
import { estimateRowBytes, reuseRows, withTags } from './records.ts';

export const serviceMethod = 'Health.ServiceNodes';
export type ServiceRequest = CallRequest<typeof serviceMethod>;
export type ServiceReply = CallReply<typeof serviceMethod>;

/** The maximum number of cached tag selections per entry. Further selections are computed for each read. */
const selectionsMax = 16;

export class ViewEntry {
  readonly key: string;
  /** The stale, non-blocking request that fetches the entry. */
  readonly request: ServiceRequest & { readonly Token: string };
  /** The service name in lower case. */
  readonly name: string;
  /** The latest reply from a server, or undefined before the first one. */
  reply: ServiceReply | undefined;
  /** The estimated size of the instances, in bytes. */
  bytes = 0;
  /** Whether an instance is on this agent's node. */
  hasLocalInstance = false;
  /** The time at which a server last evaluated the request, including the token's permissions (monotonic ms). */
  fetchedMs = -Infinity;
  /** The last time at which the reply was known to be current. An open watch advances it beyond `fetchedMs`. */
  currentMs = -Infinity;
  /** Whether the next read must go to a server although the entry is watched. */
  isOutdated = false;
  /** Whether the entry has been removed from the view. Replies that arrive later do not add it again. */
  isDropped = false;
  /** Increases whenever the responses that were built from this entry become invalid. */
  version = 0;
  /** The number of requests that a watch has saved or would have saved, minus its cost (see watches.ts). */
  credit = 0;
  /** The last time at which a read without a watch found the service changed (monotonic ms). */
  changedMs = -Infinity;
  /** Whether a read was served since the watch's current blocking query was sent. */
  wasRead = false;
  /** Aborts the entry's watch. It is undefined while the entry is not watched. */
  watch: AbortController | undefined;
  /** The earliest time at which a watch may start after a failure (monotonic ms). */
  watchableFromMs = -Infinity;
  /** The latest non-blocking request, if it is still in flight. */
  fetching: { readonly done: Promise<void>; readonly sentMs: number; readonly ownWrites: number } | undefined;
  /** The blocking reads that wait for a change. */
  #waiters: Set<() => void> | undefined;
  #selections: Map<string, readonly CheckServiceNode[]> | undefined;

  constructor(key: string, request: ViewEntry['request']) {
    this.key = key;
    this.request = request;
    this.name = request.ServiceName.toLowerCase();
  }

  get hasWaiters(): boolean {
    return this.#waiters !== undefined && this.#waiters.size > 0;
  }

  /**
   * Stores a reply. Unchanged instances keep their identity.
   * @param localNode the name of this agent's node in lower case.
   */
  store(reply: ServiceReply, fetchedMs: number, localNode: string): void {
    const previous = this.reply;
    const Nodes = previous === undefined ? reply.Nodes : reuseRows(previous.Nodes, reply.Nodes);
    this.reply = { ...reply, Nodes };
    this.fetchedMs = fetchedMs;
    this.currentMs = fetchedMs;
    if (Nodes !== previous?.Nodes) {
      this.bytes = estimateRowBytes(Nodes);
      this.hasLocalInstance = Nodes.some(({ Node }) => Node.Node.toLowerCase() === localNode);
      this.#selections = undefined;
    } else if (reply.Index === previous.Index && reply.ResultsFilteredByACLs === previous.ResultsFilteredByACLs) return;
    this.version++;
    this.wakeWaiters();
  }

  /** Returns the stored reply with only the instances that have all tags. The entry must have a reply. */
  select(tags: readonly string[]): ServiceReply {
    const reply = this.reply!;
    if (tags.length === 0) return reply;
    const key = JSON.stringify(tags);
    const selections = (this.#selections ??= new Map<string, readonly CheckServiceNode[]>());
    const Nodes = selections.get(key) ?? withTags(reply.Nodes, tags);
    if (selections.size < selectionsMax) selections.set(key, Nodes);
    return { ...reply, Nodes };
  }

  /** Sends the next read to a server and invalidates the cached responses. */
  markOutdated(): void {
    this.isOutdated = true;
    this.version++;
  }

  /** Calls `wake` when the entry changes or its watch ends. Returns a function that unsubscribes. */
  addWaiter(wake: () => void): () => void {
    const waiters = (this.#waiters ??= new Set());
    waiters.add(wake);
    return () => void waiters.delete(wake);
  }

  wakeWaiters(): void {
    for (const wake of this.#waiters ?? []) wake();
  }
}

/** Returns the tags that a request filters by. */
export function tagsOf({ TagFilter, ServiceTags }: ServiceRequest): readonly string[] {
  return TagFilter === true ? (ServiceTags ?? []) : [];
}
