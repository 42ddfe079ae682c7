/**
 * The interface that the HTTP and DNS APIs use to read through the agent's cache. It offers the same RPCs, and also
 * reports whether the result was cached.
 */
import type { CallReply, CallRequest } from './calls.ts';

/** The RPCs whose results the agent can cache. */
export type CachedCall =
  | 'Catalog.ListDatacenters'
  | 'Catalog.ListServices'
  | 'Catalog.NodeServices'
  | 'Catalog.ServiceNodes'
  | 'ConnectCA.Roots'
  | 'DiscoveryChain.Get'
  | 'Health.ServiceNodes'
  | 'Intention.Match'
  | 'PreparedQuery.Execute';

/** The caller's freshness requirements. They apply only to entries that are not refreshed in the background. */
export interface CacheControl {
  /** A cached result that is older than this is fetched again. If this is absent, any age is accepted. */
  readonly maxAgeMs?: number;
  /** Always fetches a new result. */
  readonly mustRevalidate?: boolean;
  /** If the fetch fails, a result younger than this is returned instead. */
  readonly staleIfErrorMs?: number;
}

export interface CachedReply<M extends CachedCall> {
  readonly reply: CallReply<M>;
  /** Whether the result came from the cache. */
  readonly hit: boolean;
  /** The time in ms since the result was last known to be current. */
  readonly ageMs: number;
}

export interface CachedCaller {
  /**
   * Reads through the cache. With MinQueryIndex, it blocks on the cached result as the RPC itself would.
   * @throws CallError from the RPC, or the signal's abort reason.
   */
  read<M extends CachedCall>(
    method: M,
    request: CallRequest<M>,
    control?: CacheControl,
    signal?: AbortSignal,
  ): Promise<CachedReply<M>>;
}
