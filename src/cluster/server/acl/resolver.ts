/**
 * Resolves a token's secret to an authorizer that combines its policies, its roles' policies and its service and node
 * identities. The result is cached per token record until the token, a policy or a role changes, so a call costs two
 * map lookups.
 */
import type { Clock } from '../../../base/interfaces/index.ts';
import { BoundedMap } from '../../../base/lib/index.ts';
import {
  aclNotFound,
  type ACLToken,
  anonymousTokenSecret,
  CallError,
  type InitialTokens,
  noClusterLeader,
  permissionDeniedText,
} from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';
import { boundedKey } from '../bounded-cache-key.ts';
import type { Authorizer, DefaultPolicy } from './policy/authorizer.ts';
import { AuthorizerCache, type GrantLookup } from './policy/authorizer-cache.ts';

/** The names of the legacy root policies, which must not be used as token secrets. */
export const rootSecrets: ReadonlySet<string> = new Set(['allow', 'deny', 'manage']);

export interface AclSettings {
  readonly enabled: boolean;
  readonly defaultPolicy: DefaultPolicy;
  /** Whether listing keys requires `key:list` (`acl.enable_key_list_policy`). */
  readonly keyListPolicy: boolean;
  /** The tokens from the cluster secret, which the first leader creates. */
  readonly initialTokens?: InitialTokens;
  /** The secret of the management token that the leader creates (`acl.tokens.master`). It is "" or absent for none. */
  readonly masterToken?: string;
}

export const aclSettingsOff: AclSettings = { enabled: false, defaultPolicy: 'allow', keyListPolicy: false };

interface Resolved {
  readonly grantsIndex: number;
  readonly authorizer: Authorizer;
  /** The expiry as Unix time in ms, or infinity if the token does not expire. */
  readonly expiresAtMs: number;
}

/**
 * Records the versions of the ACL state at the time when the `generation` counter got the value `number`. The counter
 * increases when one of these versions changes or `endsAtMs` has passed.
 */
interface AclGeneration {
  readonly number: number;
  readonly replacements: number;
  readonly tokensIndex: number;
  readonly grantsIndex: number;
  /** The earliest expiry of the tokens resolved in this generation, as Unix time in ms. */
  endsAtMs: number;
}

/** Resolves tokens on another server. */
export interface RemoteTokenSource {
  /** @throws CallError `ACL not found`, `Permission denied…`. */
  resolveToken(secret: string): Promise<Authorizer | null>;
  accessorOf(secret: string): Promise<string>;
}

/** The maximum number of cached results for remote tokens. The oldest are evicted first. */
const remoteResultsMax = 4096;

/** Creates the error for a token that does not exist or has expired. */
export function tokenNotFound(): CallError {
  return new CallError(aclNotFound);
}

/** The leader has yet to create the tokens of the cluster secret. The text makes callers retry. */
export class TokensPendingError extends CallError {
  constructor() {
    super(noClusterLeader);
  }
}

export function permissionDenied(): CallError {
  return new CallError(permissionDeniedText);
}

/** Returns a token's expiry as Unix time in ms, or infinity if it does not expire. */
export function expiryMs({ ExpirationTime }: ACLToken): number {
  return ExpirationTime === null ? Number.POSITIVE_INFINITY : Date.parse(ExpirationTime);
}

export function rootDenied(): CallError {
  return new CallError('Permission denied: Cannot resolve root ACL');
}

