import type { Clock } from '../../interfaces/index.ts';
/**
 * From a token's secret to its authorizer: the rules of its policies, of its roles' policies, and of what service and
 * node identities stand for. The outcome is kept beside the token's record until the record, a policy or a role
 * changes, so a call costs two map look-ups.
 */
import { type ACLToken, anonymousTokenSecret, CallError } from '../../model/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { Authorizer, DefaultPolicy } from './policy/authorizer.ts';
import { Authorizers, type Grants } from './policy/grants.ts';

/** Secrets that once stood for whole policies and must not be tokens. */
export const rootSecrets: ReadonlySet<string> = new Set(['allow', 'deny', 'manage']);

export interface AclSettings {
  readonly enabled: boolean;
  readonly defaultPolicy: DefaultPolicy;
  /** Listing keys takes the right to list (`acl.enable_key_list_policy`). */
  readonly keyListPolicy: boolean;
}

export const aclSettingsOff: AclSettings = { enabled: false, defaultPolicy: 'allow', keyListPolicy: false };

interface Resolved {
  readonly grantsIndex: number;
  readonly authorizer: Authorizer;
  /** ms since 1970; infinite when the token does not expire. */
  readonly expiresAtMs: number;
}

/** What the rights of tokens rest on at a time. */
interface Edition {
  readonly number: number;
  readonly replacements: number;
  readonly tokensIndex: number;
  readonly grantsIndex: number;
  /** When the time of the first token is over that was resolved since, ms since 1970. */
  endsAtMs: number;
}

/** Says what tokens may that are kept in another datacenter. */
export interface TokensElsewhere {
  /** Whether tokens are to be asked for there, and not looked up here. */
  readonly isAsked: () => boolean;
  /** @throws CallError `ACL not found`, `Permission denied…`. */
  resolveToken(secret: string): Promise<Authorizer | null>;
}

/** Tokens of another datacenter whose rights are at hand; at more, the oldest go. */
const learnedMax = 4096;

/** @throws CallError nothing stands behind the secret, or not any more. */
export function tokenNotFound(): CallError {
  return new CallError('ACL not found');
}

export function permissionDenied(): CallError {
  return new CallError('Permission denied');
}

/** When a token's time is over, ms since 1970; infinite when it has no end. */
export function expiryMs({ ExpirationTime }: ACLToken): number {
  return ExpirationTime === null ? Number.POSITIVE_INFINITY : Date.parse(ExpirationTime);
}

export function rootDenied(): CallError {
  return new CallError('Permission denied: Cannot resolve root ACL');
}

export class AclResolver {
  readonly settings: AclSettings;
  readonly #store: StateStore;
  /** By which long lists are narrowed in turns. */
  readonly clock: Clock;
  readonly #resolved = new WeakMap<ACLToken, Resolved>();
  readonly #authorizers: Authorizers;
  readonly #grants: Grants;
  readonly #elsewhere: TokensElsewhere | undefined;
  /** What was last said there of a token. */
  readonly #learned = new Map<string, Authorizer | CallError>();
  #editionOf: Edition = {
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
    /** In a datacenter that is not the primary. */
    readonly elsewhere?: TokensElsewhere;
  }) {
    this.settings = options.settings;
    this.#elsewhere = options.elsewhere;
    this.#authorizers = new Authorizers(options.datacenter, options.settings.defaultPolicy);
    this.#store = options.store;
    this.clock = options.clock;
    // A restore replaces `store.acl`, so each lookup reads it again.
    const { store } = options;
    this.#grants = { policy: (id) => store.acl.policyRecord(id), role: (id) => store.acl.roleRecord(id) };
  }

  get enabled(): boolean {
    return this.settings.enabled;
  }

  /**
   * Grows whenever a token may have other rights than before: tokens, policies or roles are others, or the time of one is
   * over that has been resolved. Undefined while another datacenter says what tokens may.
   */
  get edition(): number | undefined {
    if (this.#elsewhere?.isAsked() === true) return undefined;
    const { acl, replacements } = this.#store;
    const of = this.#editionOf;
    const isSame =
      of.replacements === replacements &&
      of.tokensIndex === acl.tokensIndex() &&
      of.grantsIndex === acl.grantsIndex &&
      of.endsAtMs > this.clock.wallMs();
    if (isSame) return of.number;
    this.#editionOf = {
      number: of.number + 1,
      replacements,
      tokensIndex: acl.tokensIndex(),
      grantsIndex: acl.grantsIndex,
      endsAtMs: Number.POSITIVE_INFINITY,
    };
    return this.#editionOf.number;
  }

  /**
   * Sees to it that {@link resolve} can tell what a token may.
   * @returns undefined when it can already.
   */
  learn(secret: string): Promise<void> | undefined {
    if (!this.settings.enabled || this.#elsewhere?.isAsked() !== true || rootSecrets.has(secret)) return undefined;
    return this.#learn(secret, this.#elsewhere);
  }

  async #learn(secret: string, elsewhere: TokensElsewhere): Promise<void> {
    let learned: Authorizer | CallError;
    try {
      // This server has ACLs enabled, so a missing authorizer must not allow anything.
      learned = (await elsewhere.resolveToken(secret)) ?? permissionDenied();
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      learned = error;
    }
    this.#learned.delete(secret);
    this.#learned.set(secret, learned);
    if (this.#learned.size <= learnedMax) return;
    for (const oldest of this.#learned.keys()) {
      this.#learned.delete(oldest);
      break;
    }
  }

  /**
   * @param secret "" stands for the anonymous token.
   * @returns null when ACLs are off.
   * @throws CallError `ACL not found`.
   */
  resolve(secret: string): Authorizer | null {
    if (!this.settings.enabled) return null;
    if (rootSecrets.has(secret)) throw rootDenied();
    if (this.#elsewhere?.isAsked() === true) {
      const learned = this.#learned.get(secret) ?? tokenNotFound();
      if (learned instanceof CallError) throw learned;
      return learned;
    }
    const { acl } = this.#store;
    const token = acl.tokenRecord(secret === '' ? anonymousTokenSecret : secret);
    if (token === undefined) throw tokenNotFound();
    const { grantsIndex } = acl;
    let resolved = this.#resolved.get(token);
    if (resolved === undefined || resolved.grantsIndex !== grantsIndex) {
      const expiresAtMs = expiryMs(token);
      resolved = { grantsIndex, authorizer: this.#authorizers.of(token, this.#grants), expiresAtMs };
      this.#resolved.set(token, resolved);
    }
    if (resolved.expiresAtMs <= this.clock.wallMs()) throw tokenNotFound();
    if (resolved.expiresAtMs < this.#editionOf.endsAtMs) this.#editionOf.endsAtMs = resolved.expiresAtMs;
    return resolved.authorizer;
  }

  /** Whether the token's time is over: it is as if it were not there, also before it is reaped. */
  isExpired(token: ACLToken): boolean {
    return expiryMs(token) <= this.clock.wallMs();
  }
}
