/**
 * Distinguishes a primary that has lost its data from one in which records were deleted. A deletion raises the index of
 * its table. If the primary's table still has its initial index, it has never held the records that this datacenter
 * replicated, so the primary must have been rebuilt.
 */
import {
  aclDisabled,
  CallError,
  type DCRequest,
  failedWith,
  globalManagementPolicyId,
} from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { Primary } from '../primary/routing.ts';

/** The index that a query reports for a table that has never been written. */
const initialIndex = 1;

/** @param what the kind of records, such as `ACL policies`. */
export function rebuiltPrimaryError({ datacenter }: Primary, what: string): CallError {
  return new CallError(
    `${datacenter} has never stored the ${what} that this datacenter has, so it may have lost its data. The local ` +
      `copies are kept. Restore a snapshot in ${datacenter}, or create ${what} there to replace the copies`,
  );
}

/**
 * Checks that the primary has not lost its data, before a replication round deletes local records.
 * @param list the name of the records and the index of the primary's list.
 * @throws CallError if the primary has never had such records, or has never had the replicated ACL policies.
 */
export async function requireEstablishedPrimary(
  { primary, store }: { readonly primary: Primary; readonly store: StateStore },
  list: { readonly name: string; readonly index: number },
  baseRequest: DCRequest,
  signal: AbortSignal,
): Promise<void> {
  if (hasOwnPolicies(store) && (await hasInitialPolicies(primary, baseRequest, signal))) {
    throw rebuiltPrimaryError(primary, 'ACL policies');
  }
  if (list.index <= initialIndex) throw rebuiltPrimaryError(primary, list.name);
}

function hasOwnPolicies(store: StateStore): boolean {
  for (const { ID } of store.acl.policies().result) if (ID !== globalManagementPolicyId) return true;
  return false;
}

/** Returns whether the primary has written no ACL policy since it created the built-in `global-management` policy. */
async function hasInitialPolicies(primary: Primary, baseRequest: DCRequest, signal: AbortSignal): Promise<boolean> {
  const request = { ...baseRequest, PolicyID: globalManagementPolicyId, RequireConsistent: true };
  try {
    const { Index, Policy } = await primary.call('ACL.PolicyRead', request, signal);
    return Policy === null || Index <= Policy.CreateIndex;
  } catch (error) {
    // The primary has ACLs disabled, so its policies cannot be checked. The local policies are left over from when ACLs
    // were enabled, and must not block the replication of other records.
    if (failedWith(error, aclDisabled)) return false;
    throw error;
  }
}
