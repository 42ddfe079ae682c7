/**
 * The templated policies of servers from 1.17 on: a token names a template, and each agent knows by itself what that
 * one says.
 */
import { createHash } from 'node:crypto';
import { type ACLPolicy, type ACLTemplatedPolicy, CallError, emptyPolicy } from '../../../model/index.ts';
import { isServiceIdentityName } from '../name-validation.ts';
import { all, nodeIdentityRules, one, rules, serviceIdentityRules } from './identity-rules.ts';
import type { PolicyRules } from './rules.ts';

/** A template as people are shown it. */
export interface PolicyTemplate {
  readonly name: string;
  readonly description: string;
  /** Whether it says nothing without a name to fill in. */
  readonly needsName: boolean;
  /** Its rules, `{{.Name}}` where the name comes. */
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
    description: 'Register a service and its sidecar, and find others',
    needsName: true,
    rules: serviceIdentityRules,
  },
  {
    id: templateId(4),
    name: 'builtin/node',
    description: 'Keep a node in the catalog, as its agent does, and find services',
    needsName: true,
    rules: nodeIdentityRules,
  },
  {
    id: templateId(5),
    name: 'builtin/dns',
    description: 'Answer DNS: read nodes, services and prepared queries',
    needsName: false,
    rules: () => rules(all('read', 'node', 'service', 'query')),
  },
  {
    id: templateId(6),
    name: 'builtin/nomad-server',
    description: 'What a server of Nomad needs',
    needsName: false,
    rules: () => rules([...all('read', 'agent', 'node'), ...all('write', 'service')], { acl: 'write' }),
  },
  {
    id: templateId(8),
    name: 'builtin/api-gateway',
    description: 'Register an API gateway, and find services',
    needsName: true,
    // It may also read `mesh`, a resource that is not known here.
    rules: (name) => rules([...all('read', 'node', 'service'), one('write', 'service', name)]),
  },
  {
    id: templateId(9),
    name: 'builtin/nomad-client',
    description: 'What a client of Nomad needs',
    needsName: false,
    // With a name in some versions, which then is that of the only agent and node it is for.
    rules: (name) =>
      rules([
        ...(name === '' ? all('read', 'agent', 'node') : [one('read', 'agent', name), one('write', 'node', name)]),
        ...all('write', 'service'),
        ...all('read', 'key'),
      ]),
  },
];

/** What a templated policy stands for; undefined when its template is not known, or lacks its name. */
export function templatedRules({
  TemplateID,
  TemplateName,
  TemplateVariables,
}: ACLTemplatedPolicy): PolicyRules | undefined {
  const template = templates.find(({ id, name }) => (TemplateID === '' ? name === TemplateName : id === TemplateID));
  const name = TemplateVariables?.Name ?? '';
  return template === undefined || (template.needsName && name === '') ? undefined : template.rules(name);
}

/** Rules as somebody would write them. */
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
 * The policy that a template stands for.
 * @throws CallError for an unknown template, and for a name that it cannot have.
 */
export function policyFromTemplate(templateName: string, variable: string): ACLPolicy {
  const template = templates.find(({ name }) => name === templateName);
  if (template === undefined) throw new CallError(`Invalid templated policy Name: ${templateName}`);
  if (template.needsName && !isServiceIdentityName(variable)) {
    throw new CallError(
      `Invalid name ${JSON.stringify(variable)} for ${templateName}: it needs one of lower-case letters, digits, '-' and '_'`,
    );
  }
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

/** As many as the peer's synthetic policies have: 128 bits. */
const syntheticIdDigits = 32;
