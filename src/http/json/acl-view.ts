/** Formats ACL objects for responses. */
import { formatGoDuration } from '../../base/codec/index.ts';
import type {
  ACLAuthMethod,
  ACLBindingRule,
  ACLGrants,
  ACLHash,
  ACLLink,
  ACLPolicy,
  ACLPolicyListStub,
  ACLRole,
  ACLTemplateVariables,
  ACLToken,
  ACLTokenListStub,
  LegacyACL,
} from '../../base/model/index.ts';

type View = Readonly<Record<string, unknown>>;

function nonEmpty<T>(items: readonly T[] | null): readonly T[] | undefined {
  return items === null || items.length === 0 ? undefined : items;
}

function grantsView({ Policies, ServiceIdentities, NodeIdentities, TemplatedPolicies = [] }: ACLGrants): View {
  return {
    Policies: nonEmpty(Policies)?.map(linkView),
    ServiceIdentities: nonEmpty(ServiceIdentities)?.map(({ ServiceName, Datacenters }) => ({
      ServiceName,
      Datacenters: nonEmpty(Datacenters),
    })),
    NodeIdentities: nonEmpty(NodeIdentities)?.map(({ NodeName, Datacenter }) => ({ NodeName, Datacenter })),
    TemplatedPolicies: nonEmpty(TemplatedPolicies)?.map((policy) => ({
      TemplateID: policy.TemplateID || undefined,
      TemplateName: policy.TemplateName || undefined,
      TemplateVariables: variablesView(policy.TemplateVariables),
      Datacenters: nonEmpty(policy.Datacenters),
    })),
  };
}

function variablesView(variables: ACLTemplateVariables | null | undefined): View | undefined {
  return variables ? { name: variables.Name } : undefined;
}

function hashView(hash: ACLHash): string | null {
  return hash && Buffer.from(hash, 'latin1').toString('base64');
}

function linkView({ ID, Name }: ACLLink): View {
  return { ID, Name };
}

export function tokenView(token: ACLToken): View {
  const { Policies, ...identities } = grantsView(token);
  return {
    AccessorID: token.AccessorID,
    SecretID: token.SecretID,
    Description: token.Description,
    Policies,
    Roles: nonEmpty(token.Roles)?.map(linkView),
    ...identities,
    Rules: token.Rules || undefined,
    Local: token.Local,
    AuthMethod: token.AuthMethod || undefined,
    ExpirationTime: token.ExpirationTime ?? undefined,
    CreateTime: token.CreateTime,
    Hash: hashView(token.Hash),
    CreateIndex: token.CreateIndex,
    ModifyIndex: token.ModifyIndex,
  };
}

export function tokenStubView(token: ACLTokenListStub): View {
  const { Policies, ...identities } = grantsView(token);
  return {
    AccessorID: token.AccessorID,
    Description: token.Description,
    Policies,
    Roles: nonEmpty(token.Roles)?.map(linkView),
    ...identities,
    Local: token.Local,
    AuthMethod: token.AuthMethod || undefined,
    ExpirationTime: token.ExpirationTime ?? undefined,
    CreateTime: token.CreateTime,
    Hash: hashView(token.Hash),
    CreateIndex: token.CreateIndex,
    ModifyIndex: token.ModifyIndex,
    Legacy: token.Legacy || undefined,
  };
}

export function policyView(policy: ACLPolicy): View {
  return {
    ID: policy.ID,
    Name: policy.Name,
    Description: policy.Description,
    Rules: policy.Rules,
    Datacenters: nonEmpty(policy.Datacenters),
    Hash: hashView(policy.Hash),
    CreateIndex: policy.CreateIndex,
    ModifyIndex: policy.ModifyIndex,
  };
}

export function policyStubView(policy: ACLPolicyListStub): View {
  return {
    ID: policy.ID,
    Name: policy.Name,
    Description: policy.Description,
    Datacenters: nonEmpty(policy.Datacenters) ?? null,
    Hash: hashView(policy.Hash),
    CreateIndex: policy.CreateIndex,
    ModifyIndex: policy.ModifyIndex,
  };
}

export function roleView(role: ACLRole): View {
  return {
    ID: role.ID,
    Name: role.Name,
    Description: role.Description,
    ...grantsView(role),
    Hash: hashView(role.Hash),
    CreateIndex: role.CreateIndex,
    ModifyIndex: role.ModifyIndex,
  };
}

export function authMethodView(method: ACLAuthMethod): View {
  return {
    MaxTokenTTL: method.MaxTokenTTL === 0 ? undefined : formatGoDuration(method.MaxTokenTTL),
    Name: method.Name,
    Type: method.Type,
    DisplayName: method.DisplayName || undefined,
    Description: method.Description || undefined,
    TokenLocality: method.TokenLocality || undefined,
    Config: method.Config === null ? null : new Map(Object.entries(method.Config)),
    CreateIndex: method.CreateIndex,
    ModifyIndex: method.ModifyIndex,
  };
}

type AuthMethodStub = Pick<
  ACLAuthMethod,
  'Name' | 'Type' | 'DisplayName' | 'Description' | 'CreateIndex' | 'ModifyIndex'
>;

export function authMethodStubView(method: AuthMethodStub): View {
  return {
    Name: method.Name,
    Type: method.Type,
    DisplayName: method.DisplayName || undefined,
    Description: method.Description || undefined,
    CreateIndex: method.CreateIndex,
    ModifyIndex: method.ModifyIndex,
  };
}

export function bindingRuleView(rule: ACLBindingRule): View {
  return {
    ID: rule.ID,
    Description: rule.Description,
    AuthMethod: rule.AuthMethod,
    Selector: rule.Selector,
    BindType: rule.BindType,
    BindName: rule.BindName,
    BindVars: variablesView(rule.BindVars),
    CreateIndex: rule.CreateIndex,
    ModifyIndex: rule.ModifyIndex,
  };
}

export function legacyView({ ID, Name, Type, Rules, CreateIndex, ModifyIndex }: LegacyACL): View {
  return { ID, Name, Type, Rules, CreateIndex, ModifyIndex };
}
