/**
 * The ACL tables: tokens, policies, roles, auth methods and binding rules. Tokens and roles link to policies by ID.
 * Reads fill in the names and omit links to deleted objects.
 */
import {
  type ACLAuthMethod,
  type ACLBindingRule,
  type ACLGrants,
  type ACLLink,
  type ACLPolicy,
  type ACLRole,
  type ACLToken,
  anonymousTokenAccessor,
  CallError,
  emptyToken,
  globalManagementPolicyId,
  type LegacyACLRequest,
} from '../../../base/model/index.ts';
import type { IndexedResult } from '../indexed-result.ts';
import { GroupedRows } from '../storage/grouped-rows.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { OrderedMap } from '../storage/ordered-map.ts';
import { RowTable } from '../storage/row-table.ts';
import type { Transaction } from '../storage/transaction.ts';
import { isLookupId } from '../uuid-validation.ts';
import { aclTokenHash } from './acl-hash.ts';
import { CompactTokens } from './compact-tokens.ts';

type WatchList = string[] | undefined;

/** The payloads of the ACL commands in the log. */
export interface AclCommands {
  ACLBootstrap: { request: { readonly Token: ACLToken; readonly ResetIndex: number }; result: null };
  ACLTokenSet: {
    request: {
      readonly Tokens: readonly ACLToken[];
      /** Skips tokens whose ModifyIndex differs from the stored one. */
      readonly CAS?: boolean;
      readonly AllowMissingLinks?: boolean;
      /** Skips the check that the auth method exists, because auth methods are not replicated. */
      readonly FromReplication?: boolean;
      /** Skips tokens that grant no privileges. */
      readonly ProhibitUnprivileged?: boolean;
    };
    result: null;
  };
  /** TokenIDs are accessor IDs. */
  ACLTokenDelete: { request: { readonly TokenIDs: readonly string[] }; result: null };
  ACLPolicySet: { request: { readonly Policies: readonly ACLPolicy[] }; result: null };
  ACLPolicyDelete: { request: { readonly PolicyIDs: readonly string[] }; result: null };
  ACLRoleSet: { request: { readonly Roles: readonly ACLRole[]; readonly AllowMissingLinks?: boolean }; result: null };
  ACLRoleDelete: { request: { readonly RoleIDs: readonly string[] }; result: null };
  ACLBindingRuleSet: { request: { readonly BindingRules: readonly ACLBindingRule[] }; result: null };
  ACLBindingRuleDelete: { request: { readonly BindingRuleIDs: readonly string[] }; result: null };
  ACLAuthMethodSet: { request: { readonly AuthMethods: readonly ACLAuthMethod[] }; result: null };
  ACLAuthMethodDelete: { request: { readonly AuthMethodNames: readonly string[] }; result: null };
  LegacyACL: { request: LegacyACLRequest; result: string | null };
}

/** The type byte that identifies each ACL command in a log entry. */
export const aclCommandNumbers: Readonly<Record<keyof AclCommands, number>> = {
  LegacyACL: 4,
  ACLBootstrap: 11,
  ACLTokenSet: 17,
  ACLTokenDelete: 18,
  ACLPolicySet: 19,
  ACLPolicyDelete: 20,
  ACLRoleSet: 23,
  ACLRoleDelete: 24,
  ACLBindingRuleSet: 25,
  ACLBindingRuleDelete: 26,
  ACLAuthMethodSet: 27,
  ACLAuthMethodDelete: 28,
};

/** Everything the tables hold, for a snapshot. */
export interface AclSnapshot {
  readonly tokens: Iterable<ACLToken>;
  readonly policies: readonly ACLPolicy[];
  readonly roles: readonly ACLRole[];
  readonly authMethods: readonly ACLAuthMethod[];
  readonly bindingRules: readonly ACLBindingRule[];
}

/** The index row that records when the first management token was created. */
export const bootstrapRow = 'acl-token-bootstrap';
const lower = (text: string): string => text.toLowerCase();
const nameOf = ({ Name }: { readonly Name: string }): string => lower(Name);
const secretOf = ({ SecretID }: ACLToken): string => SecretID;
const loginGroup = (method: string, isLocal: boolean): string =>
  method === '' ? '' : `${isLocal ? 'local' : 'global'} ${lower(method)}`;

