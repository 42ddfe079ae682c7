/**
 * Network coordinates place each node in a space where distances estimate round trip times. Agents compute them through
 * gossip and send them to the servers, which use them to sort results.
 */
import type { DCSpecificRequest, NodeSpecificRequest, QueryMeta, QueryOptions, WriteRequest } from './query-options.ts';

/** A position in the network coordinate space. Distances are in seconds. */
export interface Coordinate {
  /** The Euclidean position, with {@link coordinateDimensions} components. */
  readonly Vec: readonly number[];
  /** The node's error estimate, where 0 is perfect. */
  readonly Error: number;
  /** An offset that is added to the distance. It may be negative. */
  readonly Adjustment: number;
  /** The latency of the node's own network link, which is added to its distance to every other node. */
  readonly Height: number;
}

export const coordinateDimensions = 8;

/** Serf's initial coordinate, before any measurement. */
export const unmeasuredCoordinate: Coordinate = Object.freeze({
  Vec: Object.freeze(Array.from({ length: coordinateDimensions }, () => 0)),
  Error: 1.5,
  Adjustment: 0,
  Height: 1e-5,
});

/** Returns the estimated round-trip time between two coordinates, in seconds. */
export function coordinateDistance(a: Coordinate, b: Coordinate): number {
  let square = 0;
  for (let i = 0; i < a.Vec.length; i++) square += (a.Vec[i]! - (b.Vec[i] ?? 0)) ** 2;
  const raw = Math.sqrt(square) + a.Height + b.Height;
  const adjusted = raw + a.Adjustment + b.Adjustment;
  return adjusted > 0 ? adjusted : raw;
}

export interface NodeCoordinate {
  readonly Node: string;
  /** Network segment; "" in open source Consul. */
  readonly Segment: string;
  readonly Coord: Coordinate;
}

export interface CoordinateUpdateRequest extends WriteRequest {
  readonly Node: string;
  readonly Segment?: string;
  readonly Coord: Coordinate | null;
}

/** The WAN coordinates of one datacenter's servers. */
export interface DatacenterMap {
  readonly Datacenter: string;
  readonly AreaID: string;
  readonly Coordinates: readonly NodeCoordinate[];
}

/** Request and reply of the calls about coordinates. */
export interface CoordinateCalls {
  /** Queues the update for a batched write, which drops updates for unknown nodes. */
  'Coordinate.Update': { request: CoordinateUpdateRequest; reply: null };
  'Coordinate.ListDatacenters': { request: QueryOptions; reply: readonly DatacenterMap[] };
  'Coordinate.ListNodes': {
    request: DCSpecificRequest;
    reply: QueryMeta & { readonly Coordinates: readonly NodeCoordinate[] };
  };
  'Coordinate.Node': {
    request: NodeSpecificRequest;
    reply: QueryMeta & { readonly Coordinates: readonly NodeCoordinate[] };
  };
}
