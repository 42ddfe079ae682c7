/**
 * Caches the permissions and the expiry time of the tokens that read from the service view. The view must check tokens
 * itself, because a blocking query does not return when ACLs change, and no server can check a token during an outage.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import { BoundedMap } from '../../base/lib/index.ts';
import { isAclDenial } from '../../base/model/index.ts';
import type { Authorizer } from '../../cluster/server/index.ts';

/** The maximum number of tokens. Reads with an evicted token go to the servers until it is resolved again. */
const tokensMax = 4096;
/** The minimum time between two resolutions of a token, in ms. The resolver's own cache decides when a server is asked. */
const checkIntervalMsMin = 1000;

interface ResolvedToken {
  /** The token's permissions, or null if ACLs are disabled. */
  readonly authorizer: Authorizer | null;
  /** The expiry as Unix time in ms, or Infinity. */
  readonly expiresAtMs: number;
}

interface TokenPermissionCacheOptions {
  /** Resolves a token on the servers. It is undefined if ACLs are disabled on this agent. */
  readonly resolve: ((token: string) => Promise<ResolvedToken>) | undefined;
  /** Makes the next `resolve` of a token ask the servers, if it has a cache. */
  readonly expire?: (token: string) => void;
  readonly clock: Clock;
}

/** @param wasKnown whether the token had other permissions before, as opposed to none that were known. */
type ChangeListener = (token: string, wasKnown: boolean) => void;

/** The permissions of tokens, for a component that keeps results which depend on them. */
export interface TokenPermissions {
  /** Calls `listener` when the known permissions of a token change or are withdrawn. */
  onChange(listener: (token: string) => void): void;
  /** Resolves the token again, and ends the use of the results that this agent has cached for it. */
  reload(token: string): void;
}

export class TokenPermissionCache {
  readonly #options: TokenPermissionCacheOptions;
  /** `resolved` is undefined if the token was rejected or has not been resolved yet. */
  readonly #tokens = new BoundedMap<{ resolved: ResolvedToken | undefined; nextCheckMs: number }>({
    entriesMax: tokensMax,
  });
  readonly #listeners = new Set<ChangeListener>();

  constructor(options: TokenPermissionCacheOptions) {
    this.#options = options;
  }

  get hasAcls(): boolean {
    return this.#options.resolve !== undefined;
  }

  /** Calls `listener` when a token's permissions become known, change or are withdrawn. */
  onChange(listener: ChangeListener): void {
    this.#listeners.add(listener);
  }

  /** @param invalidate ends the use of a token's cached results. */
  asPermissions(invalidate?: (token: string) => void): TokenPermissions {
    return {
      onChange: (listener) => this.onChange((token, wasKnown) => wasKnown && listener(token)),
      reload: (token) => {
        invalidate?.(token);
        this.reload(token);
      },
    };
  }

  /** Returns the token's permissions: null without ACLs, and undefined if the token is unknown, rejected or expired. */
  of(token: string): Authorizer | null | undefined {
    if (this.#options.resolve === undefined) return null;
    const resolved = this.#tokens.get(token)?.resolved;
    if (resolved === undefined) return undefined;
    const { authorizer, expiresAtMs } = resolved;
    return expiresAtMs === Infinity || this.#options.clock.wallMs() < expiresAtMs ? authorizer : undefined;
  }

  /**
   * Resolves a token, unless that has just been done.
   * @returns For the token's first check, a promise that never rejects. Otherwise it returns undefined, and any fetch
   * runs in the background.
   */
  check(token: string): Promise<void> | undefined {
    const { resolve, clock } = this.#options;
    if (resolve === undefined) return undefined;
    const known = this.#tokens.get(token);
    const nowMs = clock.monotonicMs();
    if (known !== undefined && nowMs < known.nextCheckMs) return undefined;
    const state = known ?? { resolved: undefined, nextCheckMs: 0 };
    state.nextCheckMs = nowMs + checkIntervalMsMin;
    this.#tokens.set(token, state);
    const update = (resolved?: ResolvedToken): void => {
      const previous = state.resolved;
      state.resolved = resolved;
      // Comparing by identity is sufficient, because the resolver returns the same object for unchanged permissions.
      if (previous?.authorizer !== resolved?.authorizer) this.#changed(token, previous !== undefined);
    };
    const checking = resolve(token).then(update, (error: Error) => {
      if (isAclDenial(error)) update();
      else state.nextCheckMs = clock.monotonicMs() + checkIntervalMsMin;
    });
    return known === undefined ? checking : undefined;
  }

  /** Resolves a token on the servers, because a reply has shown that its permissions may have changed. */
  reload(token: string): void {
    this.#options.expire?.(token);
    const known = this.#tokens.get(token);
    if (known !== undefined) known.nextCheckMs = 0;
    void this.check(token);
  }

  /** Removes a token that a server has rejected. */
  forget(token: string): void {
    const wasKnown = this.#tokens.get(token)?.resolved !== undefined;
    this.#tokens.delete(token);
    if (wasKnown) this.#changed(token, true);
  }

  #changed(token: string, wasKnown: boolean): void {
    for (const listener of this.#listeners) listener(token, wasKnown);
  }
}

/** Returns whether the permissions allow reading an instance of `service` on `node`. */
export function mayReadInstance(authorizer: Authorizer | null, node: string, service: string): boolean {
  return authorizer === null || (authorizer.may('node:read', node) && authorizer.may('service:read', service));
}
