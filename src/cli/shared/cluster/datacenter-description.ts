/** Words the status of each datacenter for a command's table. */
import type { DatacenterView } from '../../../http/index.ts';
import { datacenterRows } from '../../../views/index.ts';

export interface DatacenterState {
  readonly view: DatacenterView;
  /** The number of healthy servers out of all servers, such as `2 of 3`, or "" if ACLs hide the servers. */
  readonly servers: string;
  /** The replication status and any error, such as `up to date with main`. */
  readonly replicationStatus: string;
}

export function describeDatacenters(views: readonly DatacenterView[]): readonly DatacenterState[] {
  return datacenterRows(views, Date.now()).map(({ servers, copy, why }, at) => ({
    view: views[at]!,
    servers,
    replicationStatus: [copy, why].filter(Boolean).join(': '),
  }));
}
