/**
 * Routes calls to the primary datacenter, where global data is written before the secondaries replicate it. One table
 * lists the methods that the primary serves for all datacenters.
 */
import type { AnyCallName, AnyCallReply, AnyCallRequest, AskingSome, InsecureCallName } from '../rpc/index.ts';

export type SecureCallName = Exclude<AnyCallName, InsecureCallName>;

export interface Primary {
  readonly datacenter: string;
  /** Whether this server's datacenter is the primary. */
  readonly isHere: boolean;
  /**
   * Whether local tokens are supported. They always are in the primary, and require token replication in a secondary.
   */
  readonly allowsLocalTokens: boolean;
  /** Whether tokens are read from the local store. Reading replicated tokens does not need the replication token. */
  readonly keepsTokens: boolean;
  /** The token for replication requests (`acl.tokens.replication`). It can change at any time. */
  readonly replicationToken: string;
  /**
   * Makes a call in the primary datacenter.
   * @throws CallError
   */
  call<M extends SecureCallName>(method: M, request: AnyCallRequest<M>, signal?: AbortSignal): Promise<AnyCallReply<M>>;
  /**
   * Like `call`, but decodes only selected fields of the response. Only a secondary can use it.
   * @throws CallError
   */
  some<M extends SecureCallName, T>(method: M, request: AnyCallRequest<M>, asking: AskingSome<T>): Promise<T>;
}

export interface PrimarySettings {
  /** This server's datacenter. */
  readonly datacenter: string;
  /** The `primary_datacenter` setting. Defaults to this server's datacenter. */
  readonly primaryDatacenter?: string;
  /** `acl.enable_token_replication`. */
  readonly replicatesTokens: boolean;
  readonly replicationToken: () => string;
  /** Whether the local store contains any tokens. */
  readonly hasTokens: () => boolean;
}

/**
 * @param answer makes a call in the datacenter that the request names.
 * @param some calls another datacenter and decodes only selected fields of the response.
 */
export function createPrimary(
  { datacenter, primaryDatacenter = datacenter, replicatesTokens, replicationToken, hasTokens }: PrimarySettings,
  answer: <M extends SecureCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal?: AbortSignal,
  ) => Promise<AnyCallReply<M>>,
  some: <M extends SecureCallName, T>(
    datacenter: string,
    method: M,
    request: AnyCallRequest<M>,
    asking: AskingSome<T>,
  ) => Promise<T>,
): Primary {
  const isHere = primaryDatacenter === datacenter;
  return {
    datacenter: primaryDatacenter,
    isHere,
    get allowsLocalTokens() {
      return isHere || (replicatesTokens && replicationToken() !== '');
    },
    get keepsTokens() {
      return isHere || (replicatesTokens && hasTokens());
    },
    get replicationToken() {
      return replicationToken();
    },
    call: (method, request, signal) => answer(method, { ...request, Datacenter: primaryDatacenter }, signal),
    some: (method, request, asking) =>
      some(primaryDatacenter, method, { ...request, Datacenter: primaryDatacenter }, asking),
  };
}

/**
 * When a method is routed to the primary.
 * - `always`: in every case.
 * - `mesh`: if Connect is enabled. Otherwise each datacenter has its own data.
 * - `tokens`: while tokens cannot be read from the local store.
 * - `global`: unless the request is about a local token.
 */
type Rule = 'always' | 'mesh' | 'tokens' | 'global';

const rules: { readonly [M in SecureCallName]?: Rule } = {
  'ConfigEntry.Apply': 'always',
  'ConfigEntry.Delete': 'always',
  'FederationState.Apply': 'always',
  'Intention.Apply': 'mesh',
  'ACL.PolicySet': 'always',
  'ACL.PolicyDelete': 'always',
  'ACL.RoleSet': 'always',
  'ACL.RoleDelete': 'always',
  'ACL.TokenSet': 'global',
  'ACL.TokenRead': 'tokens',
  'ACL.TokenClone': 'tokens',
  'ACL.TokenDelete': 'tokens',
  'ACL.TokenList': 'tokens',
  'ACL.TokenBatchRead': 'tokens',
  'ACL.PolicyResolve': 'tokens',
  'ACL.RoleResolve': 'tokens',
  // Legacy tokens are always global.
  'ACL.Apply': 'always',
  'ACL.Get': 'always',
  'ACL.List': 'always',
};

/** Returns the request, readdressed to the primary datacenter if the primary must serve it. */
export function forPrimary<M extends SecureCallName>(
  method: M,
  request: AnyCallRequest<M>,
  settings: { readonly datacenter: string; readonly primary: Primary; readonly hasMesh: boolean },
): AnyCallRequest<M> {
  const rule = rules[method];
  const { primary, datacenter, hasMesh } = settings;
  if (rule === undefined || primary.isHere) return request;
  const asked = request as { readonly Datacenter?: string; readonly ACLToken?: { readonly Local: boolean } };
  // The `tokens` rule applies only to requests for this datacenter. Another datacenter decides for itself.
  const isOurs = asked.Datacenter === datacenter;
  const goes =
    rule === 'always' ||
    (rule === 'mesh' && hasMesh) ||
    (rule === 'tokens' && isOurs && !primary.keepsTokens) ||
    (rule === 'global' && asked.ACLToken?.Local !== true);
  return goes ? { ...request, Datacenter: primary.datacenter } : request;
}
