/**
 * The server's interface to the rest of the cluster. It lists members and makes RPC calls, and hides gossip and
 * sockets.
 */
import type { Stream } from '../../base/interfaces/index.ts';
import type { Calls, Member } from '../../base/model/index.ts';
import type { CallServer, RpcServerAddress } from '../rpc/index.ts';

/** The WAN coordinates of each datacenter's servers. */
export type WanCoordinates = Calls['Coordinate.ListDatacenters']['reply'];

export interface Cluster {
  /** Returns the members of the LAN pool in any status, including this server. */
  members(): readonly Member[];
  readonly callServer: CallServer;
  /**
   * Opens a connection for the snapshot protocol.
   * @throws Error
   */
  dialSnapshot(to: RpcServerAddress): Promise<Stream>;
  /** Marks a member as left in the LAN pool and, if it is a server, in the WAN pool. */
  forceLeave(name: string): Promise<void>;
  /** It is omitted if the pool remembers no former members. */
  readonly formerMembers?: FormerMembers;
  /** Routes to other datacenters. It is omitted if there is no WAN pool. */
  readonly wan?: Wan;
}

/** What the LAN pool knows about nodes that are not in its member list. */
export interface FormerMembers {
  /** How long gossip suspects a silent member of a small pool before it declares it failed, in ms. */
  readonly suspicionMs: number;
  /** Returns whether the pool remembers the node's gossip address, also from before a restart. */
  hasAddress(name: string): boolean;
  /** Returns whether gossip has reported that the node has left, by itself or through `force-leave`. */
  hasLeft(name: string): boolean;
  /** Pings the node by name at its remembered address, and joins it if it responds. Resolves to whether it did respond. */
  reconnect(name: string, timeoutMs: number): Promise<boolean>;
}

export interface Wan {
  /** Returns all known datacenters including the local one, nearest first. */
  datacenters(): readonly string[];
  /** Returns the live servers of another datacenter in random order. */
  serversOf(datacenter: string): readonly RpcServerAddress[];
  /** Closes the connection to a server, which fails its pending calls. */
  readonly disconnect: (server: RpcServerAddress) => void;
  coordinates(): WanCoordinates;
}
