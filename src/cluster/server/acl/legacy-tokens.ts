/**
 * Handles `ACL.Apply`, `ACL.Get` and `ACL.List` for legacy tokens, which embed their rules instead of linking to
 * policies. The leader assigns an accessor ID immediately, so that the current API can also address these tokens.
 */
import { filterSliced, mapSliced, runSliced } from '../../../base/lib/index.ts';
import {
  type ACLToken,
  anonymousTokenSecret,
  aclSyntax,
  CallError,
  globalManagementPolicyId,
  type LegacyACL,
} from '../../../base/model/index.ts';
import { aclTokenHash, isLegacyToken } from '../../state/index.ts';
import { type Handlers, queryMeta } from '../endpoint-context.ts';
import type { AclEndpoint } from './endpoint-context.ts';
import { parseRulesSliced } from './policy/rule-parser.ts';
import { nowTimestamp } from './tokens.ts';

export function legacyHandlers(endpoint: AclEndpoint): Handlers<'ACL.Apply' | 'ACL.Get' | 'ACL.List'> {
  const { store, log, queries, random, resolver, clock } = endpoint;
  return {
    'ACL.Apply': async (request) => {
      const { Op } = request;
      if (Op === 'delete') {
        if (request.ACL.ID === '') throw new CallError('Missing ACL ID');
        if (request.ACL.ID === anonymousTokenSecret)
          throw new CallError('Permission denied: Cannot delete anonymous token');
      } else if (Op === 'set') {
        await runSliced(clock, validate(request.ACL));
        const before = request.ACL.ID === '' ? undefined : store.acl.tokenRecord(request.ACL.ID);
        if (before !== undefined && !isLegacyToken(before)) {
          throw new CallError('Cannot use legacy endpoint to modify a non-legacy token');
        }
      } else {
        throw new CallError('Invalid ACL Operation');
      }
      const ID = request.ACL.ID || random.uuid();
      await log.propose({ type: 'LegacyACL', request: { ...request, ACL: { ...request.ACL, ID } } });
      const token = store.acl.tokenRecord(ID);
      if (Op === 'set' && token !== undefined && token.AccessorID === '') {
        await log.propose({ type: 'ACLTokenSet', request: { Tokens: [upgraded(endpoint, token)], CAS: true } });
      }
      return ID;
    },
    'ACL.Get': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.acl.tokenBySecret(request.ACL, watch);
          const isVisible = result !== null && result.Type !== '' && !resolver.isExpired(result);
          return { ...queryMeta(endpoint, index), ACLs: isVisible ? [toLegacyAcl(result)] : [] };
        },
        signal,
      ),
    'ACL.List': async (request, signal) => {
      const { tokens, ...meta } = await queries.run(
        request,
        (watch) => {
          const { index, result } = store.acl.tokens(watch);
          return { ...queryMeta(endpoint, index), tokens: result };
        },
        signal,
      );
      const isListed = (token: ACLToken): boolean => !token.Local && token.Type !== '' && !resolver.isExpired(token);
      const listed = await runSliced(clock, filterSliced(tokens, isListed));
      return { ...meta, ACLs: await runSliced(clock, mapSliced(listed, toLegacyAcl)) };
    },
  };
}

function* validate({ Type, Rules }: LegacyACL): Generator<void, void> {
  if (Type !== 'client' && Type !== 'management') throw new CallError('Invalid ACL Type');
  try {
    yield* parseRulesSliced(Rules, aclSyntax.legacy);
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
    throw new CallError(`ACL rule compilation failed: ${error.message}`, { cause: error });
  }
}

/**
 * Converts a token to the legacy format. The token must have a `Type`. Legacy tokens have one, and so do other tokens
 * whose permissions the legacy ACL system can express, such as the master token.
 */
export function toLegacyAcl({ SecretID, Description, Type, Rules, CreateIndex, ModifyIndex }: ACLToken): LegacyACL {
  return { ID: SecretID, Name: Description, Type, Rules, CreateIndex, ModifyIndex };
}

function upgraded(endpoint: AclEndpoint, token: ACLToken): ACLToken {
  const withAccessor: ACLToken = {
    ...token,
    AccessorID: endpoint.random.uuid(),
    CreateTime: nowTimestamp(endpoint),
    Policies: token.Type === 'management' ? [{ ID: globalManagementPolicyId, Name: '' }] : token.Policies,
  };
  return { ...withAccessor, Hash: aclTokenHash(withAccessor) };
}
