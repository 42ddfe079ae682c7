/**
 * Handles the RPC methods that only agents and servers call, such as Raft statistics and token resolution. The HTTP and
 * DNS APIs do not use them. `enforceAcls` does not wrap these handlers, so they check permissions themselves.
 */
import { formatGoDuration } from '../../base/codec/index.ts';
import { runSliced } from '../../base/lib/index.ts';
import {
  aclDisabled,
  type ACLGrants,
  type ACLToken,
  anonymousTokenSecret,
  CallError,
  type DCRequest,
  type QueryMeta,
  type ServerCallName,
  type ServerCalls,
  type ServerStats,
} from '../../base/model/index.ts';
import type { InsecureCallName, ServersCaller } from '../rpc/index.ts';
import type { IndexedResult } from '../state/index.ts';
import { type AclEndpoint, requirePrimary } from './acl/endpoint-context.ts';
import { toLegacyAcl } from './acl/legacy-tokens.ts';
import { policyIdsOf } from './acl/policy/authorizer-cache.ts';
import { permissionDenied, tokenNotFound } from './acl/resolver.ts';
import { bootstrapIndexOf, managementToken, rejectReservedBootstrap } from './acl/tokens.ts';
import type { ConnectCa } from './ca/connect-ca.ts';
import { queryMeta } from './endpoint-context.ts';
import { type AutoEncryptSettings, signClientCertificate } from './endpoints/auto-encrypt.ts';
import { type CommandLog, neverContactedNs } from './log/command-log.ts';

type ServerHandler<M extends ServerCallName> = (
  request: ServerCalls[M]['request'],
  signal: AbortSignal | undefined,
) => Promise<ServerCalls[M]['reply']>;
export type ServerHandlers<M extends ServerCallName> = { readonly [N in M]: ServerHandler<N> };
export type SecureServerCallName = Exclude<ServerCallName, InsecureCallName>;

const hiddenSecret = '<hidden>';

