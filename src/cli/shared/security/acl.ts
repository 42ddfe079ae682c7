/**
 * Shared code of the `acl` commands: API types, lookup by ID, ID prefix or name, and text and JSON output in the
 * formats recorded from Consul.
 */
import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import { attempt, CliError, type CliIo, type FlagSpecs } from '../../command.ts';
import { formatFlag, namespaceFlag, serverFlags } from '../../shared-flags.ts';
import { writeJson } from '../../json-output.ts';

export interface AclLink {
  readonly ID?: string;
  readonly Name?: string;
}
export interface ServiceIdentity {
  readonly ServiceName: string;
  readonly Datacenters?: readonly string[] | null;
}
export interface NodeIdentity {
  readonly NodeName: string;
  readonly Datacenter: string;
}

interface TemplatedPolicy {
  readonly TemplateName?: string;
  readonly TemplateVariables?: Readonly<Record<string, string>> | null;
  readonly Datacenters?: readonly string[] | null;
}

/** The policies and identities that a token or a role grants. */
export interface Grants {
  readonly Policies?: readonly AclLink[] | null;
  readonly ServiceIdentities?: readonly ServiceIdentity[] | null;
  readonly NodeIdentities?: readonly NodeIdentity[] | null;
  readonly TemplatedPolicies?: readonly TemplatedPolicy[] | null | undefined;
}

/** The Raft indexes of an ACL object, and the base64 hash that some objects have. */
export interface AclMeta {
  readonly Hash?: string;
  readonly CreateIndex: number | bigint;
  readonly ModifyIndex: number | bigint;
}

export const aclFlags = { ...serverFlags, ...namespaceFlag } as const satisfies FlagSpecs;

/** The flags of commands that print an ACL object. */
export const aclOutputFlags = {
  ...aclFlags,
  ...formatFlag,
  meta: { kind: 'bool', help: 'Also show the hash and the Raft indexes.' },
} as const satisfies FlagSpecs;

export const variableFlag = {
  var: {
    kind: 'list',
    value: 'name:VALUE',
    help: 'Variable for the templated policy.',
    validate: (text) => templateVariables([text]),
  },
} as const satisfies FlagSpecs;

/** The flags that grant permissions to a token or role. */
export const grantFlags = {
  'policy-id': {
    kind: 'list',
    value: 'ID',
    help: 'ID or ID prefix of a policy to attach. Can be repeated.',
  },
  'policy-name': { kind: 'list', value: 'NAME', help: 'Name of a policy to attach. Can be repeated.' },
  'service-identity': {
    kind: 'list',
    value: 'SERVICE[:DC,…]',
    help: 'Service identity to attach, optionally limited to the given datacenters. Can be repeated.',
    validate: (text) => parseServiceIdentities([text]),
  },
  'node-identity': {
    kind: 'list',
    value: 'NODE:DC',
    help: 'Node identity to attach. Can be repeated.',
    validate: (text) => parseNodeIdentities([text]),
  },
  'templated-policy': {
    kind: 'string',
    value: 'TEMPLATE',
    help: 'Templated policy to attach, such as builtin/service. Set its variable with -var.',
  },
  ...variableFlag,
} as const satisfies FlagSpecs;

/** The flags of `update` that change the templated policies. */
export const templateUpdateFlags = {
  'append-templated-policy': { kind: 'string', value: 'TEMPLATE', help: 'Same as -templated-policy.' },
  'replace-templated-policy': {
    kind: 'string',
    value: 'TEMPLATE',
    help: 'Templated policy that replaces all existing ones. An empty value removes them.',
  },
} as const satisfies FlagSpecs;

/**
 * Prints an ACL object or a list of them. With `-format=json`, the fields appear in the order of `fields`. Otherwise
 * the text from `pretty` is printed with a newline, unless it is empty.
 */
export function printAclResult<T extends object>(
  io: CliIo,
  json: boolean,
  found: T | readonly T[],
  fields: readonly string[],
  pretty: () => string,
): void {
  if (!json) {
    const text = pretty();
    if (text !== '') io.stdout.write(`${text}\n`);
    return;
  }
  const ordered = (one: T): Readonly<Record<string, unknown>> =>
    Object.fromEntries(fields.map((field) => [field, (one as Readonly<Record<string, unknown>>)[field]]));
  writeJson(io, Array.isArray(found) ? (found as readonly T[]).map(ordered) : ordered(found as T));
}

