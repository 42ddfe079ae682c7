/** The `acl binding-rule` commands manage the rules that grant permissions to logins through an auth method. */
import { orMissing } from '../../../api-client/index.ts';
import { attempt, CliError, command, type FlagSpecs } from '../../command.ts';
import { wantsJson } from '../../shared-flags.ts';
import {
  aclFlags,
  aclKinds,
  type AclMeta,
  field,
  idFromPrefix,
  metaFields,
  printAclResult,
  aclOutputFlags,
} from '../../shared/security/acl.ts';

interface BindingRule extends AclMeta {
  readonly ID: string;
  readonly AuthMethod: string;
  readonly Description: string;
  readonly BindType: string;
  readonly BindName: string;
  readonly BindVars?: Readonly<Record<string, string>>;
  readonly Selector: string;
}

/** The width of the field labels. */
const width = 14;
const fields = [
  ...['ID', 'Description', 'AuthMethod', 'Selector', 'BindType', 'BindName', 'BindVars'],
  ...['CreateIndex', 'ModifyIndex', 'Namespace'],
];

const idFlag = {
  id: { kind: 'string', value: 'ID', help: 'ID of the binding rule, or a unique prefix.' },
} as const satisfies FlagSpecs;
const contentFlags = {
  description: { kind: 'string', value: 'TEXT', help: 'Description of the binding rule.' },
  'bind-type': {
    kind: 'string',
    value: 'TYPE',
    help: 'What -bind-name refers to: service, node, role, policy or templated-policy. Default: service.',
  },
  'bind-name': {
    kind: 'string',
    value: 'NAME',
    help: 'Name of the identity, role, policy or template to grant. Except for a template, it can contain ${VARIABLE}.',
  },
  'bind-vars': {
    kind: 'list',
    value: 'name=VALUE',
    help: 'Variable for the templated policy. The value can contain ${VARIABLE}.',
    validate: (text) => parseBindVars([text]),
  },
  selector: {
    kind: 'string',
    value: 'EXPRESSION',
    help: 'Expression that selects the identities to which the rule applies. Default: all.',
  },
} as const satisfies FlagSpecs;

/** @throws CliError unless each value has the form `NAME=VALUE`. */
function parseBindVars(texts: readonly string[] | undefined): BindingRule['BindVars'] {
  if (texts === undefined) return undefined;
  return Object.fromEntries(
    texts.map((text) => {
      const equals = text.indexOf('=');
      if (equals < 1) throw new CliError(`Malformed -bind-vars argument: ${JSON.stringify(text)}; expected name=VALUE`);
      return [text.slice(0, equals).toLowerCase(), text.slice(equals + 1)];
    }),
  );
}

function content(rule: BindingRule, meta: boolean, indent = ''): string {
  const variables = Object.entries(rule.BindVars ?? {}).map(([name, value]) => `${name}=${value}`);
  return (
    field('AuthMethod', rule.AuthMethod, width, indent) +
    field('Description', rule.Description, width, indent) +
    field('BindType', rule.BindType, width, indent) +
    field('BindName', rule.BindName, width, indent) +
    (variables.length === 0 ? '' : field('BindVars', variables.join(', '), width, indent)) +
    field('Selector', rule.Selector, width, indent) +
    (meta ? metaFields(rule, width, indent) : '')
  );
}

export function formatBindingRule(rule: BindingRule, meta: boolean): string {
  return field('ID', rule.ID, width) + content(rule, meta);
}

const create = command({
  name: 'acl binding-rule create',
  summary: 'Create a binding rule',
  description: [
    'Creates a binding rule, which grants an identity, role or policy to clients that log in with an auth method.',
  ],
  flags: {
    ...aclOutputFlags,
    ...contentFlags,
    method: { kind: 'string', value: 'NAME', help: 'Name of the auth method. Required.' },
  },
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    if (!values.method) throw new CliError("Missing required '-method' flag", { usage: true });
    if (!values['bind-name']) throw new CliError("Missing required '-bind-name' flag", { usage: true });
    const rule = await attempt(
      'Failed to create new binding rule',
      client().json<BindingRule>('PUT', '/v1/acl/binding-rule', {
        body: JSON.stringify({
          AuthMethod: values.method,
          Description: values.description ?? '',
          BindType: values['bind-type'] ?? 'service',
          BindName: values['bind-name'],
          BindVars: parseBindVars(values['bind-vars']),
          Selector: values.selector ?? '',
        }),
      }),
    );
    printAclResult(io, json, rule, fields, () => formatBindingRule(rule, values.meta ?? false));
    return 0;
  },
});

