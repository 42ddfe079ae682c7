/**
 * Checks that the replication token can read all records of a kind. The primary omits unreadable records from its
 * lists, and they would otherwise be mistaken for deleted records.
 */
import type { Clock } from '../../../base/interfaces/index.ts';
import { runSliced } from '../../../base/lib/index.ts';
import {
  aclDisabled,
  aclNotFound,
  type ACLPolicy,
  aclSyntax,
  anonymousTokenSecret,
  CallError,
  type DCRequest,
  failedWith,
  permissionDeniedText,
} from '../../../base/model/index.ts';
import { type NameRule, parseStoredRulesSliced, policyIdsOf } from '../acl/index.ts';
import type { Primary } from '../primary/routing.ts';

export interface ReadRight {
  readonly Resource: 'service' | 'intention';
  /** The rule that grants the right, for the error message. */
  readonly rule: string;
}

interface Deps {
  readonly primary: Primary;
  readonly clock: Clock;
}

export const serviceRight: ReadRight = { Resource: 'service', rule: 'service_prefix "" { policy = "read" }' };
export const intentionRight: ReadRight = {
  Resource: 'intention',
  rule: 'service_prefix "" { policy = "read" intentions = "read" }',
};

/**
 * Checks whether ACLs hide any records from the replication token.
 * @returns an error that names the missing permission, or undefined if no records are hidden.
 */
export async function findMissingRight(
  { primary, clock }: Deps,
  baseRequest: DCRequest,
  { Resource, rule }: ReadRight,
  signal: AbortSignal,
): Promise<CallError | undefined> {
  const lacks = (what: string): CallError =>
    new CallError(`the token acl.tokens.replication lacks permissions in ${primary.datacenter}: ${what}`);
  try {
    const Requests = [{ Resource, Access: 'read', Segment: '' }];
    const [right] = await primary.call('ACL.Authorize', { ...baseRequest, Requests }, signal);
    if (right?.Allow !== true) return lacks(rule);
  } catch (error) {
    // A primary without ACLs returns every record to every caller, so no right is missing.
    if (failedWith(error, aclDisabled)) return undefined;
    throw error;
  }
  const denial = (await rulesOfToken({ primary, clock }, baseRequest, signal)).find(
    ({ resource, access, intentions = access }) =>
      resource === 'service' && (Resource === 'service' ? access : intentions) === 'deny',
  );
  if (denial === undefined) return undefined;
  return lacks(
    `remove the rule that denies ${denial.match === 'exact' ? 'service' : 'service_prefix'} "${denial.name}"`,
  );
}

/**
 * Returns the ACL rules that the token has in the primary datacenter. The function calls the same RPC methods as an
 * agent that resolves a token, because those methods require no permission.
 */
async function rulesOfToken(
  { primary, clock }: Deps,
  baseRequest: DCRequest,
  signal: AbortSignal,
): Promise<NameRule[]> {
  const secret = baseRequest.Token || anonymousTokenSecret;
  const request = { ...baseRequest, Token: secret };
  const { Token } = await primary.call('ACL.TokenRead', { ...request, TokenID: secret, TokenIDType: 'secret' }, signal);
  if (Token === null) throw new CallError(aclNotFound);
  const RoleIDs = (Token.Roles ?? []).map(({ ID }) => ID);
  const { Roles = [] } =
    RoleIDs.length > 0 ? await primary.call('ACL.RoleResolve', { ...request, RoleIDs }, signal) : {};
  const ofRoles = Roles.flatMap(({ Policies }) => Policies ?? []).map(({ ID }) => ID);
  const PolicyIDs = [...new Set([...policyIdsOf(Token), ...ofRoles])];
  const Policies = PolicyIDs.length > 0 ? await resolvePolicies(primary, request, PolicyIDs, signal) : [];
  const sources = [
    ...Policies.filter(({ Datacenters }) => !Datacenters?.length || Datacenters.includes(primary.datacenter)),
    { Rules: Token.Rules, Syntax: aclSyntax.legacy },
  ];
  return await runSliced(clock, nameRulesOf(sources));
}

function* nameRulesOf(sources: readonly Pick<ACLPolicy, 'Rules' | 'Syntax'>[]): Generator<void, NameRule[]> {
  const rules: (readonly NameRule[])[] = [];
  for (const { Rules, Syntax } of sources) rules.push((yield* parseStoredRulesSliced(Rules, Syntax)).names);
  return rules.flat();
}

/**
 * Fetches the token's policies from the primary. Consul denies the whole request if one of the token's roles has a
 * policy that is limited to other datacenters. After a denial, each policy is therefore requested separately. The
 * denied policies are omitted, because they do not apply in the primary.
 */
async function resolvePolicies(
  primary: Primary,
  request: DCRequest,
  PolicyIDs: readonly string[],
  signal: AbortSignal,
): Promise<readonly ACLPolicy[]> {
  try {
    return (await primary.call('ACL.PolicyResolve', { ...request, PolicyIDs }, signal)).Policies;
  } catch (error) {
    if (!failedWith(error, permissionDeniedText)) throw error;
    if (PolicyIDs.length === 1) return [];
    return (await Promise.all(PolicyIDs.map((id) => resolvePolicies(primary, request, [id], signal)))).flat();
  }
}