/** Formats one `Name:   value` line, with the label padded to `width`. */
export function field(
  name: string,
  value: string | number | bigint | boolean | undefined,
  width: number,
  indent = '',
): string {
  return `${indent}${`${name}:`.padEnd(width)}${value ?? ''}\n`;
}

/** Formats the fields of {@link AclMeta}. */
export function metaFields({ Hash, CreateIndex, ModifyIndex }: AclMeta, width: number, indent = ''): string {
  return (
    (Hash === undefined ? '' : field('Hash', Buffer.from(Hash, 'base64').toString('hex'), width, indent)) +
    field('Create Index', CreateIndex, width, indent) +
    field('Modify Index', ModifyIndex, width, indent)
  );
}

/** Formats a list with a title, or returns "" for an empty list. */
function section(title: string, lines: readonly string[], indent = ''): string {
  return lines.length === 0 ? '' : `${indent}${title}:\n${lines.map((line) => `${indent}   ${line}\n`).join('')}`;
}

export function links(title: string, found: readonly AclLink[] | null | undefined, indent = ''): string {
  return section(
    title,
    (found ?? []).map(({ ID, Name }) => `${ID} - ${Name}`),
    indent,
  );
}

export function serviceIdentities(found: Grants['ServiceIdentities'], indent = ''): string {
  const lines = (found ?? []).map(({ ServiceName, Datacenters }) => {
    const datacenterList = Datacenters && Datacenters.length > 0 ? Datacenters.join(', ') : 'all';
    return `${ServiceName} (Datacenters: ${datacenterList})`;
  });
  return section('Service Identities', lines, indent);
}

export function nodeIdentities(found: Grants['NodeIdentities'], indent = ''): string {
  const lines = (found ?? []).map(({ NodeName, Datacenter }) => `${NodeName} (Datacenter: ${Datacenter})`);
  return section('Node Identities', lines, indent);
}

export function templatedPolicies(found: Grants['TemplatedPolicies'], indent = ''): string {
  const lines = (found ?? []).map(({ TemplateName, TemplateVariables, Datacenters }) => {
    const datacenterList = Datacenters && Datacenters.length > 0 ? Datacenters.join(', ') : 'all';
    const variables = Object.entries(TemplateVariables ?? {}).map(([name, value]) => `${name}: ${value}, `);
    return `${TemplateName} (${variables.join('')}Datacenters: ${datacenterList})`;
  });
  return section('Templated Policies', lines, indent);
}

/** Converts an RFC 3339 time to Go's format: `2026-11-20 09:55:02.05 +0000 UTC`. */
export function goTime(text: string): string {
  return text.replace('T', ' ').replace(/Z$/, ' +0000 UTC');
}

/** The length of a full ID (a UUID). */
const idLength = 36;

/** A kind of ACL object that has an ID. */
interface AclKind {
  /** The name used in messages, such as `token`. */
  readonly name: string;
  readonly path: string;
  readonly id: 'ID' | 'AccessorID';
  /** The name and ID of the built-in object of this kind. Users can give the name in place of the ID. */
  readonly alias?: readonly [name: string, id: string];
}

export const aclKinds = {
  token: {
    name: 'token',
    path: '/v1/acl/tokens',
    id: 'AccessorID',
    alias: ['anonymous', '00000000-0000-0000-0000-000000000002'],
  },
  policy: {
    name: 'policy',
    path: '/v1/acl/policies',
    id: 'ID',
    alias: ['global-management', '00000000-0000-0000-0000-000000000001'],
  },
  role: { name: 'role', path: '/v1/acl/roles', id: 'ID' },
  rule: { name: 'rule', path: '/v1/acl/binding-rules', id: 'ID' },
} as const satisfies Readonly<Record<string, AclKind>>;

/**
 * Resolves a full ID or an ID prefix.
 * @throws Error unless exactly one object matches.
 */
export async function idFromPrefix(agent: AgentClient, kind: AclKind, text: string): Promise<string> {
  if (text === '') throw new Error(`The ${kind.name} ID must not be empty`);
  if (text === kind.alias?.[0]) return kind.alias[1];
  if (text.length === idLength) return text;
  const all = await agent.json<readonly Readonly<Record<string, string>>[] | null>('GET', kind.path);
  const ids = (all ?? []).map((one) => one[kind.id]!).filter((id) => id.startsWith(text));
  if (ids.length > 1) throw new Error(`Partial ${kind.name} ID is not unique`);
  if (ids[0] === undefined) throw new Error(`No such ${kind.name} ID with prefix: ${text}`);
  return ids[0];
}

/**
 * Returns the ID of the object with this name.
 * @throws Error if there is none.
 */
