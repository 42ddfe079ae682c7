import type { Clock, Logger } from '../../interfaces/index.ts';
import { type ACLPolicy, type ACLRole, type ACLToken, anonymousTokenSecret, CallError } from '../../model/index.ts';
import type { ServersCaller } from '../../rpc/index.ts';
/**
 * Resolves tokens on a client agent. It fetches a token, its roles and its policies from the servers and caches each
 * with a TTL. `acl.down_policy` selects the behaviour when no server responds.
 */
import { boundedKey } from '../bounded-key.ts';
import { Authorizer, type DefaultPolicy } from './policy/authorizer.ts';
import { Authorizers, policyIdsOf } from './policy/grants.ts';
import { expiryMs, rootDenied, rootSecrets, tokenNotFound } from './resolver.ts';

/** The maximum number of entries in each of the token, role and policy caches. The oldest entries are evicted first. */
const rememberedMax = 4096;
/** The maximum number of unknown templates that are logged. */
const toldTemplatesMax = 100;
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
   * @throws CallError `ACL not found`, `Permission denied…`.
   */
  resolveToken(secret: string): Promise<Authorizer | null>;
  /** Returns the token's accessor ID for logging, or "" if it cannot be determined. */
  accessorOf(secret: string): Promise<string>;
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
class Remembered<T> {
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #entries = new Map<string, { readonly value: T | null; readonly atMs: number }>();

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
    this.#entries.delete(boundedKey(key));
    this.#entries.set(boundedKey(key), { value, atMs: this.#clock.monotonicMs() });
    if (this.#entries.size <= rememberedMax) return;
    for (const oldest of this.#entries.keys()) {
      this.#entries.delete(oldest);
      break;
    }
  }

  forget(key: string): void {
    this.#entries.delete(boundedKey(key));
  }
}

class Resolver implements RemoteResolver {
  readonly #caller: ServersCaller;
  readonly #datacenter: string;
  readonly #settings: RemoteAclSettings;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #tokens: Remembered<ACLToken>;
  readonly #roles: Remembered<ACLRole>;
  readonly #policies: Remembered<ACLPolicy>;
  readonly #authorizers: Authorizers;
  readonly #toldTemplates = new Set<string>();
  /** The fetches in flight, by secret. Concurrent callers share one fetch. */
  readonly #asking = new Map<string, Promise<void>>();
  #disabledUntilMs = Number.NEGATIVE_INFINITY;
  /** Whether the last request to the servers failed. */
  #isDown = false;

  constructor({ caller, datacenter, settings, clock, logger }: Parameters<typeof createRemoteResolver>[0]) {
    this.#caller = caller;
    this.#datacenter = datacenter;
    this.#settings = settings;
    this.#clock = clock;
    this.#logger = logger.named('acl');
    this.#tokens = new Remembered(clock, settings.tokenTtlMs);
    this.#roles = new Remembered(clock, settings.roleTtlMs);
    this.#policies = new Remembered(clock, settings.policyTtlMs);
    this.#authorizers = new Authorizers(datacenter, settings.defaultPolicy, (name) => this.#tellOfTemplate(name));
  }

  async resolveToken(secret: string): Promise<Authorizer | null> {
    if (!this.#settings.enabled || this.#isDisabled()) return null;
    if (rootSecrets.has(secret)) throw rootDenied();
    const token = secret === '' ? anonymousTokenSecret : secret;
    try {
      await this.#refresh(token);
    } catch (error) {
      if (isVerdict(error)) throw error;
      if (isDisabledText(error)) {
        this.#disabledUntilMs = this.#clock.monotonicMs() + disabledMs;
        this.#logger.debug('ACLs disabled on servers, will retry', { retry_interval: `${disabledMs / 1000}s` });
        return null;
      }
      return this.#whenDown();
    }
    return this.#authorizerOf(token);
  }

  async accessorOf(secret: string): Promise<string> {
    if (!this.#settings.enabled || this.#isDisabled() || rootSecrets.has(secret)) return '';
    const token = secret === '' ? anonymousTokenSecret : secret;
    // The accessor ID is only needed for a log line, so errors are ignored.
    await this.#refresh(token).catch(() => undefined);
    return this.#tokens.get(token)?.AccessorID ?? '';
  }

  #tellOfTemplate(template: string): void {
    if (this.#toldTemplates.has(template) || this.#toldTemplates.size >= toldTemplatesMax) return;
    this.#toldTemplates.add(template);
    this.#logger.warn('a token has a templated policy that this agent does not know; it gives no rights here', {
      template,
      fix: 'give the token a policy with the rules written out',
    });
  }

