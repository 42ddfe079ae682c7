/**
 * Resolves tokens on a client agent. It fetches a token, its roles and its policies from the servers and caches each
 * with a TTL. `acl.down_policy` selects the behaviour when no server responds.
 */
import type { Clock, Logger } from '../../../base/interfaces/index.ts';
import { BoundedMap, messageOf } from '../../../base/lib/index.ts';
import {
  aclDisabled,
  aclNotFound,
  type ACLPolicy,
  type ACLRole,
  type ACLToken,
  anonymousTokenSecret,
  CallError,
  failedWith,
  isAclDenial,
  permissionDeniedText,
  rpcRateLimitExceeded,
} from '../../../base/model/index.ts';
import type { ServersCaller } from '../../rpc/index.ts';
import { boundedKey } from '../bounded-cache-key.ts';
import { Authorizer, type DefaultPolicy } from './policy/authorizer.ts';
import { AuthorizerCache, policyIdsOf } from './policy/authorizer-cache.ts';
import { UnsupportedGrantLog } from './policy/unsupported-grant-log.ts';
import { expiryMs, rootDenied, rootSecrets, tokenNotFound } from './resolver.ts';

/** The maximum number of entries in each of the token, role and policy caches. The oldest entries are evicted first. */
const cacheEntriesMax = 4096;
/** How long the agent treats ACLs as disabled after the servers report that they are, in ms. */
const disabledMs = 120_000;

export const downPolicies = ['allow', 'deny', 'extend-cache', 'async-cache'] as const;
/**
 * The behaviour when no server responds.
 * - `allow`, `deny`: allow or deny every request.
 * - `extend-cache`: use expired cache entries. The default policy applies to tokens that are not cached.
 * - `async-cache`: like `extend-cache`, but expired entries are always used immediately and refreshed in the
 *   background.
 */
export type DownPolicy = (typeof downPolicies)[number];

/** Denies everything to a token that no server could check. A list that it filters would wrongly look empty. */
export class UnresolvedAuthorizer extends Authorizer {
  /** The error to return instead of such a list. */
  readonly refusal = `${permissionDeniedText}: no server responds that could check the token`;
}

export interface RemoteAclSettings {
  readonly enabled: boolean;
  readonly defaultPolicy: DefaultPolicy;
  readonly downPolicy: DownPolicy;
  /** The cache TTLs, in ms. */
  readonly tokenTtlMs: number;
  readonly roleTtlMs: number;
  readonly policyTtlMs: number;
}

export interface RemoteResolver {
  /**
   * Returns the token's authorizer, or null if ACLs are disabled on this agent or on the servers.
   * @throws CallError `ACL not found`, `Permission denied…`, or the error of this agent's RPC rate limit.
   */
  resolveToken(secret: string): Promise<Authorizer | null>;
  /**
   * Works like {@link resolveToken}, but also returns the token's expiry (Unix time in ms, or infinity). It never falls
   * back to the permissions that `acl.down_policy` grants to unresolved tokens.
   * @throws CallError as {@link resolveToken} does, and also if no server responds and the token is not cached.
   */
  resolveWithExpiry(secret: string): Promise<{ readonly authorizer: Authorizer | null; readonly expiresAtMs: number }>;
  /** Ends the TTL of a token and of its roles and policies. The down policy can still extend them. */
  expire(secret: string): void;
  /** Returns the token's accessor ID for logging, or "" if it cannot be determined. */
  accessorOf(secret: string): Promise<string>;
  /**
   * Call this whenever a server reports a leader. After an outage, it checks in the background whether tokens can be
   * resolved again. Otherwise an idle agent would accept its next token from an expired cache entry.
   */
  serversAvailable(): void;
}

export function createRemoteResolver(options: {
  readonly caller: ServersCaller;
  readonly datacenter: string;
  readonly settings: RemoteAclSettings;
  readonly clock: Clock;
  /** The `agent` logger. */
  readonly logger: Logger;
}): RemoteResolver {
  return new Resolver(options);
}