const read = command({
  name: 'acl binding-rule read',
  summary: 'Show a binding rule',
  description: ['Shows a binding rule.'],
  flags: { ...aclOutputFlags, ...idFlag },
  allowsStaleReads: true,
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    if (!values.id) throw new CliError('Must specify the -id parameter.');
    const agent = client();
    const id = await attempt('Error determining binding rule ID', idFromPrefix(agent, aclKinds.rule, values.id));
    const rule = await attempt(
      `Error reading binding rule "${id}"`,
      orMissing(agent.json<BindingRule>('GET', `/v1/acl/binding-rule/${id}`)),
    );
    if (rule === undefined) throw new CliError(`Binding rule not found with ID "${id}"`);
    printAclResult(io, json, rule, fields, () => formatBindingRule(rule, values.meta ?? false));
    return 0;
  },
});

const update = command({
  name: 'acl binding-rule update',
  summary: 'Update a binding rule',
  description: ['Updates the given fields and keeps the others.'],
  flags: {
    ...aclOutputFlags,
    ...idFlag,
    ...contentFlags,
    'no-merge': { kind: 'bool', help: 'Clear the fields that are not given instead of keeping them.' },
  },
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    if (!values.id) throw new CliError('Cannot update a binding rule without specifying the -id parameter');
    const agent = client();
    const ID = await attempt('Error determining binding rule ID', idFromPrefix(agent, aclKinds.rule, values.id));
    const found = await attempt(
      'Error when retrieving current binding rule',
      orMissing(agent.json<BindingRule>('GET', `/v1/acl/binding-rule/${ID}`)),
    );
    if (found === undefined) throw new CliError(`Binding rule not found with ID "${ID}"`);
    const before: Partial<BindingRule> = values['no-merge'] ? {} : found;
    if (values['no-merge'] && !values['bind-name']) throw new CliError("Missing required '-bind-name' flag");
    const BindType = values['bind-type'] || (before.BindType ?? 'service');
    const BindName = values['bind-name'] || (before.BindName ?? '');
    // The rule's existing variables are specific to its template, so they are kept only if the rule still binds that
    // template.
    const hasSameTarget = BindType === before.BindType && BindName === before.BindName;
    const BindVars = parseBindVars(values['bind-vars']) ?? (hasSameTarget ? before.BindVars : undefined);
    const rule = await attempt(
      `Error updating binding rule "${ID}"`,
      agent.json<BindingRule>('PUT', `/v1/acl/binding-rule/${ID}`, {
        body: JSON.stringify({
          ID,
          AuthMethod: found.AuthMethod,
          Description: values.description ?? before.Description ?? '',
          BindType,
          BindName,
          BindVars,
          Selector: values.selector ?? before.Selector ?? '',
        }),
      }),
    );
    printAclResult(io, json, rule, fields, () => formatBindingRule(rule, values.meta ?? false));
    return 0;
  },
});

const remove = command({
  name: 'acl binding-rule delete',
  summary: 'Delete a binding rule',
  description: ['Deletes a binding rule. Existing tokens keep the permissions that it granted.'],
  flags: { ...aclFlags, ...idFlag },
  async run({ values, out, client }) {
    if (!values.id) throw new CliError('Must specify the -id parameter');
    const agent = client();
    const id = await attempt('Error determining binding rule ID', idFromPrefix(agent, aclKinds.rule, values.id));
    await attempt(`Error deleting binding rule "${id}"`, agent.ok('DELETE', `/v1/acl/binding-rule/${id}`));
    out(`Binding rule "${id}" deleted successfully`);
    return 0;
  },
});

const list = command({
  name: 'acl binding-rule list',
  summary: 'List binding rules',
  description: ['Lists all binding rules, or those of one auth method.'],
  flags: {
    ...aclOutputFlags,
    method: { kind: 'string', value: 'NAME', help: 'List only the rules of this auth method.' },
  },
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    const rules = await attempt(
      'Failed to retrieve the binding rule list',
      client().json<readonly BindingRule[]>('GET', '/v1/acl/binding-rules', {
        query: { stale: values.stale, ...(values.method && { authmethod: values.method }) },
      }),
    );
    printAclResult(io, json, rules, fields, () =>
      rules.map((rule) => `${rule.ID}:\n${content(rule, values.meta ?? false, '   ')}`).join(''),
    );
    return 0;
  },
});

export const aclBindingRule = [create, read, update, remove, list];