async function idFromName(agent: AgentClient, kind: AclKind, name: string): Promise<string> {
  const all = await agent.json<readonly { readonly ID: string; readonly Name: string }[] | null>('GET', kind.path);
  const found = all?.find((one) => one.Name === name);
  if (found === undefined) throw new Error(`No such ${kind.name} with name ${name}`);
  return found.ID;
}

/**
 * Resolves `-id` or `-name` to an ID.
 * @throws CliError
 */
export function idOf(agent: AgentClient, kind: AclKind, id: string, name: string): Promise<string> {
  const found = id === '' ? idFromName(agent, kind, name) : idFromPrefix(agent, kind, id);
  return attempt(`Error determining ${kind.name} ID`, found);
}

/**
 * Builds the references to the policies or roles with the given names and IDs. An ID prefix is resolved to the full ID.
 */
export async function linksOf(
  agent: AgentClient,
  kind: AclKind,
  names: readonly string[] = [],
  ids: readonly string[] = [],
): Promise<readonly AclLink[]> {
  const found: AclLink[] = names.map((Name) => ({ Name }));
  for (const id of ids) {
    found.push({ ID: await attempt(`Error resolving ${kind.name} ID ${id}`, idFromPrefix(agent, kind, id)) });
  }
  return found;
}

/**
 * Parses `-service-identity` values of the form `SERVICE[:DC,…]`. @throws CliError if a value has more than one colon.
 */
export function parseServiceIdentities(texts: readonly string[] = []): readonly ServiceIdentity[] {
  return texts.map((text) => {
    const [ServiceName = '', datacenters, more] = text.split(':');
    if (more !== undefined) throw new CliError(`Malformed -service-identity argument: ${JSON.stringify(text)}`);
    return { ServiceName, ...(datacenters !== undefined && { Datacenters: datacenters.split(',') }) };
  });
}

/** @throws CliError unless each value has the form `NODE:DC`. */
export function parseNodeIdentities(texts: readonly string[] = []): readonly NodeIdentity[] {
  return texts.map((text) => {
    const [NodeName = '', Datacenter, more] = text.split(':');
    if (Datacenter === undefined || more !== undefined) {
      throw new CliError(`Malformed -node-identity argument: ${JSON.stringify(text)}`);
    }
    return { NodeName, Datacenter };
  });
}

/**
 * Parses the variables of a templated policy.
 * @throws CliError unless each value has the form `NAME:VALUE`.
 */
export function templateVariables(texts: readonly string[] = []): Readonly<Record<string, string>> | undefined {
  if (texts.length === 0) return undefined;
  return Object.fromEntries(
    texts.map((text) => {
      const colon = text.indexOf(':');
      if (colon < 1) throw new CliError(`Malformed -var argument: ${JSON.stringify(text)}; expected -var=name:VALUE`);
      return [text.slice(0, colon).toLowerCase(), text.slice(colon + 1)];
    }),
  );
}

/**
 * Returns `before` plus the items of `added` that it does not contain yet. Two items count as the same if they have an
 * equal, defined value for at least one of `keys`.
 */
export function mergeBy<T extends object>(
  before: readonly T[] | null | undefined,
  added: readonly T[],
  keys: readonly (keyof T)[],
): readonly T[] {
  const merged = [...(before ?? [])];
  for (const one of added) {
    const isPresent = merged.some((other) => keys.some((key) => one[key] !== undefined && one[key] === other[key]));
    if (!isPresent) merged.push(one);
  }
  return merged;
}

interface TemplateValues {
  readonly 'templated-policy'?: string;
  readonly 'append-templated-policy'?: string;
  readonly 'replace-templated-policy'?: string;
  readonly var?: readonly string[];
}

/**
 * Builds the policies and identities of a token or role from the flags of `create` and `update`. `merge` selects the
 * kinds for which the existing entries in `before` are kept.
 */
