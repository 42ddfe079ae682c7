/** Tells whether the agent may call the RPC methods that only Portolan has. */
import { portolanVersionTag } from '../../base/lib/index.ts';
import { memberStatus } from '../../base/model/index.ts';
import type { Membership } from './membership.ts';

/** A Consul server logs an error for each unknown method, so none is called while the cluster has such a server. */
export function hasOnlyPortolanServers(membership: Pick<Membership, 'members'>): boolean {
  return membership
    .members({ wan: false })
    .filter(({ Tags, Status }) => Tags['role'] === 'consul' && Status === memberStatus.alive)
    .every(({ Tags }) => portolanVersionTag in Tags);
}
