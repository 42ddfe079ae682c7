/** The `acl role` commands manage named sets of policies and identities. */
import { orMissing } from '../../../api-client/index.ts';
import { attempt, CliError, command, type FlagSpecs } from '../../command.ts';
import { wantsJson } from '../../shared-flags.ts';
import {
  aclFlags,
  aclKinds,
  type AclMeta,
  field,
  grantFlags,
  type Grants,
  grantsOf,
  idFromPrefix,
  idOf,
  links,
  metaFields,
  nodeIdentities,
  serviceIdentities,
  printAclResult,
  aclOutputFlags,
  templatedPolicies,
  templateUpdateFlags,
  warnOfDroppedTemplate,
} from '../../shared/security/acl.ts';

export interface Role extends Grants, AclMeta {
  readonly ID: string;
  readonly Name: string;
  readonly Description: string;
}

/** The width of the field labels. */
const width = 14;
const fields = [
  ...['ID', 'Name', 'Description', 'Policies', 'ServiceIdentities', 'NodeIdentities', 'TemplatedPolicies'],
  ...['Hash', 'CreateIndex', 'ModifyIndex', 'Namespace'],
];

const selectorFlags = {
  id: { kind: 'string', value: 'ID', help: 'ID of the role, or a unique prefix.' },
  name: { kind: 'string', value: 'NAME', help: 'Name of the role.' },
} as const satisfies FlagSpecs;
const descriptionFlag = {
  description: { kind: 'string', value: 'TEXT', help: 'Description of the role.' },
} as const satisfies FlagSpecs;

function content(role: Role, meta: boolean, indent: string): string {
  return (
    field('Description', role.Description, width, indent) +
    (meta ? metaFields(role, width, indent) : '') +
    links('Policies', role.Policies, indent) +
    serviceIdentities(role.ServiceIdentities, indent) +
    nodeIdentities(role.NodeIdentities, indent) +
    templatedPolicies(role.TemplatedPolicies, indent)
  );
}

export function formatRole(role: Role, meta: boolean): string {
  return field('ID', role.ID, width) + field('Name', role.Name, width) + content(role, meta, '');
}

function formatListed(role: Role, meta: boolean): string {
  return `${role.Name}:\n${field('ID', role.ID, width, '   ')}${content(role, meta, '   ')}`;
}

const create = command({
  name: 'acl role create',
  summary: 'Create a role',
  description: ['Creates a role, which is a named set of policies and identities.'],
  flags: {
    ...aclOutputFlags,
    ...grantFlags,
    ...descriptionFlag,
    name: { kind: 'string', value: 'NAME', help: 'Name of the role. Required.' },
  },
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    if (!values.name) throw new CliError("Missing require '-name' flag", { usage: true });
    const grantFlagNames = [
      'policy-name',
      'policy-id',
      'service-identity',
      'node-identity',
      'templated-policy',
    ] as const;
    if (grantFlagNames.every((flag) => values[flag] === undefined)) {
      throw new CliError(
        'Cannot create a role without specifying -policy-name, -policy-id, -service-identity, or -node-identity at least once',
      );
    }
    const agent = client();
    const role = await attempt(
      'Failed to create new role',
      agent.json<Role>('PUT', '/v1/acl/role', {
        body: JSON.stringify({
          Name: values.name,
          Description: values.description ?? '',
          ...(await grantsOf(agent, values)),
        }),
      }),
    );
    printAclResult(io, json, role, fields, () => formatRole(role, values.meta ?? false));
    warnOfDroppedTemplate(io, values, role);
    return 0;
  },
});

const read = command({
  name: 'acl role read',
  summary: 'Show a role',
  description: ['Shows a role.'],
  flags: { ...aclOutputFlags, ...selectorFlags },
  allowsStaleReads: true,
  async run({ io, values: { id = '', name = '', format, meta = false }, client }) {
    const json = wantsJson(format);
    if (id === '' && name === '') throw new CliError('Must specify either the -id or -name parameters');
    const agent = client();
    const [path, description] =
      id === ''
        ? [`/v1/acl/role/name/${name}`, `name "${name}"`]
        : await attempt('Error determining role ID', idFromPrefix(agent, aclKinds.role, id)).then(
            (found) => [`/v1/acl/role/${found}`, `ID "${found}"`] as const,
          );
    const role = await attempt(`Error reading role "${id || name}"`, orMissing(agent.json<Role>('GET', path)));
    if (role === undefined) throw new CliError(`Role not found with ${description}`);
    printAclResult(io, json, role, fields, () => formatRole(role, meta));
    return 0;
  },
});

const update = command({
  name: 'acl role update',
  summary: 'Update a role',
  description: ['Adds the given policies and identities to a role.'],
  flags: {
    ...aclOutputFlags,
    ...selectorFlags,
    ...grantFlags,
    ...templateUpdateFlags,
    ...descriptionFlag,
    name: { kind: 'string', value: 'NAME', help: 'New name of the role. Default: unchanged.' },
    'no-merge': { kind: 'bool', help: 'Clear the fields that are not given instead of keeping them.' },
  },
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    if (!values.id) throw new CliError('Cannot update a role without specifying the -id parameter');
    const agent = client();
    const noMerge = values['no-merge'] ?? false;
    const ID = await attempt('Error determining role ID', idFromPrefix(agent, aclKinds.role, values.id));
    const before = await attempt(
      'Error when retrieving current role',
      orMissing(agent.json<Role>('GET', `/v1/acl/role/${ID}`)),
    );
    if (before === undefined) throw new CliError(`Role not found with ID "${ID}"`);
    const grants = await grantsOf(agent, values, before, {
      policies: !noMerge,
      services: !noMerge,
      nodes: !noMerge,
      templates: !noMerge,
    });
    const role = await attempt(
      `Error updating role "${ID}"`,
      agent.json<Role>('PUT', `/v1/acl/role/${ID}`, {
        body: JSON.stringify({
          ID,
          Name: values.name || (noMerge ? '' : before.Name),
          Description: values.description ?? (noMerge ? '' : before.Description),
          ...grants,
        }),
      }),
    );
    printAclResult(io, json, role, fields, () => formatRole(role, values.meta ?? false));
    warnOfDroppedTemplate(io, values, role);
    return 0;
  },
});

const remove = command({
  name: 'acl role delete',
  summary: 'Delete a role',
  description: ['Deletes a role and removes it from all tokens.'],
  flags: { ...aclFlags, ...selectorFlags },
  async run({ values: { id = '', name = '' }, out, client }) {
    if (id === '' && name === '') throw new CliError('Must specify the -id or -name parameters');
    const agent = client();
    const found = await idOf(agent, aclKinds.role, id, name);
    await attempt(`Error deleting role "${found}"`, agent.ok('DELETE', `/v1/acl/role/${found}`));
    out(`Role "${found}" deleted successfully`);
    return 0;
  },
});

const list = command({
  name: 'acl role list',
  summary: 'List roles',
  description: ['Lists all roles.'],
  flags: aclOutputFlags,
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    const roles = await attempt(
      'Failed to retrieve the role list',
      client().json<readonly Role[]>('GET', '/v1/acl/roles', { query: { stale: values.stale } }),
    );
    printAclResult(io, json, roles, fields, () =>
      roles.map((role) => formatListed(role, values.meta ?? false)).join(''),
    );
    return 0;
  },
});

export const aclRole = [create, read, update, remove, list];