export async function grantsOf(
  agent: AgentClient,
  values: {
    readonly 'policy-id'?: readonly string[];
    readonly 'policy-name'?: readonly string[];
    readonly 'service-identity'?: readonly string[];
    readonly 'node-identity'?: readonly string[];
  } & TemplateValues,
  before: Grants = {},
  merge: {
    readonly policies?: boolean;
    readonly services?: boolean;
    readonly nodes?: boolean;
    readonly templates?: boolean;
  } = {},
): Promise<Grants> {
  const services = parseServiceIdentities(values['service-identity']);
  const nodes = parseNodeIdentities(values['node-identity']);
  const policies = await linksOf(agent, aclKinds.policy, values['policy-name'], values['policy-id']);
  const { Policies, ServiceIdentities, NodeIdentities, TemplatedPolicies } = before;
  const templated = updatedTemplates(merge.templates ? (TemplatedPolicies ?? []) : [], values);
  return {
    Policies: merge.policies ? mergeBy(Policies, policies, ['ID', 'Name']) : policies,
    ServiceIdentities: merge.services ? mergeServiceIdentities(ServiceIdentities, services) : services,
    NodeIdentities: merge.nodes ? mergeNodeIdentities(NodeIdentities, nodes) : nodes,
    // An empty list is omitted from the JSON, because Consul 1.8 agents reject the field.
    TemplatedPolicies: templated.length === 0 ? undefined : templated,
  };
}

/** A Consul 1.8 server or agent reports success, but drops the field. @param stored The token or role in its response. */
export function warnOfDroppedTemplate(io: CliIo, values: TemplateValues, stored: Grants): void {
  const name = values['templated-policy'] || values['append-templated-policy'] || values['replace-templated-policy'];
  if (!name || stored.TemplatedPolicies?.some(({ TemplateName }) => TemplateName === name) === true) return;
  io.stderr.write(
    `Warning: the templated policy was not stored and grants nothing, because the agent or the servers run Consul 1.8. Attach an ordinary policy with its rules instead.\n`,
  );
}

/**
 * Returns the templated policies after the flags have been applied. @throws CliError if the flags contradict each
 * other.
 */
function updatedTemplates(before: readonly TemplatedPolicy[], values: TemplateValues): readonly TemplatedPolicy[] {
  const replacement = values['replace-templated-policy'];
  const names = [values['templated-policy'], values['append-templated-policy'], replacement];
  const [TemplateName, second] = names.filter((name) => name !== undefined);
  if (second !== undefined) {
    throw new CliError('Use only one of -templated-policy, -append-templated-policy and -replace-templated-policy');
  }
  const TemplateVariables = templateVariables(values.var);
  if (!TemplateName && TemplateVariables !== undefined) throw new CliError('-var requires -templated-policy');
  if (TemplateName === undefined) return before;
  if (replacement === '') return [];
  return [
    ...(replacement === undefined ? before : []),
    { TemplateName, ...(TemplateVariables && { TemplateVariables }) },
  ];
}

/**
 * As in Consul, an added identity replaces the existing identity of the same service. Otherwise the servers would
 * combine the datacenters of both, and an update could never remove a datacenter.
 */
function mergeServiceIdentities(
  before: Grants['ServiceIdentities'],
  added: readonly ServiceIdentity[],
): readonly ServiceIdentity[] {
  const replaced = new Set(added.map(({ ServiceName }) => ServiceName));
  return [...(before ?? []).filter(({ ServiceName }) => !replaced.has(ServiceName)), ...added];
}

function mergeNodeIdentities(
  before: Grants['NodeIdentities'],
  added: readonly NodeIdentity[],
): readonly NodeIdentity[] {
  const known = new Set((before ?? []).map((one) => JSON.stringify(one)));
  return [...(before ?? []), ...added.filter((one) => !known.has(JSON.stringify(one)))];
}

/**
 * Returns the translated rules of a legacy token, which is identified by its secret, accessor ID or accessor ID prefix.
 * @throws Error if the token is not a legacy token.
 */
export async function legacyRules(agent: AgentClient, text: string, isSecret: boolean): Promise<string> {
  // A token from a file or from standard input usually ends with a line break.
  const token = text.trim();
  const { Rules } = isSecret
    ? await agent.json<{ Rules?: string }>('GET', '/v1/acl/token/self', { headers: { 'X-Consul-Token': token } })
    : await agent.json<{ Rules?: string }>('GET', `/v1/acl/token/${await idFromPrefix(agent, aclKinds.token, token)}`);
  if (!Rules) throw new Error('Token is not a legacy token with rules');
  return translateRules(agent, Rules);
}

/**
 * Translates legacy rules into policy syntax.
 * @throws Error with the position of the syntax error.
 */
export async function translateRules(agent: AgentClient, rules: string): Promise<string> {
  try {
    return (await agent.ok('POST', '/v1/acl/rules/translate', { body: rules })).body.toString('utf8');
  } catch (error) {
    if (!(error instanceof UnexpectedResponseError && error.status === 400)) throw error;
    throw new Error(error.text.replace(/^Bad request: /, ''), { cause: error });
  }
}