/** Caches one kind of record by secret or ID. A null value means that the record does not exist. */
class TtlCache<T> {
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #entries = new BoundedMap<{ readonly value: T | null; readonly atMs: number }>({
    entriesMax: cacheEntriesMax,
  });

  constructor(clock: Clock, ttlMs: number) {
    this.#clock = clock;
    this.#ttlMs = ttlMs;
  }

  /** Returns the cached value even if it has expired, or undefined if there is no entry. */
  get(key: string): T | null | undefined {
    return this.#entries.get(boundedKey(key))?.value;
  }

  isFresh(key: string): boolean {
    const entry = this.#entries.get(boundedKey(key));
    return entry !== undefined && this.#clock.monotonicMs() - entry.atMs < this.#ttlMs;
  }

  put(key: string, value: T | null): void {
    this.#entries.set(boundedKey(key), { value, atMs: this.#clock.monotonicMs() });
  }

  expire(key: string): void {
    const value = this.get(key);
    if (value !== undefined) this.#entries.set(boundedKey(key), { value, atMs: Number.NEGATIVE_INFINITY });
  }

  delete(key: string): void {
    this.#entries.delete(boundedKey(key));
  }
}

/**
 * Caches roles or policies for all tokens. If a server omits a requested record, the record is marked as missing only
 * for the requesting token. It may still exist for other tokens, because a server also omits records that the
 * requesting token no longer links to.
 */
class LinkCache<T> extends TtlCache<T> {
  /**
   * Returns the cache key of a role or policy. If a server omitted the record for this token, the key is specific to
   * the token. Otherwise the key is the record's ID.
   */
  keyOf(secret: string, id: string): string {
    const key = omissionKey(secret, id);
    return this.get(key) === undefined ? id : key;
  }

  getFor(secret: string, id: string): T | null | undefined {
    return this.get(this.keyOf(secret, id));
  }

  isFreshFor(secret: string, id: string): boolean {
    return this.isFresh(this.keyOf(secret, id));
  }

  /**
   * Caches a role or policy that was requested with this token.
   * @param record The role or policy, or undefined if the server omitted it from the response.
   */
  putFor(secret: string, id: string, record: T | undefined): void {
    if (record === undefined) {
      this.put(omissionKey(secret, id), null);
      return;
    }
    this.delete(omissionKey(secret, id));
    this.put(id, record);
  }
}

function omissionKey(secret: string, id: string): string {
  return `${id} ${secret}`;
}

class Resolver implements RemoteResolver {
  readonly #caller: ServersCaller;
  readonly #datacenter: string;
  readonly #settings: RemoteAclSettings;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #tokens: TtlCache<ACLToken>;
  readonly #roles: LinkCache<ACLRole>;
  readonly #policies: LinkCache<ACLPolicy>;
  readonly #authorizers: AuthorizerCache;
  /** The fetches in flight, by secret. Concurrent callers share one fetch. */
  readonly #inFlight = new Map<string, Promise<void>>();
  #disabledUntilMs = Number.NEGATIVE_INFINITY;
  /** Whether the last request to the servers failed. */
  #isDown = false;

  constructor({ caller, datacenter, settings, clock, logger }: Parameters<typeof createRemoteResolver>[0]) {
    this.#caller = caller;
    this.#datacenter = datacenter;
    this.#settings = settings;
    this.#clock = clock;
    this.#logger = logger.named('acl');
    this.#tokens = new TtlCache(clock, settings.tokenTtlMs);
    this.#roles = new LinkCache(clock, settings.roleTtlMs);
    this.#policies = new LinkCache(clock, settings.policyTtlMs);
    this.#authorizers = new AuthorizerCache(datacenter, settings.defaultPolicy, new UnsupportedGrantLog(this.#logger));
  }

  async resolveToken(secret: string): Promise<Authorizer | null> {
    let token: string | undefined;
    try {
      token = await this.#load(secret);
    } catch (error) {
      // Any caller can exhaust this agent's RPC rate limit, so that error must not grant the down policy's permissions.
      if (isAclDenial(error) || messageOf(error) === rpcRateLimitExceeded) throw error;
      return this.#downPolicyAuthorizer();
    }
    return token === undefined ? null : await this.#authorizerOf(token);
  }