export class AclResolver {
  readonly settings: AclSettings;
  readonly #store: StateStore;
  /** The clock for filtering long lists in time slices. */
  readonly clock: Clock;
  readonly #resolved = new WeakMap<ACLToken, Resolved>();
  readonly #authorizers: AuthorizerCache;
  readonly #grants: GrantLookup;
  readonly #remoteTokens: () => RemoteTokenSource | undefined;
  /** The latest result of remote resolution for each token. */
  readonly #remoteResults = new BoundedMap<Authorizer | CallError>({ entriesMax: remoteResultsMax });
  #generation: AclGeneration = {
    number: 0,
    replacements: 0,
    tokensIndex: 0,
    grantsIndex: 0,
    endsAtMs: Number.POSITIVE_INFINITY,
  };

  constructor(options: {
    readonly settings: AclSettings;
    readonly datacenter: string;
    readonly store: StateStore;
    readonly clock: Clock;
    /** Returns the source to use while the local store lacks the tokens or is behind, and otherwise undefined. */
    readonly remoteTokens: () => RemoteTokenSource | undefined;
  }) {
    this.settings = options.settings;
    this.#remoteTokens = options.remoteTokens;
    this.#authorizers = new AuthorizerCache(options.datacenter, options.settings.defaultPolicy);
    this.#store = options.store;
    this.clock = options.clock;
    // Each lookup reads `store.acl` again, because a snapshot restore replaces that object.
    const { store } = options;
    this.#grants = { policy: (id) => store.acl.policyRecord(id), role: (id) => store.acl.roleRecord(id) };
  }

  get enabled(): boolean {
    return this.settings.enabled;
  }

  /**
   * A counter that increases whenever a token's permissions may have changed: a token, policy or role was written, or a
   * resolved token expired. It is undefined while tokens are resolved on another server.
   */
  get generation(): number | undefined {
    if (this.#remoteTokens() !== undefined) return undefined;
    const { acl, replacements } = this.#store;
    const current = this.#generation;
    const isSame =
      current.replacements === replacements &&
      current.tokensIndex === acl.tokensIndex() &&
      current.grantsIndex === acl.grantsIndex &&
      current.endsAtMs > this.clock.wallMs();
    if (isSame) return current.number;
    this.#generation = {
      number: current.number + 1,
      replacements,
      tokensIndex: acl.tokensIndex(),
      grantsIndex: acl.grantsIndex,
      endsAtMs: Number.POSITIVE_INFINITY,
    };
    return this.#generation.number;
  }

  /**
   * Fetches a remote token, or builds a local token's authorizer in time slices, so that {@link resolve} can return the
   * authorizer immediately.
   * @returns undefined if there is nothing to wait for.
   */
  prefetch(secret: string): Promise<void> | undefined {
    if (!this.settings.enabled || rootSecrets.has(secret)) return undefined;
    const remoteTokens = this.#remoteTokens();
    if (remoteTokens !== undefined) return this.#prefetch(secret, remoteTokens);
    const { acl } = this.#store;
    const { grantsIndex } = acl;
    const token = acl.tokenRecord(secret === '' ? anonymousTokenSecret : secret);
    if (token === undefined || this.#resolved.get(token)?.grantsIndex === grantsIndex) return undefined;
    const authorizer = this.#authorizers.ofSliced(this.clock, token, this.#grants);
    // The token or its policies can change during the build, so they are looked up again afterwards.
    if (authorizer instanceof Promise) return authorizer.then(() => this.prefetch(secret));
    this.#resolved.set(token, { grantsIndex, authorizer, expiresAtMs: expiryMs(token) });
    return undefined;
  }

  async #prefetch(secret: string, remoteTokens: RemoteTokenSource): Promise<void> {
    let resolution: Authorizer | CallError;
    try {
      // Null means that the other server has ACLs disabled. This server has them enabled, so it denies the request.
      resolution = (await remoteTokens.resolveToken(secret)) ?? permissionDenied();
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      resolution = error;
    }
    this.#remoteResults.set(boundedKey(secret), resolution);
  }

  /**
   * @param secret the token's secret, or "" for the anonymous token.
   * @returns null if ACLs are disabled.
   * @throws CallError `ACL not found`.
   */
  resolve(secret: string): Authorizer | null {
    if (!this.settings.enabled) return null;
    if (rootSecrets.has(secret)) throw rootDenied();
    if (this.#remoteTokens() !== undefined) {
      const resolution = this.#remoteResults.get(boundedKey(secret)) ?? tokenNotFound();
      if (resolution instanceof CallError) throw resolution;
      return resolution;
    }
    const { acl } = this.#store;
    const token = acl.tokenRecord(secret === '' ? anonymousTokenSecret : secret);
    if (token === undefined) {
      // Until ACLs are bootstrapped, the leader may still create this token from the cluster secret.
      const isPending = this.settings.initialTokens !== undefined && acl.bootstrapIndex === 0;
      throw isPending ? new TokensPendingError() : tokenNotFound();
    }
    const { grantsIndex } = acl;
    let resolved = this.#resolved.get(token);
    if (resolved === undefined || resolved.grantsIndex !== grantsIndex) {
      const expiresAtMs = expiryMs(token);
      resolved = { grantsIndex, authorizer: this.#authorizers.of(token, this.#grants), expiresAtMs };
      this.#resolved.set(token, resolved);
    }
    if (resolved.expiresAtMs <= this.clock.wallMs()) throw tokenNotFound();
    if (resolved.expiresAtMs < this.#generation.endsAtMs) this.#generation.endsAtMs = resolved.expiresAtMs;
    return resolved.authorizer;
  }

  /** Returns the token's accessor ID for logging, or "" if there is none. */
  async accessorOf(secret: string): Promise<string> {
    return (await this.#remoteTokens()?.accessorOf(secret)) ?? this.#store.acl.tokenRecord(secret)?.AccessorID ?? '';
  }

  /** Returns whether the token has expired. An expired token is treated as missing even before it is deleted. */
  isExpired(token: ACLToken): boolean {
    return expiryMs(token) <= this.clock.wallMs();
  }
}
