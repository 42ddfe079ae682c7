/** Types for the status of replication from the primary datacenter. */
import type { DCRequest } from './query-options.ts';

/** The status of one kind of data that is replicated from the primary. */
export interface ReplicationState {
  /** A description of the data, such as `config entries`. */
  readonly What: string;
  /**
   * When the data was last in sync, in RFC 3339 format, or "" if it has not been in sync since this leader was elected.
   */
  readonly LastSuccess: string;
  /** Why the data is out of sync, or "" if it is in sync. */
  readonly Error: string;
}

export interface DatacenterCalls {
  /** Returns the replication status. This RPC is specific to Portolan, so Consul servers do not support it. */
  'Internal.Copies': {
    request: DCRequest;
    reply: {
      /** The primary datacenter. */
      readonly Primary: string;
      /** The status of each kind of replicated data. The list is empty in the primary datacenter. */
      readonly Copies: readonly ReplicationState[];
    };
  };
}