  async resolveWithExpiry(secret: string): ReturnType<RemoteResolver['resolveWithExpiry']> {
    const token = await this.#load(secret);
    if (token === undefined) return { authorizer: null, expiresAtMs: Number.POSITIVE_INFINITY };
    const expiresAtMs = expiryMs(this.#validToken(token));
    return { authorizer: await this.#authorizerOf(token), expiresAtMs };
  }

  expire(secret: string): void {
    const token = secret === '' ? anonymousTokenSecret : secret;
    this.#tokens.expire(token);
    for (const [kind, id] of this.#linksOf(token)) this.#cacheOf(kind).expire(this.#cacheOf(kind).keyOf(token, id));
  }

  /**
   * Loads a token into the cache if necessary.
   * @returns the token's cache key, or undefined if ACLs are disabled.
   * @throws CallError if the token is rejected. It also throws if no server responds, unless the down policy extends
   * the cached entry.
   */
  async #load(secret: string): Promise<string | undefined> {
    if (!this.#settings.enabled || this.#isDisabled()) return undefined;
    if (rootSecrets.has(secret)) throw rootDenied();
    const token = secret === '' ? anonymousTokenSecret : secret;
    try {
      await this.#refresh(token);
    } catch (error) {
      if (!failedWith(error, aclDisabled)) throw error;
      this.#disabledUntilMs = this.#clock.monotonicMs() + disabledMs;
      this.#logger.debug('ACLs disabled on servers, will retry', { retry_interval: `${disabledMs / 1000}s` });
      return undefined;
    }
    return token;
  }

  async accessorOf(secret: string): Promise<string> {
    if (!this.#settings.enabled || this.#isDisabled() || rootSecrets.has(secret)) return '';
    const token = secret === '' ? anonymousTokenSecret : secret;
    // The accessor ID is only needed for a log line, so errors are ignored.
    await this.#refresh(token).catch(() => undefined);
    return this.#tokens.get(token)?.AccessorID ?? '';
  }

  serversAvailable(): void {
    // A leader does not prove that the outage is over, because the servers may resolve tokens in another datacenter.
    if (this.#isDown) this.#load(anonymousTokenSecret).catch(() => undefined);
  }

  #isDisabled(): boolean {
    return this.#clock.monotonicMs() < this.#disabledUntilMs;
  }

  #downPolicyAuthorizer(): Authorizer {
    const { downPolicy, defaultPolicy } = this.#settings;
    const policy = downPolicy === 'allow' || downPolicy === 'deny' ? downPolicy : defaultPolicy;
    return policy === 'allow' ? new Authorizer([], policy) : new UnresolvedAuthorizer([], policy);
  }

  /** @throws CallError `ACL not found`. */
  #validToken(secret: string): ACLToken {
    const token = this.#tokens.get(secret);
    if (token === undefined || token === null || expiryMs(token) <= this.#clock.wallMs()) throw tokenNotFound();
    return token;
  }

  /** @throws CallError `ACL not found`. */
  #authorizerOf(secret: string): Authorizer | Promise<Authorizer> {
    return this.#authorizers.ofSliced(this.#clock, this.#validToken(secret), {
      policy: (id) => this.#policies.getFor(secret, id),
      role: (id) => this.#roles.getFor(secret, id),
    });
  }

  /** Ensures that the token, its roles and its policies are cached, and refreshes them if a server responds. */
  async #refresh(secret: string): Promise<void> {
    if (this.#isFresh(secret)) return;
    let pending = this.#inFlight.get(secret);
    if (pending === undefined) {
      pending = this.#fetch(secret).finally(() => this.#inFlight.delete(secret));
      this.#inFlight.set(secret, pending);
      // Callers that await the fetch receive its error. This handler prevents an unhandled rejection when the fetch
      // runs in the background and nothing awaits it.
      pending.catch(() => undefined);
    }
    const { downPolicy } = this.#settings;
    // With `async-cache`, a cached token never waits for the refresh. With `extend-cache`, it skips the wait while the
    // servers are down, because the request would probably fail again.
    const allowsStale = downPolicy === 'async-cache' || (downPolicy === 'extend-cache' && this.#isDown);
    if (allowsStale && this.#isCached(secret)) return;
    await pending;
  }

  #isFresh(secret: string): boolean {
    return (
      this.#tokens.isFresh(secret) &&
      this.#linksOf(secret).every(([kind, id]) => this.#cacheOf(kind).isFreshFor(secret, id))
    );
  }

  #isCached(secret: string): boolean {
    return (
      this.#tokens.get(secret) !== undefined &&
      this.#linksOf(secret).every(([kind, id]) => this.#cacheOf(kind).getFor(secret, id) !== undefined)
    );
  }

