/** Handles `ACL.Policy*` and `ACL.Role*`. */
import { filterSliced, mapSliced, runSliced } from '../../../base/lib/index.ts';
import { type ACLPolicy, type ACLRole, CallError, globalManagementPolicyId } from '../../../base/model/index.ts';
import { aclPolicyHash, aclRoleHash, isUuid } from '../../state/index.ts';
import { type Handlers, queryMeta } from '../endpoint-context.ts';
import type { AclEndpoint } from './endpoint-context.ts';
import { requireIdentities, requireName, resolveLinks } from './name-and-link-validation.ts';
import { parseRulesSliced } from './policy/rule-parser.ts';
import { requireTemplatedPolicies } from './templated-policy-validation.ts';

type PolicyCall = 'ACL.PolicyRead' | 'ACL.PolicySet' | 'ACL.PolicyDelete' | 'ACL.PolicyList';
type RoleCall = 'ACL.RoleRead' | 'ACL.RoleSet' | 'ACL.RoleDelete' | 'ACL.RoleList';

export function policyHandlers(endpoint: AclEndpoint): Handlers<PolicyCall> {
  const { store, log, queries } = endpoint;
  return {
    'ACL.PolicyRead': (request, signal) => {
      const { PolicyID = '', PolicyName = '' } = request;
      return queries.run(
        request,
        (watch) => {
          const { index, result } =
            PolicyID === '' ? store.acl.policyByName(PolicyName, watch) : store.acl.policy(PolicyID, watch);
          return { ...queryMeta(endpoint, index), Policy: result };
        },
        signal,
      );
    },
    'ACL.PolicySet': async (request) => {
      requireName('Policy', request.Policy.Name);
      // Parsing yields to the event loop, so other writes can change the store in the meantime. The policy is therefore
      // validated against the store only after parsing.
      await runSliced(endpoint.clock, parseRulesSliced(request.Policy.Rules, request.Policy.Syntax));
      const policy = validatedPolicy(endpoint, request.Policy);
      await log.propose({ type: 'ACLPolicySet', request: { Policies: [policy] } });
      return store.acl.policyRecord(policy.ID) ?? policy;
    },
    'ACL.PolicyDelete': async (request) => {
      const policy = store.acl.policy(request.PolicyID).result;
      if (policy === null) return '';
      if (policy.ID === globalManagementPolicyId) {
        throw new CallError('Delete operation not permitted on the builtin global-management policy');
      }
      await log.propose({ type: 'ACLPolicyDelete', request: { PolicyIDs: [policy.ID] } });
      return policy.Name;
    },
    'ACL.PolicyList': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.acl.policies(watch);
          // The stored policies are returned as they are, because copying 10,000 would be slow. The encoder omits the
          // rules.
          return { ...queryMeta(endpoint, index), Policies: result };
        },
        signal,
      ),
  };
}

function validatedPolicy(endpoint: AclEndpoint, requested: ACLPolicy): ACLPolicy {
  const { acl } = endpoint.store;
  const before = requested.ID === '' ? null : requireExisting('Policy', requested.ID, (id) => acl.policy(id).result);
  const sameName = acl.policyByName(requested.Name).result;
  if (sameName !== null && sameName.ID !== before?.ID) {
    // Consul uses different messages for a create and an update.
    const what = before === null ? 'A Policy with Name' : 'A policy with name';
    throw new CallError(`Invalid Policy: ${what} "${requested.Name}" already exists`);
  }
  if (before?.ID === globalManagementPolicyId) {
    if (requested.Datacenters !== null && requested.Datacenters.length > 0) {
      throw new CallError('Changing the Datacenters of the builtin global-management policy is not permitted');
    }
    if (requested.Rules !== before.Rules) {
      throw new CallError('Changing the Rules for the builtin global-management policy is not permitted');
    }
  }
  const policy = { ...requested, ID: before?.ID ?? unusedId(endpoint, (id) => acl.policyRecord(id)) };
  return { ...policy, Hash: aclPolicyHash(policy) };
}

export function roleHandlers(endpoint: AclEndpoint): Handlers<RoleCall> {
  const { store, log, queries, clock } = endpoint;
  return {
    'ACL.RoleRead': (request, signal) => {
      const { RoleID = '', RoleName = '' } = request;
      return queries.run(
        request,
        (watch) => {
          const { index, result } =
            RoleID === '' ? store.acl.roleByName(RoleName, watch) : store.acl.role(RoleID, watch);
          return { ...queryMeta(endpoint, index), Role: result };
        },
        signal,
      );
    },
    'ACL.RoleSet': async (request) => {
      const role = validatedRole(endpoint, request.Role);
      await log.propose({ type: 'ACLRoleSet', request: { Roles: [role] } });
      return store.acl.role(role.ID).result ?? role;
    },
    'ACL.RoleDelete': async (request) => {
      const role = store.acl.role(request.RoleID).result;
      if (role === null) return '';
      await log.propose({ type: 'ACLRoleDelete', request: { RoleIDs: [role.ID] } });
      return role.Name;
    },
    'ACL.RoleList': async (request, signal) => {
      const all = await queries.run(
        request,
        (watch) => {
          const { index, result } = store.acl.roles(watch);
          return { ...queryMeta(endpoint, index), Roles: result };
        },
        signal,
      );
      return { ...all, Roles: await runSliced(clock, listRoles(endpoint, all.Roles, request.Policy)) };
    },
  };
}

/**
 * Returns the roles with their policy names filled in.
 * @param policy selects the roles that link to the policy with this ID, or all roles if it is "".
 */
function* listRoles(
  { store }: AclEndpoint,
  roles: readonly ACLRole[],
  policy: string,
): Generator<void, readonly ACLRole[]> {
  const named = yield* mapSliced(roles, (role) => store.acl.withPolicyNames(role));
  if (policy === '') return named;
  return yield* filterSliced(named, ({ Policies }) => Policies?.some(({ ID }) => ID === policy) === true);
}

function validatedRole(endpoint: AclEndpoint, requested: ACLRole): ACLRole {
  const { store } = endpoint;
  requireName('Role', requested.Name);
  const before = requested.ID === '' ? null : requireExisting('Role', requested.ID, (id) => store.acl.role(id).result);
  const sameName = store.acl.roleByName(requested.Name).result;
  if (sameName !== null && sameName.ID !== before?.ID) {
    throw new CallError(`Invalid Role: A Role with Name "${requested.Name}" already exists`);
  }
  const Policies = resolveLinks(store, 'policy', requested.Policies);
  const identities = requireIdentities('role', requested, false);
  const role = {
    ...requested,
    ...identities,
    ...requireTemplatedPolicies(endpoint, requested, false),
    Policies,
    ID: before?.ID ?? unusedId(endpoint, (id) => store.acl.roleRecord(id)),
  };
  return { ...role, Hash: aclRoleHash(role) };
}

/**
 * Returns the record to update.
 * @throws CallError with Consul's message.
 */
function requireExisting<T>(kind: 'Policy' | 'Role', id: string, find: (id: string) => T | null): T {
  if (!isUuid(id)) throw new CallError(`${kind} ID invalid UUID`);
  const found = find(id);
  if (found === null) throw new CallError(`cannot find ${kind.toLowerCase()} ${id}`);
  return found;
}

function unusedId({ random }: AclEndpoint, find: (id: string) => unknown): string {
  for (;;) {
    const id = random.uuid();
    if (find(id) === undefined) return id;
  }
}
