/** The `acl auth-method` commands manage the identity providers that are trusted for logins. */
import { orMissing } from '../../../api-client/index.ts';
import { decodePem, formatGoDurationMs } from '../../../base/codec/index.ts';
import { messageOf } from '../../../base/lib/index.ts';
import { attempt, CliError, type CliIo, command, type FlagSpecs } from '../../command.ts';
import { wantsJson } from '../../shared-flags.ts';
import { loadText, parseJsonText } from '../../input.ts';
import { indentedJson } from '../../json-output.ts';
import {
  aclFlags,
  type AclMeta,
  field,
  metaFields,
  printAclResult,
  aclOutputFlags,
} from '../../shared/security/acl.ts';

interface AuthMethod extends AclMeta {
  readonly Name: string;
  readonly Type: string;
  readonly DisplayName?: string;
  readonly Description: string;
  readonly MaxTokenTTL?: string;
  readonly TokenLocality?: string;
  readonly Config?: Readonly<Record<string, unknown>> | null;
}

/** The width of the field labels, for a single auth method and for a list. */
const width = 15;
const listWidth = 14;
const fields = [
  ...['MaxTokenTTL', 'Name', 'Type', 'DisplayName', 'Description', 'TokenLocality', 'Config'],
  ...['CreateIndex', 'ModifyIndex', 'Namespace'],
];

const nameFlag = {
  name: { kind: 'string', value: 'NAME', help: 'Name of the auth method. Required.' },
} as const satisfies FlagSpecs;
const contentFlags = {
  description: { kind: 'string', value: 'TEXT', help: 'Description of the auth method.' },
  'display-name': { kind: 'string', value: 'NAME', help: 'Display name for user interfaces.' },
  'max-token-ttl': {
    kind: 'duration',
    value: 'DURATION',
    help: 'Lifetime of the tokens that this method creates. Default: unlimited.',
  },
  'token-locality': {
    kind: 'string',
    value: 'local|global',
    help: 'Whether the created tokens are local to the datacenter or global. Default: local.',
  },
  config: {
    kind: 'string',
    value: 'JSON',
    help: 'Configuration of the auth method as JSON. Use "-" for standard input or "@FILE" for a file.',
  },
  'kubernetes-host': {
    kind: 'string',
    value: 'URL',
    help: 'URL of the Kubernetes API server. Required for type kubernetes.',
  },
  'kubernetes-ca-cert': {
    kind: 'string',
    value: 'PEM',
    help: 'CA certificate of the Kubernetes API server (PEM), or "@FILE". Required for type kubernetes.',
  },
  'kubernetes-service-account-jwt': {
    kind: 'string',
    value: 'JWT',
    help: 'JWT of a service account that can access the TokenReview API. Required for type kubernetes.',
  },
} as const satisfies FlagSpecs;

const kubernetesFlags = [
  ['kubernetes-host', 'Host'],
  ['kubernetes-ca-cert', 'CACert'],
  ['kubernetes-service-account-jwt', 'ServiceAccountJWT'],
] as const;

export function formatAuthMethod(method: AuthMethod, meta: boolean): string {
  return (
    field('Name', method.Name, width) +
    field('Type', method.Type, width) +
    (method.DisplayName ? field('DisplayName', method.DisplayName, width) : '') +
    field('Description', method.Description, width) +
    (method.MaxTokenTTL ? field('MaxTokenTTL', method.MaxTokenTTL, width) : '') +
    (method.TokenLocality ? field('TokenLocality', method.TokenLocality, width) : '') +
    (meta ? metaFields(method, width) : '') +
    `Config:\n${indentedJson(method.Config ?? null, '  ')}`
  );
}

function formatListed(method: AuthMethod, meta: boolean): string {
  const indent = '   ';
  return (
    `${method.Name}:\n` +
    field('Type', method.Type, listWidth, indent) +
    (method.DisplayName ? field('DisplayName', method.DisplayName, listWidth, indent) : '') +
    field('Description', method.Description, listWidth, indent) +
    (meta ? metaFields(method, listWidth, indent) : '')
  );
}

type ContentValues = { readonly [F in keyof typeof contentFlags]?: string | number };

/**
 * Parses the value of `-config`, or returns undefined if the flag is not set.
 * @throws CliError
 */
async function configOf(io: CliIo, text: string | undefined): Promise<unknown> {
  if (!text) return undefined;
  const json = await loadText('Error loading configuration file', text, io);
  try {
    return parseJsonText(json);
  } catch (error) {
    throw new CliError(`Error parsing JSON configuration file: ${messageOf(error)}`, { cause: error });
  }
}

async function kubernetesConfig(io: CliIo, values: ContentValues): Promise<Readonly<Record<string, string>>> {
  const certificate = String(values['kubernetes-ca-cert'] ?? '');
  return {
    Host: String(values['kubernetes-host'] ?? ''),
    CACert: certificate === '' ? '' : await loadText("Invalid '-kubernetes-ca-cert' value", certificate, io, decodePem),
    ServiceAccountJWT: String(values['kubernetes-service-account-jwt'] ?? ''),
  };
}

function ttl(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : formatGoDurationMs(ms);
}

