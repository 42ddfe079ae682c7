/**
 * Determines how long a cached response is valid. HTTP and DNS both cache encoded responses by the bytes of the
 * request, and both use this class for invalidation.
 *
 * A response belongs to the generation that was current when its request arrived, and can be reused while that
 * generation is current. A cache must therefore read the generation first, then read the data, and store nothing if the
 * generation has changed meanwhile. Responses that depend on the time, other datacenters or other agents must not be
 * cached, because the generation does not track them. The client's token is part of the cache key, and its permissions
 * are part of the replicated state.
 */
export class CacheGeneration {
  readonly #isEnabled: () => boolean;
  readonly #canServeReads: (allowStale: boolean) => boolean;
  readonly #aclGeneration: (() => number | undefined) | undefined;
  #ofCluster = 0;
  #ofAgent = 0;

  constructor(deps: {
    /** Whether response caching is enabled. */
    readonly isEnabled: () => boolean;
    /** Whether this agent can currently serve a read of the replicated state without an RPC. */
    readonly canServeReads: (allowStale: boolean) => boolean;
    /**
     * Returns a counter that increases whenever ACL permissions may have changed, or undefined while tokens are
     * resolved by RPC.
     */
    readonly aclGeneration?: () => number | undefined;
  }) {
    this.#isEnabled = deps.isEnabled;
    this.#canServeReads = deps.canServeReads;
    this.#aclGeneration = deps.aclGeneration;
  }

  /**
   * Returns the generation for responses that are built from the replicated state.
   * @param allowStale whether the request accepts a follower's data.
   * @returns undefined while the cache must be neither read nor written.
   */
  ofCluster(allowStale: boolean): number | undefined {
    if (!this.#isEnabled() || !this.#canServeReads(allowStale)) return undefined;
    return this.#withAclGeneration(this.#ofCluster);
  }

  /** Returns the generation for responses about this agent's local registrations. */
  ofAgent(): number | undefined {
    return this.#isEnabled() ? this.#withAclGeneration(this.#ofAgent) : undefined;
  }

  /**
   * Adds the ACL generation to `generation`. Neither counter ever decreases, so the sum changes whenever either one
   * does.
   */
  #withAclGeneration(generation: number): number | undefined {
    if (this.#aclGeneration === undefined) return generation;
    const aclGeneration = this.#aclGeneration();
    return aclGeneration === undefined ? undefined : generation + aclGeneration;
  }

  /** Call this when the replicated state is written or replaced, or the leader changes. */
  readonly clusterChanged = (): void => {
    this.#ofCluster++;
  };

  /** Call this when a local registration or its status changes. */
  readonly agentChanged = (): void => {
    this.#ofAgent++;
  };

  /** Call this when the config or the tokens change. It invalidates all cached responses. */
  readonly allChanged = (): void => {
    this.#ofCluster++;
    this.#ofAgent++;
  };
}
