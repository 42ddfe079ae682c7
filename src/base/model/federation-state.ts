/**
 * A federation state lists the mesh gateways of one datacenter. The primary datacenter stores the states of all
 * datacenters, so that each datacenter can find the gateways of the others.
 */
import type { CheckServiceNode, RaftIndex } from './catalog.ts';
import type { DCRequest, DCSpecificRequest, QueryMeta, WriteRequest } from './query-options.ts';

export interface FederationState extends RaftIndex {
  readonly Datacenter: string;
  readonly MeshGateways: readonly CheckServiceNode[] | null;
  /** The time of the last update, in RFC 3339 format. */
  readonly UpdatedAt: string;
  /** ModifyIndex in the primary datacenter. */
  readonly PrimaryModifyIndex: number;
}

export interface FederationStateRequest extends WriteRequest {
  readonly Op: 'upsert' | 'delete';
  readonly State: Omit<FederationState, keyof RaftIndex> & Partial<RaftIndex>;
}

export interface FederationStateQuery extends DCRequest {
  /**
   * The datacenter that handles the request. In this RPC, the `Datacenter` field only selects which federation state is
   * returned.
   */
  readonly TargetDatacenter: string;
}

export interface FederationStateCalls {
  /** Returns whether the state was written. The reply is always false for `delete`. */
  'FederationState.Apply': { request: FederationStateRequest; reply: boolean };
  'FederationState.Get': {
    request: FederationStateQuery;
    reply: QueryMeta & { readonly State: FederationState | null };
  };
  'FederationState.List': {
    request: DCSpecificRequest;
    reply: QueryMeta & { readonly States: readonly FederationState[] };
  };
  'FederationState.ListMeshGateways': {
    request: DCSpecificRequest;
    reply: QueryMeta & { readonly DatacenterNodes: Readonly<Record<string, readonly CheckServiceNode[]>> };
  };
}
