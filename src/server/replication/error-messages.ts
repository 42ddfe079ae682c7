/** Describes a replication error in terms of what the operator must fix in either datacenter. */
import { messageOf } from '../../lib/index.ts';
import { aclNotFound, permissionDeniedText } from '../../model/index.ts';
import { originalErrorText } from '../../rpc/index.ts';
import type { Primary } from '../primary/routing.ts';
import { unreachableReason } from '../primary/errors.ts';

export function describeReplicationError(
  error: unknown,
  { datacenter, replicationToken }: Pick<Primary, 'datacenter' | 'replicationToken'>,
): string {
  const unreachable = unreachableReason(error, datacenter);
  if (unreachable !== undefined) return unreachable;
  const text = originalErrorText(messageOf(error));
  if (text === aclNotFound) return `the token in acl.tokens.replication does not exist in ${datacenter}`;
  if (text !== permissionDeniedText) return text;
  return replicationToken === ''
    ? `${datacenter} requires a token: set acl.tokens.replication`
    : `the token acl.tokens.replication lacks permissions in ${datacenter}: acl = "write", operator = "write"`;
}
