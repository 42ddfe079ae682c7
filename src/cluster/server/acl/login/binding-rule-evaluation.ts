/** Evaluates binding rules, which map a verified identity to the grants of its token. */
import { compileFilter, compileHil, type Filter, FilterError, HilError } from '../../../../base/codec/index.ts';
import {
  type ACLAuthMethod,
  type ACLBindingRule,
  type ACLGrants,
  type ACLLink,
  type ACLNodeIdentity,
  type ACLServiceIdentity,
  type ACLTemplatedPolicy,
  type ACLToken,
  CallError,
} from '../../../../base/model/index.ts';
import type { AclEndpoint } from '../endpoint-context.ts';
import { isIdentityName, isPolicyName, isRoleName } from '../name-and-link-validation.ts';
import { requireTemplate } from '../policy/templated-policies.ts';
import { permissionDenied } from '../resolver.ts';
import type { Identity, Validator } from './auth-method-validator.ts';

type Variables = Identity['variables'];

const templatedPolicyType = 'templated-policy';

/**
 * Maps each bind type whose `BindName` may contain variables to the function that validates the interpolated name.
 * `templated-policy` is not such a type.
 */
const bindNames: ReadonlyMap<string, (name: string) => boolean> = new Map([
  ['service', isIdentityName],
  ['node', isIdentityName],
  ['role', isRoleName],
  ['policy', isPolicyName],
]);

/**
 * Compiles a binding rule's selector. Returns undefined for an empty selector, which matches every identity.
 * @throws FilterError
 */
export function selectorOf(selector: string, { fields }: Validator): Filter | undefined {
  return selector === '' ? undefined : compileFilter(selector, fields);
}

/**
 * Validates what a rule binds to. Like Consul, it tests the rule with "fake" as the value of every variable.
 * @throws CallError
 */
export function requireBindTarget({ BindType, BindName, BindVars }: ACLBindingRule, validator: Validator): void {
  if (BindType === '') throw new CallError('Invalid Binding Rule: no BindType is set');
  if (BindName === '') throw new CallError('Invalid Binding Rule: no BindName is set');
  const variables = Object.fromEntries(validator.variables.map((name) => [name, 'fake']));
  if (BindType === templatedPolicyType) {
    const name = exampleOf('BindVars', BindVars?.Name ?? '', variables);
    try {
      requireTemplate(BindName, name);
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      throw new CallError(`Invalid Binding Rule: invalid BindName or BindVars: ${error.message}`, { cause: error });
    }
    return;
  }
  const isValid = bindNames.get(BindType);
  if (isValid === undefined) throw new CallError(`Invalid Binding Rule: unknown BindType "${BindType}"`);
  if (BindVars?.Name) {
    throw new CallError(`Invalid Binding Rule: BindVars requires the BindType "${templatedPolicyType}"`);
  }
  if (!isValid(exampleOf('BindName', BindName, variables))) {
    throw new CallError('Invalid Binding Rule: invalid BindName');
  }
}

function exampleOf(field: 'BindName' | 'BindVars', template: string, variables: Variables): string {
  try {
    return interpolate(template, variables);
  } catch (error) {
    if (!(error instanceof HilError)) throw error;
    const unknown = error.unknownVariable;
    // Consul's message includes the line and column.
    const place = unknown === undefined ? '' : `1:${template.indexOf(unknown) + 1}: `;
    throw new CallError(`Invalid Binding Rule: invalid ${field}: ${place}${error.message}`, { cause: error });
  }
}

/** @throws HilError if a `${…}` placeholder is invalid or uses an unknown variable. */
function interpolate(template: string, variables: Variables): string {
  return compileHil(template)({ variables, functions: {} });
}

/**
 * Returns what the method's binding rules grant to an identity. A role or policy that does not exist is skipped.
 * @throws CallError if they grant nothing.
 */
export function boundGrants(
  { store, datacenter }: AclEndpoint,
  method: ACLAuthMethod,
  validator: Validator,
  { selectable, variables }: Identity,
): ACLGrants & Pick<ACLToken, 'Roles'> {
  const services: ACLServiceIdentity[] = [];
  const nodes: ACLNodeIdentity[] = [];
  const roles: ACLLink[] = [];
  const policies: ACLLink[] = [];
  const templated: ACLTemplatedPolicy[] = [];
  const link = (links: ACLLink[], target: { readonly ID: string } | null): void => {
    if (target !== null) links.push({ ID: target.ID, Name: '' });
  };
  for (const rule of store.acl.bindingRules(method.Name).result) {
    if (evaluate(rule, () => selectorOf(rule.Selector, validator)?.(selectable)) === false) continue;
    if (rule.BindType === templatedPolicyType) {
      templated.push(evaluate(rule, () => boundTemplate(rule, variables)));
      continue;
    }
    const name = evaluate(rule, () => boundName(rule, variables));
    if (rule.BindType === 'service') services.push({ ServiceName: name, Datacenters: null });
    else if (rule.BindType === 'node') nodes.push({ NodeName: name, Datacenter: datacenter });
    else if (rule.BindType === 'role') link(roles, store.acl.roleByName(name).result);
    else link(policies, store.acl.policyByName(name).result);
  }
  if ([services, nodes, roles, policies, templated].every(({ length }) => length === 0)) throw permissionDenied();
  const orNull = <T>(list: readonly T[]): readonly T[] | null => (list.length === 0 ? null : list);
  return {
    ServiceIdentities: orNull(services),
    NodeIdentities: orNull(nodes),
    Roles: orNull(roles),
    Policies: orNull(policies),
    ...(templated.length > 0 && { TemplatedPolicies: templated }),
  };
}

/**
 * Evaluates a part of a stored rule. This can fail although the rule was valid when it was written, for example because
 * an update of the auth method has removed a claim mapping.
 * @throws CallError that names the rule.
 */
function evaluate<T>({ ID }: ACLBindingRule, part: () => T): T {
  try {
    return part();
  } catch (error) {
    if (!(error instanceof HilError || error instanceof FilterError)) throw error;
    const fix = 'update the rule or the claim mappings of its auth method';
    throw new CallError(`cannot evaluate binding rule ${ID}: ${error.message}; ${fix}`, { cause: error });
  }
}

/** @throws CallError if the name is invalid, or if the bind type is unknown. */
function boundName({ BindType, BindName }: ACLBindingRule, variables: Variables): string {
  const bound = interpolate(BindName, variables);
  const name = BindType === 'role' || BindType === 'policy' ? bound : bound.toLowerCase();
  if (bindNames.get(BindType)?.(name) !== true) {
    throw new CallError(`computed "${BindType}" bind name for bind target is invalid: ${JSON.stringify(name)}`);
  }
  return name;
}

/**
 * Builds the templated policy that a binding rule grants. The interpolated name is validated later, when the token is
 * created.
 */
function boundTemplate({ BindName, BindVars }: ACLBindingRule, variables: Variables): ACLTemplatedPolicy {
  const TemplateVariables = BindVars?.Name ? { Name: interpolate(BindVars.Name, variables).toLowerCase() } : null;
  return { TemplateID: '', TemplateName: BindName, TemplateVariables, Datacenters: null };
}
