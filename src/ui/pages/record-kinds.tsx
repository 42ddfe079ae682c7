/** Defines each kind of datacenter-wide record, with its API endpoints and its list columns. */
import type { ComponentChildren } from 'preact';
import type { Permission } from '../data/permissions.ts';

/** A record as the API returns it. */
export type Entry = Readonly<Record<string, unknown>>;

export interface RecordKind {
  readonly title: string;
  readonly about: string;
  /** The singular name, for buttons and sentences. */
  readonly singular: string;
  readonly list: string;
  readonly columns: readonly (readonly [string, (entry: Entry) => ComponentChildren])[];
  /** Returns the record's unique key, which is used in the URL of its page. */
  readonly keyOf: (entry: Entry) => string;
  /** Returns the endpoint for the full record. It is omitted if the list contains full records. */
  readonly read?: (key: string) => string;
  readonly create?: { readonly method: 'PUT' | 'POST'; readonly path: string; readonly template: Entry };
  readonly update?: (key: string) => { readonly method: 'PUT'; readonly path: string };
  readonly remove?: (key: string) => { readonly method: 'PUT' | 'DELETE'; readonly path: string };
  readonly resource: Permission['resource'];
}

/** Returns a function that reads a field as text. Non-string values are formatted as JSON. */
const text =
  (name: string) =>
  (entry: Entry): string => {
    const value = entry[name] ?? '';
    return typeof value === 'string' ? value : JSON.stringify(value);
  };
const names =
  (name: string) =>
  (entry: Entry): string =>
    ((entry[name] as readonly { readonly Name?: string }[] | null | undefined) ?? [])
      .map(({ Name }) => Name)
      .join(', ');
const id = text('ID');

export const kinds: Readonly<Record<string, RecordKind>> = {
  sessions: {
    title: 'Sessions',
    about: 'Sessions that clients use to hold locks',
    singular: 'session',
    list: '/v1/session/list',
    columns: [
      ['Session', (entry) => text('Name')(entry) || id(entry)],
      ['Node', text('Node')],
      [
        'Expires',
        (entry) => (entry['TTL'] ? `${text('TTL')(entry)} after the last renewal` : 'when a health check fails'),
      ],
    ],
    keyOf: id,
    remove: (key) => ({ method: 'PUT', path: `/v1/session/destroy/${key}` }),
    resource: 'session',
  },
  intentions: {
    title: 'Intentions',
    about: 'Rules that allow or deny connections between services',
    singular: 'intention',
    list: '/v1/connect/intentions',
    columns: [
      ['Source', text('SourceName')],
      ['Destination', text('DestinationName')],
      ['Action', (entry) => (entry['Action'] === 'deny' ? <b>deny</b> : 'allow')],
      ['Description', text('Description')],
    ],
    keyOf: id,
    create: {
      method: 'POST',
      path: '/v1/connect/intentions',
      template: { SourceName: 'web', DestinationName: 'db', Action: 'allow', Description: '' },
    },
    update: (key) => ({ method: 'PUT', path: `/v1/connect/intentions/${key}` }),
    remove: (key) => ({ method: 'DELETE', path: `/v1/connect/intentions/${key}` }),
    resource: 'intention',
  },
  queries: {
    title: 'Prepared queries',
    about: 'Stored service queries with failover, tag filters and sorting by latency',
    singular: 'query',
    list: '/v1/query',
    columns: [
      ['Name', (entry) => text('Name')(entry) || id(entry)],
      ['Service', (entry) => text('Service')(entry['Service'] as Entry)],
    ],
    keyOf: id,
    create: {
      method: 'POST',
      path: '/v1/query',
      template: { Name: 'nearest-web', Service: { Service: 'web', OnlyPassing: true, Near: '_agent' } },
    },
    update: (key) => ({ method: 'PUT', path: `/v1/query/${key}` }),
    remove: (key) => ({ method: 'DELETE', path: `/v1/query/${key}` }),
    resource: 'query',
  },
  'config-entries': {
    title: 'Config entries',
    about: 'Service mesh configuration: defaults, routers, splitters and gateways',
    singular: 'config entry',
    list: '/v1/config/',
    columns: [
      ['Kind', text('Kind')],
      ['Name', text('Name')],
    ],
    keyOf: (entry) => `${text('Kind')(entry)}/${text('Name')(entry)}`,
    create: {
      method: 'PUT',
      path: '/v1/config',
      template: { Kind: 'service-defaults', Name: 'web', Protocol: 'http' },
    },
    update: () => ({ method: 'PUT', path: '/v1/config' }),
    remove: (key) => ({ method: 'DELETE', path: `/v1/config/${key}` }),
    resource: 'operator',
  },
  'acls/tokens': {
    title: 'Tokens',
    about: 'ACL tokens that authenticate clients and agents',
    singular: 'token',
    list: '/v1/acl/tokens',
    columns: [
      ['Token', (entry) => text('Description')(entry) || text('AccessorID')(entry)],
      [
        'Policies and roles',
        (entry) => [names('Policies')(entry), names('Roles')(entry)].filter(Boolean).join(', ') || 'none',
      ],
      ['Scope', (entry) => (entry['Local'] === true ? 'local' : 'global')],
    ],
    keyOf: text('AccessorID'),
    read: (key) => `/v1/acl/token/${key}`,
    create: {
      method: 'PUT',
      path: '/v1/acl/token',
      template: { Description: '', Policies: [{ Name: 'POLICY' }], Local: false },
    },
    update: (key) => ({ method: 'PUT', path: `/v1/acl/token/${key}` }),
    remove: (key) => ({ method: 'DELETE', path: `/v1/acl/token/${key}` }),
    resource: 'acl',
  },
  'acls/policies': {
    title: 'Policies',
    about: 'Sets of ACL rules for tokens and roles',
    singular: 'policy',
    list: '/v1/acl/policies',
    columns: [
      ['Policy', text('Name')],
      ['Description', text('Description')],
    ],
    keyOf: id,
    read: (key) => `/v1/acl/policy/${key}`,
    create: {
      method: 'PUT',
      path: '/v1/acl/policy',
      template: { Name: 'read-services', Description: '', Rules: 'service_prefix "" { policy = "read" }' },
    },
    update: (key) => ({ method: 'PUT', path: `/v1/acl/policy/${key}` }),
    remove: (key) => ({ method: 'DELETE', path: `/v1/acl/policy/${key}` }),
    resource: 'acl',
  },
  'acls/roles': {
    title: 'Roles',
    about: 'Named sets of policies that tokens can share',
    singular: 'role',
    list: '/v1/acl/roles',
    columns: [
      ['Role', text('Name')],
      ['Policies', names('Policies')],
    ],
    keyOf: id,
    read: (key) => `/v1/acl/role/${key}`,
    create: { method: 'PUT', path: '/v1/acl/role', template: { Name: 'operator', Policies: [{ Name: 'POLICY' }] } },
    update: (key) => ({ method: 'PUT', path: `/v1/acl/role/${key}` }),
    remove: (key) => ({ method: 'DELETE', path: `/v1/acl/role/${key}` }),
    resource: 'acl',
  },
  'acls/auth-methods': {
    title: 'Auth methods',
    about: 'External identity providers that clients can log in with',
    singular: 'auth method',
    list: '/v1/acl/auth-methods',
    columns: [
      ['Name', text('Name')],
      ['Type', text('Type')],
    ],
    keyOf: text('Name'),
    read: (key) => `/v1/acl/auth-method/${key}`,
    remove: (key) => ({ method: 'DELETE', path: `/v1/acl/auth-method/${key}` }),
    resource: 'acl',
  },
};