export function serverCallHandlers(endpoint: AclEndpoint, connectCa: ConnectCa): ServerHandlers<SecureServerCallName> {
  const { store, log, queries, resolver } = endpoint;

  const requireAcl = (): void => {
    if (!resolver.enabled) throw new CallError(aclDisabled);
  };
  const require = async (token: string | undefined, right: 'acl:read' | 'operator:write'): Promise<void> => {
    await resolver.prefetch(token ?? '');
    if (resolver.resolve(token ?? '')?.maySingle(right) === false) throw permissionDenied();
  };
  /** Returns the token of the request. */
  const callerOf = (secret: string | undefined): ACLToken => {
    requireAcl();
    const token = store.acl.tokenRecord(secret || anonymousTokenSecret);
    if (token === undefined || resolver.isExpired(token)) throw tokenNotFound();
    return token;
  };
  const rolesOf = (token: ACLToken) =>
    (token.Roles ?? []).map(({ ID }) => store.acl.roleRecord(ID)).filter((role) => role !== undefined);
  const batchRead = async <T, R>(
    request: DCRequest,
    requested: (watch?: string[]) => IndexedResult<readonly T[]>,
    reply: (found: readonly T[]) => R,
    signal: AbortSignal | undefined,
  ): Promise<R & QueryMeta> => {
    requireAcl();
    await require(request.Token, 'acl:read');
    const response = await queries.run(
      request,
      (watch) => {
        const { index, result } = requested(watch);
        return { ...reply(result), ...queryMeta(endpoint, index) };
      },
      signal,
    );
    await require(request.Token, 'acl:read');
    return response;
  };

  return {
    // oxlint-disable-next-line require-await -- the interface requires a promise
    'Status.RaftStats': async () => ({ ...raftStats(log), ...endpoint.identity() }),
    'Catalog.ServiceList': async (request, signal) => {
      await resolver.prefetch(request.Token ?? '');
      // An unknown token is rejected before the query blocks.
      resolver.resolve(request.Token ?? '');
      const { names, ...meta } = await queries.run(
        request,
        (watch) => {
          const { index, result } = store.services(watch);
          return { ...queryMeta(endpoint, index), names: [...result].map(([name]) => name) };
        },
        signal,
      );
      await resolver.prefetch(request.Token ?? '');
      const authorizer = resolver.resolve(request.Token ?? '');
      const visible = names.filter((name) => authorizer?.may('service:read', name) !== false);
      return { ...meta, Services: visible.map((Name) => ({ Name })) };
    },
    'ConnectCA.SignIntermediate': async (request) => {
      await require(request.Token, 'operator:write');
      return await connectCa.signIntermediate(request.CSR);
    },
    'ACL.Bootstrap': async () => {
      requireAcl();
      requirePrimary(endpoint);
      rejectReservedBootstrap(endpoint);
      const bootstrapIndex = bootstrapIndexOf(endpoint);
      if (bootstrapIndex !== 0) throw new CallError(`ACL bootstrap no longer allowed (reset index: ${bootstrapIndex})`);
      const Token = managementToken(endpoint, endpoint.random.uuid(), 'Bootstrap Token');
      await log.propose({ type: 'ACLBootstrap', request: { Token, ResetIndex: 0 } });
      return toLegacyAcl(store.acl.tokenRecord(Token.SecretID) ?? Token);
    },
    'ACL.TokenBatchRead': async (request, signal) => {
      requireAcl();
      await require(request.Token, 'acl:read');
      const meta = await queries.run(request, (watch) => queryMeta(endpoint, store.acl.tokensIndex(watch)), signal);
      const requested = new Set(request.AccessorIDs);
      const found = await runSliced(endpoint.clock, tokensOf(endpoint, requested));
      await require(request.Token, 'acl:read');
      const maySeeSecrets = resolver.resolve(request.Token ?? '')?.maySingle('acl:write') !== false;
      const Tokens = maySeeSecrets ? found : found.map((token) => ({ ...token, SecretID: hiddenSecret }));
      const Removed = found.length < requested.size;
      return { ...meta, Tokens, Redacted: !maySeeSecrets && found.length > 0, Removed };
    },
    'ACL.PolicyBatchRead': (request, signal) =>
      batchRead(
        request,
        (watch) => store.acl.policiesOf(request.PolicyIDs, watch),
        (Policies) => ({ Policies }),
        signal,
      ),
    // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
    'ACL.PolicyResolve': async (request) => {
      const token = callerOf(request.Token);
      const linkedIds = new Set([...policyIdsOf(token), ...rolesOf(token).flatMap((role) => idsOf(role.Policies))]);
      const Policies = request.PolicyIDs.filter((id) => linkedIds.has(id))
        .map((id) => store.acl.policyRecord(id))
        .filter((policy) => policy !== undefined);
      return { ...queryMeta(endpoint, 0), Policies };
    },
    'ACL.RoleBatchRead': (request, signal) =>
      batchRead(
        request,
        (watch) => store.acl.rolesOf(request.RoleIDs, watch),
        (Roles) => ({ Roles }),
        signal,
      ),
    // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
    'ACL.RoleResolve': async (request) => {
      const requested = new Set(request.RoleIDs);
      return {
        ...queryMeta(endpoint, 0),
        Roles: rolesOf(callerOf(request.Token)).filter(({ ID }) => requested.has(ID)),
      };
    },
    'ACL.GetPolicy': () => {
      requireAcl();
      return Promise.reject(
        new CallError(
          'legacy ACL policies (before Consul 1.4) are not supported: upgrade the agent that requests them',
        ),
      );
    },
  };
}

/**
 * Returns the unexpired tokens with these accessor IDs. It yields after each token, because a Consul server in a
 * secondary datacenter requests all tokens at once.
 */
function* tokensOf({ store, resolver }: AclEndpoint, accessors: Iterable<string>): Generator<void, ACLToken[]> {
  const found: ACLToken[] = [];
  for (const accessor of accessors) {
    const token = store.acl.tokenByAccessor(accessor).result;
    if (token !== null && !resolver.isExpired(token)) found.push(token);
    yield;
  }
  return found;
}

/** Builds the handlers for clients that have no certificate yet. */
export function insecureHandlers(
  datacenter: string,
  caller: ServersCaller,
  settings: AutoEncryptSettings | undefined,
): ServerHandlers<InsecureCallName> {
  return {
    'AutoEncrypt.Sign': (request, signal) => signClientCertificate({ datacenter, caller, settings }, request, signal),
    'AutoConfig.InitialConfiguration': () => Promise.reject(new CallError('Auto Config is disabled')),
  };
}

function idsOf(links: ACLGrants['Policies']): readonly string[] {
  return (links ?? []).map(({ ID }) => ID);
}

/** Returns this server's Raft statistics. */
export function raftStats({ lastContactNs, lastTerm, lastIndex }: CommandLog): ServerStats {
  const age = lastContactNs === neverContactedNs ? 'never' : formatGoDuration(lastContactNs);
  return { LastContact: lastContactNs === 0 ? '0' : age, LastTerm: lastTerm, LastIndex: lastIndex };
}
