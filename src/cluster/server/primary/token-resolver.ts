/**
 * Resolves tokens through the primary datacenter's servers and caches the results. `acl.down_policy` selects the
 * behaviour when the primary is unreachable.
 */
import type { Clock, Logger } from '../../../base/interfaces/index.ts';
import { withTimeout } from '../../../base/lib/index.ts';
import { aclDisabled, CallError, failedWith } from '../../../base/model/index.ts';
import type { ServersCaller } from '../../rpc/index.ts';
import { createRemoteResolver, type RemoteAclSettings, type RemoteResolver } from '../acl/index.ts';
import type { Primary } from './routing.ts';

/** The timeout of a request to the primary, in ms. */
const requestTimeoutMs = 5_000;

/** The RPC methods that agents use to resolve a token. */
const resolutionMethods: ReadonlySet<string> = new Set(['ACL.TokenRead', 'ACL.PolicyResolve', 'ACL.RoleResolve']);

/**
 * Replaces the primary's "ACL support disabled" error in token resolution calls. The original error would make the
 * calling server or client stop enforcing ACLs. The replacement makes the caller apply `acl.down_policy` instead.
 */
export function resolutionFailure(method: string, error: unknown, primary: string): unknown {
  const isDisabled = failedWith(error, aclDisabled);
  if (!isDisabled || !resolutionMethods.has(method)) return error;
  return new CallError(`cannot resolve the token: acl.enabled is false in the primary datacenter ${primary}`);
}

export interface PrimaryTokens extends Pick<RemoteResolver, 'resolveToken' | 'accessorOf'> {
  readonly isActive: () => boolean;
}

export function createPrimaryTokenResolver(
  primary: Primary,
  {
    datacenter,
    acl,
    clock,
    logger,
  }: {
    readonly datacenter: string;
    readonly acl?: { readonly enabled: boolean; readonly remote?: RemoteAclSettings };
    readonly clock: Clock;
    readonly logger: Logger;
  },
): PrimaryTokens | undefined {
  if (acl?.enabled !== true || acl.remote === undefined) return undefined;
  const notResponding = (): Error => new Error('the primary datacenter is not responding');
  const call: ServersCaller['call'] = async (method, request) => {
    try {
      const response = await withTimeout(clock, requestTimeoutMs, notResponding, undefined, (signal) =>
        primary.call(method, request, signal),
      );
      // Older servers omit `SourceDatacenter`, so it is set to the primary's name here. The resolver uses this field to
      // reject tokens that are valid only in the primary datacenter.
      return method === 'ACL.TokenRead'
        ? Object.assign({}, response, { SourceDatacenter: primary.datacenter })
        : response;
    } catch (error) {
      throw resolutionFailure(method, error, primary.datacenter);
    }
  };
  const resolver = createRemoteResolver({ caller: { call }, datacenter, settings: acl.remote, clock, logger });
  return {
    isActive: () => !primary.hasTokenStore,
    resolveToken: (secret) => resolver.resolveToken(secret),
    accessorOf: (secret) => resolver.accessorOf(secret),
  };
}
