/** Decodes ACL objects from request bodies. */
import type {
  ACLAuthMethod,
  ACLBindingRule,
  ACLLink,
  ACLNodeIdentity,
  ACLPolicy,
  ACLRole,
  ACLServiceIdentity,
  ACLTemplatedPolicy,
  ACLTemplateVariables,
  ACLToken,
  LegacyACL,
} from '../../base/model/index.ts';
import { bool, type Decode, DecodeError, durationNs, freeMap, ignored, list, string, struct } from './decode.ts';

/** Wraps a decoder so that fields that the JSON omits get their values from `zero`. */
function complete<T extends object>(zero: T, decode: Decode<Partial<T>>): Decode<T> {
  return (value, field) => ({ ...zero, ...decode(value, field) });
}

const noLink: ACLLink = { ID: '', Name: '' };
const links = list(complete(noLink, struct<ACLLink>({ ID: ['ID', string], Name: ['Name', string] })), noLink);
const noService: ACLServiceIdentity = { ServiceName: '', Datacenters: null };
const serviceIdentities = list(
  complete(
    noService,
    struct<ACLServiceIdentity>({
      ServiceName: ['ServiceName', string],
      Datacenters: ['Datacenters', list(string, '')],
    }),
  ),
  noService,
);
const noNode: ACLNodeIdentity = { NodeName: '', Datacenter: '' };
const nodeIdentities = list(
  complete(noNode, struct<ACLNodeIdentity>({ NodeName: ['NodeName', string], Datacenter: ['Datacenter', string] })),
  noNode,
);
const templateVariables = complete({ Name: '' }, struct<ACLTemplateVariables>({ Name: ['Name', string] }));
const noTemplate: ACLTemplatedPolicy = { TemplateID: '', TemplateName: '', TemplateVariables: null, Datacenters: null };
const templatedPolicies = list(
  complete(
    noTemplate,
    struct<ACLTemplatedPolicy>({
      TemplateID: ['TemplateID', string],
      TemplateName: ['TemplateName', string],
      TemplateVariables: ['TemplateVariables', templateVariables],
      Datacenters: ['Datacenters', list(string, '')],
    }),
  ),
  noTemplate,
);

const time: Decode<string> = (value, field) => {
  const text = string(value, field);
  if (!/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/.test(text) || Number.isNaN(Date.parse(text))) {
    throw new DecodeError(`parsing time ${JSON.stringify(text)} as "2006-01-02T15:04:05Z07:00": cannot parse`);
  }
  return text;
};

/**
 * Fields that the server manages. They are accepted and ignored, because a client that reads an object and then writes
 * it sends them back.
 */
const serverManagedFields = {
  Hash: ['Hash', ignored],
  CreateIndex: ['CreateIndex', ignored],
  ModifyIndex: ['ModifyIndex', ignored],
} as const;

export const tokenBody = struct<ACLToken>({
  AccessorID: ['AccessorID', string],
  SecretID: ['SecretID', string],
  Description: ['Description', string],
  Policies: ['Policies', links],
  Roles: ['Roles', links],
  ServiceIdentities: ['ServiceIdentities', serviceIdentities],
  NodeIdentities: ['NodeIdentities', nodeIdentities],
  TemplatedPolicies: ['TemplatedPolicies', templatedPolicies],
  Rules: ['Rules', string],
  Local: ['Local', bool],
  AuthMethod: ['AuthMethod', string],
  ExpirationTime: ['ExpirationTime', time],
  ExpirationTTL: ['ExpirationTTL', durationNs],
  CreateTime: ['CreateTime', ignored],
  ...serverManagedFields,
});

export const policyBody = struct<ACLPolicy>({
  ID: ['ID', string],
  Name: ['Name', string],
  Description: ['Description', string],
  Rules: ['Rules', string],
  Datacenters: ['Datacenters', list(string, '')],
  ...serverManagedFields,
});

export const roleBody = struct<ACLRole>({
  ID: ['ID', string],
  Name: ['Name', string],
  Description: ['Description', string],
  Policies: ['Policies', links],
  ServiceIdentities: ['ServiceIdentities', serviceIdentities],
  NodeIdentities: ['NodeIdentities', nodeIdentities],
  TemplatedPolicies: ['TemplatedPolicies', templatedPolicies],
  ...serverManagedFields,
});

export const authMethodBody = struct<ACLAuthMethod>({
  Name: ['Name', string],
  Type: ['Type', string],
  DisplayName: ['DisplayName', string],
  Description: ['Description', string],
  MaxTokenTTL: ['MaxTokenTTL', durationNs],
  TokenLocality: ['TokenLocality', string],
  Config: ['Config', freeMap],
  CreateIndex: ['CreateIndex', ignored],
  ModifyIndex: ['ModifyIndex', ignored],
});

export const bindingRuleBody = struct<ACLBindingRule>({
  ID: ['ID', string],
  Description: ['Description', string],
  AuthMethod: ['AuthMethod', string],
  Selector: ['Selector', string],
  BindType: ['BindType', string],
  BindName: ['BindName', string],
  BindVars: ['BindVars', templateVariables],
  CreateIndex: ['CreateIndex', ignored],
  ModifyIndex: ['ModifyIndex', ignored],
});

export const legacyBody = struct<LegacyACL>({
  ID: ['ID', string],
  Name: ['Name', string],
  Type: ['Type', string],
  Rules: ['Rules', string],
  CreateIndex: ['CreateIndex', ignored],
  ModifyIndex: ['ModifyIndex', ignored],
});
