/** ACL records with their wire field names. Times are RFC 3339 strings, so no precision is lost. */
import type { ByteString } from '../lib/index.ts';
import type { RaftIndex } from './catalog.ts';

/**
 * The 32-byte content hash of a record. As a string it uses 48 bytes of memory, whereas a byte array would use 250
 * bytes in three objects.
 */
export type ACLHash = ByteString | null;

/** A reference to a policy or role. The Raft log stores only the ID, because names may change. */
export interface ACLLink {
  readonly ID: string;
  readonly Name: string;
}

/** Grants the rules that a service instance and its sidecar need. */
export interface ACLServiceIdentity {
  readonly ServiceName: string;
  /** The datacenters in which it applies. null or empty means all. */
  readonly Datacenters: readonly string[] | null;
}

/** Grants the rules that an agent needs to keep its node in the catalog. */
export interface ACLNodeIdentity {
  readonly NodeName: string;
  readonly Datacenter: string;
}

export interface ACLTemplateVariables {
  readonly Name: string;
}

/** Grants the rules of a template. Consul supports this from version 1.17, and earlier versions ignore it. */
export interface ACLTemplatedPolicy {
  readonly TemplateID: string;
  /** The name of the template, which starts with `builtin/`. */
  readonly TemplateName: string;
  readonly TemplateVariables: ACLTemplateVariables | null;
  /** The datacenters in which it applies. null or empty means all. */
  readonly Datacenters: readonly string[] | null;
}

/** The permissions that a token or role grants. */
export interface ACLGrants {
  readonly Policies: readonly ACLLink[] | null;
  readonly ServiceIdentities: readonly ACLServiceIdentity[] | null;
  readonly NodeIdentities: readonly ACLNodeIdentity[] | null;
  readonly TemplatedPolicies?: readonly ACLTemplatedPolicy[];
}

export interface ACLToken extends ACLGrants, RaftIndex {
  /** The token's public identifier. It is "" only in legacy tokens that have not been upgraded yet. */
  readonly AccessorID: string;
  /** The secret that a client sends to use the token. */
  readonly SecretID: string;
  readonly Description: string;
  readonly Roles: readonly ACLLink[] | null;
  /**
   * Legacy tokens have the type `client` or `management`. The management tokens that are created when ACLs are
   * bootstrapped have the type `management`, so that the legacy API returns them. All other tokens have "".
   */
  readonly Type: string;
  /** The ACL rules of a legacy token, which has no policies. */
  readonly Rules: string;
  /** Whether the token is valid only in its own datacenter. */
  readonly Local: boolean;
  /** The auth method that created the token in a login, or "". */
  readonly AuthMethod: string;
  readonly ExpirationTime: string | null;
  /** The token's lifetime in ns. It is set only in requests, and the server converts it to `ExpirationTime`. */
  readonly ExpirationTTL: number;
  readonly CreateTime: string;
  readonly Hash: ACLHash;
}

/** A token as it appears in lists, without its secret. */
export type ACLTokenListStub = Pick<
  ACLToken,
  | 'AccessorID'
  | 'Description'
  | 'Policies'
  | 'Roles'
  | 'ServiceIdentities'
  | 'NodeIdentities'
  | 'TemplatedPolicies'
  | 'Local'
  | 'AuthMethod'
  | 'ExpirationTime'
  | 'CreateTime'
  | 'Hash'
  | 'CreateIndex'
  | 'ModifyIndex'
> & { readonly Legacy: boolean };

/** Resources whose rules have a name: `key "a" { … }`, `key_prefix "a" { … }`. */
export const namedResources = ['agent', 'event', 'key', 'node', 'query', 'service', 'session'] as const;
/** Resources whose rules have no name: `operator = "read"`. */
export const singleResources = ['acl', 'keyring', 'operator'] as const;

/** The syntax of a policy's rules. `key` in the legacy syntax means `key_prefix` in the current one. */
export const aclSyntax = { current: 0, legacy: 1 } as const;

export interface ACLPolicy extends RaftIndex {
  readonly ID: string;
  readonly Name: string;
  readonly Description: string;
  readonly Rules: string;
  /** See {@link aclSyntax}. */
  readonly Syntax: number;
  /** The datacenters in which the policy applies. null or empty means all. */
  readonly Datacenters: readonly string[] | null;
  readonly Hash: ACLHash;
}

