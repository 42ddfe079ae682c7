/** Creates the policies and tokens of a new cluster whose servers were started with a cluster secret. */
import type { Logger } from '../../../base/interfaces/index.ts';
import {
  type ACLPolicy,
  type ACLToken,
  anonymousTokenAccessor,
  anonymousTokenSecret,
  emptyPolicy,
  emptyToken,
  everydayTokenKinds,
  everydayTokens,
  initialPolicies,
  type InitialPolicy,
  type InitialTokens,
  type TokenIds,
} from '../../../base/model/index.ts';
import { aclPolicyHash, aclTokenHash } from '../../state/index.ts';
import type { AclEndpoint } from './endpoint-context.ts';
import { managementToken, nowTimestamp } from './tokens.ts';

interface TokenDefinition extends TokenIds {
  readonly description: string;
  readonly policies: readonly InitialPolicy[];
}

/**
 * Creates the initial policies and tokens, and then marks ACLs as bootstrapped. If it is interrupted before that last
 * step, the next leader runs it again. It does nothing after the bootstrap, so a token that an operator has deleted is
 * not created again.
 */
export async function createInitialTokens(endpoint: AclEndpoint, tokens: InitialTokens, logger: Logger): Promise<void> {
  const { store, log, random } = endpoint;
  if (store.acl.bootstrapIndex !== 0) return;

  const agentPolicies = [initialPolicies.services, initialPolicies.anyNode];
  const anonymous = { accessor: anonymousTokenAccessor, secret: anonymousTokenSecret };
  const definitions: readonly TokenDefinition[] = [
    { ...anonymous, description: 'Anonymous Token', policies: [initialPolicies.lookup] },
    { ...tokens.server, description: 'Cluster secret server.secret', policies: agentPolicies },
    { ...tokens.host, description: 'Cluster secret host.secret', policies: agentPolicies },
    ...everydayTokenKinds.flatMap((kind) => (tokens[kind] ? [{ ...tokens[kind], ...everydayTokens[kind] }] : [])),
  ];

  const records = new Map<InitialPolicy, ACLPolicy>();
  for (const definition of new Set(definitions.flatMap(({ policies }) => policies))) {
    const ID = store.acl.policyByName(definition.Name).result?.ID ?? random.uuid();
    const policy = { ...emptyPolicy, ...definition, ID };
    records.set(definition, { ...policy, Hash: aclPolicyHash(policy) });
  }
  await log.propose({ type: 'ACLPolicySet', request: { Policies: [...records.values()] } });

  const Tokens = definitions.map(({ accessor, secret, description, policies }): ACLToken => {
    const token = {
      ...emptyToken,
      AccessorID: accessor,
      SecretID: secret,
      Description: description,
      Policies: policies.map((policy) => ({ ID: records.get(policy)!.ID, Name: '' })),
      CreateTime: nowTimestamp(endpoint),
    };
    return { ...token, Hash: aclTokenHash(token) };
  });
  await log.propose({ type: 'ACLTokenSet', request: { Tokens } });

  const Token = managementToken(endpoint, tokens.admin.secret, 'Administrator (admin.token)', tokens.admin.accessor);
  await log.propose({ type: 'ACLBootstrap', request: { Token, ResetIndex: 0 } });
  logger.info('Created the ACL policies and tokens of the cluster secret');
}
