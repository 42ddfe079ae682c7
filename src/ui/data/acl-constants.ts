/**
 * Copies of the model's ACL constants. The UI imports only types from the model, whose code needs Node.js, and these
 * types keep the copies equal to the originals.
 */
import type * as model from '../../model/index.ts';

export const globalManagementPolicyId: typeof model.globalManagementPolicyId = '00000000-0000-0000-0000-000000000001';
export const anonymousTokenAccessor: typeof model.anonymousTokenAccessor = '00000000-0000-0000-0000-000000000002';
export const namedResources: typeof model.namedResources = [
  'agent',
  'event',
  'key',
  'node',
  'query',
  'service',
  'session',
];
export const singleResources: typeof model.singleResources = ['acl', 'keyring', 'operator'];
