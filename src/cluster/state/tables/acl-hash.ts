/** Computes content hashes of ACL objects. Secondary datacenters compare them to decide what to replicate. */
import { blake2b256 } from '../../../base/codec/index.ts';
import { type ByteString, byteStringOf } from '../../../base/lib/index.ts';
import type { ACLGrants, ACLPolicy, ACLRole, ACLToken } from '../../../base/model/index.ts';

const hashOf = (parts: readonly string[]): ByteString => byteStringOf(blake2b256(Buffer.from(parts.join(''), 'utf8')));

function identityTexts({ ServiceIdentities, NodeIdentities, TemplatedPolicies }: ACLGrants): readonly string[] {
  return [
    ...(ServiceIdentities ?? []).flatMap(({ ServiceName, Datacenters }) => [ServiceName, ...(Datacenters ?? [])]),
    ...(NodeIdentities ?? []).flatMap(({ NodeName, Datacenter }) => [NodeName, Datacenter]),
    ...(TemplatedPolicies ?? []).flatMap(({ TemplateID, TemplateName, TemplateVariables, Datacenters }) => [
      TemplateID,
      TemplateName,
      TemplateVariables?.Name ?? '',
      ...(Datacenters ?? []),
    ]),
  ];
}

export function aclTokenHash(token: ACLToken): ByteString {
  return hashOf([
    token.Description,
    token.Type,
    token.Rules,
    token.Local ? 'local' : 'global',
    ...(token.Policies ?? []).map(({ ID }) => ID),
    ...(token.Roles ?? []).map(({ ID }) => ID),
    ...identityTexts(token),
  ]);
}

export function aclPolicyHash(policy: ACLPolicy): ByteString {
  return hashOf([policy.Name, policy.Description, policy.Rules, ...(policy.Datacenters ?? [])]);
}

export function aclRoleHash(role: ACLRole): ByteString {
  return hashOf([role.Name, role.Description, ...(role.Policies ?? []).map(({ ID }) => ID), ...identityTexts(role)]);
}
