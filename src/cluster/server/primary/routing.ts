/**
 * Routes calls to the primary datacenter. Global data is written there and then replicated to the secondary
 * datacenters. A table in this file lists the RPC methods that are routed.
 */
import type {
  AnyCallName,
  AnyCallReply,
  AnyCallRequest,
  PartialReplyOptions,
  InsecureCallName,
} from '../../rpc/index.ts';

export type SecureCallName = Exclude<AnyCallName, InsecureCallName>;

export interface Primary {
  readonly datacenter: string;
  /** Whether this server's datacenter is the primary. */
  readonly isLocal: boolean;
  /**
   * Whether local tokens are supported. The primary datacenter always supports them. A secondary datacenter supports
   * them only if token replication is enabled.
   */
  readonly allowsLocalTokens: boolean;
  /**
   * Whether tokens are read from the local store instead of from the primary. Tokens that are already replicated can be
   * read even if no replication token is set.
   */
  readonly hasTokenStore: boolean;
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
  callPartial<M extends SecureCallName, T>(
    method: M,
    request: AnyCallRequest<M>,
    callOptions: PartialReplyOptions<T>,
  ): Promise<T>;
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
 * @param dispatch makes a call in the datacenter that the request names.
 * @param callPartial calls another datacenter and decodes only selected fields of the response.
 */
export function createPrimary(
  { datacenter, primaryDatacenter = datacenter, replicatesTokens, replicationToken, hasTokens }: PrimarySettings,
  dispatch: <M extends SecureCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal?: AbortSignal,
  ) => Promise<AnyCallReply<M>>,
  callPartial: <M extends SecureCallName, T>(
    datacenter: string,
    method: M,
    request: AnyCallRequest<M>,
    callOptions: PartialReplyOptions<T>,
  ) => Promise<T>,
): Primary {
  const isLocal = primaryDatacenter === datacenter;
  return {
    datacenter: primaryDatacenter,
    isLocal,
    get allowsLocalTokens() {
      return isLocal || (replicatesTokens && replicationToken() !== '');
    },
    get hasTokenStore() {
      return isLocal || (replicatesTokens && hasTokens());
    },
    get replicationToken() {
      return replicationToken();
    },
    call: (method, request, signal) => dispatch(method, { ...request, Datacenter: primaryDatacenter }, signal),
    callPartial: (method, request, callOptions) =>
      callPartial(primaryDatacenter, method, { ...request, Datacenter: primaryDatacenter }, callOptions),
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
export function routeToPrimary<M extends SecureCallName>(
  method: M,
  request: AnyCallRequest<M>,
  settings: { readonly datacenter: string; readonly primary: Primary; readonly hasMesh: boolean },
): AnyCallRequest<M> {
  const rule = rules[method];
  const { primary, datacenter, hasMesh } = settings;
  if (rule === undefined || primary.isLocal) return request;
  const fields = request as { readonly Datacenter?: string; readonly ACLToken?: { readonly Local: boolean } };
  // The `tokens` rule applies only to requests that are addressed to this datacenter. Any other datacenter decides for
  // itself whether to forward its requests to the primary.
  const isForLocalDatacenter = fields.Datacenter === datacenter;
  const routesToPrimary =
    rule === 'always' ||
    (rule === 'mesh' && hasMesh) ||
    (rule === 'tokens' && isForLocalDatacenter && !primary.hasTokenStore) ||
    (rule === 'global' && fields.ACLToken?.Local !== true);
  return routesToPrimary ? { ...request, Datacenter: primary.datacenter } : request;
}
