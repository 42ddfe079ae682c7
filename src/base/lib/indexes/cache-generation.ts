/**
 * Determines how long a cached HTTP or DNS response is valid. Both caches store encoded responses and use the request
 * bytes as the key.
 *
 * A generation is a period in which the data behind a response does not change. A cache must obtain the generation
 * before it reads the data. If the generation ends during the read, the cache must not store the response.
 *
 * No generation tracks the time, other datacenters or other agents, so responses that depend on them must not be
 * cached. The client's token is part of the cache key, and a change of its permissions ends the generation.
 */

export interface Generation {
  /** Whether a response that was built in this generation may be served now. */
  isCurrent(): boolean;
  /** The cache calls this for each response that it serves. */
  onHit?(): void;
}

/**
 * A read of one service's instances. A client agent may serve it from its service view, which is its local copy of the
 * instances.
 */
export interface ViewRead {
  readonly service: string;
  readonly token: string;
  /** The maximum staleness that the read accepts in ms, or Infinity. */
  readonly maxStaleMs: number;
}

interface GenerationSources {
  /** Whether response caching is enabled. */
  readonly isEnabled: () => boolean;
  /** Whether this agent can currently serve a read of the replicated state without an RPC. */
  readonly canServeReads: (allowStale: boolean) => boolean;
  /**
   * Returns a counter that increases whenever ACL permissions may have changed, or undefined while tokens are resolved
   * by RPC.
   */
  readonly aclGeneration?: () => number | undefined;
  /**
   * Returns the generation of one service in the replicated state, or undefined if changes to that service cannot be
   * tracked separately from other writes.
   */
  readonly ofStoredService?: (service: string, usesIndex: boolean) => Generation | undefined;
  /**
   * Returns the generation of a service in the service view, which is a client agent's local copy of service instances.
   * Returns undefined if the view cannot serve the read.
   */
  readonly ofViewedService?: (read: ViewRead) => Generation | undefined;
}

/** A client agent keeps one for each cached response, and an instance is a fifth of the size of two closures. */
class ViewGeneration implements Generation {
  readonly #viewed: Generation;
  readonly #settings: number;
  readonly #hasSettings: (settings: number) => boolean;

  constructor(viewed: Generation, settings: number, hasSettings: (settings: number) => boolean) {
    this.#viewed = viewed;
    this.#settings = settings;
    this.#hasSettings = hasSettings;
  }

  isCurrent(): boolean {
    return this.#hasSettings(this.#settings) && this.#viewed.isCurrent();
  }

  onHit(): void {
    this.#viewed.onHit?.();
  }
}

export class CacheGeneration {
  readonly #sources: GenerationSources;
  #clusterChanges = 0;
  #agentChanges = 0;
  #settingsChanges = 0;
  readonly #hasSettings = (settings: number): boolean =>
    settings === this.#settingsChanges && this.#sources.isEnabled();

  constructor(sources: GenerationSources) {
    this.#sources = sources;
  }

  /**
   * Returns the generation for responses that may depend on any part of the replicated state. Like the other methods,
   * it returns undefined if the response must not be cached.
   * @param allowStale whether the request accepts a follower's data.
   */
  ofCluster(allowStale: boolean): Generation | undefined {
    const { canServeReads } = this.#sources;
    const changes = this.#clusterChanges;
    return this.#ofLocalData(() => changes === this.#clusterChanges && canServeReads(allowStale));
  }

  /**
   * Returns the generation for responses that depend only on one service in the replicated state.
   * @param read.usesIndex whether the response contains the query index.
   */
  ofService(
    service: string,
    read: { readonly allowStale: boolean; readonly usesIndex: boolean },
  ): Generation | undefined {
    const { isEnabled, canServeReads, ofStoredService } = this.#sources;
    const { allowStale, usesIndex } = read;
    if (!isEnabled() || !canServeReads(allowStale)) return undefined;
    const stored = ofStoredService?.(service, usesIndex);
    if (stored === undefined) return this.ofCluster(allowStale);
    return this.#ofLocalData(() => stored.isCurrent() && canServeReads(allowStale));
  }

  /** Returns the generation for responses that a client agent builds from its service view. */
  ofView(read: ViewRead): Generation | undefined {
    const { isEnabled, ofViewedService } = this.#sources;
    const viewed = isEnabled() ? ofViewedService?.(read) : undefined;
    if (viewed === undefined) return undefined;
    return new ViewGeneration(viewed, this.#settingsChanges, this.#hasSettings);
  }

  /** Returns the generation for responses that stay valid until {@link allChanged} is called. */
  ofSettings(): Generation | undefined {
    const settings = this.#settingsChanges;
    return this.#sources.isEnabled() ? { isCurrent: () => this.#hasSettings(settings) } : undefined;
  }

  /** Returns the generation for responses about this agent's local registrations. */
  ofAgent(): Generation | undefined {
    const changes = this.#agentChanges;
    return this.#ofLocalData(() => changes === this.#agentChanges);
  }

  /**
   * Returns the generation for a response that is built from local data. The generation ends when `isUnchanged` returns
   * false. It also ends when the settings or the locally stored ACL permissions change.
   */
  #ofLocalData(isUnchanged: () => boolean): Generation | undefined {
    const { isEnabled, aclGeneration } = this.#sources;
    if (!isEnabled() || !isUnchanged()) return undefined;
    const acl = aclGeneration?.();
    if (aclGeneration !== undefined && acl === undefined) return undefined;
    const settings = this.#settingsChanges;
    return {
      isCurrent: () => settings === this.#settingsChanges && isUnchanged() && isEnabled() && acl === aclGeneration?.(),
    };
  }

  /** Call this when the replicated state is written or replaced, or the leader changes. */
  readonly clusterChanged = (): void => {
    this.#clusterChanges++;
  };

  /** Call this when a local registration or its status changes. */
  readonly agentChanged = (): void => {
    this.#agentChanges++;
  };

  /** Call this when the config or the tokens change. It invalidates all cached responses. */
  readonly allChanged = (): void => {
    this.#settingsChanges++;
  };
}
