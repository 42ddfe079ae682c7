/**
 * Expands the templated policies of Consul 1.17 and later. A token only names a template, and each agent has the
 * template's rules built in.
 */
import { createHash } from 'node:crypto';
import { type ACLPolicy, type ACLTemplatedPolicy, CallError, emptyPolicy } from '../../../../base/model/index.ts';
import { isIdentityName } from '../name-and-link-validation.ts';
import { wildcardRules, nodeIdentityRules, exactRule, rules, serviceIdentityRules } from './identity-rules.ts';
import type { PolicyRules } from './rule-parser.ts';

/** A template as it is displayed to users. */
export interface PolicyTemplate {
  readonly name: string;
  readonly description: string;
  /** Whether the template requires a name variable. */
  readonly needsName: boolean;
  /** The rules, with `{{.Name}}` as the placeholder for the name. */
  readonly text: string;
}

interface Template extends Omit<PolicyTemplate, 'text'> {
  readonly id: string;
  readonly rules: (name: string) => PolicyRules;
}

const templateId = (digit: number): string => `00000000-0000-0000-0000-00000000000${digit}`;

const templates: readonly Template[] = [
  {
    id: templateId(3),
    name: 'builtin/service',
    description: 'Allows registering a service and its sidecar, and discovering other services',
    needsName: true,
    rules: serviceIdentityRules,
  },
  {
    id: templateId(4),
    name: 'builtin/node',
    description: 'Allows registering a node and discovering services',
    needsName: true,
    rules: nodeIdentityRules,
  },
  {
    id: templateId(5),
    name: 'builtin/dns',
    description: 'Allows DNS lookups of nodes, services and prepared queries',
    needsName: false,
    rules: () => rules(wildcardRules('read', 'node', 'service', 'query')),
  },
  {
    id: templateId(6),
    name: 'builtin/nomad-server',
    description: 'Grants the permissions that a Nomad server requires',
    needsName: false,
    rules: () =>
      rules([...wildcardRules('read', 'agent', 'node'), ...wildcardRules('write', 'service')], { acl: 'write' }),
  },
  {
    id: templateId(8),
    name: 'builtin/api-gateway',
    description: 'Allows registering an API gateway and discovering services',
    needsName: true,
    // Consul's template also grants read access to `mesh`, a resource that Portolan does not have.
    rules: (name) => rules([...wildcardRules('read', 'node', 'service'), exactRule('write', 'service', name)]),
  },
  {
    id: templateId(9),
    name: 'builtin/nomad-client',
    description: 'Grants the permissions that a Nomad client requires',
    needsName: false,
    // Some Consul versions pass a node name to this template. The agent and node rules then apply only to that name.
    rules: (name) =>
      rules([
        ...(name === ''
          ? wildcardRules('read', 'agent', 'node')
          : [exactRule('read', 'agent', name), exactRule('write', 'node', name)]),
        ...wildcardRules('write', 'service'),
        ...wildcardRules('read', 'key'),
      ]),
  },
];

/** Returns the rules of a templated policy, or undefined if the template is unknown or a required name is missing. */
export function templatedRules({
  TemplateID,
  TemplateName,
  TemplateVariables,
}: ACLTemplatedPolicy): PolicyRules | undefined {
  const template = templates.find(({ id, name }) => (TemplateID === '' ? name === TemplateName : id === TemplateID));
  const name = TemplateVariables?.Name ?? '';
  return template === undefined || (template.needsName && name === '') ? undefined : template.rules(name);
}

/** Formats rules as HCL. */
function textOf({ names, singles }: PolicyRules): string {
  return [
    ...Object.entries(singles).map(([resource, access]) => `${resource} = "${access}"\n`),
    ...names.map(
      ({ resource, match, name, access }) =>
        `${resource}${match === 'prefix' ? '_prefix' : ''} ${JSON.stringify(name)} {\n  policy = "${access}"\n}\n`,
    ),
  ].join('');
}

export const policyTemplates: readonly PolicyTemplate[] = templates.map((template) => ({
  name: template.name,
  description: template.description,
  needsName: template.needsName,
  text: textOf(template.rules(template.needsName ? '{{.Name}}' : '')),
}));

/**
 * Validates the use of a template.
 * @param variable the value of the `name` variable, or "" if there is none.
 * @returns the ID of the template.
 * @throws CallError if the template is unknown or the variable is invalid for it.
 */
export function requireTemplate(templateName: string, variable: string): string {
  const { id, needsName } = templateFor(templateName, variable);
  if (!needsName && variable !== '') throw new CallError(`${templateName} takes no variables; omit the name`);
  return id;
}

/** @throws CallError if the template is unknown or a required name is invalid. */
function templateFor(templateName: string, variable: string): Template {
  const template = templates.find(({ name }) => name === templateName);
  if (template === undefined) throw new CallError(`Invalid templated policy Name: ${templateName}`);
  if (template.needsName && !isIdentityName(variable)) {
    throw new CallError(
      `Invalid name ${JSON.stringify(variable)} for ${templateName}: a name is required and may contain only lowercase letters, digits, '-' and '_'`,
    );
  }
  return template;
}

/**
 * Builds a policy object that contains the rules of a template. Consul calls this a synthetic policy.
 * @throws CallError if the template is unknown or the name is invalid.
 */
export function policyFromTemplate(templateName: string, variable: string): ACLPolicy {
  const template = templateFor(templateName, variable);
  const Rules = textOf(template.rules(template.needsName ? variable : ''));
  const hash = createHash('sha256').update(Rules).digest();
  const ID = hash.toString('hex').slice(0, syntheticIdDigits);
  return {
    ...emptyPolicy,
    ID,
    Name: `synthetic-policy-${ID}`,
    Description: `synthetic policy generated from templated policy: ${templateName}`,
    Rules,
    Hash: hash.toString('latin1'),
  };
}

/** The number of hex digits in the ID (128 bits), as in Consul's synthetic policies. */
const syntheticIdDigits = 32;