export class AclTables {
  readonly #rows: IndexRows;
  readonly #tokens: RowTable<ACLToken>;
  readonly #policies: RowTable<ACLPolicy>;
  readonly #roles: RowTable<ACLRole>;
  readonly #methods: RowTable<ACLAuthMethod>;
  readonly #rules: RowTable<ACLBindingRule>;
  /** Tokens by {@link accessorKey}. */
  readonly #byAccessors = new OrderedMap<ACLToken>();
  /** The tokens that auth methods have issued, by {@link loginGroup}. */
  readonly #byMethod = new GroupedRows<ACLToken>(({ AuthMethod, Local }) => loginGroup(AuthMethod, Local), secretOf);
  /** The tokens that have an expiration time. */
  readonly #expiring = new Map<string, ACLToken>();
  readonly #compact = new CompactTokens();

  constructor(rows: IndexRows) {
    this.#rows = rows;
    this.#tokens = new RowTable('acl-tokens', rows, secretOf, {
      onReplace: (before, after) => this.#byMethod.replace(before, after),
    });
    this.#policies = new RowTable<ACLPolicy>('acl-policies', rows, ({ ID }) => lower(ID), { nameOf });
    this.#roles = new RowTable<ACLRole>('acl-roles', rows, ({ ID }) => lower(ID), { nameOf });
    this.#methods = new RowTable('acl-auth-methods', rows, ({ Name }) => lower(Name));
    this.#rules = new RowTable('acl-binding-rules', rows, ({ ID }) => lower(ID));
  }

  /**
   * An index that rises whenever a policy or role changes. Such a change can alter a token's privileges even though the
   * token record stays the same.
   */
  get grantsIndex(): number {
    return Math.max(this.#policies.index, this.#roles.index);
  }

  /** True if a token has ever been written. */
  get hasTokens(): boolean {
    return this.#rows.get('acl-tokens') > 0;
  }

  /** The index of the ACL bootstrap, or 0 before it. */
  get bootstrapIndex(): number {
    return this.#rows.get(bootstrapRow);
  }

  snapshot(): AclSnapshot {
    return {
      tokens: this.#tokens.snapshotRows,
      policies: this.#policies.list,
      roles: this.#roles.list,
      authMethods: this.#methods.list,
      bindingRules: this.#rules.list,
    };
  }

  /**
   * Returns the stored token, whose policy and role links have IDs but no names. Use it for authorization, not for API
   * responses.
   */
  tokenRecord(secret: string): ACLToken | undefined {
    return this.#tokens.get(secret);
  }

  policyRecord(id: string): ACLPolicy | undefined {
    return this.#policies.get(lower(id));
  }

  roleRecord(id: string): ACLRole | undefined {
    return this.#roles.get(lower(id));
  }

  /** Returns the token with this secret, with the names of its policies and roles. */
  tokenBySecret(secret: string, watch?: WatchList): IndexedResult<ACLToken | null> {
    this.#watchTokens(watch);
    return { index: this.#tokens.index, result: this.#withLinkNamesOrNull(this.#tokens.get(secret)) };
  }

  /** @throws CallError when the accessor is not a UUID. */
  tokenByAccessor(accessor: string, watch?: WatchList): IndexedResult<ACLToken | null> {
    requireUuid(accessor, 'failed acl token lookup');
    this.#watchTokens(watch);
    return { index: this.#tokens.index, result: this.#withLinkNamesOrNull(this.#byAccessor(accessor)) };
  }

  /**
   * Returns a point-in-time view of all tokens, ordered by accessor. There may be 100,000, so callers iterate in time
   * slices and resolve the links with {@link withLinkNames}.
   */
  tokens(watch?: WatchList): IndexedResult<Iterable<ACLToken>> {
    return { index: this.tokensIndex(watch), result: this.#byAccessors.snapshotValues() };
  }

  /** Adds the watch keys of the records that decide what one token may do. */
  watchPermissionsOf(secret: string, watch: WatchList): void {
    watch?.push(this.#tokens.rowWatchKey(secret));
    this.#watchRoles(watch);
  }

  /** Returns the index of the token table, for callers that read only some tokens. */
  tokensIndex(watch?: WatchList): number {
    this.#watchTokens(watch);
    return this.#tokens.index;
  }

  /**
   * Returns the number of tokens that would be deleted together with the auth method, and up to `limit` of them. If the
   * method's `TokenLocality` is `global`, these are its global tokens. Otherwise they are its local tokens.
   */
  tokensOfMethod(
    method: ACLAuthMethod,
    limit: number,
  ): { readonly count: number; readonly first: readonly ACLToken[] } {
    const group = loginGroup(method.Name, method.TokenLocality !== 'global');
    return { count: this.#byMethod.size(group), first: this.#byMethod.rowsOf(group, limit) };
  }

  /** Returns the tokens that have an expiration time. */
  expiringTokens(): readonly ACLToken[] {
    return [...this.#expiring.values()];
  }

  /** @throws CallError when the id is not a UUID. */
  policy(id: string, watch?: WatchList): IndexedResult<ACLPolicy | null> {
    requireUuid(id, 'failed acl policy lookup');
    watch?.push(this.#policies.watchKey);
    return { index: this.#policies.index, result: this.#policies.get(lower(id)) ?? null };
  }

  policyByName(name: string, watch?: WatchList): IndexedResult<ACLPolicy | null> {
    watch?.push(this.#policies.watchKey);
    return { index: this.#policies.index, result: this.#policies.getByName(lower(name)) ?? null };
  }

  policies(watch?: WatchList): IndexedResult<readonly ACLPolicy[]> {
    watch?.push(this.#policies.watchKey);
    return { index: this.#policies.index, result: this.#policies.list };
  }

  /** Returns the policies with these IDs, and skips unknown IDs. */
  policiesOf(ids: Iterable<string>, watch?: WatchList): IndexedResult<readonly ACLPolicy[]> {
    watch?.push(this.#policies.watchKey);
    return { index: this.#policies.index, result: findExisting(ids, (id) => this.policyRecord(id)) };
  }

  /** @throws CallError when the id is not a UUID. */
  role(id: string, watch?: WatchList): IndexedResult<ACLRole | null> {
    requireUuid(id, 'failed acl role lookup');
    this.#watchRoles(watch);
    const found = this.#roles.get(lower(id));
    return { index: this.#roles.index, result: found === undefined ? null : this.withPolicyNames(found) };
  }

  roleByName(name: string, watch?: WatchList): IndexedResult<ACLRole | null> {
    this.#watchRoles(watch);
    const found = this.#roles.getByName(lower(name));
    return { index: this.#roles.index, result: found === undefined ? null : this.withPolicyNames(found) };
  }

  /**
   * Returns all roles without the names of their policies. There may be thousands, so callers add the names in time
   * slices with {@link withPolicyNames}.
   */
  roles(watch?: WatchList): IndexedResult<readonly ACLRole[]> {
    this.#watchRoles(watch);
    return { index: this.#roles.index, result: this.#roles.list };
  }

  /** Returns the roles with these IDs, and skips unknown IDs. */
  rolesOf(ids: Iterable<string>, watch?: WatchList): IndexedResult<readonly ACLRole[]> {
    this.#watchRoles(watch);
    const found = findExisting(ids, (id) => this.roleRecord(id));
    return { index: this.#roles.index, result: found.map((role) => this.withPolicyNames(role)) };
  }

  authMethod(name: string, watch?: WatchList): IndexedResult<ACLAuthMethod | null> {
    watch?.push(this.#methods.watchKey);
    return { index: this.#methods.index, result: this.#methods.get(lower(name)) ?? null };
  }

  authMethods(watch?: WatchList): IndexedResult<readonly ACLAuthMethod[]> {
    watch?.push(this.#methods.watchKey);
    return { index: this.#methods.index, result: this.#methods.list };
  }

  /** @throws CallError when the id is not a UUID. */
  bindingRule(id: string, watch?: WatchList): IndexedResult<ACLBindingRule | null> {
    requireUuid(id, 'failed acl binding rule lookup');
    watch?.push(this.#rules.watchKey);
    return { index: this.#rules.index, result: this.#rules.get(lower(id)) ?? null };
  }

  /** @param method the auth method to filter by, or "" for all rules. */
  bindingRules(method: string, watch?: WatchList): IndexedResult<readonly ACLBindingRule[]> {
    watch?.push(this.#rules.watchKey);
    const { list } = this.#rules;
    const result = method === '' ? list : list.filter(({ AuthMethod }) => lower(AuthMethod) === lower(method));
    return { index: this.#rules.index, result };
  }

  /** The restore methods store snapshot rows unchanged. */
  restoreToken(tx: Transaction, token: ACLToken): void {
    this.#putToken(tx, token);
  }

  restorePolicy(tx: Transaction, policy: ACLPolicy): void {
    this.#policies.put(tx, Object.freeze(policy));
  }

  restoreRole(tx: Transaction, role: ACLRole): void {
    this.#roles.put(tx, Object.freeze(role));
  }

  restoreBindingRule(tx: Transaction, rule: ACLBindingRule): void {
    this.#rules.put(tx, Object.freeze(rule));
  }

  restoreAuthMethod(tx: Transaction, method: ACLAuthMethod): void {
    this.#methods.put(tx, Object.freeze(method));
  }

  /**
   * Creates the first management token. A repeated bootstrap is allowed only if `ResetIndex` is the index of the
   * previous one.
   */
  bootstrap(tx: Transaction, { Token, ResetIndex }: AclCommands['ACLBootstrap']['request']): void {
    const done = this.bootstrapIndex;
    if (done !== 0 && ResetIndex === 0) throw new CallError('ACL bootstrap no longer allowed');
    if (done !== 0 && ResetIndex !== done) {
      throw new CallError(`Invalid bootstrap reset index (specified ${ResetIndex}, reset index: ${done})`);
    }
    this.#setToken(tx, Token, {});
    this.#rows.bump(tx, bootstrapRow);
  }

  setTokens(tx: Transaction, { Tokens, ...options }: AclCommands['ACLTokenSet']['request']): void {
    for (const token of Tokens) this.#setToken(tx, token, options);
  }

  #setToken(
    tx: Transaction,
    requested: ACLToken,
    options: Omit<AclCommands['ACLTokenSet']['request'], 'Tokens'>,
  ): void {
    if (requested.SecretID === '') throw new CallError('Missing ACL Token SecretID');
    if (requested.AccessorID === '') throw new CallError('Missing ACL Token AccessorID');
    const before = this.#byAccessor(requested.AccessorID) ?? this.#tokens.get(requested.SecretID);
    if (options.CAS === true && (before?.ModifyIndex ?? 0) !== requested.ModifyIndex) return;
    if (before !== undefined && before.AccessorID !== '' && lower(before.AccessorID) !== lower(requested.AccessorID)) {
      throw new CallError('The ACL Token AccessorID field is immutable');
    }
    if (before !== undefined && before.SecretID !== requested.SecretID) {
      throw new CallError('The ACL Token SecretID field is immutable');
    }
    const isLocalLogin = requested.AuthMethod !== '' && options.FromReplication !== true;
    if (isLocalLogin && before === undefined && !this.#methods.get(lower(requested.AuthMethod))) {
      throw new CallError(`No such auth method with Name: ${requested.AuthMethod}`);
    }
    const allowMissing = options.AllowMissingLinks === true;
    const token = {
      ...requested,
      Policies: this.#checkedLinks(requested.Policies, 'policy', allowMissing),
      Roles: this.#checkedLinks(requested.Roles, 'role', allowMissing),
    };
    if (options.ProhibitUnprivileged === true && isUnprivileged(token)) return;
    this.#putToken(tx, {
      ...token,
      Hash: token.Hash ?? aclTokenHash(token),
      CreateIndex: before?.CreateIndex ?? tx.index,
      ModifyIndex: tx.index,
    });
  }

  /** Writes or deletes a legacy token. It is identified by its secret and initially has no accessor. */
  setLegacy(tx: Transaction, { Op, ACL }: LegacyACLRequest): string | null {
    const before = this.#tokens.get(ACL.ID);
    if (Op === 'delete') {
      if (before !== undefined) this.#dropToken(tx, before);
      return null;
    }
    if (ACL.ID === '') throw new CallError('Missing ACL ID');
    if (before !== undefined && !isLegacyToken(before)) {
      throw new CallError('failed inserting acl token: cannot use legacy endpoint to modify a non-legacy token');
    }
    const token: ACLToken = {
      ...emptyToken,
      ...(before === undefined ? {} : { AccessorID: before.AccessorID, CreateTime: before.CreateTime }),
      SecretID: ACL.ID,
      Description: ACL.Name,
      Type: ACL.Type,
      Rules: ACL.Rules,
      CreateIndex: before?.CreateIndex ?? tx.index,
      ModifyIndex: tx.index,
    };
    this.#putToken(tx, { ...token, Hash: aclTokenHash(token) });
    return ACL.ID;
  }

  deleteTokens(tx: Transaction, accessors: readonly string[]): void {
    for (const accessor of accessors) {
      if (accessor === anonymousTokenAccessor)
        throw new CallError('Deletion of the builtin anonymous token is not permitted');
      const token = this.#byAccessor(accessor);
      if (token !== undefined) this.#dropToken(tx, token);
    }
  }

  setPolicies(tx: Transaction, policies: readonly ACLPolicy[]): void {
    for (const requested of policies) {
      if (requested.ID === '') throw new CallError('Missing ACL Policy ID');
      if (requested.Name === '') throw new CallError('Missing ACL Policy Name');
      const before = this.policyRecord(requested.ID);
      if (before !== undefined && before.ID === globalManagementPolicyId && before.Rules !== requested.Rules) {
        throw new CallError('Changing the Rules for the builtin global-management policy is not permitted');
      }
      requireFreeName(this.#policies, requested, 'Policy');
      this.#policies.put(tx, indexed(tx, requested, before));
    }
  }

  deletePolicies(tx: Transaction, ids: readonly string[]): void {
    for (const id of ids) {
      if (id === globalManagementPolicyId) {
        throw new CallError('Deletion of the builtin global-management policy is not permitted');
      }
      this.#policies.remove(tx, lower(id));
    }
  }

  setRoles(tx: Transaction, { Roles, AllowMissingLinks }: AclCommands['ACLRoleSet']['request']): void {
    for (const requested of Roles) {
      if (requested.ID === '') throw new CallError('Missing ACL Role ID');
      if (requested.Name === '') throw new CallError('Missing ACL Role Name');
      requireFreeName(this.#roles, requested, 'Role');
      const Policies = this.#checkedLinks(requested.Policies, 'policy', AllowMissingLinks === true);
      this.#roles.put(tx, indexed(tx, { ...requested, Policies }, this.roleRecord(requested.ID)));
    }
  }

  deleteRoles(tx: Transaction, ids: readonly string[]): void {
    for (const id of ids) this.#roles.remove(tx, lower(id));
  }

  setBindingRules(tx: Transaction, rules: readonly ACLBindingRule[]): void {
    for (const requested of rules) {
      if (requested.ID === '') throw new CallError('Missing ACL Binding Rule ID');
      if (!this.#methods.get(lower(requested.AuthMethod))) {
        throw new CallError(`failed inserting acl binding rule: auth method not found`);
      }
      this.#rules.put(tx, indexed(tx, requested, this.#rules.get(lower(requested.ID))));
    }
  }

  deleteBindingRules(tx: Transaction, ids: readonly string[]): void {
    for (const id of ids) this.#rules.remove(tx, lower(id));
  }

  setAuthMethods(tx: Transaction, methods: readonly ACLAuthMethod[]): void {
    for (const requested of methods) {
      if (requested.Name === '') throw new CallError('Missing ACL Auth Method Name');
      this.#methods.put(tx, indexed(tx, requested, this.#methods.get(lower(requested.Name))));
    }
  }

  /** Deletes auth methods together with their binding rules and tokens; see {@link tokensOfMethod}. */
  deleteAuthMethods(tx: Transaction, names: readonly string[]): void {
    for (const name of names) {
      const method = this.#methods.get(lower(name));
      if (method === undefined) continue;
      for (const rule of this.bindingRules(name).result) this.#rules.remove(tx, lower(rule.ID));
      for (const token of this.tokensOfMethod(method, Infinity).first) this.#dropToken(tx, token);
      this.#methods.remove(tx, lower(name));
    }
  }

  #byAccessor(accessor: string): ACLToken | undefined {
    return this.#byAccessors.get(lower(accessor));
  }

  #putToken(tx: Transaction, given: ACLToken): void {
    const token = this.#compact.of(given);
    const inUse = this.#tokens.get(token.SecretID);
    if (inUse !== undefined && inUse.AccessorID !== '' && lower(inUse.AccessorID) !== lower(token.AccessorID)) {
      throw new CallError('failed inserting acl token: the SecretID is in use');
    }
    this.#tokens.put(tx, token);
    if (inUse?.AccessorID === '') this.#indexByAccessor(tx, accessorKey(inUse), undefined);
    this.#indexByAccessor(tx, accessorKey(token), token);
  }

  #dropToken(tx: Transaction, token: ACLToken): void {
    this.#tokens.remove(tx, token.SecretID);
    this.#indexByAccessor(tx, accessorKey(token), undefined);
  }

  #indexByAccessor(tx: Transaction, accessor: string, token: ACLToken | undefined): void {
    const before = this.#byAccessors.get(accessor);
    const set = (value: ACLToken | undefined): void => {
      if (value === undefined || value.ExpirationTime === null) this.#expiring.delete(accessor);
      else this.#expiring.set(accessor, value);
      if (value === undefined) this.#byAccessors.delete(accessor);
      else this.#byAccessors.set(accessor, value);
    };
    set(token);
    tx.onRollback(() => set(before));
  }

  /**
   * Returns the links without names or duplicates.
   * @throws CallError if a link's target does not exist.
   */
  #checkedLinks(
    links: readonly ACLLink[] | null,
    kind: 'policy' | 'role',
    allowMissing: boolean,
  ): readonly ACLLink[] | null {
    if (links === null || links.length === 0) return null;
    const checked = new Map<string, ACLLink>();
    for (const { ID } of links) {
      const known = kind === 'policy' ? this.policyRecord(ID) : this.roleRecord(ID);
      if (known === undefined && !allowMissing) throw new CallError(`No such ACL ${kind} with ID: ${ID}`);
      checked.set(lower(ID), { ID, Name: '' });
    }
    return [...checked.values()];
  }

  #watchTokens(watch: WatchList): void {
    watch?.push(this.#tokens.watchKey, this.#policies.watchKey, this.#roles.watchKey);
  }

  #watchRoles(watch: WatchList): void {
    watch?.push(this.#roles.watchKey, this.#policies.watchKey);
  }

  #withLinkNamesOrNull(token: ACLToken | undefined): ACLToken | null {
    return token === undefined ? null : this.withLinkNames(token);
  }

  /** Returns the token with the names of its policies and roles, and without dangling links. */
  withLinkNames(token: ACLToken): ACLToken {
    if (token.Policies === null && token.Roles === null) return token;
    return { ...token, Policies: this.policyLinks(token), Roles: this.roleLinks(token) };
  }

  /** Returns the policy links of a token or role with their current names, and without dangling links. */
  policyLinks({ Policies }: ACLGrants): readonly ACLLink[] | null {
    return namedLinks(Policies, (id) => this.policyRecord(id));
  }

  /** Like {@link policyLinks}, for the roles of a token. */
  roleLinks({ Roles }: ACLToken): readonly ACLLink[] | null {
    return namedLinks(Roles, (id) => this.roleRecord(id));
  }

  /** Like {@link withLinkNames}, for a role. */
  withPolicyNames(role: ACLRole): ACLRole {
    return { ...role, Policies: this.policyLinks(role) };
  }
}

/**
 * Returns a token's key in the accessor index. A legacy token that has not been upgraded has no accessor, so its key is
 * a space followed by its secret, which sorts first.
 */
function accessorKey({ AccessorID, SecretID }: ACLToken): string {
  return AccessorID === '' ? ` ${SecretID}` : lower(AccessorID);
}

function requireUuid(id: string, what: string): void {
  if (!isLookupId(id)) throw new CallError(`${what}: index error: UUID must be 36 characters`);
}

function requireFreeName<T extends { readonly ID: string; readonly Name: string }>(
  table: RowTable<T>,
  requested: { readonly ID: string; readonly Name: string },
  kind: string,
): void {
  const other = table.getByName(nameOf(requested));
  if (other !== undefined && lower(other.ID) !== lower(requested.ID)) {
    throw new CallError(`A ${kind} with Name "${requested.Name}" already exists`);
  }
}

function findExisting<T>(ids: Iterable<string>, find: (id: string) => T | undefined): readonly T[] {
  return [...new Set(ids)].map(find).filter((record) => record !== undefined);
}

function namedLinks(
  links: readonly ACLLink[] | null,
  find: (id: string) => { readonly Name: string } | undefined,
): readonly ACLLink[] | null {
  if (links === null) return null;
  const kept = links.flatMap(({ ID }) => {
    const found = find(ID);
    return found === undefined ? [] : [{ ID, Name: found.Name }];
  });
  return kept.length === 0 ? null : kept;
}

function indexed<T extends { readonly CreateIndex: number }>(tx: Transaction, row: T, before: T | undefined): T {
  return Object.freeze({ ...row, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index });
}

function isUnprivileged({ Policies, Roles, ServiceIdentities, NodeIdentities, Type, Rules }: ACLToken): boolean {
  const lists = [Policies, Roles, ServiceIdentities, NodeIdentities];
  return lists.every((list) => (list?.length ?? 0) === 0) && Type === '' && Rules === '';
}

/** Returns true if the token uses only features of the legacy ACL system. */
export function isLegacyToken(token: ACLToken): boolean {
  const lists = [token.Policies, token.Roles, token.ServiceIdentities, token.NodeIdentities];
  return (
    lists.every((list) => (list?.length ?? 0) === 0) &&
    token.Type !== '' &&
    token.ExpirationTime === null &&
    token.AuthMethod === ''
  );
}

interface WithAcl {
  readonly acl: AclTables;
}

/** The handler of each ACL command. */
export const aclAppliers: {
  readonly [T in keyof AclCommands]: (
    tables: WithAcl,
    tx: Transaction,
    request: AclCommands[T]['request'],
  ) => AclCommands[T]['result'];
} = {
  ACLBootstrap: (tables, tx, request) => done(tables.acl.bootstrap(tx, request)),
  ACLTokenSet: (tables, tx, request) => done(tables.acl.setTokens(tx, request)),
  ACLTokenDelete: (tables, tx, request) => done(tables.acl.deleteTokens(tx, request.TokenIDs)),
  ACLPolicySet: (tables, tx, request) => done(tables.acl.setPolicies(tx, request.Policies)),
  ACLPolicyDelete: (tables, tx, request) => done(tables.acl.deletePolicies(tx, request.PolicyIDs)),
  ACLRoleSet: (tables, tx, request) => done(tables.acl.setRoles(tx, request)),
  ACLRoleDelete: (tables, tx, request) => done(tables.acl.deleteRoles(tx, request.RoleIDs)),
  ACLBindingRuleSet: (tables, tx, request) => done(tables.acl.setBindingRules(tx, request.BindingRules)),
  ACLBindingRuleDelete: (tables, tx, request) => done(tables.acl.deleteBindingRules(tx, request.BindingRuleIDs)),
  ACLAuthMethodSet: (tables, tx, request) => done(tables.acl.setAuthMethods(tx, request.AuthMethods)),
  ACLAuthMethodDelete: (tables, tx, request) => done(tables.acl.deleteAuthMethods(tx, request.AuthMethodNames)),
  LegacyACL: (tables, tx, request) => tables.acl.setLegacy(tx, request),
};

/** Converts a void result to null. */
function done(_nothing: void): null {
  return null;
}