  #isDisabled(): boolean {
    return this.#clock.monotonicMs() < this.#disabledUntilMs;
  }

  #whenDown(): Authorizer {
    const { downPolicy, defaultPolicy } = this.#settings;
    return new Authorizer([], downPolicy === 'allow' || downPolicy === 'deny' ? downPolicy : defaultPolicy);
  }

  /** @throws CallError `ACL not found`. */
  #authorizerOf(secret: string): Authorizer {
    const token = this.#tokens.get(secret);
    if (token === undefined || token === null || expiryMs(token) <= this.#clock.wallMs()) throw tokenNotFound();
    return this.#authorizers.of(token, {
      policy: (id) => this.#policies.get(id),
      role: (id) => this.#roles.get(id),
    });
  }

  /** Ensures that the token, its roles and its policies are cached, and refreshes them if a server responds. */
  async #refresh(secret: string): Promise<void> {
    if (this.#isFresh(secret)) return;
    let asking = this.#asking.get(secret);
    if (asking === undefined) {
      asking = this.#ask(secret).finally(() => this.#asking.delete(secret));
      this.#asking.set(secret, asking);
      // Callers that await the fetch receive its error. This handler covers a background refresh that has no such
      // caller.
      asking.catch(() => undefined);
    }
    const { downPolicy } = this.#settings;
    // While the servers are down, a cached token does not wait for another failing request.
    const mayBeOld = downPolicy === 'async-cache' || (downPolicy === 'extend-cache' && this.#isDown);
    if (mayBeOld && this.#isKnown(secret)) return;
    await asking;
  }

  #isFresh(secret: string): boolean {
    return this.#tokens.isFresh(secret) && this.#parts(secret).every(([kind, id]) => this.#of(kind).isFresh(id));
  }

  #isKnown(secret: string): boolean {
    return (
      this.#tokens.get(secret) !== undefined &&
      this.#parts(secret).every(([kind, id]) => this.#of(kind).get(id) !== undefined)
    );
  }

  #of(kind: 'role' | 'policy'): Remembered<ACLRole> | Remembered<ACLPolicy> {
    return kind === 'role' ? this.#roles : this.#policies;
  }

  #parts(secret: string): readonly (readonly ['role' | 'policy', string])[] {
    const token = this.#tokens.get(secret);
    if (token === undefined || token === null) return [];
    return [
      ...(token.Roles ?? []).map(({ ID }) => ['role', ID] as const),
      ...this.#policyIds(token).map((id) => ['policy', id] as const),
    ];
  }

  #policyIds(token: ACLToken): readonly string[] {
    const ofRoles = (token.Roles ?? []).flatMap(({ ID }) => this.#roles.get(ID)?.Policies ?? []);
    return [...new Set([...policyIdsOf(token), ...ofRoles.map(({ ID }) => ID)])];
  }

  async #ask(secret: string): Promise<void> {
    try {
      await this.#askToken(secret);
      const token = this.#tokens.get(secret);
      if (token === undefined || token === null) return;
      const common = { Datacenter: this.#datacenter, Token: secret, AllowStale: true };
      await this.#askParts(
        this.#roles,
        (token.Roles ?? []).map(({ ID }) => ID),
        async (RoleIDs) => {
          return (await this.#caller.call('ACL.RoleResolve', { ...common, RoleIDs })).Roles;
        },
      );
      await this.#askParts(this.#policies, this.#policyIds(token), async (PolicyIDs) => {
        return (await this.#caller.call('ACL.PolicyResolve', { ...common, PolicyIDs })).Policies;
      });
    } catch (error) {
      // Evict a rejected token, so that the cache cannot grant revoked permissions.
      if (isVerdict(error)) this.#tokens.forget(secret);
      if (textOf(error).includes(tokenNotFound().message)) this.#tokens.put(secret, null);
      throw error;
    }
  }

  async #askToken(secret: string): Promise<void> {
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

  async #askParts<T extends { readonly ID: string }>(
    remembered: Remembered<T>,
    ids: readonly string[],
    ask: (ids: readonly string[]) => Promise<readonly T[]>,
  ): Promise<void> {
    const stale = ids.filter((id) => !remembered.isFresh(id));
    if (stale.length === 0) return;
    try {
      const found = new Map((await ask(stale)).map((record) => [record.ID, record]));
      for (const id of stale) remembered.put(id, found.get(id) ?? null);
    } catch (error) {
      this.#extend(error, remembered, stale);
    }
  }

  /**
   * Renews the TTL of the entries after a failed request, if the down policy allows it and all of them are cached.
   * @throws the error otherwise.
   */
  #extend<T>(error: unknown, remembered: Remembered<T>, keys: readonly string[]): void {
    if (!isVerdict(error) && !isDisabledText(error)) {
      if (!this.#isDown) this.#logger.error('Error resolving token', { error });
      this.#isDown = true;
    }
    const { downPolicy } = this.#settings;
    const mayExtend = (downPolicy === 'extend-cache' || downPolicy === 'async-cache') && !isVerdict(error);
    const known = keys.map((key) => [key, remembered.get(key)] as const);
    if (!mayExtend || isDisabledText(error) || known.some(([, value]) => value === undefined)) throw error;
    for (const [key, value] of known) remembered.put(key, value ?? null);
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns whether a server rejected the token, as opposed to failing to respond. */
function isVerdict(error: unknown): boolean {
  const text = textOf(error);
  return text.includes('ACL not found') || text.includes('Permission denied');
}

function isDisabledText(error: unknown): boolean {
  return textOf(error).includes('ACL support disabled');
}
