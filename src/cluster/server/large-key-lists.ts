/**
 * Lets a follower serve a large list of keys from its own state, although the read needs the leader. Forwarding the read
 * would bring a copy of every value into the follower's memory, once for each concurrent reader. The leader is asked
 * only for the index of the prefix, and the follower then waits until its own state has reached that index.
 */
import { type ByteString, nsPerMs } from '../../base/lib/index.ts';
import type { CallReply, CallRequest } from '../../base/model/index.ts';
import type { StateStore } from '../state/index.ts';
import type { Forwarding } from './forwarding.ts';
import type { HandlerTable } from './handler-table.ts';
import type { Consensus } from './log/command-log.ts';

/** A list is large from this number of keys, or from this size of its keys and values in bytes. */
const largeListKeys = 4096;
const largeListBytes = 1024 * 1024;
/** How long a follower waits for its own state before it forwards the read after all, in ms. */
const catchUpMsMax = 2000;

type ListRequest = CallRequest<'KVS.List'>;
type ListReply = CallReply<'KVS.List'>;

interface LargeKeyListsDeps {
  readonly datacenter: string;
  readonly store: StateStore;
  readonly log: Pick<Consensus, 'isCurrent' | 'isLeader'>;
  readonly forwarding: Pick<Forwarding, 'route'>;
  readonly handlers: HandlerTable;
}

export class LargeKeyLists {
  readonly #deps: LargeKeyListsDeps;

  constructor(deps: LargeKeyListsDeps) {
    this.#deps = deps;
  }

  /** Serves a read that this server cannot serve at once from its own state. */
  async read(request: ListRequest, signal: AbortSignal | undefined): Promise<ListReply> {
    const { datacenter, log, forwarding, handlers } = this.#deps;
    const route = (sent: ListRequest): Promise<ListReply> =>
      forwarding.route('KVS.List', sent, handlers['KVS.List'], signal);
    const { Key, ...options } = request;
    const needsLeader = request.Datacenter === datacenter && request.AllowStale !== true && !log.isLeader;
    if (!needsLeader || !log.isCurrent || !this.#isLarge(Key)) return await route(request);
    // This call has the same index, consistency and wait time. The separator keeps its reply short.
    const { Index, KnownLeader, LastContact } = await forwarding.route(
      'KVS.ListKeys',
      { ...options, Prefix: Key, Seperator: '/' },
      handlers['KVS.ListKeys'],
      signal,
    );
    const catchUp = { MinQueryIndex: Index - 1, MaxQueryTime: catchUpMsMax * nsPerMs };
    const own = await route({ ...request, ...catchUp, AllowStale: true, RequireConsistent: false });
    if (own.Index >= Index && log.isCurrent) return { ...own, KnownLeader, LastContact };
    // The leader may have restarted since its reply, so it must also reach that index.
    return await route({ ...request, ...catchUp });
  }

  #isLarge(prefix: ByteString): boolean {
    const entries = this.#deps.store.firstKeys(prefix, largeListKeys);
    const bytes = entries.reduce((sum, { Key, Value }) => sum + Key.length + (Value?.length ?? 0), 0);
    return entries.length === largeListKeys || bytes >= largeListBytes;
  }
}
