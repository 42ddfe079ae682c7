/**
 * What a server knows of others and can do to them. Gossip and sockets stand behind it: a server reads members and
 * makes calls, and does not know how either comes about.
 */
import type { Stream } from '../interfaces/index.ts';
import type { Calls, Member } from '../model/index.ts';
import type { CallServer, RpcServerAddress } from '../rpc/index.ts';

/** A datacenter's servers by their coordinates in the WAN pool. */
export type WanCoordinates = Calls['Coordinate.ListDatacenters']['reply'];

export interface Cluster {
  /** Members of the LAN pool, this server included, in every status. */
  members(): readonly Member[];
  readonly callServer: CallServer;
  /** Opens a connection of the selector for snapshots. @throws Error */
  dialSnapshot(to: RpcServerAddress): Promise<Stream>;
  /** Says on behalf of a member that it has left, in the LAN pool and, for servers, the WAN pool. */
  forceLeave(name: string): Promise<void>;
  /** The way to other datacenters; without it there are none. */
  readonly wan?: Wan;
}

export interface Wan {
  /** All datacenters that are known, the nearest first; the own one is among them. */
  datacenters(): readonly string[];
  /** Servers of another datacenter that can be tried, best first; empty when none can be reached. */
  serversOf(datacenter: string): readonly RpcServerAddress[];
  coordinates(): WanCoordinates;
}