  #cacheOf(kind: 'role' | 'policy'): LinkCache<ACLRole> | LinkCache<ACLPolicy> {
    return kind === 'role' ? this.#roles : this.#policies;
  }

  #linksOf(secret: string): readonly (readonly ['role' | 'policy', string])[] {
    const token = this.#tokens.get(secret);
    if (token === undefined || token === null) return [];
    return [
      ...(token.Roles ?? []).map(({ ID }) => ['role', ID] as const),
      ...this.#policyIds(secret, token).map((id) => ['policy', id] as const),
    ];
  }

  #policyIds(secret: string, token: ACLToken): readonly string[] {
    const ofRoles = (token.Roles ?? []).flatMap(({ ID }) => this.#roles.getFor(secret, ID)?.Policies ?? []);
    return [...new Set([...policyIdsOf(token), ...ofRoles.map(({ ID }) => ID)])];
  }

  async #fetch(secret: string): Promise<void> {
    try {
      await this.#fetchToken(secret);
      const token = this.#tokens.get(secret);
      if (token === undefined || token === null) return;
      const common = { Datacenter: this.#datacenter, Token: secret, AllowStale: true };
      await this.#fetchRecords(
        this.#roles,
        secret,
        (token.Roles ?? []).map(({ ID }) => ID),
        async (RoleIDs) => {
          return (await this.#caller.call('ACL.RoleResolve', { ...common, RoleIDs })).Roles;
        },
      );
      await this.#fetchRecords(this.#policies, secret, this.#policyIds(secret, token), async (PolicyIDs) => {
        return (await this.#caller.call('ACL.PolicyResolve', { ...common, PolicyIDs })).Policies;
      });
    } catch (error) {
      // Evict a rejected token, so that the cache cannot grant revoked permissions.
      if (isAclDenial(error)) this.#tokens.delete(secret);
      if (failedWith(error, aclNotFound)) this.#tokens.put(secret, null);
      throw error;
    }
  }

  async #fetchToken(secret: string): Promise<void> {
    if (this.#tokens.isFresh(secret)) return;
    const request = { Datacenter: this.#datacenter, TokenID: secret, TokenIDType: 'secret', Token: secret } as const;
    try {
      const { Token, SourceDatacenter } = await this.#caller.call('ACL.TokenRead', { ...request, AllowStale: true });
      this.#isDown = false;
      if (Token?.Local === true && SourceDatacenter !== undefined && SourceDatacenter !== this.#datacenter) {
        throw new CallError(`Permission denied: This is a local token in datacenter "${SourceDatacenter}"`);
      }
      this.#tokens.put(secret, Token);
    } catch (error) {
      this.#extend(error, this.#tokens, [secret]);
    }
  }

  async #fetchRecords<T extends { readonly ID: string }>(
    cache: LinkCache<T>,
    secret: string,
    ids: readonly string[],
    fetchByIds: (ids: readonly string[]) => Promise<readonly T[]>,
  ): Promise<void> {
    const stale = ids.filter((id) => !cache.isFreshFor(secret, id));
    if (stale.length === 0) return;
    try {
      const found = new Map((await fetchByIds(stale)).map((record) => [record.ID, record]));
      for (const id of stale) cache.putFor(secret, id, found.get(id));
    } catch (error) {
      const keys = stale.map((id) => cache.keyOf(secret, id));
      this.#extend(error, cache, keys);
    }
  }

  /**
   * Keeps cache entries valid for another TTL after a failed request. This requires that the down policy allows it and
   * that every key is cached.
   * @throws `error` if the entries cannot be extended.
   */
  #extend<T>(error: unknown, cache: TtlCache<T>, keys: readonly string[]): void {
    if (!isAclDenial(error) && !failedWith(error, aclDisabled)) {
      if (!this.#isDown) this.#logger.error('Error resolving token', { error });
      this.#isDown = true;
    }
    const { downPolicy } = this.#settings;
    const mayExtend = (downPolicy === 'extend-cache' || downPolicy === 'async-cache') && !isAclDenial(error);
    const cached = keys.map((key) => [key, cache.get(key)] as const);
    if (!mayExtend || failedWith(error, aclDisabled) || cached.some(([, value]) => value === undefined)) throw error;
    for (const [key, value] of cached) cache.put(key, value ?? null);
  }
}