export type ACLPolicyListStub = Omit<ACLPolicy, 'Rules' | 'Syntax'>;

export interface ACLRole extends ACLGrants, RaftIndex {
  readonly ID: string;
  readonly Name: string;
  readonly Description: string;
  readonly Hash: ACLHash;
}

export interface ACLAuthMethod extends RaftIndex {
  readonly Name: string;
  readonly Type: string;
  readonly DisplayName: string;
  readonly Description: string;
  /** The lifetime of the tokens that a login creates, in ns. With 0, they do not expire. */
  readonly MaxTokenTTL: number;
  /** `global`, `local` or "" (local). */
  readonly TokenLocality: string;
  readonly Config: Readonly<Record<string, unknown>> | null;
}

export type ACLAuthMethodListStub = Pick<
  ACLAuthMethod,
  'Name' | 'Type' | 'DisplayName' | 'Description' | 'CreateIndex' | 'ModifyIndex'
>;

export interface ACLBindingRule extends RaftIndex {
  readonly ID: string;
  readonly Description: string;
  readonly AuthMethod: string;
  /** A filter on the identity that logs in. "" matches every identity. */
  readonly Selector: string;
  /** `service`, `node`, `role`, `policy` or `templated-policy`. */
  readonly BindType: string;
  /**
   * The name of the object that the rule grants. Unless it names a template, it may contain `${value.NAME}`
   * placeholders.
   */
  readonly BindName: string;
  /** The variables of a templated policy, which may contain placeholders too. */
  readonly BindVars?: ACLTemplateVariables;
}

/** A legacy token, which predates policies. Its ID is the secret. */
export interface LegacyACL extends RaftIndex {
  readonly ID: string;
  readonly Name: string;
  /** `client` or `management`. */
  readonly Type: string;
  readonly Rules: string;
}

export interface ACLReplicationStatus {
  readonly Enabled: boolean;
  readonly Running: boolean;
  readonly SourceDatacenter: string;
  readonly ReplicationType: string;
  readonly ReplicatedIndex: number;
  readonly ReplicatedRoleIndex: number;
  readonly ReplicatedTokenIndex: number;
  readonly LastSuccess: string;
  readonly LastError: string;
}

/** Go's zero time. */
export const zeroTime = '0001-01-01T00:00:00Z';

/** The fixed IDs of the built-in management policy and the anonymous token. */
export const globalManagementPolicyId = '00000000-0000-0000-0000-000000000001';
export const anonymousTokenAccessor = '00000000-0000-0000-0000-000000000002';
/** The token that is used for a request without one. */
export const anonymousTokenSecret = 'anonymous';
/** IDs with this prefix are reserved for built-in objects. */
export const reservedIdPrefix = '00000000-0000-0000-0000-0000000000';

export const emptyToken: ACLToken = {
  AccessorID: '',
  SecretID: '',
  Description: '',
  Policies: null,
  Roles: null,
  ServiceIdentities: null,
  NodeIdentities: null,
  Type: '',
  Rules: '',
  Local: false,
  AuthMethod: '',
  ExpirationTime: null,
  ExpirationTTL: 0,
  CreateTime: zeroTime,
  Hash: null,
  CreateIndex: 0,
  ModifyIndex: 0,
};

export const emptyPolicy: ACLPolicy = {
  ID: '',
  Name: '',
  Description: '',
  Rules: '',
  Syntax: aclSyntax.current,
  Datacenters: null,
  Hash: null,
  CreateIndex: 0,
  ModifyIndex: 0,
};

export const emptyRole: ACLRole = {
  ID: '',
  Name: '',
  Description: '',
  Policies: null,
  ServiceIdentities: null,
  NodeIdentities: null,
  Hash: null,
  CreateIndex: 0,
  ModifyIndex: 0,
};

export const emptyAuthMethod: ACLAuthMethod = {
  Name: '',
  Type: '',
  DisplayName: '',
  Description: '',
  MaxTokenTTL: 0,
  TokenLocality: '',
  Config: null,
  CreateIndex: 0,
  ModifyIndex: 0,
};

export const emptyBindingRule: ACLBindingRule = {
  ID: '',
  Description: '',
  AuthMethod: '',
  Selector: '',
  BindType: '',
  BindName: '',
  CreateIndex: 0,
  ModifyIndex: 0,
};
