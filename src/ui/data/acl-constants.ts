/**
 * Copies of the model's ACL constants. The UI cannot import the originals, because the model's code needs Node.js. Each
 * copy is declared with the type of its original, so a difference is a compile error.
 */
import type * as model from '../../base/model/index.ts';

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
