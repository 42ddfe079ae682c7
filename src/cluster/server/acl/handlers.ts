/** Builds the handlers of all `ACL.*` methods, including `ACL.Authorize`, which reports a token's permissions. */
import { byteStringFromUtf8 } from '../../../base/lib/index.ts';
import {
  type ACLAuthorizationRequest,
  type AclCalls,
  aclDisabled,
  authorizationsMax,
  CallError,
  type CallName,
  namedResources,
  singleResources,
} from '../../../base/model/index.ts';
import type { Handler, Handlers } from '../endpoint-context.ts';
import type { AclEndpoint } from './endpoint-context.ts';
import { legacyHandlers } from './legacy-tokens.ts';
import { authMethodHandlers, bindingRuleHandlers, loginHandlers } from './login/rpc-handlers.ts';
import { policyHandlers, roleHandlers } from './policies-and-roles.ts';
import type { Authorizer } from './policy/authorizer.ts';
import { tokenHandlers } from './tokens.ts';

export function aclHandlers(endpoint: AclEndpoint): Handlers<keyof AclCalls> {
  const handlers: Handlers<keyof AclCalls> = {
    ...tokenHandlers(endpoint),
    ...policyHandlers(endpoint),
    ...roleHandlers(endpoint),
    ...authMethodHandlers(endpoint),
    ...bindingRuleHandlers(endpoint),
    ...loginHandlers(endpoint),
    ...legacyHandlers(endpoint),
    'ACL.Authorize': async (request) => {
      await endpoint.resolver.prefetch(request.Token ?? '');
      const authorizer = endpoint.resolver.resolve(request.Token ?? '');
      if (request.Requests.length > authorizationsMax) {
        throw new CallError(`Refusing to process more than ${authorizationsMax} authorizations at once`);
      }
      return request.Requests.map((authorization) => ({
        ...authorization,
        Allow: authorizer === null || isAllowed(authorizer, authorization),
      }));
    },
    'ACL.ReplicationStatus': () => Promise.resolve(endpoint.replicationStatus()),
  };
  return endpoint.resolver.enabled ? handlers : disabled(handlers);
}

/** Replaces each handler with one that fails, for use when ACLs are disabled. */
function disabled<M extends CallName>(handlers: Handlers<M>): Handlers<M> {
  const reject = (): Promise<never> => Promise.reject(new CallError(aclDisabled));
  return Object.fromEntries(
    Object.keys(handlers).map((name): [string, Handler<M>] => [name, reject]),
  ) as unknown as Handlers<M>;
}

/** @throws CallError for an unknown resource or access level. */
function isAllowed(authorizer: Authorizer, { Resource, Access, Segment }: ACLAuthorizationRequest): boolean {
  const access = Access.toLowerCase();
  const invalid = (): CallError => new CallError(`Invalid access level for ${Resource} resource: ${Access}`);
  const single = singleResources.find((name) => name === Resource);
  if (single !== undefined) {
    if (access !== 'read' && access !== 'write') throw invalid();
    return authorizer.maySingle(`${single}:${access}`);
  }
  if (Resource === 'key' && access === 'list') return authorizer.may('key:list', byteStringFromUtf8(Segment));
  const named = [...namedResources, 'intention' as const].find((name) => name === Resource);
  if (named === undefined) throw new CallError(`Invalid ACL resource requested: "${Resource}"`);
  if (access !== 'read' && access !== 'write') throw invalid();
  return authorizer.may(`${named}:${access}`, named === 'key' ? byteStringFromUtf8(Segment) : Segment);
}
