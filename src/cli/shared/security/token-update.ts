/** Decides which grants of a token `acl token update` keeps, and which it replaces. */
import { CliError, type FlagSpecs, type ValuesOf } from '../../command.ts';
import { parseNodeIdentities, parseServiceIdentities } from './acl.ts';

export const appendFlags = {
  'append-policy-id': { kind: 'list', value: 'ID', help: 'ID or ID prefix of a policy to add. Can be repeated.' },
  'append-policy-name': { kind: 'list', value: 'NAME', help: 'Name of a policy to add. Can be repeated.' },
  'append-role-id': { kind: 'list', value: 'ID', help: 'ID or ID prefix of a role to add. Can be repeated.' },
  'append-role-name': { kind: 'list', value: 'NAME', help: 'Name of a role to add. Can be repeated.' },
  'append-service-identity': {
    kind: 'list',
    value: 'SERVICE[:DC,…]',
    help: 'Service identity to add. Can be repeated.',
    validate: (text) => parseServiceIdentities([text]),
  },
  'append-node-identity': {
    kind: 'list',
    value: 'NODE:DC',
    help: 'Node identity to add. Can be repeated.',
    validate: (text) => parseNodeIdentities([text]),
  },
} as const satisfies FlagSpecs;

export const mergeFlags = {
  'merge-policies': { kind: 'bool', help: "Keep the token's existing policies." },
  'merge-roles': { kind: 'bool', help: "Keep the token's existing roles." },
  'merge-service-identities': { kind: 'bool', help: "Keep the token's existing service identities." },
  'merge-node-identities': { kind: 'bool', help: "Keep the token's existing node identities." },
} as const satisfies FlagSpecs;

type GrantFlag = 'policy-id' | 'policy-name' | 'role-id' | 'role-name' | 'service-identity' | 'node-identity';
type GrantValues = { [F in GrantFlag]?: readonly string[] };
type UpdateValues = Readonly<GrantValues> &
  ValuesOf<typeof appendFlags & typeof mergeFlags> & { readonly 'accessor-id'?: string };

interface TokenUpdate {
  /** The values of the plain flags and the `-append-` flags, under the names of the plain ones. */
  readonly given: Readonly<GrantValues>;
  /** Whether the existing grants of each kind remain. */
  readonly keeps: Readonly<Record<'policies' | 'roles' | 'services' | 'nodes', boolean>>;
}

/** @throws CliError if one kind is both replaced and appended to. */
export function planTokenUpdate(values: UpdateValues): TokenUpdate {
  // Scripts that use these flags were written for a Consul version that keeps what a command does not name.
  const keepsUnnamed = Object.keys(values).some((flag) => flag === 'accessor-id' || flag.startsWith('append-'));
  const given: GrantValues = {};
  const keeps = (mergeFlag: keyof typeof mergeFlags, ...flags: readonly GrantFlag[]): boolean => {
    const replacing = flags.find((flag) => values[flag] !== undefined);
    const appending = flags.find((flag) => values[`append-${flag}`] !== undefined);
    if (replacing !== undefined && appending !== undefined) {
      throw new CliError(
        `Cannot combine -${replacing}, which replaces the existing entries, with -append-${appending}`,
      );
    }
    for (const flag of flags) given[flag] = values[flag] ?? values[`append-${flag}`] ?? [];
    return values[mergeFlag] === true || (keepsUnnamed && replacing === undefined);
  };
  return {
    given,
    keeps: {
      policies: keeps('merge-policies', 'policy-id', 'policy-name'),
      roles: keeps('merge-roles', 'role-id', 'role-name'),
      services: keeps('merge-service-identities', 'service-identity'),
      nodes: keeps('merge-node-identities', 'node-identity'),
    },
  };
}
