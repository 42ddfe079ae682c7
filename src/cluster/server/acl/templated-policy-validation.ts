/** Validates the templated policies of tokens and roles. */
import { type ACLGrants, type ACLTemplatedPolicy, CallError } from '../../../base/model/index.ts';
import { isAlive } from '../lan-servers.ts';
import type { AclEndpoint } from './endpoint-context.ts';
import { linksMax } from './name-and-link-validation.ts';
import { requireTemplate } from './policy/templated-policies.ts';

/**
 * Returns the templated policies in their given order, with their template IDs and without duplicates.
 * @param local whether the policies belong to a local token.
 * @throws CallError
 */
export function requireTemplatedPolicies(
  endpoint: AclEndpoint,
  { TemplatedPolicies = [] }: ACLGrants,
  local: boolean,
): Pick<ACLGrants, 'TemplatedPolicies'> {
  if (TemplatedPolicies.length === 0) return {};
  if (TemplatedPolicies.length > linksMax) {
    throw new CallError(`too many templated policies: ${TemplatedPolicies.length}, the maximum is ${linksMax}`);
  }
  requireSafeToIgnore(endpoint);
  const policies = TemplatedPolicies.map((policy) => validated(policy, local));
  return { TemplatedPolicies: [...new Map(policies.map((policy) => [JSON.stringify(policy), policy])).values()] };
}

function validated(policy: ACLTemplatedPolicy, local: boolean): ACLTemplatedPolicy {
  const { TemplateName, TemplateVariables } = policy;
  if (TemplateName === '') throw new CallError('A templated policy requires a TemplateName, such as builtin/service');
  const TemplateID = requireTemplate(TemplateName, TemplateVariables?.Name ?? '');
  if (policy.TemplateID !== '' && policy.TemplateID !== TemplateID) {
    throw new CallError(`TemplateID ${JSON.stringify(policy.TemplateID)} is not the ID of ${TemplateName}; omit it`);
  }
  const Datacenters = policy.Datacenters?.length ? policy.Datacenters : null;
  if (local && Datacenters !== null) {
    throw new CallError(`Templated policy "${TemplateName}" cannot specify a list of datacenters on a local token`);
  }
  return { TemplateID, TemplateName, TemplateVariables, Datacenters };
}

/**
 * Rejects templated policies if the default policy is `allow` and the cluster has a Consul server. Under `allow`, a
 * template's read-only rules deny write access. Consul 1.8 servers ignore templates, so they would allow those writes.
 */
function requireSafeToIgnore({ resolver, lan }: AclEndpoint): void {
  if (resolver.settings.defaultPolicy !== 'allow') return;
  const server = lan.all.find((one) => !one.isPortolan && isAlive(one));
  if (server === undefined) return;
  throw new CallError(
    `Cannot use templated policies while acl.default_policy is "allow" and the server ${server.name} runs Consul ` +
      `${server.build}, which ignores their restrictions. Use a policy with the rules that ` +
      '"portolan acl templated-policy preview" prints',
  );
}
