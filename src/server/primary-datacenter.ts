/**
 * The primary datacenter: what all datacenters share is written there, and the others copy it. Which calls are answered
 * there, wherever they were made, stands in one table.
 */
import type { AnyCallName, AnyCallReply, AnyCallRequest, AskingSome, InsecureCallName } from '../rpc/index.ts';

export type SecureCallName = Exclude<AnyCallName, InsecureCallName>;

export interface Primary {
  readonly datacenter: string;
  /** Whether it is this server's own datacenter. */
  readonly isHere: boolean;
  /**
   * Whether there may be tokens of this datacenter alone: always in the primary; elsewhere beside copies of those of the
   * primary.
   */
  readonly allowsLocalTokens: boolean;
  /** Whether tokens are read from the local store. Reading replicated tokens does not need the replication token. */
  readonly keepsTokens: boolean;
  /** What replication asks with (`acl.tokens.replication`); it can be exchanged at any time. */
  readonly replicationToken: string;
  /**
   * Makes a call there instead of here.
   * @throws CallError
   */
  call<M extends SecureCallName>(method: M, request: AnyCallRequest<M>, signal?: AbortSignal): Promise<AnyCallReply<M>>;
  /**
   * The same from another datacenter, reading some of the answer only.
   * @throws CallError
   */
  some<M extends SecureCallName, T>(method: M, request: AnyCallRequest<M>, asking: AskingSome<T>): Promise<T>;
}

export interface PrimarySettings {
  /** This server's own. */
  readonly datacenter: string;
  /** `primary_datacenter`; left out: the own one. */
  readonly primaryDatacenter?: string;
  /** `acl.enable_token_replication`. */
  readonly replicatesTokens: boolean;
  readonly replicationToken: () => string;
  /** Whether there are any tokens here. */
  readonly hasTokens: () => boolean;
}

/**
 * @param answer makes a call in the datacenter that the request names.
 * @param some makes one in another datacenter, and reads some of what it answers.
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
 * - `always`: it is the primary's alone.
 * - `mesh`: with a mesh all datacenters have the same; without one each its own.
 * - `tokens`: while they cannot be looked up here.
 * - `global`: unless it is about a local token.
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
  // Of the time before policies: those tokens are all global.
  'ACL.Apply': 'always',
  'ACL.Get': 'always',
  'ACL.List': 'always',
};

/** @returns the request, to the primary datacenter if that is who answers it. */
export function forPrimary<M extends SecureCallName>(
  method: M,
  request: AnyCallRequest<M>,
  settings: { readonly datacenter: string; readonly primary: Primary; readonly hasMesh: boolean },
): AnyCallRequest<M> {
  const rule = rules[method];
  const { primary, datacenter, hasMesh } = settings;
  if (rule === undefined || primary.isHere) return request;
  const asked = request as { readonly Datacenter?: string; readonly ACLToken?: { readonly Local: boolean } };
  // Others know best what they keep themselves.
  const isOurs = asked.Datacenter === datacenter;
  const goes =
    rule === 'always' ||
    (rule === 'mesh' && hasMesh) ||
    (rule === 'tokens' && isOurs && !primary.keepsTokens) ||
    (rule === 'global' && asked.ACLToken?.Local !== true);
  return goes ? { ...request, Datacenter: primary.datacenter } : request;
}
