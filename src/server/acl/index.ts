export { Authorizer, type DefaultPolicy } from './authorizer.ts';
export { callPermissions } from './call-permissions.ts';
export { enforced } from './enforce.ts';
export { aclHandlers } from './handlers.ts';
export { initialiseAcl, TokenReaper } from './initialise.ts';
export { filteredBy, isPublic, type Permission, provenBy, requires } from './permission.ts';
export { missingPermission, type RegistrationChange, type RegistrationView } from './registration.ts';
export { AclResolver, type AclSettings, aclSettingsOff } from './resolver.ts';
export { policyFromTemplate, policyTemplates } from './templated-policies.ts';
export { parseRules, translateRules } from './rules.ts';
export {
  createRemoteResolver,
  type DownPolicy,
  downPolicies,
  type RemoteAclSettings,
  type RemoteResolver,
} from './remote-resolver.ts';
