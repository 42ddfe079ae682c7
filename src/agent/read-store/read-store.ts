/**
 * Holds the reads whose results an agent keeps. The service view, the DNS fallback cache and the agent cache are
 * policies of this store: each has a table (read-table.ts) and decides which entries to watch. The store fetches the
 * entries, runs their blocking queries (watch-loop.ts), knows their age and keeps their indexes from going backwards.
 */
import type { Clock, Random } from '../../interfaces/index.ts';
import { BoundedMap } from '../../lib/index.ts';
import {
  CallError,
  type CallName,
  type CallReply,
  type CallRequest,
  type NamedCaller,
  noClusterLeader,
  type QueryMeta,
  type QueryOptions,
} from '../../model/index.ts';
import type { OpenQuery } from '../../router/index.ts';
import { ReadHistory } from './read-history.ts';

/** The maximum number of services with a shared history. A stored entry keeps its history after an eviction. */
const historiesMax = 32_768;
/** Lookups with a longer service and datacenter name get no shared history, which bounds the memory of the keys. */
const historyKeyLengthMax = 512;

/** The servers as the store sees them. */
export interface ReadSource extends NamedCaller {
  /** Sends a blocking query without retries. */
  watch<M extends CallName>(method: M, request: CallRequest<M>, signal: AbortSignal): OpenQuery<CallReply<M>>;
  /** Whether a call to the leader can succeed. */
  isCurrent(): boolean;
}

export interface ReadStoreOptions {
  readonly source: ReadSource;
  readonly clock: Clock;
  readonly random: Random;
  /** Called for every failed call. */
  readonly onError?: (method: CallName, request: QueryOptions, error: unknown) => void;
}

export class ReadStore implements NamedCaller {
  readonly options: ReadStoreOptions;
  readonly #histories = new BoundedMap<ReadHistory>({ entriesMax: historiesMax });

  constructor(options: ReadStoreOptions) {
    this.options = options;
  }

  /** Returns the history that a lookup of a service shares with the other lookups of that service. */
  historyOf(method: CallName, request: unknown): ReadHistory | undefined {
    if (method !== 'Health.ServiceNodes' && method !== 'Catalog.ServiceNodes') return undefined;
    const { Datacenter, ServiceName, Connect, Ingress } = request as CallRequest<'Health.ServiceNodes'>;
    const key = `${method} ${Connect === true} ${Ingress === true} ${Datacenter} ${ServiceName.toLowerCase()}`;
    if (ServiceName === '' || key.length > historyKeyLengthMax) return undefined;
    const history = this.#histories.get(key) ?? new ReadHistory(this.options.clock);
    this.#histories.set(key, history);
    return history;
  }

  /** Makes a call without storing its reply. The reply is never older than one that `history` has seen. */
  call<M extends CallName>(
    method: M,
    request: CallRequest<M>,
    signal?: AbortSignal,
    history = this.historyOf(method, request),
  ): Promise<CallReply<M>> {
    const { source, onError } = this.options;
    const sent =
      history === undefined
        ? source.call(method, request, signal)
        : this.#readInOrder(method, request, signal, history);
    return sent.catch((error: unknown) => {
      onError?.(method, request, error);
      throw error;
    });
  }

  /**
   * A lower index means that the server lags, or that the cluster was restored or rebuilt. Only a consistent read can
   * tell which.
   */
  async #readInOrder<M extends CallName>(
    method: M,
    request: CallRequest<M>,
    signal: AbortSignal | undefined,
    history: ReadHistory,
  ): Promise<CallReply<M>> {
    const { source } = this.options;
    const { MinQueryIndex = 0, RequireConsistent } = request as QueryOptions;
    const indexAtStart = history.index;
    const reply = await source.call(method, request, signal);
    const { Index } = reply as QueryMeta;
    const isBlocking = MinQueryIndex > 0;
    // Concurrent reads may complete in any order. A reply that ACLs have replaced has the index 0.
    if (Index === 0 || Index >= Math.min(history.index, isBlocking ? Infinity : indexAtStart)) history.advance(Index);
    else if (RequireConsistent === true && !isBlocking) history.restart(Index);
    else if (!source.isCurrent()) throw new CallError(noClusterLeader);
    else {
      const consistent = { ...request, AllowStale: false, RequireConsistent: true, MinQueryIndex: undefined };
      return await this.#readInOrder(method, consistent, signal, history);
    }
    return reply;
  }
}

/** Returns the source of a server agent, which needs no probes to know whether its own state is current. */
export function localSource(caller: NamedCaller, hasLeader: () => boolean, clock: Clock): ReadSource {
  return {
    call: (method, request, signal) => caller.call(method, request, signal),
    watch: (method, request, signal) => ({
      reply: caller.call(method, request, signal),
      isHealthy: hasLeader,
      currentMs: () => (hasLeader() ? clock.monotonicMs() : -Infinity),
      confirm: () => Promise.resolve(),
    }),
    isCurrent: hasLeader,
  };
}