const create = command({
  name: 'acl auth-method create',
  summary: 'Create an auth method',
  description: [
    'Creates an auth method, which lets clients log in with credentials from an external identity provider.',
  ],
  flags: {
    ...aclOutputFlags,
    ...nameFlag,
    ...contentFlags,
    type: { kind: 'string', value: 'TYPE', help: 'Type of the auth method: jwt or kubernetes. Required.' },
  },
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    if (!values.type) throw new CliError("Missing required '-type' flag", { usage: true });
    if (!values.name) throw new CliError("Missing required '-name' flag", { usage: true });
    if (values.type === 'kubernetes') {
      for (const [flag] of kubernetesFlags) if (!values[flag]) throw new CliError(`Missing required '-${flag}' flag`);
    }
    const Config =
      values.type === 'kubernetes' ? await kubernetesConfig(io, values) : await configOf(io, values.config);
    const method = await attempt(
      'Failed to create new auth method',
      client().json<AuthMethod>('PUT', '/v1/acl/auth-method', {
        body: JSON.stringify({
          Name: values.name,
          Type: values.type,
          Description: values.description ?? '',
          DisplayName: values['display-name'],
          MaxTokenTTL: ttl(values['max-token-ttl']),
          TokenLocality: values['token-locality'],
          Config: Config ?? {},
        }),
      }),
    );
    printAclResult(io, json, method, fields, () => formatAuthMethod(method, values.meta ?? false));
    return 0;
  },
});

const read = command({
  name: 'acl auth-method read',
  summary: 'Show an auth method',
  description: ['Shows an auth method and its configuration.'],
  flags: { ...aclOutputFlags, ...nameFlag },
  allowsStaleReads: true,
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    if (!values.name) throw new CliError('Must specify the -name parameter');
    const method = await attempt(
      `Error reading auth method "${values.name}"`,
      orMissing(client().json<AuthMethod>('GET', `/v1/acl/auth-method/${values.name}`)),
    );
    if (method === undefined) throw new CliError(`Auth method not found with name "${values.name}"`);
    printAclResult(io, json, method, fields, () => formatAuthMethod(method, values.meta ?? false));
    return 0;
  },
});

const update = command({
  name: 'acl auth-method update',
  summary: 'Update an auth method',
  description: ['Updates the given fields and keeps the others.'],
  flags: {
    ...aclOutputFlags,
    ...nameFlag,
    ...contentFlags,
    'no-merge': { kind: 'bool', help: 'Clear the fields that are not given instead of keeping them.' },
  },
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    const { name } = values;
    if (!name) throw new CliError('Cannot update an auth method without specifying the -name parameter');
    const agent = client();
    const found = await attempt(
      'Error when retrieving current auth method',
      orMissing(agent.json<AuthMethod>('GET', `/v1/acl/auth-method/${name}`)),
    );
    if (found === undefined) throw new CliError(`Auth method not found with name "${name}"`);
    const before: Partial<AuthMethod> = values['no-merge'] ? {} : found;
    const kubernetes = found.Type === 'kubernetes' ? await kubernetesConfig(io, values) : {};
    const given = Object.fromEntries(Object.entries(kubernetes).filter(([, value]) => value !== ''));
    const method = await attempt(
      `Error updating auth method "${name}"`,
      agent.json<AuthMethod>('PUT', `/v1/acl/auth-method/${name}`, {
        body: JSON.stringify({
          Name: name,
          Type: found.Type,
          Description: values.description ?? before.Description ?? '',
          DisplayName: values['display-name'] ?? before.DisplayName,
          MaxTokenTTL: ttl(values['max-token-ttl']) ?? before.MaxTokenTTL,
          TokenLocality: values['token-locality'] ?? before.TokenLocality,
          Config: { ...((await configOf(io, values.config)) ?? before.Config), ...given },
        }),
      }),
    );
    printAclResult(io, json, method, fields, () => formatAuthMethod(method, values.meta ?? false));
    return 0;
  },
});

const remove = command({
  name: 'acl auth-method delete',
  summary: 'Delete an auth method',
  description: ['Deletes an auth method, its binding rules and the tokens that it created.'],
  flags: { ...aclFlags, ...nameFlag },
  async run({ values: { name = '' }, out, client }) {
    if (name === '') throw new CliError('Must specify the -name parameter');
    await attempt(`Error deleting auth method "${name}"`, client().ok('DELETE', `/v1/acl/auth-method/${name}`));
    out(`Auth method "${name}" deleted successfully`);
    return 0;
  },
});

const list = command({
  name: 'acl auth-method list',
  summary: 'List auth methods',
  description: ['Lists all auth methods, without their configuration.'],
  flags: aclOutputFlags,
  async run({ io, values, client }) {
    const json = wantsJson(values.format);
    const methods = await attempt(
      'Failed to retrieve the auth method list',
      client().json<readonly AuthMethod[]>('GET', '/v1/acl/auth-methods', { query: { stale: values.stale } }),
    );
    printAclResult(io, json, methods, fields, () =>
      methods.map((method) => formatListed(method, values.meta ?? false)).join(''),
    );
    return 0;
  },
});

export const aclAuthMethod = [create, read, update, remove, list];
